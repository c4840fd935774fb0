import { memoize } from "../../../../base/memoize.ts";
import { simdModule } from "../../../../base/simd/module.ts";
import { varintBytes, varlong, writeVarint } from "../../../../kafka/protocol/varint.ts";
import { RECORD_OVERHEAD_BYTES_MAX } from "../../../../kafka/records/decoded-records.ts";
import { encodeRecords } from "../../../pipeline/encode/encode-records.ts";
import type { LineSpans } from "../../../pipeline/framing/types.ts";
import { copyBytes } from "../../batching/copy-bytes.ts";
import type { RecordBuffers } from "../../batching/record-buffers.ts";
import type { Delivery } from "../../output.ts";
import type { HeaderTemplate } from "./header-template.ts";
import { RecordHeaders } from "./record-headers.ts";

/**
 * Encodes records (message format v2, KIP-98) directly from the read chunks, with no object or string per line. Each
 * record's size is computed before it is written, so no bytes have to be moved.
 *
 *     record: length varint · attributes 0 · timestamp delta varlong · offset delta varint ·
 *             key length varint (-1: null) · key · value length varint · value · header count varint · headers
 *     header: key length varint · key · value length varint · value
 */
export class RecordBatchEncoder {
  readonly #recordsBytesMax: number;
  readonly #buffers: RecordBuffers;
  #buffer: Buffer;
  #length = 0;
  #count = 0;
  #baseTimestampMs = 0;
  #maxTimestampMs = 0;

  /** The buffer grows up to `recordsBytesMax`, or beyond that for a single oversized record. */
  constructor(options: { readonly recordsBytesMax: number; readonly buffers: RecordBuffers }) {
    this.#recordsBytesMax = options.recordsBytesMax;
    this.#buffers = options.buffers;
    this.#buffer = EMPTY;
  }

  get count(): number {
    return this.#count;
  }

  get baseTimestampMs(): number {
    return this.#baseTimestampMs;
  }

  get maxTimestampMs(): number {
    return this.#maxTimestampMs;
  }

  /** A view of the encoder's buffer, valid until `release()`. */
  get records(): Buffer {
    return this.#buffer.subarray(0, this.#length);
  }

  /** Encodes as many lines from `first` as fit, at least one if empty. Returns the index after the last one. */
  append(delivery: Delivery, template: HeaderTemplate | undefined, first: number): number {
    const { spans } = delivery;
    const headers = new RecordHeaders(spans, { template, first });
    const delta = this.#timestampDelta(delivery.readAtMs);
    const haveRuns = headers.haveRuns && !Array.isArray(spans.keys) && spans.count - first >= RUN_LINES_MIN;
    if (!haveRuns || !isInOrder(spans, first) || simdModule() === undefined)
      return this.#appendEach(spans, { headers, delta, first, end: spans.count });

    const front = Buffer.concat([NO_ATTRIBUTES, delta]);
    const key = Buffer.allocUnsafe(keyBytes(keyOf(spans, first)));
    writeKey(key, 0, keyOf(spans, first));
    let next = first;
    // The scalar encoder handles the line where a SIMD run stops. It grows the buffer and detects a full batch.
    while (
      next < spans.count &&
      this.#appendEach(spans, { headers, delta, first: next, end: next + 1 }) > next
    ) {
      next += 1;
      const end = headers.runEnd(next, spans.count);
      if (end - next < RUN_LINES_MIN - 1) continue;
      const run = { first: next, end, offsetDelta: this.#count, front, key, ...headers.layout };
      const { lines, bytes } = encodeRecords(
        spans,
        run,
        this.#buffer.subarray(this.#length, this.#recordsBytesMax),
      );
      next += lines;
      this.#count += lines;
      this.#length += bytes;
    }
    return next;
  }

  /** The scalar encoder, for the lines [first, end). */
  #appendEach(
    spans: LineSpans,
    {
      headers,
      delta,
      first,
      end,
    }: {
      readonly headers: RecordHeaders;
      readonly delta: Buffer;
      readonly first: number;
      readonly end: number;
    },
  ): number {
    const { bytes, starts, ends, count } = spans;
    let target: Buffer = this.#buffer;
    let at = this.#length;
    let offsetDelta = this.#count;
    let next = first;
    for (; next < end; next++) {
      const start = starts[next]!;
      const valueBytes = ends[next]! - start;
      const key = keyOf(spans, next);
      headers.moveTo(next);
      const aroundBytes = keyBytes(key) + headers.bytes;
      const lengthsBytes = 1 + delta.length + varintBytes(offsetDelta) + varintBytes(valueBytes);
      const bodyBytes = lengthsBytes + aroundBytes + valueBytes;
      const after = at + varintBytes(bodyBytes) + bodyBytes;
      if (after > target.length || after > this.#recordsBytesMax) {
        if (after > this.#recordsBytesMax && at > 0) break;
        const restBytes =
          (count - next) * (RECORD_OVERHEAD_BYTES_MAX + aroundBytes) + ends[count - 1]! - start;
        target = this.#grow({ used: at, needed: after, wanted: at + restBytes });
      }
      at = writeVarint(target, at, bodyBytes);
      target[at++] = 0;
      at = copyBytes(target, at, delta, 0, delta.length);
      at = writeVarint(target, at, offsetDelta++);
      at = writeKey(target, at, key);
      at = writeVarint(target, at, valueBytes);
      at = copyBytes(target, at, bytes, start, start + valueBytes);
      at = headers.write(target, at);
    }
    this.#length = at;
    this.#count = offsetDelta;
    return next;
  }

  /** Replaces the records with a copy of their compressed form. The result is valid until `release()`. */
  replaceWith(compressed: Buffer): Buffer {
    this.release();
    this.#buffer = this.#buffers.acquire(compressed.length);
    this.#length = compressed.copy(this.#buffer);
    return this.records;
  }

  /** Returns the buffer to the pool. Idempotent. */
  release(): void {
    if (this.#buffer.length > 0) this.#buffers.release(this.#buffer);
    this.#buffer = EMPTY;
    this.#length = 0;
  }

  #timestampDelta(readAtMs: number): Buffer {
    const timestampMs = Math.floor(readAtMs);
    if (this.#count === 0) {
      this.#baseTimestampMs = timestampMs;
      this.#maxTimestampMs = timestampMs;
    } else if (timestampMs > this.#maxTimestampMs) this.#maxTimestampMs = timestampMs;
    return encodedDelta(timestampMs - this.#baseTimestampMs);
  }

  /** Grows to at least `needed`, and to `wanted` if the batch limit allows. */
  #grow(size: { readonly used: number; readonly needed: number; readonly wanted: number }): Buffer {
    const { used, needed, wanted } = size;
    const generous = Math.min(this.#recordsBytesMax, Math.max(wanted, this.#buffer.length * 2, FIRST_BYTES));
    const grown = this.#buffers.acquire(Math.max(needed, generous));
    this.#buffer.copy(grown, 0, 0, used);
    if (this.#buffer.length > 0) this.#buffers.release(this.#buffer);
    this.#buffer = grown;
    return grown;
  }
}

/** With fewer lines, calling WebAssembly costs more than it saves. */
const RUN_LINES_MIN = 16;
/** The initial buffer size. More lines usually follow the first ones. */
const FIRST_BYTES = 16 * 1024;
/** The reads of one flush are a few milliseconds apart, so the same deltas recur. */
const DELTAS_KEPT_MAX = 256;
/** A slice of Node's buffer pool would keep the whole pool alive. */
const encodedDelta = memoize((ms: number) => Buffer.from(varlong(ms).buffer), DELTAS_KEPT_MAX);
const NO_ATTRIBUTES = Buffer.alloc(1);
const EMPTY = Buffer.alloc(0);
/** -1 as a zigzag varint. */
const NULL_KEY = 1;

function keyOf({ keys }: LineSpans, record: number): Uint8Array | undefined {
  return keys === undefined || keys instanceof Uint8Array ? keys : keys[record];
}

/** Including the length prefix. */
function keyBytes(key: Uint8Array | undefined): number {
  return key === undefined ? 1 : varintBytes(key.length) + key.length;
}

function writeKey(target: Uint8Array, at: number, key: Uint8Array | undefined): number {
  if (key === undefined) {
    target[at] = NULL_KEY;
    return at + 1;
  }
  const next = writeVarint(target, at, key.length);
  target.set(key, next);
  return next + key.length;
}

/** The text of a container's two streams may lie in separate regions. A run would then stop at each switch, after a costly start. */
function isInOrder({ stamps, starts, count }: LineSpans, first: number): boolean {
  if (stamps === undefined) return true;
  for (let line = first + 1; line < count; line++) if (starts[line]! < starts[line - 1]!) return false;
  return true;
}
