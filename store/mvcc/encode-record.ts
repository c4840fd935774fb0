import { bytesFromLatin1 } from "../backend/encoding.ts";
import { KeyValue } from "../proto/gen/kv.ts";
import { Slab } from "../proto/slab.ts";
import { varintBytes, writeField } from "../proto/varint.ts";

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
