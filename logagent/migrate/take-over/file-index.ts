// Looks up log files by what a shipper identifies them by: a fingerprint, an inode number or a path.
import { basename, dirname } from "node:path";
import { isCompressedName, unambiguousActivePaths } from "../../../base/patterns/rotated-names.ts";
import { realPathOf } from "../../files/stat.ts";
import { KERNEL_TICK_MS, msOf, wasRenamed } from "../../files/times.ts";
import type { Generation } from "../../inputs/file/generations.ts";
import { byAge } from "../../inputs/file/public.ts";
import type { Contents } from "./contents.ts";
import type { FingerprintMethod, SavedPosition } from "./saved-state.ts";

export class FileIndex {
  readonly #files: readonly Generation[];
  readonly #contents: Contents;
  readonly #byInode: ReadonlyMap<bigint, readonly Generation[]>;
  /** Oldest first. */
  readonly #byLog: ReadonlyMap<string, readonly Generation[]>;
  readonly #byFingerprint = new Map<FingerprintMethod, Promise<ReadonlyMap<string, readonly Generation[]>>>();

  constructor(files: readonly Generation[], contents: Contents) {
    this.#files = files;
    this.#contents = contents;
    const plain = files.filter(({ path }) => !isCompressedName(path));
    this.#byInode = Map.groupBy(plain, ({ stats }) => stats.ino);
    this.#byLog = new Map(
      Map.groupBy(files, ({ logPath }) => logPath)
        .entries()
        .map(([logPath, ofLog]) => [logPath, ofLog.toSorted(byAgeInLog)]),
    );
  }

  /** The files of the log that has this path, or was rotated to it. Oldest first. */
  filesOf(path: string | undefined): readonly Generation[] {
    const logPaths = path === undefined ? [] : [path, ...unambiguousActivePaths(path)];
    return logPaths.map((logPath) => this.#byLog.get(logPath)).find((files) => files !== undefined) ?? [];
  }

  /** The files that have the position's fingerprint or inode number, or else its path. */
  async identify(position: SavedPosition): Promise<readonly Generation[]> {
    const { fingerprint, ino } = position;
    if (fingerprint !== undefined) return this.#withFingerprint(position, fingerprint);
    return ino === undefined ? this.#withPath(position) : this.#withInode(position, ino);
  }

  /** Leaves out the rotated files whose content is the start of their live file. */
  async withoutBackups(files: readonly Generation[]): Promise<Generation[]> {
    const others: Generation[] = [];
    for (const file of files) {
      const live = this.filesOf(file.logPath).find(({ role }) => role === "live");
      if (live === undefined || live === file || !(await this.#contents.isStartOf(file, live)))
        others.push(file);
    }
    return others;
  }

  async #withFingerprint(
    position: SavedPosition,
    { method, value }: NonNullable<SavedPosition["fingerprint"]>,
  ): Promise<readonly Generation[]> {
    const ofLog = this.filesOf(position.path);
    // Other logs may start with the same bytes, so they are searched only if the position's log is unknown.
    if (ofLog.length > 0) return (await this.#groupByFingerprint(ofLog, method)).get(value) ?? [];
    const all = await this.#byFingerprint.getOrInsertComputed(method, async () => {
      const groups = await this.#groupByFingerprint(this.#files, method);
      for (const files of groups.values()) files.sort(byAge);
      return groups;
    });
    return (all.get(value) ?? []).filter((file) => mayHold(file, position));
  }

  #withInode(position: SavedPosition, ino: bigint): readonly Generation[] {
    const { logPath } = this.filesOf(position.path)[0] ?? {};
    // Only a rename brings a file into another log. Otherwise that log has reused the inode.
    return (this.#byInode.get(ino) ?? [])
      .filter((file) => logPath === undefined || file.logPath === logPath || wasRenamed(file.stats))
      .filter((file) => mayHold(file, position) && mayBeOnDevice(file, position));
  }

  #withPath(position: SavedPosition): readonly Generation[] {
    const { path, existedAtMs } = position;
    const plain = this.filesOf(path).filter((file) => mayBeOriginal(file, position));
    // If the shipper's glob matches rotated names, the position belongs to the rotated file, and not to the live file.
    if (plain.some(({ logPath }) => logPath !== path))
      return plain.filter(
        (file) => file.path === path && (!wasRenamed(file.stats) || msOf(file.stats.ctimeNs) <= existedAtMs),
      );
    const wasAtPath = ({ role, stats }: Generation) =>
      role === "rotated" && msOf(stats.ctimeNs) >= existedAtMs;
    const file = plain.find(({ role }) => role === "live") ?? plain.findLast(wasAtPath);
    return file === undefined ? [] : [file];
  }

  async #groupByFingerprint(
    files: readonly Generation[],
    method: FingerprintMethod,
  ): Promise<Map<string, Generation[]>> {
    const groups = new Map<string, Generation[]>();
    for (const file of files) {
      const head = await this.#contents.head(file, method.headBytes);
      const value = head && method.compute(head);
      if (value !== undefined) groups.getOrInsertComputed(value, () => []).push(file);
    }
    return groups;
  }
}

/** Orders the files of one log. The live file is last, although after `copytruncate` it was created before all its copies. */
export function byAgeInLog(a: Generation, b: Generation): number {
  return Number(a.role === "live") - Number(b.role === "live") || byAge(a, b);
}

/** Whether the shipper may have read this very file, as opposed to the original of a copy. */
export function mayBeOriginal(file: Generation, position: SavedPosition): boolean {
  return !isCompressedName(file.path) && existed(file, position);
}

/** False if the file came after the position's own. Without creation times, any file may have existed. */
export function existed({ stats }: Generation, { existedAtMs, isReplaced }: SavedPosition): boolean {
  return isReplaced !== true && msOf(stats.birthtimeNs) <= existedAtMs + KERNEL_TICK_MS;
}

/** `redis-6380.log` is no rotated `redis.log`, even if the old shipper has collected it too. */
function mayHold(file: Generation, { path, isRotated }: SavedPosition): boolean {
  if (file.role !== "candidate" || isRotated === true || path === file.logPath) return true;
  return path !== file.path && (wasRenamed(file.stats) || isCompressedName(file.path));
}

/** Another file system may have the same inode number. The device may change at a reboot, so the name counts too. */
function mayBeOnDevice(file: Generation, { path, dev }: SavedPosition): boolean {
  if (dev === file.stats.dev) return true;
  if (path === undefined) return dev === undefined;
  const folders = [dirname(file.path), dirname(file.logPath), file.folder];
  return (
    [file.path, file.logPath].some((one) => basename(one) === basename(path)) ||
    folders.includes(dirname(realPathOf(path) ?? path))
  );
}
