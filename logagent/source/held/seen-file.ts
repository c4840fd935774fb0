import { fstatSync } from "node:fs";
import type { FileStamp } from "../disk/file-stamp.ts";
import { KERNEL_TICK_MS } from "../disk/kernel-tick.ts";
import { WrittenEnd } from "../identity/written-end.ts";

/** Of `st_blocks`, whatever the filesystem's own are. */
const BLOCK_BYTES = 512;

/** What a look found, against the look before. */
export interface FileLook {
  /** Monotonic milliseconds. */
  readonly atMs: number;
  /** Where looks before could compare nothing: the largest that they found. */
  readonly sizeBefore: number;
  /** Modification or change time moved, or something happened too shortly before the last look for that to be sure. */
  readonly touched: boolean;
}

/** An open file as looks at it show it. All times are monotonic milliseconds unless they are the kernel's. */
export class SeenFile {
  readonly fd: number;
  /** What is in a compressed file: it has no name of its own. */
  readonly isUnpacked: boolean;
  /** As much as is written of it: a region of zeros at its end is room for what comes next. */
  size: number;
  /** With that region. */
  #fileSize: number;
  #paddedTo: number | undefined;
  readonly #writtenEnd = new WrittenEnd();
  /** When `size` changed last. */
  grownAtMs: number;
  isDeleted = false;
  /** It was seen to be so large, and nothing was compared: it is another content, perhaps. */
  doubtedSize = 0;
  /** The largest since something could be compared, as of the look before the last one. */
  #sizeBefore = 0;
  /** What it takes of the disk. */
  #diskBytes: number;
  /** Something happened to it, and since then no look was so late that what happens within one tick must have been there. */
  #isFresh = true;
  /** When its present times were seen first. */
  #timesSinceMs: number;
  #mtimeMs: number;
  #ctimeMs: number;

  constructor(
    fd: number,

    { nowMs, isUnpacked }: { readonly nowMs: number; readonly isUnpacked: boolean },
  ) {
    this.fd = fd;
    this.isUnpacked = isUnpacked;
    this.grownAtMs = nowMs;
    this.#timesSinceMs = nowMs;
    const stats = fstatSync(fd);
    this.#fileSize = stats.size;
    this.size = this.#writtenOf(stats.size, { touched: true, nowMs });
    this.#diskBytes = stats.blocks * BLOCK_BYTES;
    this.#mtimeMs = stats.mtimeMs;
    this.#ctimeMs = stats.ctimeMs;
  }

  /** As of the last look, in milliseconds since the Unix epoch. */
  get mtimeMs(): number {
    return this.#mtimeMs;
  }

  get diskBytes(): number {
    return this.#diskBytes;
  }

  /** The end of the zeros behind what is written; undefined: there are none. Text may take their place, and no time changes. */
  get paddedTo(): number | undefined {
    return this.#paddedTo;
  }

  /** For telling later, when it is closed, whether it has changed. */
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
    this.#isFresh = touched && nowMs - this.#timesSinceMs < KERNEL_TICK_MS;
    this.size = this.#writtenOf(stats.size, { touched, nowMs });
    if (this.size !== sizeBefore) this.grownAtMs = nowMs;
    this.#diskBytes = stats.blocks * BLOCK_BYTES;
    this.#mtimeMs = stats.mtimeMs;
    this.#ctimeMs = stats.ctimeMs;
    this.isDeleted = stats.nlink === 0 && !this.isUnpacked;
    this.#sizeBefore = Math.max(sizeBefore, this.doubtedSize);
    this.doubtedSize = 0;
    return { atMs: nowMs, sizeBefore: this.#sizeBefore, touched };
  }

  /** Of what the last look found, nothing could be compared: to the next one it is as it was before that. */
  doubt(): void {
    this.#isFresh = true;
    this.doubtedSize = Math.max(this.size, this.#sizeBefore);
  }

  /** What is read by now may have been changed within the tick of the last look. */
  refresh(): void {
    this.#isFresh = true;
  }

  #writtenOf(fileSize: number, options: { readonly touched: boolean; readonly nowMs: number }): number {
    const isQuiet = !options.touched && fileSize === this.#fileSize && this.#paddedTo === undefined;
    const written = isQuiet ? fileSize : this.#writtenEnd.look(this.fd, fileSize, options);
    this.#fileSize = fileSize;
    this.#paddedTo = written < fileSize ? fileSize : undefined;
    return written;
  }
}
