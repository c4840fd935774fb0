import { basename, dirname, join, parse, resolve } from "node:path";
import type { Abortable } from "../../../../base/async/abort.ts";
import { memoize } from "../../../../base/memoize.ts";
import {
  isNamedAfter,
  likelyActivePaths,
  unambiguousActivePaths,
  uncompressedPath,
} from "../../../../base/patterns/rotated-names.ts";
import { type DeclaredMatches, rotatedMatcher } from "../../../files/glob-walk.ts";
import { hasFile, statOf } from "../../../files/stat.ts";
import type { SourceContext } from "../task/context.ts";
import { isMovedLog, isNeverLog, isOtherOutput, otherTypeOf } from "./file-types.ts";

/** Log paths by their {@link stemOf}. A directory of jobs has thousands, so no file is compared with each. */
type LogsByStem = ReadonlyMap<string, readonly string[]>;

/**
 * The files that an entry's `rotated` glob matches, during one search. The glob may also match another log's files, and
 * shipping those would send them to the wrong topic, without their own rules.
 */
export class DeclaredFiles {
  readonly #context: SourceContext;
  readonly #match: ReturnType<typeof rotatedMatcher>;
  /** The file names of all logs that the agent knows. */
  #logNames: ReadonlySet<string> | undefined;
  /** This entry's logs, by the glob that `rotated` is for them. */
  #ownLogs: ReadonlyMap<string, LogsByStem> | undefined;
  readonly #logsOfOther = memoize((entry: string) => Map.groupBy([entry, ...this.#logsOf(entry)], stemOf));
  readonly #filesByStem = memoize(({ paths }: DeclaredMatches) => {
    const files = new Map<string, string[]>();
    for (const path of paths) for (const stem of stemsIn(path)) files.getOrInsert(stem, []).push(path);
    return files;
  });

  constructor(context: SourceContext, options: Abortable) {
    this.#context = context;
    this.#match = rotatedMatcher({ signal: options.signal, mounts: context.deps.scans.mounts });
  }

  /** All paths that the glob matches for a log. */
  matches(logPath: string): Promise<DeclaredMatches> {
    return this.#match(this.#context.entry.rotated, logPath);
  }

  /** The matched files that no other log can claim. A `doubtful` one is the log's only if its name or its bytes show that. */
  async filesOf(logPath: string): Promise<Partial<Record<"rotated" | "doubtful", readonly string[]>>> {
    const matches = await this.matches(logPath);
    if (matches.paths.size === 0) return {};
    // Thousands of directories may each have an `out.log`. No file's name tells such logs apart.
    const alike = this.#ownRivals(logPath)?.get(stemOf(logPath)) ?? [];
    if (alike.some((log) => log !== logPath && !matches.paths.has(log))) return {};
    const paths = this.#hasFixedName(logPath)
      ? matches.paths
      : (this.#filesByStem(matches).get(stemOf(logPath)) ?? []);
    const own = [...paths].filter((path) => this.ownerOf(path, logPath) === "own");
    const isMoved = own.some((path) => isMovedLog(path, logPath));
    return Object.groupBy(own, (path) =>
      this.#isDoubtful(path, logPath, { isMoved }) ? "doubtful" : "rotated",
    );
  }

  /** Whose a matched file is. `shared`: its name fits several logs equally well, or none of them. */
  ownerOf(path: string, logPath: string): "own" | "other" | "shared" {
    if (path === logPath) return "other";
    if (this.#isNamedAfterOtherLog(path, logPath)) {
      // `app-2.log.gz` fits both `app.log` and `app-2.log`. With a suffix, as in `app-2-20270101.log.gz`, the longer name wins.
      const hasSuffix = unambiguousActivePaths(uncompressedPath(path)).length > 0;
      return !hasSuffix && isNamedAfter(path, { log: logPath }) ? "shared" : "other";
    }
    if (isNamedAfterNeighbor(path, logPath, this.#context)) return "other";
    const rivals = this.#rivals(path, logPath);
    const isRival = (log: string) => log !== logPath && log !== path;
    const hasRival = (logs: LogsByStem) => logs.values().some((alike) => alike.some(isRival));
    if (this.#hasFixedName(logPath) && !rivals.some(hasRival)) return "own";
    const ofRivals = [...stemsIn(path)].filter((stem) =>
      rivals.some((logs) => logs.get(stem)?.some(isRival)),
    );
    const bestOfRivals = Math.max(0, ...ofRivals.map(({ length }) => length));
    const matchLength = hasStem(path, logPath) ? stemOf(logPath).length : 0;
    if (matchLength === bestOfRivals) return "shared";
    return matchLength > bestOfRivals ? "own" : "other";
  }

  /** `done/*` also matches a job's `job-7.env` and `job-7.csv`. `isMoved`: it matches the log itself, under its own name. */
  #isDoubtful(path: string, logPath: string, { isMoved }: { readonly isMoved: boolean }): boolean {
    const { entry, deps } = this.#context;
    if (this.#context.isExcluded(path)) return !isInOldDir(path, logPath);
    const type = otherTypeOf(path, [logPath, entry.rotated ?? ""]);
    if (type === undefined) return false;
    if (isNeverLog(type) || (isMoved && isOtherOutput(type, { isMoved }))) return true;
    // An exclusion of `*.gz` or of the directory may only be meant for `path`.
    const excludes = (one: string) => deps.owners.excludes(entry.path, one);
    const isFolderExcluded = excludes(join(dirname(path), basename(logPath)));
    return !isFolderExcluded && excludes(uncompressedPath(path));
  }

  /** A wildcard in the entry's file name may also match logs that the agent has not seen yet. */
  #hasFixedName(logPath: string): boolean {
    return basename(this.#context.entry.path) === basename(logPath);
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

  /** The logs whose `rotated` globs match the file, for each entry. They may include the log itself. */
  #rivals(path: string, logPath: string): readonly LogsByStem[] {
    const { entry, deps } = this.#context;
    const others = deps.owners.rotatingTo(path).filter((other) => other !== entry.path);
    return others.map((other): LogsByStem => this.#logsOfOther(other)).concat(this.#ownRivals(logPath) ?? []);
  }

  #ownRivals(logPath: string): LogsByStem | undefined {
    const { path, rotated } = this.#context.entry;
    if (rotated === undefined || path === logPath) return undefined;
    const globOf = (log: string) => resolve(dirname(log), rotated);
    this.#ownLogs ??= new Map(
      Map.groupBy(this.#logsOf(path), globOf)
        .entries()
        .map(([glob, logs]) => [glob, Map.groupBy(logs, stemOf)]),
    );
    return this.#ownLogs.get(globOf(logPath));
  }

  #logsOf(entry: string): ReadonlySet<string> {
    return new Set(Array.from(this.#context.deps.checkpoints.ofEntry(entry), ({ path }) => path));
  }
}

/** Whether a file is named like a rotated file of a log beside `logPath` that the entry doesn't collect, as `old/debug.1.log` is. */
export function isNamedAfterNeighbor(path: string, logPath: string, context: SourceContext): boolean {
  const { entry, deps } = context;
  const beside = join(dirname(logPath), basename(uncompressedPath(path)));
  if (beside === logPath || isNamedAfter(path, { log: logPath })) return false;
  return likelyActivePaths(beside).some((neighbor) => {
    // The log's own first rotated file may be `previous.log`.
    if (deps.owners.rotatingTo(neighbor).includes(entry.path)) return false;
    const stats = statOf(neighbor);
    if (stats === undefined) return context.isExcluded(neighbor);
    if (!stats.isFile() || hasFile(logPath, stats)) return false;
    return !deps.registry.checkpointsOf(stats).some((one) => one.entry === entry.path);
  });
}

/** Whether a file has the log's whole name plus a suffix, in a directory that has no log of that name. */
function isInOldDir(path: string, logPath: string): boolean {
  const sibling = join(dirname(path), basename(logPath));
  const hasWholeName = path.startsWith(sibling) && unambiguousActivePaths(path).includes(sibling);
  return hasWholeName && sibling !== logPath && statOf(sibling) === undefined;
}

/** Whether a file's name contains the log's name, without its extension, as whole words. */
export function hasStem(path: string, logPath: string): boolean {
  return wordsOf(basename(path)).includes(stemOf(logPath));
}

function stemOf(logPath: string): string {
  return wordsOf(parse(logPath).name);
}

/** Each run of whole words in a file's name. A log's stem is among them if {@link hasStem} holds. */
function stemsIn(path: string): ReadonlySet<string> {
  const words = wordsOf(basename(path));
  const spaces = Array.from(words.matchAll(/ /g), ({ index }) => index);
  return new Set(spaces.flatMap((from, at) => spaces.slice(at + 1).map((to) => words.slice(from, to + 1))));
}

/** Puts a space around each word. */
function wordsOf(name: string): string {
  return ` ${name.replace(/[^\p{L}\p{N}]+/gu, " ")} `;
}
