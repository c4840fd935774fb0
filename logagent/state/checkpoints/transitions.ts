import { dirname } from "node:path";
import { addRemoved, newAccount, type RemovedTotals } from "./account.ts";
import type { BytesHash, Checkpoint, LossReason } from "./checkpoint.ts";

/** An event in the life of a file's content. Times are milliseconds since the Unix epoch. */
export type LifecycleEvent =
  /** No more bytes are expected: the file is drained or reported lost, a copy was found, or its writer moved on. */
  | { readonly kind: "ended" }
  /** Like "ended", but the writer cycles through a fixed set of names and will reuse this one. */
  | { readonly kind: "ended in a ring" }
  /** It has grown, or may grow again. */
  | { readonly kind: "in use" }
  /** The file is deleted and fully settled. */
  | { readonly kind: "deleted" }
  /** No search found the file, and its remaining bytes are reported lost. */
  | { readonly kind: "missing" }
  /** The file was truncated or rewritten. The old content may survive in a copy. */
  | { readonly kind: "cut"; readonly reason: LossReason }
  /** The content was found uncompressed, in the original file or in a copy. */
  | { readonly kind: "found" }
  /** The content was compressed into another file. */
  | { readonly kind: "compressed"; readonly into: string }
  /** Other files may have been at its path since `sinceMs`, which defaults to when it was last seen there. */
  | { readonly kind: "gap opened"; readonly sinceMs?: number }
  /** It is at its path, and a search has found all files that were there before it. */
  | { readonly kind: "gap closed" }
  | { readonly kind: "seen"; readonly atMs: number }
  | { readonly kind: "written"; readonly mtimeMs: number };

/** The fields that only {@link applyEvent} changes. */
type Lifecycle = {
  -readonly [Field in keyof Pick<
    Checkpoint,
    | "isResting"
    | "mayComeRound"
    | "isGone"
    | "isMissing"
    | "cutBy"
    | "packedAs"
    | "leftAtMs"
    | "seenAtMs"
    | "writtenAtMs"
  >]: Checkpoint[Field];
};

/** Returns true if the change needs a write. A new timestamp alone does not, or an idle agent would keep writing. */
export function applyEvent(state: Lifecycle, event: LifecycleEvent): boolean {
  switch (event.kind) {
    case "ended":
      return set(state, "isResting", true);
    case "ended in a ring":
      return [set(state, "isResting", true), set(state, "mayComeRound", true)].includes(true);
    case "in use":
      return [set(state, "isResting", undefined), set(state, "mayComeRound", undefined)].includes(true);
    case "deleted":
      return [set(state, "isResting", true), set(state, "isGone", true)].includes(true);
    case "missing":
      return [applyEvent(state, { kind: "deleted" }), set(state, "isMissing", true)].includes(true);
    case "cut":
      return set(state, "cutBy", event.reason);
    case "found":
      return [
        set(state, "cutBy", undefined),
        set(state, "isGone", undefined),
        set(state, "isMissing", undefined),
      ].includes(true);
    case "compressed":
      return set(state, "packedAs", event.into);
    case "gap opened":
      return set(state, "leftAtMs", event.sinceMs ?? state.leftAtMs ?? state.seenAtMs);
    case "gap closed":
      return set(state, "leftAtMs", undefined);
    case "seen":
      state.seenAtMs = event.atMs;
      return false;
    case "written":
      state.writtenAtMs = Math.ceil(event.mtimeMs);
      return false;
    default:
      return event satisfies never;
  }
}

function set<Field extends keyof Lifecycle>(
  state: Lifecycle,
  field: Field,
  value: Lifecycle[Field],
): boolean {
  if (state[field] === value) return false;
  if (value === undefined) delete state[field];
  else state[field] = value;
  return true;
}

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
