import type { BatchLedger } from "../batching/batch-ledger.ts";
import type { Batch } from "../batching/destination.ts";
import type { DeadLettered, FixedBatch } from "../batching/fix-rejected-batch.ts";
import type { PartitionSlice } from "../batching/partitioner.ts";
import type { Delivery, PositionedFile, ShippedFile } from "../output.ts";

/** The minimum buffer size of a record batch. */
const BUFFER_BYTES_MIN = 1024;

/** What a transaction batch needs from its topics. */
export interface TxnBatchHost {
  /** Chooses the partition for lines that are being appended. */
  assignPartition(slice: PartitionSlice): number;
  newBatch(topic: string, compression: Delivery["compression"]): Batch;
  prepare(batch: Batch): Promise<void>;
  /** Returns memory to the budget. */
  releaseBytes(bytes: number): void;
}

export interface PartitionBatch {
  readonly topic: string;
  readonly partition: number;
  readonly batch: Batch;
  readonly prepared: Promise<void>;
}

/** A delivery that is split by partition and has acquired its memory. */
export interface AdmittedDelivery {
  readonly delivery: Delivery & { readonly file: PositionedFile };
  readonly slices: readonly PartitionSlice[];
  readonly chargedBytes: number;
}

/** The part of one file that a transaction batch covers. */
interface FileRange {
  to: number;
  bytes: number;
  chargedBytes: number;
  /** Deliveries without lines. */
  readonly emptyRanges: { readonly from: number; readonly to: number }[];
}

interface OpenBatch extends Omit<PartitionBatch, "prepared"> {
  readonly compression: Delivery["compression"];
}

/**
 * A transaction batch: whole deliveries with the same topics, encoded as record batches for their partitions. A transaction
 * takes all of it or none, so a committed file position is always the end of a delivery.
 */
export class TxnBatch<H extends TxnBatchHost = TxnBatchHost> {
  readonly backlog: H;
  /** Arrival of the first delivery, in monotonic milliseconds. */
  readonly sinceMs: number;
  readonly #ranges = new Map<PositionedFile, FileRange>();
  /** By partition and topic. */
  readonly #open = new Map<string, OpenBatch>();
  #partitionBatches: PartitionBatch[] = [];
  #deadLettered: DeadLettered[] = [];
  #bytes = 0;
  #chargedBytes = 0;
  #heldBytes = 0;
  #isClosed = false;

  constructor(backlog: H, sinceMs: number) {
    this.backlog = backlog;
    this.sinceMs = sinceMs;
  }

  /** File bytes covered. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Memory charged for the lines before compression. */
  get chargedBytes(): number {
    return this.#chargedBytes;
  }

  /** Memory currently held. It shrinks with compression. */
  get heldBytes(): number {
    return this.#heldBytes;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Complete after `close()`. The batches of each partition are in order. */
  get partitionBatches(): readonly PartitionBatch[] {
    return this.#partitionBatches;
  }

  /** Each file with the end offset of its last delivery. */
  *ends(): Generator<readonly [PositionedFile, number]> {
    for (const [file, { to }] of this.#ranges) yield [file, to];
  }

  holds(matches: (file: ShippedFile) => boolean): boolean {
    return this.#ranges.keys().some(matches);
  }

  append({ delivery: { file, spans }, slices, chargedBytes }: AdmittedDelivery): void {
    const { from, to } = spans;
    const range = this.#ranges.get(file) ?? { to, bytes: 0, chargedBytes: 0, emptyRanges: [] };
    this.#ranges.set(file, range);
    range.to = to;
    range.bytes += to - from;
    range.chargedBytes += chargedBytes;
    this.#bytes += to - from;
    this.#chargedBytes += chargedBytes;
    this.#heldBytes += chargedBytes;
    if (spans.count === 0) range.emptyRanges.push({ from, to });
    for (const slice of slices) this.#encode(slice);
  }

  /** Stops accepting deliveries and compresses the open record batches. Idempotent. */
  close(): void {
    this.#isClosed = true;
    for (const target of this.#open.keys()) this.#closeBatch(target);
  }

  /** Dead-lettered lines are reported as rejected only on commit, because only then does the position move past them. */
  replace(partitionBatch: PartitionBatch, { parts, deadLettered }: FixedBatch): void {
    this.#replace(partitionBatch, parts);
    if (deadLettered === undefined) return;
    this.#deadLettered.push(deadLettered);
    for (const { file, from, to } of deadLettered.lines.ranges())
      file.willReject?.(from, to, deadLettered.error);
  }

  /** Removes the lines of the matching files. */
  async drop(isUnwanted: (file: ShippedFile) => boolean): Promise<void> {
    const dropped = new Set<ShippedFile>(this.#ranges.keys().filter(isUnwanted));
    const wantedOf = (ledger: BatchLedger) => ledger.linesWhere((_, file) => !dropped.has(file));
    this.close();
    for (const partitionBatch of [...this.#partitionBatches]) {
      await partitionBatch.prepared;
      const wanted = wantedOf(partitionBatch.batch.ledger);
      if (wanted.length === partitionBatch.batch.ledger.lines) continue;
      this.#replace(partitionBatch, wanted.length === 0 ? [] : [await partitionBatch.batch.select(wanted)]);
    }
    this.#deadLettered = this.#deadLettered.map(({ lines, error }) => ({
      lines: lines.select(wantedOf(lines)),
      error,
    }));
    for (const [file, { bytes, chargedBytes }] of this.#ranges) {
      if (!dropped.has(file)) continue;
      this.#ranges.delete(file);
      this.#bytes -= bytes;
      this.#chargedBytes -= chargedBytes;
    }
    this.#releaseBytes(this.#heldBytes - this.#chargedBytes);
  }

  /** Called after the commit. */
  acknowledge(): void {
    for (const { lines, error } of this.#deadLettered) lines.rejected(error);
    for (const { batch } of this.#partitionBatches) batch.ledger.acked();
    for (const [file, { emptyRanges }] of this.#ranges)
      for (const { from, to } of emptyRanges) file.acked(from, to, 0);
  }

  /** Releases all memory. No record batch may be in flight. */
  release(): void {
    for (const { batch } of [...this.#partitionBatches, ...this.#open.values()]) batch.release();
    this.#releaseBytes(this.#heldBytes);
  }

  #encode(slice: PartitionSlice): void {
    const { delivery, lineOverheadBytes } = slice;
    const { topic, compression, spans } = delivery;
    const partition = this.backlog.assignPartition(slice);
    const target = `${partition} ${topic}`;
    if (this.#open.get(target)?.compression !== compression) this.#closeBatch(target);
    for (let first = 0; first < spans.count;) {
      const open = this.#open.get(target) ?? {
        topic,
        partition,
        batch: this.backlog.newBatch(topic, compression),
        compression,
      };
      this.#open.set(target, open);
      first = open.batch.append(delivery, { first, lineOverheadBytes });
      if (first < spans.count) this.#closeBatch(target);
    }
  }

  #closeBatch(target: string): void {
    const open = this.#open.get(target);
    if (open === undefined) return;
    const { topic, partition, batch } = open;
    this.#open.delete(target);
    const prepared = this.#prepare(batch);
    // `prepared` is awaited before the send. Until then a failure must not count as an unhandled rejection.
    prepared.catch(() => undefined);
    this.#partitionBatches.push({ topic, partition, batch, prepared });
  }

  /** Lines stay in memory until the commit. Charging their uncompressed size for that long would limit throughput. */
  async #prepare(batch: Batch): Promise<void> {
    await this.backlog.prepare(batch);
    if (this.#heldBytes === 0) return;
    const { ledger, recordsBytes = ledger.chargedBytes } = batch;
    this.#releaseBytes(ledger.chargedBytes - Math.max(BUFFER_BYTES_MIN, 2 * recordsBytes) - ledger.ownBytes);
  }

  #releaseBytes(bytes: number): void {
    if (bytes <= 0) return;
    this.#heldBytes -= bytes;
    this.backlog.releaseBytes(bytes);
  }

  #replace(old: PartitionBatch, parts: readonly Batch[]): void {
    this.#partitionBatches = this.#partitionBatches.flatMap((partitionBatch) =>
      partitionBatch === old ? parts.map((batch) => ({ ...old, batch })) : partitionBatch,
    );
    old.batch.release();
  }
}
