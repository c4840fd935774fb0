import { basename, dirname, join } from "node:path";
import type { Abortable } from "../../../../base/async/abort.ts";
import { TimeSlice } from "../../../../base/async/slice.ts";
import { memoize } from "../../../../base/memoize.ts";
import {
  ARCHIVE_FOLDER,
  changingPartOf,
  isCompressedName,
  isDate,
  isTarball,
  keysOfLog,
  keysOfRotated,
  parseRotatedName,
  parseUnsuffixedName,
  type RotatedName,
} from "../../../../base/patterns/rotated-names.ts";
import {
  type DirectoryListing,
  type Folders,
  folderMtimeNs,
  foldersToSearch,
  type ListedFile,
  NO_DIRECTORY,
  toListedFile,
} from "../../../files/directory-cache.ts";
import { findInode } from "../../../files/locate.ts";
import { statOf } from "../../../files/stat.ts";
import { fileKeyOf, msOf, type NamedFile } from "../../../files/times.ts";
import {
  type Checkpoint,
  type FileIdentity,
  identityOf,
  stableKeyOf,
} from "../../../state/checkpoints/checkpoint.ts";
import type { SourceContext } from "../task/context.ts";
import { isCertainlyRotated } from "./classify.ts";
import { DeclaredFiles } from "./declared-files.ts";
import type { PathFacts } from "./findings.ts";

/** A file that is named like a rotated file of a log. */
export interface NameMatch extends ListedFile {
  readonly name: RotatedName;
}

/** A path, with its name parsed as that of a rotated file. */
export type Named = Omit<NameMatch, "identity">;

interface NameIndex {
  readonly all: ReadonlySet<string>;
  /** By {@link keysOfLog}. */
  readonly byLog: ReadonlyMap<string, readonly NameMatch[]>;
  readonly compressed: readonly ListedFile[];
  /** The `byLog` keys of the names that disappeared during the listing. */
  readonly logsOfVanished: ReadonlySet<string>;
}

/** The names of the files that `rotated` matches. No file is shipped for an unsuffixed name. */
const DECLARED = { suffix: "old", wildcard: "*", template: "*", isAppended: true, isDeclared: true };
const UNSUFFIXED = { suffix: "", wildcard: "*", template: "", isAppended: false };

/** Tasks share a directory's listing, and so its index. The cost is then entries + files, not entries × files. */
const indexes = new WeakMap<DirectoryListing, Promise<NameIndex>>();
/** The files of a listing by name template. Few directories need this index. */
const templateIndexes = new WeakMap<DirectoryListing, ReadonlyMap<string, readonly ListedFile[]>>();

/** The directories as one search sees them. Each is listed once. */
export class DirectoryView {
  readonly list: Folders["list"];
  readonly declared: DeclaredFiles;
  readonly #context: SourceContext;
  /** A file that was at its log's path at the stop is where the log's earlier files went, as with logrotate's `olddir`. */
  readonly #foldersOfLog = memoize((path: string) =>
    this.foldersFor(path, [...this.#context.deps.checkpoints.ofPath(path)]),
  );

  readonly #changedAtMs = memoize((folder: string) => msOf(folderMtimeNs(folder) ?? 0n));

  /** With `isShared`, a listing may have begun before the view was made. A search can't use that. */
  constructor(context: SourceContext, options: Abortable, { isShared = false } = {}) {
    const { folders } = context.deps.scans;
    this.list = memoize((folder: string) => (isShared ? folders.listShared(folder) : folders.list(folder)));
    this.#context = context;
    this.declared = new DeclaredFiles(context, options);
  }

  /** Whether a name was added to or removed from a directory at or after this time. A later change is left to the next search. */
  hasChangedSince(folder: string, sinceMs: number): boolean {
    return this.#changedAtMs(folder) >= sinceMs;
  }

  /** The directories that may have rotated files of a path. */
  async foldersFor(path: string, checkpoints: readonly Checkpoint[]): Promise<ReadonlySet<string>> {
    const folders = foldersToSearch(dirname(path), await this.list(dirname(path)), checkpoints);
    return new Set([...folders, ...(await this.declared.matches(path)).folders]);
  }

  /** Whether all those directories are deleted, as a container's are. Nothing can then be found for the path. */
  async hasNoFolder({ path, checkpoints }: PathFacts): Promise<boolean> {
    for (const folder of await this.foldersFor(path, checkpoints))
      if ((await this.list(folder)) !== NO_DIRECTORY) return false;
    return true;
  }

  /** Finds a checkpoint's file by its inode. `moving`: it was renamed after the listing. `unknown`: a directory is unreadable. */
  async locate(
    checkpoint: Checkpoint,
    { ino, birthtimeNs }: Omit<FileIdentity, "dev"> = checkpoint,
  ): Promise<NamedFile | "gone" | "moving" | "unknown"> {
    const folders = await this.#foldersOfLog(checkpoint.path);
    const hasBtime = (btime: bigint) => btime === birthtimeNs;
    const file = await findInode(checkpoint, { ino, hasBtime }, { list: this.list, folders });
    return typeof file === "string" ? file : (this.stat(file) ?? "moving");
  }

  /** Undefined if the file was renamed or deleted after the listing. */
  stat({ path, identity }: ListedFile): NamedFile | undefined {
    const stats = statOf(path);
    if (stats !== undefined && stableKeyOf(stats) === stableKeyOf(identity)) return { path, stats };
    this.#context.deps.scans.folders.forget(dirname(path));
    return undefined;
  }

  /** The files that are named like rotated files of the log, under its path or another name, each once. */
  async namedAfter(
    { path, checkpoints, active }: PathFacts,
    otherNames: readonly string[],
  ): Promise<readonly NameMatch[]> {
    const { rotated = [], doubtful = [] } = await this.declared.filesOf(path);
    const named = (name: Omit<RotatedName, "original">) => (file: string) =>
      matchOf(file, { ...name, original: basename(path) }) ?? [];
    const found = rotated.flatMap(named(DECLARED));
    for (const log of [path, ...otherNames])
      found.push(...(await this.#withKeys(log, keysOfLog(log), checkpoints)));
    const target = this.#context.deps.scans.mounts.linkTarget(path);
    if (target !== undefined) {
      // The target itself may be rotated, or the link may be switched from `app.6.log` to `app.7.log`.
      const mayBeSwitched =
        checkpoints.length === 0
          ? path === this.#context.entry.path
          : checkpoints.some(({ ino }) => ino !== active?.place.stats.ino);
      const names = mayBeSwitched ? parseRotatedName(target) : [];
      const switched = (names.find(({ suffix }) => isDate(suffix)) ?? names[0])?.wildcard ?? [];
      found.push(...(await this.#withKeys(target, [basename(target), switched].flat(), checkpoints)));
    }
    // A tarball can't be compared with the log.
    found.push(...doubtful.filter((one) => !isTarball(one)).flatMap(named(UNSUFFIXED)));
    return [...Map.groupBy(found, ({ identity }) => fileKeyOf(identity)).values()].flatMap((same) =>
      same.slice(0, 1),
    );
  }

  /** Whether a rotated file's name disappeared during the listing. The listing may then lack its new name too. */
  async mayMissFile({ path, checkpoints }: PathFacts): Promise<boolean> {
    for (const folder of await this.foldersFor(path, checkpoints)) {
      const { logsOfVanished } = await this.names(folder);
      if (logsOfVanished.size > 0 && keysOfLog(path).some((key) => logsOfVanished.has(key))) return true;
    }
    return false;
  }

  async names(folder: string): Promise<NameIndex> {
    const { clock } = this.#context.deps;
    return await indexes.getOrInsertComputed(await this.list(folder), (listing) =>
      indexNames(listing, new TimeSlice(clock)),
    );
  }

  async withTemplate(folder: string, template: string): Promise<readonly ListedFile[]> {
    const listing = await this.list(folder);
    const group = () =>
      Map.groupBy(listing.files.entries().map(toListedFile), ({ path }) => changingPartOf(path).template);
    return templateIndexes.getOrInsertComputed(listing, group).get(template) ?? [];
  }

  async #withKeys(
    log: string,
    keys: readonly string[],
    checkpoints: readonly Checkpoint[],
  ): Promise<NameMatch[]> {
    const found: NameMatch[][] = [];
    for (const folder of await this.foldersFor(log, checkpoints)) {
      const { all, byLog } = await this.names(folder);
      // Another directory may have its own log of this name.
      const isOfOther = ({ original }: RotatedName) =>
        folder !== dirname(log) &&
        (all.has(original) || all.has(basename(log)) || this.#isOtherLog(join(folder, original), log));
      found.push(
        keys
          .flatMap((key) => byLog.get(key) ?? [])
          .filter((one) => one.path !== log && !isOfOther(one.name) && !isOfSibling(one, { log, all })),
      );
    }
    return found.flat();
  }

  /** Whether a path without a file may be another entry's log. A catch-all entry matches every path, and so proves nothing. */
  #isOtherLog(path: string, log: string): boolean {
    const { owners } = this.#context.deps;
    // A recursive glob often excludes logrotate's `olddir`.
    if (ARCHIVE_FOLDER.test(basename(dirname(path))) && this.#context.isExcluded(path)) return false;
    const owner = owners.known(owners.ownerOf(path) ?? "");
    return this.#context.isForeign(path) && (owner === undefined || !owners.matchesAnyAlias(owner, log));
  }
}

function matchOf(path: string, name: RotatedName): NameMatch | undefined {
  const stats = statOf(path);
  return stats?.isFile() === true ? { path, identity: identityOf(stats), name } : undefined;
}

/** `app2-20261121.log` belongs to `app2.log` if that exists, not to `app.log`. `all` has the names in the file's directory. */
function isOfSibling(
  { path, name }: NameMatch,
  { log, all }: { readonly log: string; readonly all: ReadonlySet<string> },
): boolean {
  return parseRotatedName(path).some(
    ({ original }) =>
      original.length > name.original.length &&
      original !== basename(log) &&
      all.has(original) &&
      !isCertainlyRotated(original, { logPath: log }),
  );
}

async function indexNames({ files, vanished = [] }: DirectoryListing, slice: TimeSlice): Promise<NameIndex> {
  const all = new Set<string>();
  const byLog = new Map<string, NameMatch[]>();
  const compressed: ListedFile[] = [];
  for (const [ino, { path: first, otherPaths = [], dev, birthtimeNs }] of files) {
    if (slice.isOver) await slice.yieldTurn();
    const identity = { dev, ino, birthtimeNs };
    if (isCompressedName(first)) compressed.push({ path: first, identity });
    for (const path of [first, ...otherPaths]) {
      all.add(basename(path));
      for (const name of [...parseRotatedName(path), ...parseUnsuffixedName(path)]) {
        const match = { path, identity, name };
        for (const key of new Set([name.original, name.wildcard]))
          byLog.getOrInsertComputed(key, () => []).push(match);
      }
    }
  }
  return { all, byLog, compressed, logsOfVanished: new Set(vanished.flatMap(keysOfRotated)) };
}
