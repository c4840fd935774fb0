import { asBuffer } from "../../base/as-buffer.ts";
import type { Backend } from "./backend.ts";

const KEY = Buffer.from("log_id");
const BYTES = 8;

/**
 * Returns the id of the WAL that this backend was built from, if any. Identically configured members can have the same
 * indexes, so only this id detects a backend that is paired with another member's WAL.
 */
export function readLogId(backend: Pick<Backend, "get">): bigint | undefined {
  const record = backend.get("meta", KEY);
  return record === undefined ? undefined : asBuffer(record).readBigUInt64BE();
}

export function writeLogId(backend: Pick<Backend, "put">, logId: bigint): void {
  const bytes = Buffer.alloc(BYTES);
  bytes.writeBigUInt64BE(logId);
  backend.put("meta", KEY, bytes);
}

/** For a snapshot, which will belong to the receiver's WAL. */
export function removeLogId(backend: Pick<Backend, "delete">): void {
  backend.delete("meta", KEY);
}
