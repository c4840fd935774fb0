import { type Flush, NO_FLUSH } from "../../../pipeline/framing/types.ts";
import type { Checkpoint, LossReason } from "../../../state/checkpoints/checkpoint.ts";
import type { ContentLedger } from "../context/content-ledger.ts";
import type { FileStamp } from "../disk/file-stamp.ts";
import { statOf } from "../disk/stat-of.ts";
import type { Generation } from "../lanes/generation.ts";
import type { CloseCost, DescriptorHolder } from "../shared/open-files.ts";
import { Cursor } from "./cursor.ts";
import type { LooksDue } from "./looks-due.ts";
import { type NewlyOpen, SeenFile } from "./seen-file.ts";

/** One run of reading and delivering. A file has one at a time. */
export interface Shipment {
  readonly abort: AbortController;

  /** The bytes up to here are in memory, and no longer need the file. */
  chunkTo: number;
  /** Since when a delivery waits for the sink, in monotonic milliseconds. */
  deliveringSinceMs: number | undefined;
}

/** The file has another content, and lines of the old one are still being delivered. */
export interface Replacement {
  readonly record: Checkpoint;
  /** Why the rest of the old content is lost. Undefined: it is read on in a copy. */
  readonly lostBy: LossReason | undefined;
}

/**
 * The use of a file, as of the last look. It decides how a change of the content is read.
 *
 * - `in use`, `idle`: a program may write to it. `idle`: none has for a long time.
 * - `rotated`, `at rest`: it has the name of a generation. `at rest`: it has been quiet since.
 * - `overwritten`: it was rotated and then overwritten, so it gets no more lines.
 */
export type Usage = "in use" | "idle" | "rotated" | "at rest" | "overwritten";

/** The open file of a generation. Times are monotonic milliseconds. */
export class TailedFile extends SeenFile implements DescriptorHolder {
  readonly generation: Generation;
  cursor: Cursor;
  shipment: Shipment | undefined;
  replacement: Replacement | undefined;
  usage: Usage = "in use";
  /** The number of failed reads in a row. */
  failedReads = 0;
  /** Copies of its earlier contents come first. It is closed, and waits behind them in its lane. */
  isBehindCopies = false;
  #looks: LooksDue<TailedFile> | undefined;
  #givesWaySinceMs: number | undefined;

  constructor(
    opened: NewlyOpen,
    parts: {
      readonly generation: Generation;
      readonly ledger: ContentLedger;
      readonly looks: LooksDue<TailedFile>;
      readonly nowMs: number;
    },
  ) {
    super(opened, parts.nowMs);
    this.generation = parts.generation;
    this.cursor = new Cursor(parts.ledger);
    this.#looks = parts.looks;
  }

  get key(): string {
    return this.generation.key;
  }

  /** The record of the content that is being shipped. */
  get record(): Checkpoint {
    return this.cursor.ledger.record;
  }

  /** The record of the content that is in the file now. */
  get recordOnDisk(): Checkpoint {
    return this.replacement?.record ?? this.record;
  }

  /** Does it have bytes that were not searched for lines yet? */
  get hasUnread(): boolean {
    return this.size > this.cursor.readTo;
  }

  /** Is every byte acknowledged? */
  get isShipped(): boolean {
    return this.cursor.offset >= this.size && this.cursor.ledger.isSettled;
  }

  /** Is it a live file that needs no work until it changes? */
  get isQuiet(): boolean {
    return this.showsChanges && this.generation.isHeld && this.closeCost.kind === "idle";
  }

  /** The bytes of `record` up to here will be delivered, whatever happens to the file. */
  get deliverableTo(): number {
    return Math.max(this.cursor.ledger.sentTo, this.shipment?.chunkTo ?? 0);
  }

  /** Which parts of its unfinished end were shipped since it last grew. */
  get flushed(): Flush {
    const { flushed } = this.cursor;
    return flushed?.grownAtMs === this.grownAtMs ? flushed.flush : NO_FLUSH;
  }

  /** The disk space that it takes only because it is not acknowledged. */
  get heldDeletedBytes(): number {
    if (!this.isDeleted) return 0;
    return this.size > (this.replacement?.record.offset ?? this.cursor.ledger.ackedTo) ? this.diskBytes : 0;
  }

  /** The cost of closing the file. */
  get closeCost(): CloseCost {
    const { state, sinceMs, isLive } = this.generation;
    // A file that can't be read may have another content, whatever its size.
    const isAtEnd = this.shipment === undefined && this.isShipped && this.failedReads === 0;
    if (this.replacement !== undefined || this.generation.isLeaving) return { kind: "bound" };
    if (state === "drained" && isAtEnd) return { kind: "lingering", sinceMs };
    if (!isLive || this.isDeleted) return { kind: "bound" };
    // A stat does not show text that is written over preallocated zeros.
    return isAtEnd && this.paddedTo === undefined
      ? { kind: "idle", sinceMs: this.grownAtMs }
      : { kind: "busy", sinceMs };
  }

  get givesWaySinceMs(): number | undefined {
    return this.#givesWaySinceMs;
  }

  set givesWaySinceMs(sinceMs: number | undefined) {
    this.#givesWaySinceMs = sinceMs;
    this.#looks?.setAlways(this, sinceMs !== undefined);
  }

  /** The file may be truncated before its next look. So that look follows the scan at once, or the size is kept. */
  noteScannedSize(size: number): void {
    if (this.paddedTo !== undefined) return;
    if (this.failedReads > 0) this.doubtedSize = Math.max(this.doubtedSize, size);
    else if (size > this.size) this.lookAt(0);
  }

  /** Asks the kernel. Undefined: the file is not at this path. */
  statAt(path: string): FileStamp | undefined {
    const stats = statOf(path);
    return stats?.ino === this.record.ino && stats.dev === this.record.dev ? stats : undefined;
  }

  /** Sets the time of the next look; 0 is the next poll. */
  lookAt(dueMs: number): void {
    this.#looks?.set(this, dueMs);
  }

  /** Its descriptor may soon be another file's. So nobody can ask for a look any more. */
  stopLooking(): void {
    this.#looks?.delete(this);
    this.#looks = undefined;
  }

  /** Goes on with the content that has replaced the old one. */
  startOver(ledger: ContentLedger, nowMs: number): void {
    this.cursor = new Cursor(ledger);
    this.cursor.sentTo = 0;
    this.replacement = undefined;
    this.size = ledger.record.seen;
    this.doubtedSize = 0;
    this.grownAtMs = nowMs;
    if (this.usage !== "overwritten") this.generation.become("open", nowMs);
  }
}
