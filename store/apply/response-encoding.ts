import type { RangeResult } from "../mvcc/read-range.ts";
import { BinaryWriter } from "../proto/binary-writer.ts";
import { encodeMessages, encodeMessagesBetween } from "../proto/encode-messages.ts";

/**
 * Encodes a RangeResponse around records that are already marshalled. In this file, `headerRevision` is the only header
 * field, as inside a TxnResponse, and undefined omits the header.
 */
export function encodeRangeResponse(result: RangeResult, headerRevision: number | undefined): Buffer {
  const head = beginResponse(headerRevision).finish();
  return Buffer.concat([head, encodeMessages(KVS_TAG, result.kvs), rangeTail(result)]);
}

/** Encodes a complete RangeResponse after the marshalled header field, yielding periodically. */
export function encodeRangeResponseWithHeader(
  header: Uint8Array,
  result: RangeResult,
): Generator<undefined, Buffer> {
  return encodeMessagesBetween(header, { tag: KVS_TAG, messages: result.kvs }, rangeTail(result));
}

function rangeTail({ more, count }: RangeResult): Buffer {
  if (count === 1 && !more) return TAIL_OF_ONE_KEY;
  const tail = new BinaryWriter();
  if (more) tail.uint32(MORE_TAG).bool(true);
  if (count !== 0) tail.uint32(COUNT_TAG).int64(count);
  return tail.finish();
}

/** `previous` is the marshalled prev_kv, if requested. */
export function encodePutResponse(
  previous: Uint8Array | undefined,
  headerRevision: number | undefined,
): Buffer {
  const writer = beginResponse(headerRevision);
  if (previous !== undefined) writer.uint32(PREV_KV_TAG).bytes(previous);
  return writer.finish();
}

export function encodeDeleteRangeResponse(
  result: { readonly deleted: number; readonly previous: readonly Uint8Array[] },
  headerRevision: number | undefined,
): Buffer {
  const writer = beginResponse(headerRevision);
  if (result.deleted !== 0) writer.uint32(DELETED_TAG).int64(result.deleted);
  for (const record of result.previous) writer.uint32(PREV_KVS_TAG).bytes(record);
  return writer.finish();
}

/** One marshalled response within a transaction, and its case in the ResponseOp oneof. */
export interface OpResponse {
  readonly kind: keyof typeof RESPONSE_OP_TAGS;
  readonly response: Uint8Array;
}

/** As in etcd, a nested TxnResponse has an empty header: pass 0 as `headerRevision`. */
export function encodeTxnResponse(
  result: { readonly succeeded: boolean; readonly responses: readonly OpResponse[] },
  headerRevision: number | undefined,
): Buffer {
  const writer = beginResponse(headerRevision);
  if (result.succeeded) writer.uint32(SUCCEEDED_TAG).bool(true);
  for (const { kind, response } of result.responses) {
    writer.uint32(RESPONSES_TAG).fork().uint32(RESPONSE_OP_TAGS[kind]).bytes(response).join();
  }
  return writer.finish();
}

const HEADER_TAG = 0x0a;
const HEADER_REVISION_TAG = 0x18;
const KVS_TAG = 0x12;
const MORE_TAG = 0x18;
const COUNT_TAG = 0x20;
const PREV_KV_TAG = 0x12;
const DELETED_TAG = 0x10;
const PREV_KVS_TAG = 0x1a;
const SUCCEEDED_TAG = 0x10;
const RESPONSES_TAG = 0x1a;
/** Precomputed for the most common response. */
const TAIL_OF_ONE_KEY = Buffer.from([COUNT_TAG, 1]);
const RESPONSE_OP_TAGS = { range: 0x0a, put: 0x12, deleteRange: 0x1a, txn: 0x22 } as const;

function beginResponse(headerRevision: number | undefined): BinaryWriter {
  const writer = new BinaryWriter();
  if (headerRevision === undefined) return writer;
  writer.uint32(HEADER_TAG).fork();
  if (headerRevision > 0) writer.uint32(HEADER_REVISION_TAG).int64(headerRevision);
  return writer.join();
}
