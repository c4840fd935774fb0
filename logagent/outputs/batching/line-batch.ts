import type { Delivery } from "../output.ts";
import { BatchLedger } from "./batch-ledger.ts";
import { copyBytes } from "./copy-bytes.ts";
import type { Batch, TopicInfo } from "./destination.ts";
import { RecordBuffers } from "./record-buffers.ts";

const NEWLINE = 10;
const CAPACITY_MIN = 16 * 1024;

/** A batch of newline-terminated lines, for the file and stdout outputs. */
export class LineBatch implements Batch {
  readonly ledger: BatchLedger;
  readonly #bytesMax: number;
  readonly #buffers: RecordBuffers;
  #buffer: Buffer = EMPTY;
  #length = 0;
  /** End offset of each line, after its newline. A multiline record contains further newlines. */
  readonly #ends: number[] = [];

  constructor(
    bytesMax: number,
    buffers: RecordBuffers = lineBuffers(),
    ledger: BatchLedger = new BatchLedger(),
  ) {
    this.#bytesMax = bytesMax;
    this.#buffers = buffers;
    this.ledger = ledger;
  }

  /** A view of the batch's buffer, valid until `release()`. */
  get bytes(): Buffer {
    return this.#buffer.subarray(0, this.#length);
  }

  append(delivery: Delivery, lines: { readonly first: number; readonly lineOverheadBytes: number }): number {
    const { spans, file } = delivery;
    const { first, lineOverheadBytes } = lines;
    const { bytes, starts, ends, count } = spans;
    let next = first;
    let at = this.#length;
    for (; next < count; next++) {
      const start = starts[next]!;
      const end = ends[next]!;
      const after = at + end - start + 1;
      if (after > this.#bytesMax && at > 0) break;
      if (after > this.#buffer.length) this.#grow(after, at);
      at = copyBytes(this.#buffer, at, bytes, start, end);
      this.#buffer[at++] = NEWLINE;
      this.#ends.push(at);
    }
    this.#length = at;
    this.ledger.add(file, spans, { first, end: next, lineOverheadBytes });
    return next;
  }

  async prepare(): Promise<void> {
    // Lines are not compressed.
  }

  async select(lines: readonly number[]): Promise<Batch> {
    const rows = lines.map((line) => this.#row(line));
    const batch = new LineBatch(this.#bytesMax, this.#buffers, this.ledger.select(lines));
    batch.#buffer = this.#buffers.acquire(rows.reduce((sum, { length }) => sum + length, 0));
    for (const row of rows) {
      batch.#length += row.copy(batch.#buffer, batch.#length);
      batch.#ends.push(batch.#length);
    }
    return batch;
  }

  async lines(): Promise<readonly Buffer[]> {
    return this.#ends.map((_, line) => Buffer.from(this.#row(line).subarray(0, -1)));
  }

  release(): void {
    this.#replaceBuffer(EMPTY);
    this.#length = 0;
  }

  #row(line: number): Buffer {
    return this.#buffer.subarray(this.#ends[line - 1] ?? 0, this.#ends[line]);
  }

  #grow(needed: number, used: number): void {
    const grown = this.#buffers.acquire(Math.max(needed, CAPACITY_MIN));
    this.#buffer.copy(grown, 0, 0, used);
    this.#replaceBuffer(grown);
  }

  #replaceBuffer(buffer: Buffer): void {
    if (this.#buffer !== EMPTY) this.#buffers.release(this.#buffer);
    this.#buffer = buffer;
  }
}

/**
 * The pool for one destination's batches. Without a pool, V8 lets 30 to 60 MiB of used buffers pile up, whatever `memory.max` is.
 * It has no slots, because all sinks share those, and a sink that closes releases batches that are still being written.
 */
export function lineBuffers(): RecordBuffers {
  return new RecordBuffers({ usesSlots: false });
}

/** The topic metadata of a line-oriented destination: always one partition. */
export function lineTopic(name: string, batchBytesMax: number): TopicInfo {
  return { name, partitions: 1, batchBytesMax, warnings: [] };
}

export function newlineBytes(): number {
  return 1;
}

const EMPTY = Buffer.alloc(0);
