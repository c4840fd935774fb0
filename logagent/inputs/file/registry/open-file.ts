import { closeSync, fstatSync, type Stats } from "node:fs";
import { unlessSystemError } from "../../../../base/errors.ts";
import { invariant } from "../../../../base/invariant.ts";
import { Appended } from "../../../files/appended.ts";
import { currentPath } from "../../../files/open.ts";
import type { FileBytes, Probe } from "../../../files/probe.ts";
import { statOf } from "../../../files/stat.ts";
import { type FileStamp, KERNEL_TICK_MS } from "../../../files/times.ts";
import { WrittenEnd } from "../../../files/zero-padding.ts";
import { type Flush, NO_FLUSH } from "../../../pipeline/framing/types.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import type { Cursor, Stream } from "../stream/stream.ts";
import type { Unmount } from "../stream/transitions.ts";
import type { BufferedCopy } from "./buffered-copy.ts";
import type { CloseCost, DescriptorHolder } from "./descriptor-limit.ts";
import type { PollSchedule } from "./poll-schedule.ts";

/** The unit of `st_blocks`, whatever the file system's block size. */
const BLOCK_BYTES = 512;

/** The result of a poll, compared with the previous one. */
export interface Poll {
  /** Monotonic milliseconds. */
  readonly atMs: number;
  /** The size at the previous poll. */
  readonly sizeBefore: number;
  /** The mtime or ctime changed, or the last poll came too soon after a change to rule out another. */
  readonly touched: boolean;
  /** Set if the poll has read the new bytes. */
  readonly appended: Appended | undefined;
}

/** A file that was just opened. */
export interface NewlyOpen {
  readonly probe: Probe;
  /** Set for decompressed content: the mtime of the archive. A copy in the disk buffer counts as one. */
  readonly archiveMtimeMs?: number | undefined;
  readonly buffered?: BufferedCopy | undefined;
  /** The orphan whose descriptor this is. A copy of it may be in progress. */
  readonly orphan?: OpenFile;
  /** The file's content was compared a full kernel tick after its times were first seen, so the times will show any change. */
  readonly isStill?: boolean;
}

/** How the file was used as of the last poll. This decides what a change of its content means. */
export type Usage =
  | "in use"
  /** The file has the name of a rotated file. */
  | "rotated"
  /** The file is rotated, and has not been written since. */
  | "at rest"
  /** The file was rotated and then shredded or redacted, so it gets no more lines. */
  | "overwritten"
  /** The file is active and empty, but its first bytes may show that a script is copying another log to it. */
  | "emptied"
  /** A script may have written a log's next copy over it. It is closed unread, so that a search finds out what it holds. */
  | "copied over";

/** Why a file in a pod's volume has to be closed. An open descriptor keeps the kubelet from unmounting the volume. */
export type Eviction =
  /** The file has another way to it now, so a scan opens it again. */
  | { readonly kind: "reopen" }
  /** The pod has exited. Lines that are not acknowledged at `dueMs` go to the disk buffer. */
  | ({ readonly kind: "unmount"; readonly dueMs: number } & Unmount);

/** A descriptor, and the state of its file at the last poll. Times are monotonic milliseconds, except the file's own. */
export class OpenFile implements DescriptorHolder {
  readonly fd: number;
  readonly archiveMtimeMs: number | undefined;
  /** Set if the file is a copy in the disk buffer. */
  readonly buffered: BufferedCopy | undefined;
  readonly openedAtMs: number;
  /** The stream that is in the file now. A truncation replaces it. */
  stream: Stream;
  /** The written size. Trailing zeros are preallocated space, and do not count. */
  size: number;
  /** When `size` last changed. */
  grownAtMs: number;
  /** The file's unread bytes were written after this time. */
  unreadSinceMs = Number.NEGATIVE_INFINITY;
  /** So were its unsent bytes, which include an unfinished record. */
  unsentSinceMs = Number.NEGATIVE_INFINITY;
  /** The poll that `unsentSinceMs` advances to, once its bytes are sent. */
  #awaitedPoll = { atMs: Number.NEGATIVE_INFINITY, size: 0 };
  /** The file's link count is zero. */
  isDeleted = false;
  usage: Usage = "in use";
  eviction: Eviction | undefined;
  /** The size when its eviction was due. Later bytes are not waited for, because another pod may never stop writing. */
  sizeWhenDue: number | undefined;
  /** The number of consecutive failed reads. */
  failedReads = 0;
  /** Undefined while no task polls the file. */
  schedule: PollSchedule<OpenFile> | undefined;
  /** The last poll, if its new bytes continue the stream. The next read takes them. */
  readAhead: Poll | undefined;
  readonly #writtenEnd = new WrittenEnd();
  /** The size including trailing zeros. */
  #fileSize: number;
  #paddedTo: number | undefined;
  #diskBytes: number;
  /** The file has changed, and no poll has followed a full kernel tick later. Another change in that tick may be unseen. */
  #isFresh: boolean;
  /** See `NewlyOpen`. It lasts until the times change. */
  #isStill: boolean;
  /** When the current mtime and ctime were first seen. */
  #timesSinceMs: number;
  /** A deleted file can't get a name again. */
  #hasNoPath = false;
  #polledAtMs = Number.NEGATIVE_INFINITY;
  #mtimeMs: number;
  #ctimeMs: number;
  /** The last mtime that was seen together with an equal atime. The next read changes the atime. */
  #touchedAtMs: number | undefined;
  #givesWaySinceMs: number | undefined;
  /** The task, and each read in progress. */
  readonly #references: { count: number };

  constructor(
    { probe, archiveMtimeMs, buffered, isStill = false, orphan }: NewlyOpen,
    stream: Stream,
    nowMs: number,
  ) {
    this.fd = probe.fd;
    this.stream = stream;
    this.archiveMtimeMs = archiveMtimeMs;
    this.buffered = buffered;
    this.#references = orphan === undefined ? { count: 1 } : orphan.#references;
    this.#isFresh = !isStill;
    this.#isStill = isStill;
    this.openedAtMs = nowMs;
    this.grownAtMs = nowMs;
    this.#timesSinceMs = nowMs;
    this.#fileSize = probe.size;
    this.size = this.#writtenSize(probe, probe.size, { touched: true, nowMs });
    this.#diskBytes = probe.blocks * BLOCK_BYTES;
    this.#mtimeMs = probe.mtimeMs;
    this.#ctimeMs = probe.ctimeMs;
  }

  get key(): string {
    return this.stream.key;
  }

  get cursor(): Cursor {
    const { cursor } = this.stream;
    invariant(cursor !== undefined, "the stream of an open file has a cursor");
    return cursor;
  }

  get checkpoint(): Checkpoint {
    const { checkpoint } = this.stream;
    invariant(checkpoint !== undefined, "the stream of an open file has a checkpoint");
    return checkpoint;
  }

  get isBuffered(): boolean {
    return this.buffered !== undefined;
  }

  /** The file is the content of an archive or a copy in the disk buffer, so nothing writes to it. */
  get isDecompressed(): boolean {
    return this.archiveMtimeMs !== undefined;
  }

  /** The file's current path among the logs. Undefined if it is deleted, or in the data directory. */
  get path(): string | undefined {
    if (this.isDecompressed || this.#hasNoPath) return undefined;
    const path = currentPath(this.fd);
    this.#hasNoPath = path === undefined && this.isDeleted;
    return path;
  }

  /** No scan can find this file again. */
  get isNameless(): boolean {
    return this.isDeleted || this.isDecompressed || this.eviction?.kind === "unmount";
  }

  /** Milliseconds since the Unix epoch. */
  get mtimeMs(): number {
    return this.#mtimeMs;
  }

  /** `touch` sets both times, and a write only the mtime. A write in the same kernel tick, or a `touch` after it, looks the same. */
  get hasTimesOfTouch(): boolean {
    return this.#mtimeMs === this.#touchedAtMs;
  }

  /** The end of the trailing zeros, if there are any. Text can replace them without changing the file's times. */
  get paddedTo(): number | undefined {
    return this.#paddedTo;
  }

  /** Whether further polls may find text in its trailing zeros, even if nothing more is written. */
  get mayHideText(): boolean {
    return this.#paddedTo !== undefined && !this.#writtenEnd.isSettled;
  }

  get awaitsFirstPoll(): boolean {
    return this.#polledAtMs === Number.NEGATIVE_INFINITY;
  }

  /** Whether it has bytes that were not searched for lines yet. */
  get hasUnread(): boolean {
    return this.size > this.cursor.readTo;
  }

  /** Whether every byte is acknowledged. */
  get isShipped(): boolean {
    const { offset, acks } = this.cursor;
    return offset >= this.size && acks.isSettled;
  }

  /** Whether its size or times will show the next write. */
  get showsChanges(): boolean {
    return !this.#isFresh && this.#paddedTo === undefined;
  }

  /** Whether it is an active file that needs no work until its size or times change. */
  get isQuiet(): boolean {
    return this.showsChanges && this.closeCost.kind === "idle";
  }

  /** Whether it is deleted and shipped, and stays open only for a late write, which its size or times will show. */
  get isAbandoned(): boolean {
    const { location, shipment } = this.stream;
    if (location !== "unlinked" || shipment !== undefined || this.#givesWaySinceMs !== undefined)
      return false;
    return this.showsChanges && this.checkpoint.writes !== "expected" && this.closeCost.kind === "lingering";
  }

  /** Which parts of its unfinished end were shipped since it last grew. */
  get flushed(): Flush {
    const { flushed } = this.cursor;
    return flushed?.grownAtMs === this.grownAtMs ? flushed.flush : NO_FLUSH;
  }

  /** The disk space that it takes only because it is not acknowledged. */
  get heldDeletedBytes(): number {
    return this.isDeleted && this.size > this.checkpoint.offset ? this.#diskBytes : 0;
  }

  get closeCost(): CloseCost {
    const { state, sinceMs, isActive, isOpen, isLeaving, shipment } = this.stream;
    // An orphan has no task that could close it.
    if (isLeaving || !isOpen || this.eviction !== undefined) return { kind: "bound" };
    // An unreadable file may have another stream, whatever its size.
    const isAtEnd = shipment === undefined && this.isShipped && this.failedReads === 0;
    if (state === "lingering" && isAtEnd)
      return { kind: "lingering", sinceMs: Math.max(sinceMs, this.grownAtMs) };
    if (!isActive || this.isDeleted) return { kind: "bound" };
    // A stat does not show text that is written over preallocated zeros.
    return isAtEnd && this.#paddedTo === undefined
      ? { kind: "idle", sinceMs: this.grownAtMs }
      : { kind: "busy", sinceMs };
  }

  get givesWaySinceMs(): number | undefined {
    return this.#givesWaySinceMs;
  }

  set givesWaySinceMs(sinceMs: number | undefined) {
    this.#givesWaySinceMs = sinceMs;
    this.schedule?.setAlways(this, sinceMs !== undefined);
  }

  /** Sets the time of the next poll. 0 means as soon as possible. */
  pollAt(dueMs: number): void {
    this.schedule?.set(this, dueMs);
  }

  /** Throws what `fstat` throws. */
  poll(nowMs: number): Poll {
    const stats = this.#stat();
    const sizeBefore = this.size;
    if (sizeBefore <= (this.stream.cursor?.readTo ?? 0)) this.unreadSinceMs = this.#polledAtMs;
    const sentTo = this.stream.cursor?.offset ?? 0;
    if (Math.min(this.#awaitedPoll.size, sizeBefore) <= sentTo) {
      this.unsentSinceMs = sizeBefore <= sentTo ? this.#polledAtMs : this.#awaitedPoll.atMs;
      this.#awaitedPoll = { atMs: this.#polledAtMs, size: sizeBefore };
    }
    this.#polledAtMs = nowMs;
    const isChanged = stats.mtimeMs !== this.#mtimeMs || stats.ctimeMs !== this.#ctimeMs;
    const touched = isChanged || this.#isFresh;
    if (isChanged) this.#timesSinceMs = nowMs;
    this.#isStill &&= !isChanged;
    this.#isFresh = touched && nowMs - this.#timesSinceMs < KERNEL_TICK_MS;
    this.readAhead = undefined;
    const appended = touched && stats.size > sizeBefore ? this.#readAppended(stats.size) : undefined;
    if (appended !== undefined) this.size = this.#fileSize = this.#writtenEnd.endsInText(stats.size);
    // New zeros at the end of a copy in the disk buffer are damage, not padding.
    else if (this.isBuffered) this.size = Math.min(sizeBefore, stats.size);
    else this.size = this.#writtenSize(this.fd, stats.size, { touched, nowMs });
    if (this.size !== sizeBefore) this.grownAtMs = nowMs;
    this.#diskBytes = stats.blocks * BLOCK_BYTES;
    this.#mtimeMs = stats.mtimeMs;
    this.#ctimeMs = stats.ctimeMs;
    this.isDeleted = stats.nlink === 0 && !this.isDecompressed;
    return { atMs: nowMs, sizeBefore, touched, appended };
  }

  /** Call this if the last poll could not compare the content. The next poll then does. */
  pollFailed(): void {
    this.#isFresh = true;
  }

  /** Call this after a delivery. The bytes read may have changed within the kernel tick of the last poll. */
  recheck(): void {
    this.#isFresh ||= !this.#isStill;
  }

  /** A cheap check of whether a poll would find a change, or fail. */
  hasChanged(): boolean {
    try {
      const { size, mtimeMs, ctimeMs, nlink } = fstatSync(this.fd);
      const isNewlyDeleted = nlink === 0 && this.stream.location !== "unlinked";
      return (
        size !== this.#fileSize || mtimeMs !== this.#mtimeMs || ctimeMs !== this.#ctimeMs || isNewlyDeleted
      );
    } catch {
      return true;
    }
  }

  /** Whether its size or times show a write since the last poll. */
  isWritten(): boolean {
    const stats = unlessSystemError(() => this.#stat());
    if (stats?.size !== this.#fileSize) return true;
    return stats.mtimeMs !== this.#mtimeMs && stats.mtimeMs !== this.#touchedAtMs;
  }

  /** Call this before a read that no poll precedes. The read may change the atime, which {@link hasTimesOfTouch} needs. */
  noteTimes(): void {
    unlessSystemError(() => this.#stat());
  }

  /** Whether it has grown since the last poll. */
  hasGrown(): boolean {
    return (unlessSystemError(() => fstatSync(this.fd).size) ?? 0) > this.#fileSize;
  }

  /** Throws what `fstat` throws. */
  stamp(): FileStamp {
    const { size, mtimeNs, ctimeNs, birthtimeNs } = fstatSync(this.fd, { bigint: true });
    return { size, mtimeNs, ctimeNs, birthtimeNs };
  }

  /** Undefined if the file is not at this path. */
  statAt(path: string): FileStamp | undefined {
    const stats = statOf(path);
    return stats?.ino === this.checkpoint.ino && stats.dev === this.checkpoint.dev ? stats : undefined;
  }

  /** Keeps the descriptor open until a matching `release()`. A read on the thread pool can outlast its stream. */
  retain(): void {
    this.#references.count += 1;
  }

  release(): void {
    this.#references.count -= 1;
    if (this.#references.count === 0) closeSync(this.fd);
  }

  #stat(): Stats {
    const stats = fstatSync(this.fd);
    if (stats.atimeMs === stats.mtimeMs) this.#touchedAtMs = stats.mtimeMs;
    return stats;
  }

  /** Undefined unless the file was read to its end before it grew. */
  #readAppended(size: number): Appended | undefined {
    const { cursor, shipment } = this.stream;
    if (cursor?.readTo !== this.size || shipment !== undefined || this.checkpoint.fingerprint.length === 0)
      return undefined;
    if (this.failedReads > 0 || this.#paddedTo !== undefined || this.isDecompressed) return undefined;
    return Appended.read(this.fd, cursor.offset - cursor.tail.length, size);
  }

  #writtenSize(
    file: FileBytes,
    fileSize: number,
    options: { readonly touched: boolean; readonly nowMs: number },
  ): number {
    const isUnchanged = !options.touched && fileSize === this.#fileSize && this.#paddedTo === undefined;
    const written = isUnchanged ? fileSize : this.#writtenEnd.find(file, fileSize, options);
    this.#fileSize = fileSize;
    this.#paddedTo = written < fileSize ? fileSize : undefined;
    return written;
  }
}
