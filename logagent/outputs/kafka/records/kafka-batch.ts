import { invariant } from "../../../../base/invariant.ts";
import { compress, decompress, withCompressed } from "../../../../kafka/compression/compress.ts";
import {
  type Compression,
  type ProducerState,
  sealBatchHeader,
} from "../../../../kafka/records/batch-header.ts";
import {
  RECORD_OVERHEAD_BYTES_MAX,
  type RecordFields,
  readRecords,
  withHeader,
  writeRecords,
} from "../../../../kafka/records/decoded-records.ts";
import { BatchLedger } from "../../batching/batch-ledger.ts";
import type { Batch } from "../../batching/destination.ts";
import type { RecordBuffers } from "../../batching/record-buffers.ts";
import type { Delivery, ShippedFile } from "../../output.ts";
import { READ_AT_HEADER, type TimedBatch } from "../timestamps.ts";
import { HeaderTemplate, PART_HEADER_BYTES_MAX, STAMP_HEADERS_BYTES_MAX } from "./header-template.ts";
import { RecordBatchEncoder } from "./record-batch.ts";

interface PreparedRecords {
  readonly bytes: Buffer;
  readonly compression: Compression;
  readonly count: number;
  readonly baseTimestampMs: number;
  readonly maxTimestampMs: number;
  readonly retimes?: number;
}

interface BatchSettings {
  readonly compression: Compression;
  readonly level?: number | undefined;
  readonly templates: HeaderTemplates;
}

/** A record batch. It is filled, compressed once, and gets a new batch header for each send. */
export class KafkaBatch implements TimedBatch {
  readonly ledger: BatchLedger;
  readonly #compression: Compression;
  readonly #level: number | undefined;
  readonly #templates: HeaderTemplates;
  readonly #encoder: RecordBatchEncoder | undefined;
  #prepared: PreparedRecords | undefined;

  constructor(
    shared: BatchSettings,
    content: RecordBatchEncoder | { readonly ledger: BatchLedger; readonly prepared: PreparedRecords },
  ) {
    this.#compression = shared.compression;
    this.#level = shared.level;
    this.#templates = shared.templates;
    if (content instanceof RecordBatchEncoder) {
      this.#encoder = content;
      this.ledger = new BatchLedger();
    } else {
      this.#prepared = content.prepared;
      this.ledger = content.ledger;
    }
  }

  append(delivery: Delivery, lines: { readonly first: number; readonly lineOverheadBytes: number }): number {
    invariant(this.#encoder !== undefined, "lines are appended only before a batch is prepared");
    const { file, spans } = delivery;
    const { first, lineOverheadBytes } = lines;
    const end = this.#encoder.append(delivery, this.#templates.of(delivery), first);
    this.ledger.add(file, spans, { first, end, lineOverheadBytes });
    return end;
  }

  async prepare(): Promise<void> {
    const encoder = this.#encoder;
    invariant(encoder !== undefined && this.#prepared === undefined, "a batch is prepared once");
    const raw = encoder.records;
    const { count, baseTimestampMs, maxTimestampMs } = encoder;
    const uncompressed = { bytes: raw, compression: "none", count, baseTimestampMs, maxTimestampMs } as const;
    this.#prepared = uncompressed;
    if (this.#compression === "none") return;
    await withCompressed(raw, { name: this.#compression, level: this.#level }, (compressed) => {
      if (compressed.length >= raw.length || this.#prepared !== uncompressed) return;
      this.#prepared = {
        ...uncompressed,
        bytes: encoder.replaceWith(compressed),
        compression: this.#compression,
      };
    });
  }

  /** A batch of positions has records, but no lines. */
  get isSplittable(): boolean {
    return this.ledger.lines > 1;
  }

  /** Valid after `prepare()`, like the getters below. */
  get count(): number {
    return this.#records().count;
  }

  get recordsBytes(): number {
    return this.#records().bytes.length;
  }

  /** "none" if compression did not shrink the records. */
  get compression(): Compression {
    return this.#records().compression;
  }

  get firstTimestampMs(): number {
    return this.#records().baseTimestampMs;
  }

  get retimes(): number {
    return this.#records().retimes ?? 0;
  }

  /** The header and records for a Produce request. The batch still owns the memory. */
  seal(producer: ProducerState): readonly [header: Buffer, records: Buffer] {
    const { bytes, count, compression, baseTimestampMs, maxTimestampMs } = this.#records();
    const fields = { records: bytes, count, compression, baseTimestampMs, maxTimestampMs, producer };
    return [sealBatchHeader(fields), bytes];
  }

  select(lines: readonly number[]): Promise<Batch> {
    const wanted = new Set(lines);
    return this.#copy((records) => records.filter((_, line) => wanted.has(line)), {
      ledger: this.ledger.select(lines),
    });
  }

  retimed(timestampMs: number): Promise<Batch> {
    const { firstTimestampMs, retimes } = this;
    const keepTime = (record: RecordFields) =>
      retimes > 0
        ? record
        : withHeader(record, [
            READ_AT_HEADER,
            new Date(firstTimestampMs + record.timestampDelta).toISOString(),
          ]);
    return this.#copy((records) => records.map((record) => ({ ...keepTime(record), timestampDelta: 0 })), {
      baseMs: timestampMs,
      retimes: retimes + 1,
    });
  }

  recompressed(compression: Compression): Promise<Batch> {
    return this.#copy((records) => records, { compression });
  }

  async lines(): Promise<readonly Buffer[]> {
    return (await this.#fields()).map(({ value }) => value);
  }

  release(): void {
    this.#encoder?.release();
    this.#prepared = undefined;
  }

  #records(): PreparedRecords {
    invariant(this.#prepared !== undefined, "a batch is sent after it is prepared and before it is released");
    return this.#prepared;
  }

  async #fields(): Promise<readonly RecordFields[]> {
    const { bytes, compression } = this.#records();
    const copy = Buffer.from(bytes);
    return readRecords(compression === "none" ? copy : await decompress(copy, compression));
  }

  /** A prepared copy with transformed records. Their timestamp deltas are relative to `baseMs`. */
  async #copy(
    change: (records: readonly RecordFields[]) => readonly RecordFields[],
    {
      ledger = this.ledger,
      compression = this.#compression,
      baseMs = this.firstTimestampMs,
      retimes = this.retimes,
    },
  ): Promise<KafkaBatch> {
    const records = change(await this.#fields());
    const firstDelta = records[0]?.timestampDelta ?? 0;
    const raw = writeRecords(
      records.map((record) => ({ ...record, timestampDelta: record.timestampDelta - firstDelta })),
    );
    const level = compression === this.#compression ? this.#level : undefined;
    const compressed = compression === "none" ? raw : await compress(raw, compression, level);
    const prepared: PreparedRecords = {
      ...(compressed.length < raw.length
        ? { bytes: compressed, compression }
        : { bytes: raw, compression: "none" }),
      count: records.length,
      baseTimestampMs: baseMs + firstDelta,
      maxTimestampMs:
        baseMs + records.reduce((most, { timestampDelta }) => Math.max(most, timestampDelta), firstDelta),
      retimes,
    };
    return new KafkaBatch({ compression, level, templates: this.#templates }, { ledger, prepared });
  }
}

/** Enough for the files that are written at the same time. A template for each open file would take too much memory. */
const TEMPLATES_MAX = 2_048;

/** Caches the header templates of recent files. The cache is cleared when it is full. */
export class HeaderTemplates {
  #byFile = new WeakMap<ShippedFile, HeaderTemplate>();
  #added = 0;

  /** Undefined if the records get neither built-in nor custom headers. */
  of({ file, headers, customHeaders }: Delivery): HeaderTemplate | undefined {
    if (!headers && customHeaders === undefined) return undefined;
    let template = this.#byFile.get(file);
    // A file's custom headers change with its container's labels.
    if (template?.hasBuiltIn !== headers || template.customHeaders !== customHeaders) {
      this.#added += 1;
      if (this.#added % TEMPLATES_MAX === 0) this.#byFile = new WeakMap();
      template = new HeaderTemplate(file, { headers, customHeaders });
      this.#byFile.set(file, template);
    }
    return template;
  }

  /** Upper bound on a line's encoded size beyond its key and value. */
  lineOverheadBytes(delivery: Delivery): number {
    const headersBytes = this.of(delivery)?.bytesMax ?? 0;
    const { parts, stamps } = delivery.spans;
    const partBytes = parts === undefined ? 0 : PART_HEADER_BYTES_MAX;
    const stampBytes = stamps === undefined || !delivery.headers ? 0 : STAMP_HEADERS_BYTES_MAX;
    return RECORD_OVERHEAD_BYTES_MAX + headersBytes + partBytes + stampBytes;
  }
}

export function newKafkaBatch(
  shared: BatchSettings,
  options: { readonly recordsBytesMax: number; readonly buffers: RecordBuffers },
): KafkaBatch {
  return new KafkaBatch(shared, new RecordBatchEncoder(options));
}
