// Finds the file that now holds the content of a saved position. A position in the wrong file skips lines, and no position
// only repeats some. So a match needs all the evidence that the state has, and of two that fit, the older file wins.
import { basename, dirname } from "node:path";
import { getOrCompute } from "../../../base/memoize.ts";
import { isCompressedName, unambiguousActivePaths } from "../../../base/patterns/rotated-names.ts";
import { hashOf, TAIL_BYTES } from "../../inputs/file/fs/hash.ts";
import { realPathOf } from "../../inputs/file/fs/stat.ts";
import { createdNs, KERNEL_TICK_MS, lastWriteNs, msOf, wasRenamed } from "../../inputs/file/fs/times.ts";
import type { LogFile } from "../../inputs/file/log-files.ts";
import { byAge } from "../../inputs/file/stream/age.ts";
import type { BytesHash } from "../../state/checkpoints/checkpoint.ts";
import type { Contents } from "./contents.ts";
import type { FingerprintMethod, SavedPosition, SavedState } from "./saved-state.ts";

const NEWLINE = 10;
const UTF_16_BOMS = ["fffe", "feff"];
const BOM_BYTES = 2;

/** Where reading resumes in a file. */
export interface Match {
  readonly file: LogFile;
  /** `original`: the file that the shipper read, under any name. `copy`: made from that by `copytruncate` or a compressor. */
  readonly kind: "original" | "copy";
  /** The start of a line, at or before the saved offset. */
  readonly offset: number;
  readonly size: number;
  readonly fingerprint: BytesHash;
  readonly tail: BytesHash;
}

export type Location =
  /** `newerCopies` fit the position too. Each starts at 0, unless it has a position of its own. */
  | ({ readonly result: "found"; readonly newerCopies?: readonly Match[] } & Match)
  /** The file has the position's identity, but no line ends at the offset, and it may have been truncated. It starts at 0. */
  | ({ readonly result: "inside-line" } & Match)
  /** Several different files have its fingerprint. */
  | { readonly result: "ambiguous"; readonly files: readonly LogFile[] }
  /** `logFile` is a file of its log, if that is known. */
  | { readonly result: "missing"; readonly logFile: LogFile | undefined };

/** What a state's other positions with the same path tell about a position. */
interface History {
  /** The state was saved at this time. */
  readonly savedAtMs: number;
  /** The files that were at the path earlier. */
  readonly earlier: readonly (Match & { readonly position: SavedPosition })[];
  /** Another file may have come to the path while the shipper ran. */
  readonly mayBeReplaced: boolean;
}

export class Locator {
  readonly #files: readonly LogFile[];
  readonly #contents: Contents;
  readonly #byInode: ReadonlyMap<bigint, readonly LogFile[]>;
  /** Oldest first. */
  readonly #byLog: ReadonlyMap<string, readonly LogFile[]>;
  readonly #byFingerprint = new Map<FingerprintMethod, Promise<ReadonlyMap<string, readonly LogFile[]>>>();

  constructor(files: readonly LogFile[], contents: Contents) {
    this.#files = files;
    this.#contents = contents;
    const plain = files.filter(({ path }) => !isCompressedName(path));
    this.#byInode = Map.groupBy(plain, ({ stats }) => stats.ino);
    this.#byLog = new Map(
      Map.groupBy(files, ({ logPath }) => logPath)
        .entries()
        .map(([logPath, ofLog]) => [logPath, ofLog.toSorted(byAge)]),
    );
  }

  /** The files of the log that has this path, or was rotated to it. Oldest first. */
  filesOf(path: string | undefined): readonly LogFile[] {
    const logPaths = path === undefined ? [] : [path, ...unambiguousActivePaths(path)];
    return logPaths.map((logPath) => this.#byLog.get(logPath)).find((files) => files !== undefined) ?? [];
  }

  /** A state keeps the positions of rotated files for a while, so it may have several with one path. */
  async locateAll({ positions, savedAtMs }: SavedState): Promise<ReadonlyMap<SavedPosition, Location>> {
    const locations = new Map<SavedPosition, Location>();
    const sequenceOf = ({ sequence = 0 }: SavedPosition) => sequence;
    for (const [path, ofPath] of Map.groupBy(positions, (position) => position.path)) {
      // The agent does not continue in files that were compressed all along.
      if (path !== undefined && isCompressedName(path)) continue;
      for (const position of ofPath.sort((a, b) => sequenceOf(a) - sequenceOf(b))) {
        const others = path === undefined ? [] : ofPath.filter((other) => areOfOtherFiles(other, position));
        const earlier = others
          .filter((other) => sequenceOf(other) < sequenceOf(position))
          .flatMap((other) => {
            const location = locations.get(other);
            return location?.result === "found" ? [{ ...location, position: other }] : [];
          });
        const mayBeReplaced = others.some((other) => sequenceOf(other) >= sequenceOf(position));
        locations.set(position, await this.#locate(position, { savedAtMs, earlier, mayBeReplaced }));
      }
    }
    return locations;
  }

  async #locate(position: SavedPosition, history: History): Promise<Location> {
    const { savedAtMs } = history;
    // The file may have been rotated while the shipper still updated other positions.
    const sinceMs = Math.min(savedAtMs, position.updatedAtMs ?? savedAtMs);
    const named = await this.#identify(position);
    const originals = await this.#matches(
      position,
      named.filter((file) => existed(file, position) && !isCompressedName(file.path)),
      "original",
    );
    if (areDifferent(originals)) return { result: "ambiguous", files: originals.map(({ file }) => file) };
    const original = originals.find(({ file }) => file.role === "live") ?? originals[0];
    if (original !== undefined && original.file.role !== "live") return { result: "found", ...original };

    const survivor = named.find((file) => existed(file, position));
    const logFile = original?.file ?? survivor ?? this.filesOf(position.path)[0];
    const copies =
      position.fingerprint === undefined
        ? this.#copiesSince(sinceMs, logFile, {
            isTruncated: survivor !== undefined,
          })
        : named.filter((file) => isCopyFor(position, { file, original }));
    const archives = this.#archivesOf(logFile);
    // Without `delaycompress`, a file that was compressed after the stop was still live then, so it is not an earlier one.
    const isDelayed =
      this.filesOf(logFile?.logPath).findLast(({ role }) => role === "rotated") !== archives.at(-1);
    const earlier = history.earlier.filter(
      ({ file, offset, size }) =>
        isDelayed ||
        offset === size ||
        !archives.includes(file) ||
        msOf(createdNs(file.stats)) < savedAtMs - KERNEL_TICK_MS,
    );
    const tooYoung = new Set(position.fingerprint === undefined ? startedAfter(sinceMs, archives) : []);
    const possible = copies.filter((file) => !tooYoung.has(file));
    const isLater = (file: LogFile) => earlier.every((other) => byAge(other.file, file) < 0);
    // Offset 0 fits every file, so only the order can lead to its archive.
    const next = earlier.length > 0 && survivor === undefined ? possible.filter(isLater).slice(0, 1) : [];
    const fitting = await this.#matches(position, position.offset === 0 ? next : possible, "copy");
    // The live file may have been truncated, and have grown past the offset again. A copy with its bytes is only a backup.
    const differing = fitting.filter(({ tail }) => tail.hash !== original?.tail.hash);
    if (new Set(differing.map(({ file }) => file.logPath)).size > 1)
      return { result: "ambiguous", files: differing.map(({ file }) => file) };
    const later = differing.filter(({ file }) => isLater(file));
    const isAtEnd = ({ size, offset }: Match) => size === Math.max(offset, position.offset);
    // The shipper may have updated the position after the file was compressed, because it still had the file open.
    const before =
      history.mayBeReplaced && survivor === undefined && position.offset > 0
        ? archives.filter(({ stats }) => msOf(createdNs(stats)) < sinceMs - KERNEL_TICK_MS).slice(-1)
        : [];
    const inBefore = await this.#matches(position, before, "copy");
    const oldest = later.find(({ file }) => !this.#isPredecessor(file, position, savedAtMs)) ?? later[0];
    const isFinished =
      oldest !== undefined &&
      isAtEnd(oldest) &&
      msOf(lastWriteNs(oldest.file.stats)) <= sinceMs + KERNEL_TICK_MS;
    const copy =
      (isFinished ? undefined : inBefore.find(({ file }) => isLater(file))) ??
      (later.some(isAtEnd) ? undefined : differing.find(isAtEnd)) ??
      oldest ??
      differing[0] ??
      inBefore[0];
    if (copy !== undefined) {
      const newer = differing.filter(({ file }) => byAge(copy.file, file) < 0);
      // If it also fits a newer copy, this one may be the file of an earlier position that was placed too early.
      const rivals = earlier.filter(
        (other) =>
          newer.length > 0 && other.kind === "copy" && !(isAtEnd(copy) && other.offset === other.size),
      );
      const matches = [copy];
      for (const rival of rivals) matches.push(...(await this.#matches(rival.position, [copy.file], "copy")));
      // The agent finds the files that were written after the stop by itself. A hash tells a duplicate by its tail.
      const newerCopies = newer
        .filter(({ tail }) => position.fingerprint === undefined || tail.hash !== copy.tail.hash)
        .filter(({ file }) => msOf(lastWriteNs(file.stats)) <= savedAtMs)
        .map((match) => ({ ...match, offset: 0, tail: hashOf(Buffer.alloc(0)) }));
      return { result: "found", ...matches.reduce((a, b) => (b.offset < a.offset ? b : a)), newerCopies };
    }
    const location: Extract<Location, Match> | undefined =
      original === undefined
        ? await this.#locateInsideLine(position, named)
        : { result: "found", ...original };
    if (location === undefined || (await this.#wasTruncated(location.file, { position, copies, sinceMs })))
      return { result: "missing", logFile };
    return location;
  }

  /** Without a line end at the offset, only a hash or the file's mtime shows that it still has the same content. */
  async #locateInsideLine(
    position: SavedPosition,
    named: readonly LogFile[],
  ): Promise<Extract<Location, Match> | undefined> {
    if (position.mayBeTooLow !== true) return undefined;
    const isOriginal = (file: LogFile) => existed(file, position) && !isCompressedName(file.path);
    const files = named.filter((file) => isOriginal(file) || (position.fingerprint && file.role !== "live"));
    const [match, ...others] = await this.#matches({ ...position, mayBeInsideLine: true }, files, "original");
    if (match === undefined || areDifferent([match, ...others])) return undefined;
    if (position.fingerprint !== undefined || msOf(match.file.stats.mtimeNs) <= position.existedAtMs)
      return { result: "found", ...match, kind: isOriginal(match.file) ? "original" : "copy" };
    return { result: "inside-line", ...match, offset: 0, tail: hashOf(Buffer.alloc(0)) };
  }

  /** The files that have the position's fingerprint or inode number, or else its path. */
  async #identify(position: SavedPosition): Promise<readonly LogFile[]> {
    const { fingerprint, ino, path } = position;
    if (fingerprint !== undefined) {
      const { method, value } = fingerprint;
      const ofLog: LogFile[] = [];
      for (const file of this.filesOf(path))
        if ((await this.#fingerprintOf(file, method)) === value) ofLog.push(file);
      // Other logs may start with the same bytes, and have the same fingerprint.
      if (this.filesOf(path).length > 0) return ofLog;
      const index = await getOrCompute(this.#byFingerprint, method, () => this.#indexBy(method));
      return (index.get(value) ?? []).filter((file) => mayHold(file, position));
    }
    if (ino !== undefined) {
      const { logPath } = this.filesOf(path)[0] ?? {};
      // Only a rename brings a file into another log. Otherwise that log has reused the inode.
      return (this.#byInode.get(ino) ?? [])
        .filter((file) => logPath === undefined || file.logPath === logPath || wasRenamed(file.stats))
        .filter((file) => mayHold(file, position) && isNear(file, position));
    }
    const plain = this.filesOf(path).filter(
      (file) => !isCompressedName(file.path) && existed(file, position),
    );
    // If the shipper's glob matches rotated names, the position is that of the rotated file, and not of the live one.
    if (plain.some(({ logPath }) => logPath !== path))
      return plain.filter(
        ({ path: now, stats }) =>
          now === path && (!wasRenamed(stats) || msOf(stats.ctimeNs) <= position.existedAtMs),
      );
    const wasAtPath = (file: LogFile) =>
      file.role === "rotated" && msOf(file.stats.ctimeNs) >= position.existedAtMs;
    const file = plain.find(({ role }) => role === "live") ?? plain.findLast(wasAtPath);
    return file === undefined ? [] : [file];
  }

  async #indexBy(method: FingerprintMethod): Promise<ReadonlyMap<string, readonly LogFile[]>> {
    const index = new Map<string, LogFile[]>();
    for (const file of this.#files) {
      const value = await this.#fingerprintOf(file, method);
      if (value !== undefined) getOrCompute(index, value, () => []).push(file);
    }
    for (const files of index.values()) files.sort(byAge);
    return index;
  }

  async #fingerprintOf(file: LogFile, method: FingerprintMethod): Promise<string | undefined> {
    const head = await this.#contents.head(file, method.headBytes);
    return head && method.compute(head);
  }

  /**
   * The files of a log that may have been copied from a file since this time, oldest first. `isTruncated`: that
   * file still exists. Otherwise it was renamed and compressed, and the plain files are its successors.
   */
  #copiesSince(
    sinceMs: number,
    logFile: LogFile | undefined,
    { isTruncated }: { readonly isTruncated: boolean },
  ): readonly LogFile[] {
    const isSince = (ns: bigint) => msOf(ns) >= sinceMs - KERNEL_TICK_MS;
    const created = this.filesOf(logFile?.logPath).filter(
      ({ role, stats }) => role === "rotated" && isSince(createdNs(stats)),
    );
    const archives = created.filter(({ path }) => isCompressedName(path));
    if (!isTruncated) return archives;
    if (archives.length === created.length) return archives;
    // With `delaycompress`, each rotation also compresses an earlier copy, which keeps its mtime.
    return created.filter((file) => !archives.includes(file) || isSince(lastWriteNs(file.stats)));
  }

  /** The rotated archives of a file's log, oldest first. */
  #archivesOf(logFile: LogFile | undefined): readonly LogFile[] {
    return this.filesOf(logFile?.logPath).filter(
      ({ role, path }) => role === "rotated" && isCompressedName(path),
    );
  }

  /**
   * Whether an archive holds the file before the position's. With `delaycompress`, that file was still plain at the stop, and
   * is the first to be compressed afterward. This needs a state that tells whether the position's file was live.
   */
  #isPredecessor(archive: LogFile, position: SavedPosition, savedAtMs: number): boolean {
    if (position.isRotated !== false || msOf(lastWriteNs(archive.stats)) >= position.existedAtMs)
      return false;
    const rotated = this.filesOf(archive.logPath).filter(({ role }) => role === "rotated");
    const archives = this.#archivesOf(archive);
    const firstSince = archives.findIndex(
      ({ stats }) => msOf(createdNs(stats)) >= savedAtMs - KERNEL_TICK_MS,
    );
    const isDelayed = firstSince > 0 && rotated.at(-1) !== archives.at(-1);
    return isDelayed && archives[firstSince] === archive;
  }

  /** Whether the log has a new copy with other content, and the state has no hash that would vouch for the live file. */
  async #wasTruncated(
    original: LogFile,
    facts: {
      readonly position: SavedPosition;
      readonly copies: readonly LogFile[];
      readonly sinceMs: number;
    },
  ): Promise<boolean> {
    const { position, copies, sinceMs } = facts;
    if (position.fingerprint !== undefined || position.offset === 0 || original.role !== "live") return false;
    const head = await this.#contents.head(original, TAIL_BYTES);
    for (const copy of copies.filter(({ stats }) => msOf(lastWriteNs(stats)) > sinceMs)) {
      const ofCopy = await this.#contents.head(copy, TAIL_BYTES);
      if (ofCopy === undefined || !head?.subarray(0, ofCopy.byteLength).equals(ofCopy)) return true;
    }
    return false;
  }

  /** The files whose content fits the position. */
  async #matches(position: SavedPosition, files: readonly LogFile[], kind: Match["kind"]): Promise<Match[]> {
    const matches: Match[] = [];
    for (const file of files) {
      const saved = await this.#offsetIn(file, position);
      const sample = await this.#contents.sample(file, saved);
      if (sample === undefined || sample.size < saved) continue;
      const { size, head, before } = sample;
      if (position.isTail?.(before) === false) continue;
      const unfinished = before.byteLength - lastLineEnd(before, saved);
      const isAtEnd = size === saved;
      if (unfinished > 0 && !isAtEnd && !(position.mayBeInsideLine === true && kind === "original")) continue;
      // A shipper sends the last line of a rotated file even without a newline, unless it saves how far it has read.
      const isSent = isAtEnd && file.role !== "live" && position.mayBeInsideLine !== true;
      const rewound = isSent ? 0 : unfinished;
      const offset = saved - rewound;
      const tail = before.subarray(0, before.byteLength - rewound).subarray(-TAIL_BYTES);
      matches.push({ file, kind, offset, size, fingerprint: hashOf(head), tail: hashOf(tail) });
    }
    return matches;
  }

  /** Adds a UTF-16 BOM that the shipper has not counted. Such an offset is just before a newline, so no text is skipped. */
  async #offsetIn(file: LogFile, { offset, mayBeTooLow }: SavedPosition): Promise<number> {
    if (mayBeTooLow !== true || offset === 0) return offset;
    const bom = await this.#contents.head(file, BOM_BYTES);
    if (!UTF_16_BOMS.includes(bom?.toString("hex") ?? "")) return offset;
    const end = offset + BOM_BYTES;
    const { size = 0, before } = (await this.#contents.sample(file, end)) ?? {};
    const newline = bom?.[0] === 0xff ? "0a00" : "000a";
    return size >= end && before?.subarray(-BOM_BYTES).toString("hex") === newline ? end : offset;
  }
}

/** Whether two positions certainly belong to different files. */
export function areOfOtherFiles(a: SavedPosition, b: SavedPosition): boolean {
  return a.ino !== undefined && b.ino !== undefined && (a.ino !== b.ino || a.isReplaced !== b.isReplaced);
}

/** The archives, oldest first, that follow one whose file was still written after this time. */
function startedAfter(atMs: number, archives: readonly LogFile[]): readonly LogFile[] {
  // If the compressor has not kept the mtime, the time of the last write is unknown.
  const last = archives.findIndex(
    ({ stats }) => stats.mtimeNs < stats.birthtimeNs && msOf(stats.mtimeNs) > atMs + KERNEL_TICK_MS,
  );
  return last === -1 ? [] : archives.slice(last + 1);
}

/** The index after the last newline in bytes that end at `offset`. In UTF-16LE, a zero byte completes the newline. */
function lastLineEnd(bytes: Buffer, offset: number): number {
  const end = bytes.lastIndexOf(NEWLINE) + 1;
  const isOdd = (offset - bytes.byteLength + end) % 2 === 1;
  return end > 0 && isOdd && bytes[end] === 0 ? end + 1 : end;
}

/** False if the file is younger than the position. Without creation times, any file may have existed. */
function existed({ stats }: LogFile, { existedAtMs, isReplaced }: SavedPosition): boolean {
  return isReplaced !== true && msOf(stats.birthtimeNs) <= existedAtMs + KERNEL_TICK_MS;
}

/** A file with the position's fingerprint is a copy if it came later. A live file that came later only has the same header. */
function isCopyFor(
  position: SavedPosition,
  { file, original }: { readonly file: LogFile; readonly original: Match | undefined },
): boolean {
  if (file.role === "live") return false;
  if (original === undefined) return true;
  return file.logPath === original.file.logPath && msOf(lastWriteNs(file.stats)) > position.existedAtMs;
}

function areDifferent(matches: readonly Match[]): boolean {
  return new Set(matches.map(({ file, tail }) => `${file.logPath} ${tail.hash}`)).size > 1;
}

/** `redis-6380.log` is no rotated `redis.log`, even if the old shipper has collected it too. */
function mayHold(file: LogFile, { path, isRotated }: SavedPosition): boolean {
  if (file.role !== "candidate" || isRotated === true || path === file.logPath) return true;
  return path !== file.path && (wasRenamed(file.stats) || isCompressedName(file.path));
}

/** Another file system may have the same inode number. The device may change at a reboot, so the name counts too. */
function isNear(file: LogFile, { path, dev }: SavedPosition): boolean {
  if (dev === file.stats.dev) return true;
  if (path === undefined) return dev === undefined;
  const folders = [dirname(file.path), dirname(file.logPath), file.folder];
  return (
    [file.path, file.logPath].some((one) => basename(one) === basename(path)) ||
    folders.includes(dirname(realPathOf(path) ?? path))
  );
}
