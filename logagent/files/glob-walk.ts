import { type Dirent, lstatSync, readdirSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { systemClock, systemLater } from "../../base/async/clock.ts";
import { runInSlices, sortInSteps } from "../../base/async/steps.ts";
import { errorCode, unlessSystemError } from "../../base/errors.ts";
import { statFile } from "../../base/fs/file-stats.ts";
import { readFolder } from "../../base/fs/read-folder.ts";
import { memoize } from "../../base/memoize.ts";
import { compileGlob, escapeGlob, type Glob, matchesAny, type Segment } from "../../base/patterns/glob.ts";
import type { ExcludedPaths } from "../../conf/collect/excluded-paths.ts";
import { type Problem, problem } from "../../conf/diagnostics/problems.ts";
import type { MountRefusal, MountTable } from "./mounts.ts";
import { fileErrorProblem, folderErrorProblem, refusalProblem, wrongTypeProblem } from "./problems.ts";
import { type FileStats, statOf } from "./stat.ts";
import type { Subtrees } from "./subtrees.ts";

/** Other extensions may be part of a directory's name, as in `example.com`. */
const FILE_NAME = /\.(?:log|txt|out|err|json|conf|pid|sock|gz)$/;

const FILES_PER_ENTRY_MAX = 100_000;
const FOLDERS_PER_SCAN_MAX = 20_000;
const DEPTH_MAX = 64;
/** The walk yields to the event loop after this many names, in one directory or in many. */
const NAMES_PER_TURN = 2_000;
/** Entering a directory takes about as long as this many names. */
const NAMES_PER_FOLDER = 10;

/** Wildcard characters. Real file names may contain them too. */
const WILD = /[[\]{}?*]/;

const inSlices = runInSlices({ clock: systemClock, later: systemLater });

export interface FoundFiles {
  /** Sorted by pattern, then by name. The paths are not checked yet: they may be of any type, or gone. */
  readonly paths: readonly string[];
  /** The matches below a wildcard that were regular files when the walk met them. */
  readonly seenFiles: readonly string[];
  /** Directories that could not be read and limits that were reached: there may be more paths than these. */
  readonly problems: readonly Problem[];
  /** Paths that the patterns reach, but that are skipped on purpose. */
  readonly refusals: readonly Problem[];
  /** The directories that the walk has looked into, in which a new file would appear. */
  readonly folders: readonly string[];
  /** The first name that the walk has met and that may be a symlink. Without one, all paths are in `folders`. */
  readonly firstLink: string | undefined;
  /** See `WalkOptions.skips`. */
  readonly hasSkipped: boolean;
}

/** The pod volumes that a walk passes through. */
export interface VolumeBounds {
  /** Whether this is the link of a volume, as opposed to one that a pod has made. `**` enters it like a directory. */
  isLink(path: string): boolean;
  /** Whether a symlink takes this directory out of its volume. */
  leadsOutside(folder: string): boolean;
}

export interface WalkOptions {
  readonly signal: AbortSignal;
  readonly mounts: MountTable;
  /** These paths are not returned and not counted. A fully excluded directory is not read. */
  readonly excluded?: ExcludedPaths | undefined;
  readonly volumes?: VolumeBounds | undefined;
  /** Only matches in these subtrees are returned, and only the directories in them are listed. */
  readonly within?: Subtrees | undefined;
  /** Whether to leave out a match, which then counts against no limit. It is not asked about a refused path. */
  readonly skips?: ((path: string) => boolean) | undefined;
  /** Called before the walk looks into a directory. */
  readonly onFolder?: ((folder: string) => void) | undefined;
  /** Default: FILES_PER_ENTRY_MAX. */
  readonly filesMax?: number;
  /** Default: FOLDERS_PER_SCAN_MAX. */
  readonly foldersMax?: number;
}

/**
 * Returns the paths that match the patterns now. A missing directory counts as empty. Symbolic links to directories are
 * followed where the pattern names one level. `**` does not follow them, to avoid loops. Rejects with the signal's reason.
 */
export async function findFiles(globs: readonly Glob[], options: WalkOptions): Promise<FoundFiles> {
  const walk = new Walk(options);
  for (const glob of globs) {
    if (glob.isLiteral) walk.addLiteral(glob.literalPrefix);
    else await walk.addMatches(glob);
  }
  const { within } = options;
  return {
    paths: within === undefined ? [...walk.paths] : [...walk.paths].filter((path) => within.has(path)),
    seenFiles: walk.seenFiles,
    problems: [...walk.problems.values()],
    refusals: [...walk.refusals.values()],
    folders: [...walk.folders],
    firstLink: walk.firstLink,
    hasSkipped: walk.hasSkipped,
  };
}

/** The matches that may be symlinks. */
export function possibleLinks({ firstLink, paths, seenFiles }: FoundFiles): readonly string[] {
  return firstLink === undefined ? [] : [...new Set(paths).difference(new Set(seenFiles))];
}

/** The paths that a `rotated` glob matches, and their directories. */
export interface DeclaredMatches {
  readonly paths: ReadonlySet<string>;
  readonly folders: ReadonlySet<string>;
}

const NO_MATCHES: DeclaredMatches = { paths: new Set(), folders: new Set() };

/** Returns a function that expands a `rotated` glob for the log at `logPath`. It walks each pattern once. */
export function rotatedMatcher(
  options: WalkOptions,
): (rotated: string | undefined, logPath: string) => Promise<DeclaredMatches> {
  const expand = memoize(async (pattern: string) => {
    const { paths } = await findFiles(compileGlob(pattern), options);
    return { paths: new Set(paths), folders: new Set(paths.map(dirname)) };
  });
  return async (rotated, logPath) =>
    rotated === undefined ? NO_MATCHES : await expand(resolve(escapeGlob(dirname(logPath)), rotated));
}

/** The result of a stat on a path that a pattern matches. */
export type FileAt =
  | { readonly kind: "file"; readonly stats: FileStats }
  | { readonly kind: "none" }
  /** The path is not a regular file, or access is denied. */
  | { readonly kind: "refused"; readonly problem: Problem };

export function fileAt(path: string, globs: readonly Glob[]): FileAt {
  try {
    const stats = statFile(path);
    if (stats?.isFile()) {
      const { dev, ino, birthtimeNs, size, mtimeNs, ctimeNs, nlink } = stats;
      return {
        kind: "file",
        stats: { dev, ino, birthtimeNs, size, mtimeNs, ctimeNs, hasOneName: nlink === 1n },
      };
    }
    // It is not a mistake if a glob also matches directories.
    const isNamed = globs.some((glob) => glob.isLiteral && glob.literalPrefix === path);
    if (stats === undefined || (stats.isDirectory() && !isNamed)) return { kind: "none" };
    return { kind: "refused", problem: wrongTypeProblem(path, stats, { isNamed }) };
  } catch (error) {
    if (errorCode(error) === "ENOTDIR") return { kind: "none" };
    return { kind: "refused", problem: fileErrorProblem("stat", path, error) };
  }
}

/**
 * Detects a file that is named exactly like the pattern, but does not match it: `[shop].log`. Returns a clause with the
 * correct spelling, or undefined if there is no such file.
 */
export function literalNameProblem(
  pattern: string,
  mounts: Pick<MountTable, "refusalBehind">,
): string | undefined {
  if (!WILD.test(pattern) || matchesAny(compileGlob(pattern), pattern)) return undefined;
  if (mounts.refusalBehind(pattern) !== undefined) return undefined;
  if (statOf(pattern) === undefined) return undefined;
  const spelling = JSON.stringify(escapeGlob(pattern));
  return `a file with exactly this name exists, but the path is a glob that does not match it; escape it as ${spelling}`;
}

type Entry = Pick<Dirent, "name" | "isFile" | "isDirectory" | "isSymbolicLink">;
type NameType = "file" | "link" | "other" | "missing" | "unknown";

class Walk {
  readonly paths = new Set<string>();
  readonly seenFiles: string[] = [];
  /** By message: several patterns can run into the same problem. */
  readonly problems = new Map<string, Problem>();
  readonly refusals = new Map<string, Problem>();
  readonly folders = new Set<string>();
  firstLink: string | undefined;
  hasSkipped = false;
  readonly #signal: AbortSignal;
  readonly #mounts: MountTable;
  readonly #excluded: ExcludedPaths | undefined;
  readonly #volumes: VolumeBounds | undefined;
  readonly #within: Subtrees | undefined;
  readonly #skips: WalkOptions["skips"];
  readonly #onFolder: WalkOptions["onFolder"];
  readonly #filesMax: number;
  readonly #foldersMax: number;
  /** A directory counts once against the limit, although `**` and the segment after it both list it. */
  readonly #foldersRead = new Set<string>();
  /** Several `**` in one pattern reach a directory in many ways. Each `**` enters it once. */
  readonly #entered = new Set<string>();
  #isFull = false;
  #namesInTurn = 0;
  /** `**` and the segment after it list a directory one after the other. */
  #lastListing: { readonly folder: string; readonly entries: readonly Entry[] } | undefined;

  constructor({
    signal,
    mounts,
    excluded,
    volumes,
    within,
    skips,
    onFolder,
    filesMax,
    foldersMax,
  }: WalkOptions) {
    this.#skips = skips;
    this.#onFolder = onFolder;
    this.#within = within;
    this.#volumes = volumes;
    this.#excluded = excluded;
    this.#signal = signal;
    this.#mounts = mounts;
    this.#filesMax = filesMax ?? FILES_PER_ENTRY_MAX;
    this.#foldersMax = foldersMax ?? FOLDERS_PER_SCAN_MAX;
  }

  addLiteral(path: string): void {
    if (this.#excluded?.has(path) === true) return;
    const refusal = this.#mounts.refusalBehind(path);
    if (refusal !== undefined) this.#refuse(path, refusal);
    else {
      this.paths.add(path);
      this.#enter(dirname(path));
    }
    if (mayBeLink(typeAt(path, refusal))) this.firstLink ??= path;
  }

  #enter(folder: string): void {
    this.#namesInTurn += NAMES_PER_FOLDER;
    if (!this.folders.has(folder)) this.#onFolder?.(folder);
    this.folders.add(folder);
  }

  async addMatches(glob: Glob): Promise<void> {
    this.#entered.clear();
    await this.#descend(glob.literalPrefix, glob, literalDepth(glob));
  }

  /** Returns a promise only if it lists a directory, because a promise for each name would cost more than its stat. */
  #descend(folder: string, glob: Glob, at: number): Promise<void> | undefined {
    const segment = glob.segments[at];
    if (segment === undefined || !this.#mayEnter(folder, glob)) return undefined;
    this.#enter(folder);
    if (segment.kind === "literal") return this.#step(child(folder, segment.name), glob, at);
    return this.#expand(folder, glob, { at, segment });
  }

  async #expand(
    folder: string,
    glob: Glob,
    { at, segment }: { readonly at: number; readonly segment: Segment },
  ): Promise<void> {
    if (segment.kind === "any-depth") {
      if (this.#entered.has(`${at} ${folder}`)) return;
      this.#entered.add(`${at} ${folder}`);
      await this.#descend(folder, glob, at + 1);
    }
    const isLast = at === glob.segments.length - 1;
    for (const entry of await this.#read(folder, { segment, isLast })) {
      if (++this.#namesInTurn >= NAMES_PER_TURN) await this.#yieldTurn();
      const path = child(folder, entry.name);
      if (isInvalidUtf8(entry, path)) {
        const isFolder = entry.isDirectory();
        if (isFolder ? !isLast || segment.kind === "any-depth" : isLast)
          this.#report(problem("name-not-utf8", { path, isFolder }));
      } else if (segment.kind === "wild") {
        const listing = this.#step(path, glob, at, entry);
        if (listing !== undefined) await listing;
      } else if (entry.isDirectory() || this.#isEntered(entry, folder)) await this.#descend(path, glob, at);
      else this.#add(path, entry);
    }
  }

  #step(path: string, glob: Glob, at: number, entry?: Entry): Promise<void> | undefined {
    if (at < glob.segments.length - 1) {
      // A missing directory is left out of `folders`: it can't be watched, and its parent shows when it appears.
      const isFolder =
        entry === undefined
          ? typeAt(path, this.#mounts.refusalBehind(path)) !== "missing"
          : entry.isDirectory() || this.#isLinkToFolder(entry, path);
      return isFolder ? this.#descend(path, glob, at + 1) : undefined;
    }
    if (entry?.isDirectory() !== true) this.#add(path, entry);
    return undefined;
  }

  async #yieldTurn(): Promise<void> {
    this.#namesInTurn = 0;
    await nextTurn();
    this.#signal.throwIfAborted();
  }

  #add(path: string, entry: Entry | undefined): void {
    // Entries from a directory listing were already checked for exclusion.
    if (entry === undefined && this.#isLeftOut(path)) return;
    // A literal name may be a link too.
    const isPlain = entry !== undefined && !entry.isSymbolicLink();
    const refusal = isPlain ? this.#mounts.refusalAt(path) : this.#mounts.refusalBehind(path);
    const type = entry === undefined ? typeAt(path, refusal) : typeOf(entry);
    if (mayBeLink(type)) this.firstLink ??= path;
    if (refusal !== undefined) this.#refuse(path, refusal);
    else if (this.paths.size >= this.#filesMax) this.#full();
    else {
      this.paths.add(path);
      if (type === "file") this.seenFiles.push(path);
    }
  }

  #full(): void {
    this.#isFull = true;
    this.#report(problem("too-many-files", { limit: this.#filesMax }));
  }

  #tooManyFolders(): void {
    this.#report(problem("too-many-folders", { limit: this.#foldersMax }));
  }

  #report(found: Problem): void {
    this.problems.set(found.message, found);
  }

  #refuse(path: string, refusal: MountRefusal): void {
    this.refusals.set(path, refusalProblem(path, refusal));
  }

  #mayEnter(folder: string, glob: Glob): boolean {
    if (this.#isFull) return false;
    if (folder.split("/").length > DEPTH_MAX) {
      this.#report(problem("folder-too-deep", { path: folder, limit: DEPTH_MAX }));
      return false;
    }
    const refusal = this.#mounts.refusalBehind(folder);
    // A glob that happens to reach /proc is not a mistake, but one that starts there is.
    if (refusal !== undefined && (refusal.kind !== "kernel" || folder === glob.literalPrefix)) {
      this.#refuse(folder, refusal);
    }
    if (refusal !== undefined) return false;
    if (this.#volumes?.leadsOutside(folder) === true) {
      this.refusals.set(
        folder,
        problem("symlink-refused", { path: folder, reason: "leads out of its volume" }),
      );
      return false;
    }
    if (this.#foldersRead.size < this.#foldersMax || this.#foldersRead.has(folder)) return true;
    this.#tooManyFolders();
    return false;
  }

  /** Lists the entries of a directory that may lead to a match, sorted by name. Stops at the limits. */
  async #read(
    folder: string,
    { segment, isLast }: { readonly segment: Segment; readonly isLast: boolean },
  ): Promise<readonly Entry[]> {
    this.#foldersRead.add(folder);
    const limit = isLast ? this.#filesMax : this.#foldersMax;
    const found: Entry[] = [];
    let batches = 0;
    try {
      for await (const entries of this.#entriesOf(folder)) {
        this.#signal.throwIfAborted();
        batches += 1;
        this.#lastListing = batches === 1 ? { folder, entries } : undefined;
        for (const entry of entries) {
          if (this.#within?.overlaps(child(folder, entry.name)) === false) continue;
          const isWanted =
            mayMatch(entry, segment, isLast) ||
            (segment.kind === "any-depth" && this.#isEntered(entry, folder));
          if (isWanted && !this.#isExcluded(folder, entry, isLast)) found.push(entry);
        }
        if (found.length <= limit) continue;
        if (isLast) this.#full();
        else this.#tooManyFolders();
        this.#lastListing = undefined;
        break;
      }
    } catch (error) {
      this.#lastListing = undefined;
      this.#signal.throwIfAborted();
      const code = errorCode(error);
      if (code !== "ENOENT" && code !== "ENOTDIR") this.#report(folderErrorProblem(folder, error));
    }
    return await inSlices(sortInSteps(found, (a, b) => (a.name < b.name ? -1 : 1)));
  }

  /** Above its subtrees, a partial walk stats a few names instead of listing all. Throws what `lstat` and `readFolder` throw. */
  #entriesOf(folder: string): Iterable<readonly Entry[]> | AsyncIterable<readonly Entry[]> {
    if (this.#lastListing?.folder === folder) return [this.#lastListing.entries];
    const names = this.#within?.namesIn(folder);
    if (names === undefined) return readFolder(folder);
    const entries: Entry[] = [];
    for (const name of names) {
      const path = child(folder, name);
      // A stat can hang on a refused mount, and doesn't find a name that is invalid UTF-8.
      if (this.#mounts.refusalBehind(path) !== undefined || name.includes("\ufffd"))
        return readFolder(folder);
      const stats = lstatSync(path, { throwIfNoEntry: false });
      if (stats !== undefined) entries.push(Object.assign(stats, { name }));
    }
    return [entries];
  }

  /** A directory, or a link to one, is excluded only if everything in it is. The check costs nothing if no paths are excluded. */
  #isExcluded(folder: string, entry: Entry, isLast: boolean): boolean {
    if (entry.name === "lost+found" && this.#isReserved(child(folder, entry.name))) return true;
    if (this.#excluded === undefined && this.#skips === undefined) return false;
    const path = child(folder, entry.name);
    return isLast && !entry.isDirectory() ? this.#isLeftOut(path) : this.#excluded?.hasAllIn(path) === true;
  }

  /** `mkfs` makes `lost+found` for root alone, and no program logs to it. So it is no problem that the agent may not read it. */
  #isReserved(path: string): boolean {
    if (this.#mounts.refusalBehind(path) !== undefined) return false;
    try {
      readdirSync(path);
      return false;
    } catch (error) {
      return errorCode(error) === "EACCES";
    }
  }

  #isLeftOut(path: string): boolean {
    if (this.#excluded?.has(path) === true) return true;
    const isSkipped =
      this.#skips !== undefined && this.#mounts.refusalBehind(path) === undefined && this.#skips(path);
    this.hasSkipped ||= isSkipped;
    return isSkipped;
  }

  #isEntered(entry: Entry, folder: string): boolean {
    if (!entry.isSymbolicLink() || this.#volumes === undefined) return false;
    const path = child(folder, entry.name);
    return this.#volumes.isLink(path) && this.#isLinkToFolder(entry, path);
  }

  #isLinkToFolder(entry: Entry, path: string): boolean {
    if (!entry.isSymbolicLink()) return false;
    this.firstLink ??= path;
    // `descend` reports the refusal.
    if (this.#mounts.refusalBehind(path) !== undefined) return true;
    try {
      return statSync(path, { throwIfNoEntry: false })?.isDirectory() ?? false;
    } catch (error) {
      if (errorCode(error) === undefined) throw error;
      // A symlink loop matches nothing. An inaccessible target may have logs, unless the link is named like a file.
      return errorCode(error) === "EACCES" && !FILE_NAME.test(entry.name);
    }
  }
}

/** A refused path is not touched. */
function typeAt(path: string, refusal: MountRefusal | undefined): NameType {
  if (refusal !== undefined) return "unknown";
  return unlessSystemError(() => typeOf(lstatSync(path, { throwIfNoEntry: false }))) ?? "unknown";
}

function typeOf(entry: Omit<Entry, "name"> | undefined): NameType {
  if (entry === undefined) return "missing";
  if (entry.isSymbolicLink()) return "link";
  return entry.isFile() ? "file" : "other";
}

function mayBeLink(type: NameType): boolean {
  return type === "link" || type === "unknown";
}

function literalDepth(glob: Glob): number {
  return glob.segments.findIndex((segment) => segment.kind !== "literal");
}

function mayMatch(entry: Entry, segment: Segment, isLast: boolean): boolean {
  if (segment.kind === "wild") return segment.matches(entry.name);
  return !entry.name.startsWith(".") && (isLast || entry.isDirectory());
}

/** Node decodes invalid UTF-8 in a name as U+FFFD, and no file has the decoded name. But a valid name may contain U+FFFD too. */
function isInvalidUtf8(entry: Entry, path: string): boolean {
  if (!entry.name.includes("\ufffd")) return false;
  // A directory may allow listing but not entering. That error is reported when the file is opened.
  return unlessSystemError(() => lstatSync(path, { throwIfNoEntry: false }) === undefined) ?? false;
}

function child(folder: string, name: string): string {
  return folder === "/" ? `/${name}` : `${folder}/${name}`;
}
