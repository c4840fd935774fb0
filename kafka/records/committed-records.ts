import { CodedError } from "../../base/errors.ts";
import { decompress } from "../compression/compress.ts";
import type { Fetched } from "../protocol/fetch.ts";
import {
  ATTRIBUTES_OFFSET,
  BATCH_HEADER_BYTES,
  COMPRESSION_CODES,
  LOG_OVERHEAD_BYTES,
  TRANSACTIONAL_BIT,
} from "./batch-header.ts";
import { checksum } from "./checksum.ts";
import { keyAndValueOf, RecordCursor, readRecords } from "./decoded-records.ts";

/** Field offsets in a record batch header (message format v2). */
const AT = { length: 8, magic: 16, checksum: 17, lastOffsetDelta: 23, baseTimestamp: 27, producerId: 43 };
const MAGIC = 2;
const CODEC_BITS = 0b111;
const CONTROL_BIT = 0x20;
/** The control record type of an abort marker. It follows the version in the record's key. */
const ABORT_MARKER = 0;

/**
 * Returns the keyed records of a Fetch response that a `read_committed` consumer sees, without copying them, and the
 * offset after the last complete batch. Throws CodedError "EKAFKABATCH" for an unreadable batch.
 */
export async function committedRecords(
  fetched: Fetched,
): Promise<{ readonly changes: readonly PositionWrite[]; readonly nextOffset: number | undefined }> {
  const changes: PositionWrite[] = [];
  let nextOffset: number | undefined;
  for await (const one of committedBatches(fetched)) {
    nextOffset = one.nextOffset;
    for (const { key, value } of one.isVisible ? await recordsOf(one.batch) : [])
      if (key !== undefined) changes.push({ key, value });
  }
  return { changes, nextOffset };
}

/** Yields the complete batches of a Fetch response. Control batches and aborted ones are not visible. */
export async function* committedBatches(
  fetched: Fetched,
): AsyncGenerator<{ readonly batch: Buffer; readonly isVisible: boolean; readonly nextOffset: number }> {
  const ahead = fetched.aborted.toSorted((a, b) => b.firstOffset - a.firstOffset);
  const aborting = new Set<bigint>();
  for (const batch of wholeBatches(fetched.batches)) {
    const nextOffset = Number(batch.readBigInt64BE(0)) + batch.readInt32BE(AT.lastOffsetDelta) + 1;
    for (let next = ahead.at(-1); next !== undefined && next.firstOffset < nextOffset; next = ahead.at(-1)) {
      aborting.add(next.producerId);
      ahead.pop();
    }
    const attributes = batch.readInt16BE(ATTRIBUTES_OFFSET);
    const producerId = batch.readBigInt64BE(AT.producerId);
    const isAborted = (attributes & TRANSACTIONAL_BIT) !== 0 && aborting.has(producerId);
    const isControl = (attributes & CONTROL_BIT) !== 0;
    // Compaction can leave a control batch empty.
    const [marker] = isControl && isAborted ? await recordsOf(batch) : [];
    if (marker?.key?.readInt16BE(2) === ABORT_MARKER) aborting.delete(producerId);
    yield { batch, isVisible: !isControl && !isAborted, nextOffset };
  }
}

function* wholeBatches(bytes: Buffer): Generator<Buffer> {
  for (let rest = bytes; rest.length > AT.magic;) {
    const length = LOG_OVERHEAD_BYTES + rest.readInt32BE(AT.length);
    const magic = rest.readInt8(AT.magic);
    if (magic !== MAGIC) throw unreadable(rest, `has message format ${magic}, expected ${MAGIC}`);
    if (length < BATCH_HEADER_BYTES) throw unreadable(rest, `has only ${length} bytes`);
    if (length > rest.length) return;
    const batch = rest.subarray(0, length);
    if (checksum(batch.subarray(ATTRIBUTES_OFFSET), 0) !== batch.readUInt32BE(AT.checksum))
      throw unreadable(batch, "has an invalid checksum");
    yield batch;
    rest = rest.subarray(length);
  }
}

async function recordsOf(batch: Buffer): Promise<ReturnType<typeof keyAndValueOf>[]> {
  return readRecords(await uncompressedRecords(batch)).map(keyAndValueOf);
}

export async function uncompressedRecords(batch: Buffer, decode = decompress): Promise<Buffer> {
  const bytes = batch.subarray(BATCH_HEADER_BYTES);
  const code = batch.readInt16BE(ATTRIBUTES_OFFSET) & CODEC_BITS;
  if (code === COMPRESSION_CODES.none || bytes.length === 0) return bytes;
  const compression = (["gzip", "snappy", "lz4", "zstd"] as const).find(
    (name) => COMPRESSION_CODES[name] === code,
  );
  if (compression === undefined) throw unreadable(batch, `has the unknown compression type ${code}`);
  return await decode(bytes, compression);
}

/** Skips a batch's uncompressed `records` before `offset`. A broker returns whole batches, even below the log start offset. */
export function recordsFrom(
  offset: number,
  { batch, records }: Readonly<Record<"batch" | "records", Buffer>>,
): Buffer {
  const deltaMin = offset - Number(batch.readBigInt64BE(0));
  const cursor = new RecordCursor(records);
  let start = 0;
  while (start < records.length) {
    cursor.at = start;
    const end = cursor.varint() + cursor.at;
    if (cursor.deltas().offsetDelta >= deltaMin) break;
    start = end;
  }
  return records.subarray(start);
}

/** What the records' timestamp deltas are relative to. */
export function baseTimestampMs(batch: Buffer): number {
  return Number(batch.readBigInt64BE(AT.baseTimestamp));
}

function unreadable(batch: Buffer, why: string): CodedError {
  return new CodedError("EKAFKABATCH", `the batch at offset ${batch.readBigInt64BE(0)} ${why}`);
}

/** A put, or a tombstone if `value` is undefined. Within a transaction the last write of a key wins. */
export interface PositionWrite {
  readonly key: Buffer;
  readonly value: Buffer | undefined;
}
