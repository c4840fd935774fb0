// What else is in the directory of a new or deleted log. A listing costs a stat for each file, so in a watched directory, one
// listing serves until the next full scan, and inotify's events name what has changed since.

import { basename, dirname } from "node:path";
import { unlessSystemError } from "../../../../base/errors.ts";
import { statFile } from "../../../../base/fs/file-stats.ts";
import {
  isCompressedName,
  keysOfLog,
  keysOfRotated,
  uncompressedPath,
} from "../../../../base/patterns/rotated-names.ts";
import { statOf } from "../../../files/stat.ts";
import { fileKeyOf, msOf } from "../../../files/times.ts";
import type { Hint } from "../discovery/hints.ts";
import type { Findings } from "../rotation/findings.ts";
import type { Streams } from "../task/streams.ts";

/** With more files or changed names than this, one search costs less than checking each. A watched directory may have more files. */
const NEIGHBORS_MAX = 1_000;

interface Folder {
  /** Whether events report each change of its names. */
  readonly isWatched: boolean;
  /** Those of its files once it is listed, and those of the entry's logs that were in it. A deleted name stays. */
  readonly names: NameIndex;
  /** The paths that have had an event since they were last checked. */
  readonly changed: Set<string>;
  /** What it had apart from `changed`. */
  content: "unlisted" | "no suspect" | "suspect";
}

interface Coverage {
  isWatched(folder: string): boolean;
  /** A search has seen the files that last changed before this time, in milliseconds since the Unix epoch. */
  searchedAtMs(): number;
}

export class Neighbors {
  readonly #streams: Streams;
  readonly #coverage: Coverage;
  readonly #folders = new Map<string, Folder>();

  constructor(streams: Streams, coverage: Coverage) {
    this.#streams = streams;
    this.#coverage = coverage;
  }

  add(hint: Hint): void {
    if (hint.kind === "overflow") this.clear();
    if (hint.kind === "names") this.#folders.delete(hint.path);
    if (hint.kind !== "name") return;
    const folder = this.#folders.get(dirname(hint.path));
    if (folder === undefined) return;
    if (hint.isFolder === true) folder.content = "suspect";
    else {
      folder.names.add(hint.path);
      folder.changed.add(hint.path);
    }
    if (folder.changed.size > NEIGHBORS_MAX) this.#folders.delete(dirname(hint.path));
  }

  clear(): void {
    this.#folders.clear();
  }

  /** Call this after a scan's last question, and when directories have left the glob. */
  forgetUnwatched(): void {
    for (const [path, { isWatched }] of this.#folders)
      if (!isWatched || !this.#coverage.isWatched(path)) this.#folders.delete(path);
  }

  /**
   * Whether the directory has nothing that a search might take for a rotated file under any name: only active logs, the scan's
   * matches, and old files. If in doubt, it has a suspect.
   */
  async hasNoSuspect(path: string, findings: Findings): Promise<boolean> {
    if (this.#folders.has(path)) this.#streams.watches?.drain();
    const folder = this.#folderAt(path);
    if (folder === undefined) return false;
    if (folder.content === "unlisted") await this.#list(path, folder, findings);
    if (folder.content !== "no suspect" || this.#folders.get(path) !== folder) return false;
    for (const changed of folder.changed) {
      if (!this.#isLogOrGone(changed, findings)) return false;
      folder.changed.delete(changed);
    }
    return true;
  }

  /**
   * Whether one of a log's names looks like a rotated name of another log or file of the directory, or the other way round. That covers the
   * directory's files only after `hasNoSuspect`.
   */
  hasRelative(path: string, names: ReadonlySet<string>): boolean {
    return this.#folderAt(path)?.names.hasRelativeOf(names) ?? true;
  }

  #folderAt(path: string): Folder | undefined {
    const known = this.#folders.get(path);
    if (known !== undefined) return known;
    const { entry, deps } = this.#streams.context;
    const isWatched = this.#coverage.isWatched(path);
    const logs = [...deps.checkpoints.ofFolder(path)].filter((one) => one.entry === entry.path);
    if (!isWatched && logs.length > NEIGHBORS_MAX) return undefined;
    const folder: Folder = { isWatched, names: new NameIndex(), changed: new Set(), content: "unlisted" };
    for (const log of logs) folder.names.add(log.path);
    this.#folders.set(path, folder);
    return folder;
  }

  async #list(path: string, folder: Folder, findings: Findings): Promise<void> {
    const {
      files,
      folders,
      isComplete,
      vanished = [],
    } = await this.#streams.context.deps.scans.folders.list(path);
    // An event may have shown a subdirectory meanwhile.
    if (folder.content !== "unlisted") return;
    folder.content = "suspect";
    if (!isComplete || folders.length + vanished.length > 0) return;
    if (!folder.isWatched && files.size > NEIGHBORS_MAX) return;
    for (const [ino, file] of files) {
      const isLog = this.#isLog(file.path, fileKeyOf({ ...file, ino }), findings);
      if (!isLog && !(folder.isWatched && this.#wasSearched(file.path))) return;
      for (const name of [file.path, ...(file.otherPaths ?? [])]) folder.names.add(name);
    }
    folder.content = "no suspect";
  }

  #wasSearched(path: string): boolean {
    const stats = statOf(path);
    return stats !== undefined && msOf(stats.ctimeNs) < this.#coverage.searchedAtMs();
  }

  #isLogOrGone(path: string, findings: Findings): boolean {
    if (this.#streams.context.deps.scans.mounts.refusalBehind(path) !== undefined) return false;
    const stats = unlessSystemError(() => statFile(path) ?? ("gone" as const));
    return stats === "gone" || (stats !== undefined && this.#isLog(path, fileKeyOf(stats), findings));
  }

  #isLog(path: string, key: string, { scanResults }: Findings): boolean {
    const open = this.#streams.openAs(key);
    if (scanResults.has(key) || (open?.isActive === true && open.logPath === path)) return true;
    // The next scan decides about a log that was created during this one.
    const tracked = this.#streams.names.at(path);
    return tracked?.state === "named" && tracked.arrival === "created" && tracked.logPath === path;
  }
}

const SEVERAL = Symbol("several paths");

/** Answers `isNamedAfter` for many paths at once. */
class NameIndex {
  readonly #byLogKey = new Map<string, string | typeof SEVERAL>();
  readonly #byRotatedKey = new Map<string, string | typeof SEVERAL>();
  /** The keys are computed at the next question, which most directories never get. */
  readonly #unindexed = new Set<string>();

  add(path: string): void {
    this.#unindexed.add(path);
  }

  hasRelativeOf(names: ReadonlySet<string>): boolean {
    for (const path of this.#unindexed) {
      const ofArchive = isCompressedName(path) ? [basename(uncompressedPath(path))] : [];
      index(this.#byLogKey, keysOfLog(path), path);
      index(this.#byRotatedKey, [...ofArchive, ...keysOfRotated(path)], path);
    }
    this.#unindexed.clear();
    const found = [...names].flatMap((name) => [
      ...keysOfRotated(name).flatMap((key) => this.#byLogKey.get(key) ?? []),
      ...keysOfLog(name).flatMap((key) => this.#byRotatedKey.get(key) ?? []),
    ]);
    return found.some((path) => path === SEVERAL || !names.has(path));
  }
}

function index(byKey: Map<string, string | typeof SEVERAL>, keys: readonly string[], path: string): void {
  for (const key of keys) byKey.set(key, (byKey.get(key) ?? path) === path ? path : SEVERAL);
}
