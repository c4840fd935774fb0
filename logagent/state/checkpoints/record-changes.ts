import { dirname } from "node:path";
import type { RemovedTotals } from "./account.ts";
import { addRemoved, newAccount } from "./account.ts";
import type { BytesHash, Checkpoint } from "./checkpoint.ts";
import { applyEvent } from "./transitions.ts";

// The functions below return true if they changed the checkpoint.

export function raiseSeen(checkpoint: Checkpoint, size: number): boolean {
  if (size <= checkpoint.seen) return false;
  applyEvent(checkpoint, { kind: "in use" });
  checkpoint.account.seen += size - checkpoint.seen;
  checkpoint.seen = size;
  return true;
}

/** Lowers the seen size, because the bytes after `size` are not written yet. */
export function lowerSeen(checkpoint: Checkpoint, size: number): boolean {
  if (size >= checkpoint.seen) return false;
  checkpoint.account.seen -= checkpoint.seen - size;
  checkpoint.seen = size;
  return true;
}

/** Stores the folder in which the file was found, under any name. */
export function setFolder(checkpoint: Checkpoint, folder: string): boolean {
  if (folder === (checkpoint.folder ?? dirname(checkpoint.path))) return false;
  if (folder === dirname(checkpoint.path)) delete checkpoint.folder;
  else checkpoint.folder = folder;
  return true;
}

/** The file was sent or seen up to `to`. `tail` is the hash of the bytes before that offset. */
export function advanceFurthest(checkpoint: Checkpoint, to: number, tail: BytesHash): boolean {
  if (to <= (checkpoint.furthest?.to ?? 0)) return false;
  checkpoint.furthest = { to, tail };
  return true;
}

/** The file was truncated to `size`. The bytes up to `read` are unchanged. */
export function rewindFurthest(
  checkpoint: Checkpoint,
  size: number,
  read: { readonly offset: number; readonly tail: BytesHash },
): boolean {
  if ((checkpoint.furthest?.to ?? 0) <= size) return false;
  checkpoint.furthest = { to: read.offset, tail: read.tail };
  return true;
}

/** Moves the offset past all seen bytes without shipping them. `tail` is the hash of the last ones. */
export function skipSeen(checkpoint: Checkpoint, tail: BytesHash): void {
  checkpoint.account.seen -= checkpoint.seen - checkpoint.offset;
  checkpoint.offset = checkpoint.seen;
  checkpoint.tail = tail;
}

/** Stores a size that was observed while the content could not be verified. */
export function noteUnverifiedSize(checkpoint: Checkpoint, size: number): boolean {
  if (size <= Math.max(checkpoint.seen, checkpoint.doubted ?? 0)) return false;
  checkpoint.doubted = size;
  return true;
}

/** Starts a new account under the new id. Loss records name the old id, so the old account goes to `removed`. */
export function renewId(checkpoint: Checkpoint, id: string, removed: RemovedTotals): void {
  const account = newAccount(checkpoint.seen, checkpoint.offset);
  addRemoved(removed, { ...checkpoint.account, seen: checkpoint.account.seen - account.seen });
  Object.assign(checkpoint, { id, account });
  delete checkpoint.mirrored;
  delete checkpoint.committed;
}
