import { varintBytes, varlong, writeVarint } from "../protocol/varint.ts";
import { field } from "./header-template.ts";
import { RECORD_OVERHEAD_BYTES_MAX } from "./record-batch.ts";

/** One encoded record, taken apart. The buffers are views. This is the slow way, for batches that a broker has refused. */
export interface RecordFields {
  readonly timestampDelta: number;
  /** Both with their lengths. */
  readonly keyAndValue: Buffer;
  readonly value: Buffer;
  readonly headerCount: number;
  readonly headers: Buffer;
}

/** Reads what `RecordBatchEncoder` wrote. */
export function readRecords(records: Buffer): RecordFields[] {
  const all: RecordFields[] = [];
  let at = 0;
  const varint = () => {
    let zigzag = 0;
    for (let scale = 1, byte = 0x80; byte >= 0x80; scale *= 0x80) {
      byte = records.readUInt8(at++);
      zigzag += (byte & 0x7f) * scale;
    }
    return zigzag % 2 === 0 ? zigzag / 2 : -(zigzag + 1) / 2;
  };
  const sized = () => {
    const length = Math.max(0, varint());
    at += length;
    return records.subarray(at - length, at);
  };
  while (at < records.length) {
    const end = varint() + at;
    at += 1; // attributes
    const timestampDelta = varint();
    varint(); // offset delta
    const keyAt = at;
    sized();
    const value = sized();
    const keyAndValue = records.subarray(keyAt, at);
    const headerCount = varint();
    all.push({ timestampDelta, keyAndValue, value, headerCount, headers: records.subarray(at, end) });
    at = end;
  }
  return all;
}

/** Encodes records into a new buffer. Their offset deltas begin at 0. */
export function writeRecords(records: readonly RecordFields[]): Buffer {
  const target = Buffer.allocUnsafe(
    records.reduce(
      (sum, { keyAndValue, headers }) =>
        sum + RECORD_OVERHEAD_BYTES_MAX + keyAndValue.length + headers.length,
      0,
    ),
  );
  let at = 0;
  for (const [index, { timestampDelta, keyAndValue, headerCount, headers }] of records.entries()) {
    const delta = varlong(timestampDelta);
    at = writeVarint(
      target,
      at,
      1 + delta.length + varintBytes(index) + keyAndValue.length + varintBytes(headerCount) + headers.length,
    );
    target[at++] = 0;
    target.set(delta, at);
    at = writeVarint(target, at + delta.length, index);
    at = writeVarint(target, at + keyAndValue.copy(target, at), headerCount);
    at += headers.copy(target, at);
  }
  return target.subarray(0, at);
}

export function withHeader(
  record: RecordFields,
  header: readonly [name: string, value: string],
): RecordFields {
  return {
    ...record,
    headerCount: record.headerCount + 1,
    headers: Buffer.concat([record.headers, ...header.map(field)]),
  };
}
