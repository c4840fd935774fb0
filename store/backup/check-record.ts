import { asBuffer } from "../../base/as-buffer.ts";
import { errorCode, errorMessage } from "../../base/errors.ts";
import type { BackendPair } from "../backend/backend.ts";
import { decodeLease, encodeLeaseKey } from "../lease/lease-record.ts";
import { decodeRevisionKey } from "../mvcc/revision.ts";
import { Role, User } from "../proto/gen/auth.ts";
import { KeyValue } from "../proto/gen/kv.ts";
import { AlarmMember } from "../proto/gen/rpc.ts";
import { type Content, damaged } from "./content.ts";

/** A revision key in hex: main and sub revision (below 2^53) separated by "_", followed by "t" for a tombstone. */
const REVISION = /^00[01][0-9a-f]{13}5f00[01][0-9a-f]{13}(?:74)?$/;
/** The valid values in the `auth` bucket, in hex. */
const AUTH_SETTINGS = new Map([
  ["authEnabled", /^0[01]$/],
  ["authRevision", /^00[01][0-9a-f]{13}$/],
]);
const KEY_BYTES_SHOWN = 40;

type Source = Pick<Content, "path">;

export interface KeyRecord {
  readonly revision: number;
  /** Decoded as latin1. */
  readonly key: string;
  readonly isTombstone: boolean;
  readonly lease: bigint;
}

/** Like the other checks here, throws CodedError EDAMAGED for a record that would keep the store from starting. */
export function checkKeyRecord(source: Source, pair: BackendPair): KeyRecord {
  const { main, tombstone } = checkRevision(source, pair.key);
  const { key, modRevision, lease } = decoded(source, "key", pair, () => KeyValue.decode(pair.value));
  // `--bump-revision` writes an empty record.
  if (!tombstone && pair.value.byteLength > 0 && modRevision !== main) {
    throw damaged(
      source.path,
      `the record of revision ${main} contains a different revision, ${modRevision}`,
    );
  }
  return { revision: main, key: asBuffer(key).toString("latin1"), isTombstone: tombstone, lease };
}

export function checkRevision(source: Source, bytes: Uint8Array): ReturnType<typeof decodeRevisionKey> {
  if (REVISION.test(asBuffer(bytes).toString("hex"))) return decodeRevisionKey(bytes);
  throw damaged(source.path, `key ${shown(bytes)} is not a valid revision`);
}

/** Returns the lease ID. */
export function checkLease(source: Source, pair: BackendPair): bigint {
  const { id } = decoded(source, "lease", pair, () => decodeLease(pair.value));
  if (encodeLeaseKey(id).equals(pair.key)) return id;
  throw damaged(
    source.path,
    `the record of lease ${shown(pair.key)} contains a different lease ID, ${id.toString(16)}`,
  );
}

export function checkAlarm(source: Source, pair: BackendPair): void {
  decoded(source, "alarm", pair, () => AlarmMember.decode(pair.key));
}

export function checkUser(source: Source, pair: BackendPair): void {
  decoded(source, "authUsers", pair, () => User.decode(pair.value));
}

export function checkRole(source: Source, pair: BackendPair): void {
  decoded(source, "authRoles", pair, () => Role.decode(pair.value));
}

/** A corrupt `authEnabled` would silently disable auth. */
export function checkAuthSetting(source: Source, { key, value }: BackendPair): void {
  const expected = AUTH_SETTINGS.get(asBuffer(key).toString());
  if (expected === undefined || expected.test(asBuffer(value).toString("hex"))) return;
  throw damaged(
    source.path,
    `record ${asBuffer(key)} of bucket "auth" has the invalid value ${shown(value)}`,
  );
}

function decoded<Message>(
  source: Source,
  bucket: string,
  { key }: BackendPair,
  decode: () => Message,
): Message {
  try {
    return decode();
  } catch (error) {
    if (errorCode(error) !== "PROTO_MALFORMED") throw error;
    throw damaged(
      source.path,
      `record ${shown(key)} of bucket "${bucket}" is corrupt: ${errorMessage(error)}`,
    );
  }
}

function shown(bytes: Uint8Array): string {
  return asBuffer(bytes).toString("hex", 0, KEY_BYTES_SHOWN);
}
