import { asBuffer } from "../../base/as-buffer.ts";
import { invariant } from "../../base/invariant.ts";
import { readUint64, writeUint64 } from "../backend/encoding.ts";

/** Identifies a change: `main` numbers the transaction, and `sub` the change within it, from 0 (etcd mvcc.Revision). */
export interface Revision {
  readonly main: number;
  readonly sub: number;
}

const KEY_BYTES = 17;
const SEPARATOR = 0x5f; // "_"
const TOMBSTONE_MARK = 0x74; // "t"

/** The backend key of a change: main, "_", sub (both big-endian uint64), and a trailing "t" for a tombstone. */
export function encodeRevisionKey(main: number, sub: number, tombstone: boolean): Buffer {
  const key = Buffer.allocUnsafe(tombstone ? KEY_BYTES + 1 : KEY_BYTES);
  writeUint64(key, 0, main);
  key[8] = SEPARATOR;
  writeUint64(key, 9, sub);
  if (tombstone) key[KEY_BYTES] = TOMBSTONE_MARK;
  return key;
}

/** The key of a put as a latin1 string. */
export function revisionKeyText(main: number, sub: number): string {
  const high = Math.floor(main / 2 ** 32);
  // biome-ignore format: a line for each four bytes; no transaction has 2^32 changes
  return String.fromCharCode(
    0, high >>> 16, (high >>> 8) & 0xff, high & 0xff,
    main >>> 24, (main >>> 16) & 0xff, (main >>> 8) & 0xff, main & 0xff,
    SEPARATOR,
    0, 0, 0, 0,
    sub >>> 24, (sub >>> 16) & 0xff, (sub >>> 8) & 0xff, sub & 0xff,
  );
}

/** The 8-byte prefix that all revision keys of `main` share. */
export function encodeMainRevision(main: number): Buffer {
  const prefix = Buffer.allocUnsafe(8);
  writeUint64(prefix, 0, main);
  return prefix;
}

export function decodeRevisionKey(bytes: Uint8Array): Revision & { readonly tombstone: boolean } {
  const key = asBuffer(bytes);
  const isRevision = (key.length === KEY_BYTES || key.length === KEY_BYTES + 1) && key[8] === SEPARATOR;
  if (!isRevision) invariant(false, `backend key ${key.toString("hex")} is a revision`);
  return {
    main: readUint64(key, 0),
    sub: readUint64(key, 9),
    tombstone: key[KEY_BYTES] === TOMBSTONE_MARK,
  };
}

/** Returns the backend key at which a scan resumes after `key`. */
export function nextRevisionKey(key: Uint8Array): Buffer {
  const { main, sub } = decodeRevisionKey(key);
  return encodeRevisionKey(main, sub + 1, false);
}
