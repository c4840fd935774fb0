import { basename, dirname, join, resolve } from "node:path";
import type { Abortable } from "../../../../base/async/abort.ts";
import { TimeSlice } from "../../../../base/async/slice.ts";
import { memoize } from "../../../../base/memoize.ts";
import {
  compileGlob,
  type Glob,
  isDirectlyIn,
  matchesAny,
  patternIn,
} from "../../../../base/patterns/glob.ts";
import { type ExcludedPaths, excludedPaths } from "../../../../conf/collect/excluded-paths.ts";
import { holdsWatermark, type Problem, problem } from "../../../../conf/diagnostics/problems.ts";
import {
  fileAt,
  findFiles,
  literalNameProblem,
  possibleLinks,
  type WalkOptions,
} from "../../../files/glob-walk.ts";
import { targetOf } from "../../../files/mounts.ts";
import { withoutOldFiles } from "../../../files/old-files.ts";
import { ownFileProblem } from "../../../files/open.ts";
import { realPathOf, statOf } from "../../../files/stat.ts";
import type { Subtrees } from "../../../files/subtrees.ts";
import { isSystemBinary } from "../../../files/system-binaries.ts";
import { type FileStamp, fileKeyOf, type NamedFile, sameStamp } from "../../../files/times.ts";
import type { FileIdentity } from "../../../state/checkpoints/checkpoint.ts";
import type { Problems } from "../../shared/problems.ts";
import { isTemporaryName } from "../discovery/name-log.ts";
import { EXCLUDED } from "../discovery/owners.ts";
import type { MatchedFile } from "../rotation/findings.ts";
import {
  awaitsLinkedEntry,
  isHardLinkedForEarlierEntry,
  isOwedByEarlierEntry,
} from "../rotation/other-entries.ts";
import type { SourceContext } from "../task/context.ts";

/** One scan checks this many paths. Beyond that, the report only says that there may be more. */
export const OVERLAPS_CHECKED_MAX = 1_000;

const ABOUT_FOLDER = "folder: ";
const ABOUT_STAT = "stat of ";

/** The current matches of an entry's glob. */
export interface GlobMatches {
  /** By {@link fileKeyOf}. */
  readonly present: ReadonlyMap<string, MatchedFile>;
  /** The directories in which a new file would appear. */
  readonly folders: readonly string[];
  /** The directories in which a wildcard of the pattern could match further names. Only a search needs them. */
  readonly patternFolders: () => Iterable<string>;
  /** The paths of a glob without wildcards, whether or not they have a file. */
  readonly literalPaths: readonly string[];
  /** False: a directory could not be read, or a limit was reached. */
  readonly isComplete: boolean;
  /** The problems that may hide files until they are fixed. */
  readonly hidingProblems: readonly Problem[];
  /** The files have names only in `folders`, and no link leads to them. */
  readonly hasNoLinks: boolean;
  /** Some old files are not in `present`. Only a full scan sees that one is written again. */
  readonly hasSkipped: boolean;
}

export interface MatchOptions extends Abortable, Pick<WalkOptions, "onFolder"> {
  readonly within?: Subtrees;
  /** Gets the files that the walk has seen, before the stat that drops those that are gone. */
  readonly onListed?: ((paths: readonly string[]) => void) | undefined;
  /** Gets the matches that may be symlinks, before their owners are looked up. */
  readonly onLinks?: (paths: readonly string[], options: { readonly isPartial: boolean }) => void;
}

/** Matches an entry's glob, and reports the problems that it meets. */
export class GlobMatcher {
  readonly #context: SourceContext;
  readonly #own: OwnMatches;
  readonly #globs: readonly Glob[];
  readonly #excluded: ExcludedPaths | undefined;
  /** The glob has a wildcard in a directory, so a new directory may bring matches. */
  readonly #hasWildFolders: boolean;
  /** The binary system files of the last scan. Each is opened again only when it changes. */
  #binaries: ReadonlyMap<string, FileStamp> = new Map();

  constructor(context: SourceContext) {
    this.#context = context;
    this.#own = new OwnMatches(context);
    this.#globs = compileGlob(context.patterns.path);
    this.#excluded = excludedPaths(context.patterns);
    this.#hasWildFolders = this.#globs.some((glob) =>
      glob.segments.slice(0, -1).some((segment) => segment.kind !== "literal"),
    );
  }

  /** Whether adding or removing this name may change the matches. */
  mayMatch(path: string, isFolder = false): boolean {
    const isExcluded = isFolder ? this.#excluded?.hasAllIn(path) : this.#excluded?.has(path);
    if (isExcluded === true) return false;
    return this.#hasWildFolders || this.matches(path);
  }

  /** The patterns of a directory's logs. There are none if it has a temporary name, or without `anyDepth` if only `**` matches it. */
  logsIn(folder: string, options: { readonly anyDepth: boolean }): readonly string[] {
    if (isTemporaryName(folder) || this.#excluded?.hasAllIn(folder) === true) return [];
    return this.#globs.flatMap((glob) => patternIn(glob, folder, options) ?? []);
  }

  /** Whether a log may be in this directory itself, and not only below it. */
  mayHaveLogsIn(folder: string): boolean {
    return this.logsIn(folder, { anyDepth: true }).some((pattern) => isDirectlyIn(pattern, folder));
  }

  matches(path: string): boolean {
    return matchesAny(this.#globs, path);
  }

  /** Pass `within` only if the task has no problems, because those of other paths would be cleared. Rejects with the signal's reason. */
  async match(options: MatchOptions): Promise<GlobMatches> {
    const { entry, patterns, deps } = this.#context;
    const { mounts } = deps.scans;
    const { volumes } = deps;
    const isKnown = ({ path, stats }: NamedFile) =>
      [...deps.registry.checkpointsOf(stats), ...deps.checkpoints.ofPath(path)].length > 0;
    const found = await findFiles(this.#globs, {
      ...options,
      ...withoutOldFiles(entry, (file) => this.#context.isTooOld(file.stats) && !isKnown(file)),
      mounts,
      volumes,
      excluded: this.#excluded,
    });
    options.onListed?.(found.seenFiles);
    const isPartial = options.within !== undefined;
    if (deps.owners.entryCount > 1) options.onLinks?.(possibleLinks(found), { isPartial });
    let stated = await this.#statAll(found.paths, options);
    const hasNoSymlinks = found.firstLink === undefined;
    const targets = hasNoSymlinks ? [] : this.#unlistedTargets(stated.present, found.paths);
    if (targets.length > 0)
      stated = await this.#statAll([...new Set([...targets, ...found.paths])].sort(), options);
    const { present, refused } = stated;
    await this.#own.removeFrom(present, { ...options, hasNoSymlinks, isPartial });
    const misspelled =
      found.paths.length === 0 && !isPartial ? literalNameProblem(patterns.path, mounts) : undefined;
    const problems = [...found.problems, ...found.refusals];
    if (misspelled !== undefined) problems.push(problem("unescaped-wildcard", { reason: misspelled }));
    this.#context.problems.replace(ABOUT_FOLDER, new Map(problems.map((one) => [one.message, one])));
    const hasNoLinks = hasNoSymlinks && present.values().every(({ stats }) => stats.hasOneName);
    return {
      present,
      hasNoLinks,
      hasSkipped: found.hasSkipped,
      patternFolders: () => (this.#isLiteral ? [] : found.folders),
      literalPaths: this.#isLiteral ? found.paths : [],
      folders: found.folders,
      isComplete: found.problems.length === 0,
      hidingProblems: [...found.problems, ...found.refusals, ...refused.values()].filter(holdsWatermark),
    };
  }

  /**
   * The matching targets of symlinks to new files, which a partial scan or an outdated listing lacks. The first of a file's names
   * becomes its path, and that must not depend on which name a scan happens to see.
   */
  #unlistedTargets(present: GlobMatches["present"], paths: readonly string[]): readonly string[] {
    const { registry } = this.#context.deps;
    const listed = new Set(paths);
    return [...present.values()].flatMap(({ paths: [link = ""], stats }) => {
      const text = registry.checkpointsOf(stats).length === 0 ? targetOf(link) : undefined;
      if (text === undefined) return [];
      const target = resolve(dirname(link), text);
      return !listed.has(target) && this.#context.matches(target) ? target : [];
    });
  }

  get #isLiteral(): boolean {
    return this.#globs.every(({ isLiteral }) => isLiteral);
  }

  /** Returns the files at these paths, except those that other entries ship and binary system files. */
  async #statAll(
    paths: readonly string[],
    options: Abortable & { readonly within?: Subtrees },
  ): Promise<{ readonly present: Map<string, MatchedFile>; readonly refused: ReadonlyMap<string, Problem> }> {
    const { deps, entry, problems, confine, openLimits } = this.#context;
    const binaries = new Map(
      this.#binaries.entries().filter(([path]) => options.within?.has(path) === false),
    );
    const present = new Map<string, MatchedFile>();
    const refused = new Map<string, Problem>();
    const overlaps = new Overlaps();
    const slice = new TimeSlice(deps.clock);
    for (const path of paths) {
      if (slice.isOver) await slice.yieldTurn(options);
      const owner = deps.owners.ownerSeenBy(entry.path, path);
      if (owner !== undefined && owner !== entry.path && !awaitsLinkedEntry(path, this.#context)) {
        // Entries for different pods may well have the same glob.
        if (owner !== EXCLUDED && deps.volumes === undefined) overlaps.add(path, owner);
        continue;
      }
      const there = fileAt(path, this.#globs);
      if (there.kind === "refused") refused.set(path, there.problem);
      if (there.kind === "none" && deps.volumes !== undefined && isAbsoluteLink(path))
        refused.set(path, problem("symlink-refused", { path, reason: "is an absolute symlink in a volume" }));
      if (there.kind !== "file" || isOwedByEarlierEntry({ path, stats: there.stats }, this.#context))
        continue;
      if (
        !there.stats.hasOneName &&
        (await isHardLinkedForEarlierEntry({ path, stats: there.stats }, this.#context))
      )
        continue;
      // Only the check at the open is safe from races. This one keeps a link from claiming the file of another log.
      const real = confine && realPathOf(path);
      const allowed = real === undefined ? path : confine?.({ path, logPath: path, real });
      if (typeof allowed === "object") {
        refused.set(path, allowed);
        continue;
      }
      const stamp = this.#binaries.get(path);
      if ((stamp !== undefined && sameStamp(stamp, there.stats)) || isSystemBinary(path, openLimits)) {
        binaries.set(path, there.stats);
        continue;
      }
      const key = fileKeyOf(there.stats);
      const known = present.get(key);
      if (known === undefined) present.set(key, { paths: [path], stats: there.stats });
      else known.paths.push(path);
    }
    this.#binaries = binaries;
    this.#context.binaryPaths = new Set(binaries.keys());
    overlaps.report(problems);
    problems.replace(ABOUT_STAT, refused);
    return { present, refused };
  }
}

/** Removes the agent's own files from the matches of a pattern. A file is checked when it first matches, not at each scan. */
export class OwnMatches {
  readonly #context: SourceContext;
  /** The keys of the matching files that may be read. */
  readonly #readable = new Set<string>();
  #version = 0;

  constructor(context: SourceContext) {
    this.#context = context;
  }

  /** `isPartial`: there are more matches. Rejects with the signal's reason. */
  async removeFrom(
    present: Map<string, { readonly paths: readonly string[]; readonly stats: FileIdentity }>,
    options: { readonly signal: AbortSignal; readonly hasNoSymlinks: boolean; readonly isPartial: boolean },
  ): Promise<void> {
    const { own, clock } = this.#context.deps;
    if (own === undefined) return;
    if (own.version !== this.#version) this.#readable.clear();
    this.#version = own.version;
    const problems = new Map<string, Problem>();
    const slice = new TimeSlice(clock);
    const realOf = options.hasNoSymlinks ? byRealFolders() : realPathOf;
    for (const [key, { paths, stats }] of present) {
      if (this.#readable.has(key)) continue;
      if (slice.isOver) await slice.yieldTurn(options);
      const [problem] = paths.flatMap(
        (path) => ownFileProblem({ path, stats, real: realOf(path) ?? path }, own) ?? [],
      );
      if (problem === undefined) this.#readable.add(key);
      else {
        present.delete(key);
        for (const path of paths) problems.set(path, problem);
      }
    }
    if (!options.isPartial && this.#readable.size > present.size)
      for (const key of this.#readable) if (!present.has(key)) this.#readable.delete(key);
    this.#context.ownPaths = new Set(problems.keys());
    this.#context.problems.replace("own ", problems);
  }
}

/** Resolves paths that are not symlinks themselves, with one `realpath` per directory. */
function byRealFolders(): typeof realPathOf {
  const realFolderOf = memoize((folder: string) => realPathOf(folder) ?? folder);
  return (path) => {
    const folder = dirname(path);
    const real = realFolderOf(folder);
    return real === folder ? path : join(real, basename(path));
  };
}

/** The files of one scan that earlier entries in the config ship. */
class Overlaps {
  #first: { readonly path: string; readonly owner: string } | undefined;
  /** How many more files have the same owner as the first, and how many have other owners. */
  #more = 0;
  #others = 0;
  #checked = 0;
  #isComplete = true;

  /** Adds a matching path that belongs to another entry, if a file is there. */
  add(path: string, owner: string): void {
    if (this.#checked === OVERLAPS_CHECKED_MAX) this.#isComplete = false;
    if (!this.#isComplete) return;
    this.#checked += 1;
    if (!statOf(path)?.isFile()) return;
    if (this.#first === undefined) this.#first = { path, owner };
    else if (this.#first.owner === owner) this.#more += 1;
    else this.#others += 1;
  }

  /** Call this after all paths are added. */
  report(problems: Problems): void {
    if (this.#first === undefined) {
      problems.clear("overlap");
      return;
    }
    const { path, owner } = this.#first;
    const what = `the entry ${owner} comes first and ships ${this.#more === 0 ? "it" : "them"}`;
    const others = this.#others === 0 ? "" : `; other earlier entries ship ${this.#others} more`;
    const rest = this.#isComplete ? "" : ` (only the first ${OVERLAPS_CHECKED_MAX} paths were checked)`;
    problems.set(
      "overlap",
      problem("entries-overlap", { path, more: this.#more, reason: `${what}${others}${rest}` }),
    );
  }
}

/** Its target is a path in the pod's container, which the agent doesn't see. */
function isAbsoluteLink(path: string): boolean {
  return targetOf(path)?.startsWith("/") === true;
}
