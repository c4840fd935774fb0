import { dirname } from "node:path";
import { TimeSlice } from "../../../../base/async/slice.ts";
import { compileGlob, type Glob, matchesAny } from "../../../../base/patterns/glob.ts";
import { type ExcludedPaths, excludedPaths } from "../../../../conf/collect/excluded-paths.ts";
import { type Problem, problem } from "../../../../conf/diagnostics/problems.ts";
import type { SourceContext } from "../context/source-context.ts";
import { type FileStats, fileAt } from "../disk/file-at.ts";
import { type FoundFiles, findFiles } from "../disk/find-files.ts";
import { literalNameProblem } from "../disk/literal-name.ts";
import { fileKeyOf } from "../lanes/scan-result.ts";
import { LEFT_OUT } from "../shared/file-claims.ts";
import { Overlaps } from "./overlaps.ts";
import { OwnMatches } from "./own-matches.ts";

/** A file that matches, with every path that leads to it. */
export interface Present {
  readonly paths: string[];
  readonly stats: FileStats;
}

/** The current matches of an entry's pattern. */
export interface FoundByPattern {
  /** By {@link fileKeyOf}. */
  readonly present: ReadonlyMap<string, Present>;
  /** The folders that would show a new file. */
  readonly folders: readonly string[];
  /** The folders in which a wildcard of the pattern could match further names. Only a search needs them. */
  readonly patternFolders: () => Iterable<string>;
  /** False: a folder could not be read, or a limit was reached. */
  readonly isComplete: boolean;
  /** The files have names only in `folders`, and no link leads to them. */
  readonly hasNoLinks: boolean;
}

/** Finds the files of an entry by their names, and reports the obstacles. */
export class PatternFiles {
  readonly #context: SourceContext;
  readonly #own: OwnMatches;
  readonly #globs: readonly Glob[];
  readonly #excluded: ExcludedPaths | undefined;
  /** A folder that comes or goes may bring files. */
  readonly #hasWildFolders: boolean;

  constructor(context: SourceContext) {
    this.#context = context;
    this.#own = new OwnMatches(context);
    this.#globs = compileGlob(context.entry.path);
    this.#excluded = excludedPaths(context.entry);
    this.#hasWildFolders = this.#globs.some((glob) =>
      glob.segments.slice(0, -1).some((segment) => segment.kind !== "literal"),
    );
  }

  /** May a name that came or went make a difference to what matches? */
  mayMatch(path: string): boolean {
    if (this.#excluded?.has(path) === true) return false;
    return this.#hasWildFolders || matchesAny(this.#globs, path);
  }

  /** Rejects with the signal's reason. */
  async match(options: { readonly signal: AbortSignal }): Promise<FoundByPattern> {
    const { entry, deps } = this.#context;
    const { mounts } = deps.scans;
    const found = await findFiles(this.#globs, { ...options, mounts, excluded: this.#excluded });
    const present = await this.#lookAt(found.paths, options);
    await this.#own.removeFrom(present, { ...options, isListed: found.isListed });
    const misspelled = found.paths.length === 0 ? literalNameProblem(entry.path, mounts) : undefined;
    const problems = [...found.problems, ...found.refusals];
    if (misspelled !== undefined) problems.push(problem("unescaped-wildcard", { reason: misspelled }));
    this.#context.problems.replace("folder: ", new Map(problems.map((one) => [one.message, one])));
    const hasNoLinks = found.isListed && present.values().every(({ stats }) => stats.hasOneName);
    return {
      present,
      hasNoLinks,
      patternFolders: () => this.#patternFolders(found),
      folders: found.folders,
      isComplete: found.problems.length === 0,
    };
  }

  #patternFolders({ folders, paths }: FoundFiles): Iterable<string> {
    if (this.#globs.every(({ isLiteral }) => isLiteral)) return [];
    // The walk lists no folder in which the pattern names one file.
    return new Set([...folders, ...(this.#hasWildFolders ? paths.map(dirname) : [])]);
  }

  /** Returns the files at these paths, except those that other entries ship. */
  async #lookAt(
    paths: readonly string[],
    options: { readonly signal: AbortSignal },
  ): Promise<Map<string, Present>> {
    const { deps, entry, problems } = this.#context;
    const present = new Map<string, Present>();
    const strange = new Map<string, Problem>();
    const overlaps = new Overlaps();
    const slice = new TimeSlice(deps.clock);
    for (const path of paths) {
      if (slice.isOver) await slice.yieldTurn(options);
      const owner = deps.claims.ownerOf(path);
      if (owner !== undefined && owner !== entry.path) {
        if (owner !== LEFT_OUT) overlaps.add(path, owner);
        continue;
      }
      const there = fileAt(path, this.#globs);
      if (there.kind === "strange") strange.set(path, there.problem);
      if (there.kind !== "file") continue;
      const key = fileKeyOf(there.stats);
      const known = present.get(key);
      if (known === undefined) present.set(key, { paths: [path], stats: there.stats });
      else known.paths.push(path);
    }
    overlaps.report(problems);
    problems.replace("stat of ", strange);
    return present;
  }
}
