import { invariant } from "../../base/invariant.ts";
import type { Backend, BackendPair } from "../backend/backend.ts";
import { bytesFromLatin1 } from "../backend/encoding.ts";
import { KeyValue } from "../proto/gen/kv.ts";
import { Slab } from "../proto/slab.ts";
import { varintBytes, writeField } from "../proto/varint.ts";
import { nextRevisionKey, type Revision, revisionKeyText } from "./revision.ts";

/** Limits on one page: a few milliseconds of work. */
const RECORDS_PER_STEP = 500;
const BYTES_PER_STEP = 1024 * 1024;

/** Records in revision order. `rest` is the cursor for the next page, or undefined at the end. */
export interface RecordPage {
  readonly pairs: readonly BackendPair[];
  readonly rest: Buffer | undefined;
}

/** Reads one page of the records in [from, end). */
export function readPage(
  backend: Backend,
  from: Uint8Array,
  end: Uint8Array,
  recordsMax = RECORDS_PER_STEP,
): RecordPage {
  const pairs: BackendPair[] = [];
  let bytes = 0;
  for (const pair of backend.range("key", from, end, recordsMax)) {
    pairs.push(pair);
    bytes += pair.value.byteLength;
    if (pairs.length === recordsMax || bytes >= BYTES_PER_STEP) {
      return { pairs, rest: nextRevisionKey(pair.key) };
    }
  }
  return { pairs, rest: undefined };
}

/** Returns the marshalled KeyValue of an indexed put. It is shared with the backend and read-only. */
export function readRecord(backend: Backend, { main, sub }: Revision): Uint8Array {
  const record = backend.get("key", revisionKeyText(main, sub));
  if (record === undefined) invariant(false, `the backend has a record for revision ${main}.${sub}`);
  return record;
}

/** kv.proto KeyValue. */
const TAG = { key: 0x0a, createRevision: 0x10, modRevision: 0x18, version: 0x20, value: 0x2a } as const;
const TAG_BYTES = 5;
const records = new Slab();

/** A fast equivalent of KeyValue.encode() for a put. The key is latin1, and the counters must be positive. */
export function encodeRecord(record: Omit<KeyValue, "key"> & { readonly key: string }): Buffer {
  const { key, createRevision, modRevision, version, value, lease } = record;
  if (lease !== 0n || value.length === 0 || key.length === 0) {
    return KeyValue.encode({
      key: bytesFromLatin1(key),
      createRevision,
      modRevision,
      version,
      value,
      lease,
    }).finish();
  }
  const counterBytes = varintBytes(createRevision) + varintBytes(modRevision) + varintBytes(version);
  const lengthBytes = varintBytes(key.length) + varintBytes(value.length);
  const target = records.take(TAG_BYTES + counterBytes + lengthBytes + key.length + value.length);
  let at = writeField(target, 0, TAG.key, key.length);
  for (let i = 0; i < key.length; i++) target[at++] = key.charCodeAt(i);
  at = writeField(target, at, TAG.createRevision, createRevision);
  at = writeField(target, at, TAG.modRevision, modRevision);
  at = writeField(target, at, TAG.version, version);
  target.set(value, writeField(target, at, TAG.value, value.length));
  return target;
}
