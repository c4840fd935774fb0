import { basename, dirname, isAbsolute, join, parse, resolve } from "node:path";
import type { Abortable } from "../../../../base/async/abort.ts";
import {
  isNamedAfter,
  unambiguousActivePaths,
  uncompressedPath,
} from "../../../../base/patterns/rotated-names.ts";
import { rotatedMatcher } from "../../../files/glob-walk.ts";
import { statOf } from "../../../files/stat.ts";
import type { SourceContext } from "../task/context.ts";

/**
 * The files that an entry's `rotated` glob matches, during one search. The glob may also match another log's files, and
 * shipping those would send them to the wrong topic, without their own rules.
 */
export class DeclaredFiles {
  readonly #context: SourceContext;
  readonly #match: ReturnType<typeof rotatedMatcher>;
  /** The file names of all logs that the agent knows. */
  #logNames: ReadonlySet<string> | undefined;

  constructor(context: SourceContext, options: Abortable) {
    this.#context = context;
    this.#match = rotatedMatcher({ signal: options.signal, mounts: context.deps.scans.mounts });
  }

  /** All paths that the glob matches for a log. */
  async matches(logPath: string): Promise<readonly string[]> {
    return (await this.#match(this.#context.entry.rotated, logPath)).paths;
  }

  /** Whose a matched file is. `shared`: its name fits several logs equally well, or none of them. */
  ownerOf(path: string, logPath: string): "own" | "other" | "shared" {
    if (path === logPath) return "other";
    if (this.#isNamedAfterOtherLog(path, logPath)) {
      // `app-2.log.gz` fits both `app.log` and `app-2.log`. With a suffix, as in `app-2-20270101.log.gz`, the longer name wins.
      const hasSuffix = unambiguousActivePaths(uncompressedPath(path)).length > 0;
      return !hasSuffix && isNamedAfter(path, { log: logPath }) ? "shared" : "other";
    }
    const rivals = this.#rivals(path, logPath);
    // A wildcard in the entry's file name may also match logs that the agent has not seen yet.
    if (rivals.length === 0 && basename(this.#context.entry.path) === basename(logPath)) return "own";
    const matchLength = (log: string) => (hasStem(path, log) ? parse(log).name.length : 0);
    const bestOfRivals = rivals.reduce((best, log) => Math.max(best, matchLength(log)), 0);
    if (matchLength(logPath) === bestOfRivals) return "shared";
    return matchLength(logPath) > bestOfRivals ? "own" : "other";
  }

  /** `pay.log.1` belongs to `pay.log`, whichever glob matches it. */
  #isNamedAfterOtherLog(path: string, logPath: string): boolean {
    const { checkpoints, owners } = this.#context.deps;
    const names = unambiguousActivePaths(path).map((original) => basename(original));
    if (names.length === 0 || names.includes(basename(logPath))) return false;
    const logs = () => [...owners.entries, ...[...checkpoints.all()].map((checkpoint) => checkpoint.path)];
    const logNames = this.#logNames ?? new Set(logs().map((log) => basename(log)));
    this.#logNames = logNames;
    const isLog = (sibling: string) => this.#context.isForeign(sibling) || statOf(sibling) !== undefined;
    // `gzip` keeps its input until it has finished, so a file without the compression extension proves nothing.
    const siblings = names
      .map((name) => join(dirname(logPath), name))
      .filter((one) => one !== uncompressedPath(path));
    return names.some((name) => logNames.has(name)) || siblings.some(isLog);
  }

  /** The other logs whose `rotated` globs match the file. */
  #rivals(path: string, logPath: string): readonly string[] {
    const { entry, deps } = this.#context;
    const { rotated = "" } = entry;
    const logsOf = (entryPath: string) => [...deps.checkpoints.ofEntry(entryPath)].map((one) => one.path);
    const sharesGlob = (log: string) =>
      isAbsolute(rotated) || resolve(dirname(log), rotated) === resolve(dirname(logPath), rotated);
    const own = entry.path === logPath ? [] : logsOf(entry.path).filter(sharesGlob);
    const others = deps.owners.rotatingTo(path).filter((other) => other !== entry.path);
    return [...own, ...others, ...others.flatMap(logsOf)].filter((log) => log !== logPath && log !== path);
  }
}

/** Whether a file's name contains the log's name, without its extension, as whole words. */
export function hasStem(path: string, logPath: string): boolean {
  const words = (name: string) => ` ${name.replace(/[^\p{L}\p{N}]+/gu, " ")} `;
  return words(basename(path)).includes(words(parse(logPath).name));
}
