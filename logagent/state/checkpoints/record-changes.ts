import { dirname } from "node:path";
import type { RemovedSums } from "./account.ts";
import { addRemoved, newAccount } from "./account.ts";
import type { BytesHash, CheckpointRecord } from "./record.ts";
import { applyEvent } from "./record-life.ts";

// The functions below return true if they changed the checkpoint.

export function see(record: CheckpointRecord, size: number): boolean {
  if (size <= record.seen) return false;
  applyEvent(record, { kind: "in use" });
  record.account.seen += size - record.seen;
  record.seen = size;
  return true;
}

/** Lowers the seen size, because the bytes after `size` are not written yet. */
export function unsee(record: CheckpointRecord, size: number): boolean {
  if (size >= record.seen) return false;
  record.account.seen -= record.seen - size;
  record.seen = size;
  return true;
}

/** Stores the folder in which the file was found, under any name. */
export function changeFolder(record: CheckpointRecord, folder: string): boolean {
  if (folder === (record.folder ?? dirname(record.path))) return false;
  if (folder === dirname(record.path)) delete record.folder;
  else record.folder = folder;
  return true;
}

/** The file was sent or seen up to `to`. `tail` is the hash of the bytes before that offset. */
export function reach(record: CheckpointRecord, to: number, tail: BytesHash): boolean {
  if (to <= (record.furthest?.to ?? 0)) return false;
  record.furthest = { to, tail };
  return true;
}

/** The file was truncated to `size`. The bytes up to `read` are unchanged. */
export function cutBack(
  record: CheckpointRecord,
  size: number,
  read: { readonly offset: number; readonly tail: BytesHash },
): boolean {
  if ((record.furthest?.to ?? 0) <= size) return false;
  record.furthest = { to: read.offset, tail: read.tail };
  return true;
}

/** Moves the offset past all seen bytes without shipping them. `tail` is the hash of the last ones. */
export function passOver(record: CheckpointRecord, tail: BytesHash): void {
  record.account.seen -= record.seen - record.offset;
  record.offset = record.seen;
  record.tail = tail;
}

/** Stores a size that was observed while the content could not be verified. */
export function doubt(record: CheckpointRecord, size: number): boolean {
  if (size <= Math.max(record.seen, record.doubted ?? 0)) return false;
  record.doubted = size;
  return true;
}

/** Starts a new account under the new id. Loss records name the old id, so the old account goes to `removed`. */
export function renewId(record: CheckpointRecord, id: string, removed: RemovedSums): void {
  const account = newAccount(record.seen, record.offset);
  addRemoved(removed, { ...record.account, seen: record.account.seen - account.seen });
  Object.assign(record, { id, account });
  delete record.mirrored;
  delete record.committed;
}
