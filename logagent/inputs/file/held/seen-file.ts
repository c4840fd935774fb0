import { fstatSync } from "node:fs";
import type { FileStamp } from "../disk/file-stamp.ts";
import { KERNEL_TICK_MS } from "../disk/kernel-tick.ts";
import type { FileBytes, Probe } from "../disk/probe.ts";
import { WrittenEnd } from "../identity/written-end.ts";

/** The unit of `st_blocks`. It does not depend on the file system's block size. */
const BLOCK_BYTES = 512;

/** The result of a look, compared with the previous look. */
export interface FileLook {
  /** Monotonic milliseconds. */
  readonly atMs: number;
  /** If earlier looks could not compare the content, this is the largest size that they saw. */
  readonly sizeBefore: number;
  /** The modification or change time moved. Also true if the last look came too soon after a change to rule out another. */
  readonly touched: boolean;
}

/** A file that was just opened. */
export interface NewlyOpen {
  readonly probe: Probe;
  readonly isUnpacked?: boolean;
  /** The modification time of the compressed file. The decompressed copy is always new. */
  readonly packedMtimeMs?: number;
  /** Its content was compared a full kernel tick after its times were first seen. So the times will show any change. */
  readonly isStill?: boolean;
}

/** The state of an open file at the last look. Times are monotonic milliseconds, except the kernel's file times. */
export class SeenFile {
  readonly fd: number;
  /** The file is the unpacked content of a compressed file. It has no name. */
  readonly isUnpacked: boolean;
  readonly packedMtimeMs: number | undefined;
  /** The written size. Trailing zeros do not count: they are room for later writes. */
  size: number;
  /** The size including trailing zeros. */
  #fileSize: number;
  #paddedTo: number | undefined;
  readonly #writtenEnd = new WrittenEnd();
  /** When `size` changed last. */
  grownAtMs: number;
  isDeleted = false;
  /** A size that was seen while the content was not compared. It may belong to another content. */
  doubtedSize = 0;
  /** The largest size since the content was last compared, as of the second-last look. */
  #sizeBefore = 0;
  /** The disk space that the file uses. */
  #diskBytes: number;
  /** The file has changed, and no look has come a full kernel tick later. So another change in that tick may be unseen. */
  #isFresh: boolean;
  /** It was still when it was opened, and no look has found other times since. */
  #isStill: boolean;
  /** When its current file times were first seen. */
  #timesSinceMs: number;
  #mtimeMs: number;
  #ctimeMs: number;

  constructor({ probe, isUnpacked = false, packedMtimeMs, isStill = false }: NewlyOpen, nowMs: number) {
    this.fd = probe.fd;
    this.#isFresh = !isStill;
    this.#isStill = isStill;
    this.isUnpacked = isUnpacked;
    this.packedMtimeMs = packedMtimeMs;
    this.grownAtMs = nowMs;
    this.#timesSinceMs = nowMs;
    this.#fileSize = probe.size;
    this.size = this.#writtenOf(probe, probe.size, { touched: true, nowMs });
    this.#diskBytes = probe.blocks * BLOCK_BYTES;
    this.#mtimeMs = probe.mtimeMs;
    this.#ctimeMs = probe.ctimeMs;
  }

  /** As of the last look, in milliseconds since the Unix epoch. */
  get mtimeMs(): number {
    return this.#mtimeMs;
  }

  get diskBytes(): number {
    return this.#diskBytes;
  }

  /** The end of the trailing zeros, or undefined if there are none. Text may replace them without changing the file times. */
  get paddedTo(): number | undefined {
    return this.#paddedTo;
  }

  /** Will size or times show the next write? */
  get showsChanges(): boolean {
    return !this.#isFresh && this.#paddedTo === undefined;
  }

  /** Would a look find another size or other times, or fail? */
  hasChanged(): boolean {
    try {
      const { size, mtimeMs, ctimeMs, nlink } = fstatSync(this.fd);
      return size !== this.#fileSize || mtimeMs !== this.#mtimeMs || ctimeMs !== this.#ctimeMs || nlink === 0;
    } catch {
      return true;
    }
  }

  /** The stamp shows later whether the closed file has changed. */
  stamp(): FileStamp {
    const { size, mtimeNs, ctimeNs, birthtimeNs } = fstatSync(this.fd, { bigint: true });
    return { size, mtimeNs, ctimeNs, birthtimeNs };
  }

  /** Asks the kernel for size and times. Throws what `fstat` throws. */
  look(nowMs: number): FileLook {
    const stats = fstatSync(this.fd);
    const sizeBefore = this.size;
    const isChanged = stats.mtimeMs !== this.#mtimeMs || stats.ctimeMs !== this.#ctimeMs;
    const touched = isChanged || this.#isFresh;
    if (isChanged) this.#timesSinceMs = nowMs;
    this.#isStill &&= !isChanged;
    this.#isFresh = touched && nowMs - this.#timesSinceMs < KERNEL_TICK_MS;
    this.size = this.#writtenOf(this.fd, stats.size, { touched, nowMs });
    if (this.size !== sizeBefore) this.grownAtMs = nowMs;
    this.#diskBytes = stats.blocks * BLOCK_BYTES;
    this.#mtimeMs = stats.mtimeMs;
    this.#ctimeMs = stats.ctimeMs;
    this.isDeleted = stats.nlink === 0 && !this.isUnpacked;
    this.#sizeBefore = Math.max(sizeBefore, this.doubtedSize);
    this.doubtedSize = 0;
    return { atMs: nowMs, sizeBefore: this.#sizeBefore, touched };
  }

  /** Call this when the last look could not compare the content. The next look then starts from the state before it. */
  doubt(): void {
    this.#isFresh = true;
    this.doubtedSize = Math.max(this.size, this.#sizeBefore);
  }

  /** The bytes read so far may have changed within the kernel tick of the last look. In a still file the times would show that. */
  refresh(): void {
    this.#isFresh ||= !this.#isStill;
  }

  #writtenOf(
    file: FileBytes,
    fileSize: number,
    options: { readonly touched: boolean; readonly nowMs: number },
  ): number {
    const isQuiet = !options.touched && fileSize === this.#fileSize && this.#paddedTo === undefined;
    const written = isQuiet ? fileSize : this.#writtenEnd.look(file, fileSize, options);
    this.#fileSize = fileSize;
    this.#paddedTo = written < fileSize ? fileSize : undefined;
    return written;
  }
}
