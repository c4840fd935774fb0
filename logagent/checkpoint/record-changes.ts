import { dirname } from "node:path";
import type { RemovedSums } from "./account.ts";
import { addRemoved, newAccount } from "./account.ts";
import type { BytesHash, CheckpointRecord } from "./record.ts";
import { applyEvent } from "./record-life.ts";

// Those that give a boolean give true when they changed the record.

/** Its file has had so many bytes when it was looked at. */
export function see(record: CheckpointRecord, size: number): boolean {
  if (size <= record.seen) return false;
  applyEvent(record, { kind: "in use" });
  record.account.seen += size - record.seen;
  record.seen = size;
  return true;
}

/** What counts as seen of its file behind `size` is not written yet. */
export function unsee(record: CheckpointRecord, size: number): boolean {
  if (size >= record.seen) return false;
  record.account.seen -= record.seen - size;
  record.seen = size;
  return true;
}

/** Its file was found in a folder, whatever its name there. */
export function changeFolder(record: CheckpointRecord, folder: string): boolean {
  if (folder === (record.folder ?? dirname(record.path))) return false;
  if (folder === dirname(record.path)) delete record.folder;
  else record.folder = folder;
  return true;
}

/** Its file was sent, or seen, as far as `to`; `tail` is of the bytes before that. */
export function reach(record: CheckpointRecord, to: number, tail: BytesHash): boolean {
  if (to <= (record.furthest?.to ?? 0)) return false;
  record.furthest = { to, tail };
  return true;
}

/** Its file has become as short as `size`; what was read of it, as far as `read`, is as it was. */
export function cutBack(
  record: CheckpointRecord,
  size: number,
  read: { readonly offset: number; readonly tail: BytesHash },
): boolean {
  if ((record.furthest?.to ?? 0) <= size) return false;
  record.furthest = { to: read.offset, tail: read.tail };
  return true;
}

/** Nothing is shipped of what was seen of its file; `tail` is of the last bytes of that. */
export function passOver(record: CheckpointRecord, tail: BytesHash): void {
  record.account.seen -= record.seen - record.offset;
  record.offset = record.seen;
  record.tail = tail;
}

/** Its file was seen to have so many bytes, and nothing could be compared. */
export function doubt(record: CheckpointRecord, size: number): boolean {
  if (size <= Math.max(record.seen, record.doubted ?? 0)) return false;
  record.doubted = size;
  return true;
}

/** The content goes on under a new id, with a new account. Its loss records name the old id, so the old account goes to `removed`. */
export function renewId(record: CheckpointRecord, id: string, removed: RemovedSums): void {
  const account = newAccount(record.seen, record.offset);
  addRemoved(removed, { ...record.account, seen: record.account.seen - account.seen });
  Object.assign(record, { id, account });
}
