import type { Checkpoint, FileIdentity } from "./checkpoint.ts";
import { identityOf, isDetached } from "./checkpoint.ts";

/** Indexes checkpoints by id, by inode and by entry. */
export class CheckpointIndex {
  readonly #byId = new Map<string, Checkpoint>();
  /** Arrays, because nearly every inode has one checkpoint and a Set would take three times the memory. */
  readonly #byInode = new Map<bigint, readonly Checkpoint[]>();
  readonly #byEntry = new Map<string, Set<Checkpoint>>();

  /** In insertion order. */
  all(): Iterable<Checkpoint> {
    return this.#byId.values();
  }

  get(id: string): Checkpoint | undefined {
    return this.#byId.get(id);
  }

  ofEntry(entryPath: string): Iterable<Checkpoint> {
    return this.#byEntry.get(entryPath) ?? [];
  }

  /** The checkpoints with this inode and btime, those on the same device first. */
  find(identity: FileIdentity): readonly Checkpoint[] {
    const fits = (checkpoint: Checkpoint) =>
      checkpoint.birthtimeNs === identity.birthtimeNs && !isDetached(checkpoint);
    const all = this.#byInode.get(identity.ino) ?? [];
    if (all.length <= 1 && all.every(fits)) return all;
    const found = all.filter(fits);
    return found.sort((a, b) => Number(b.dev === identity.dev) - Number(a.dev === identity.dev));
  }

  add(checkpoint: Checkpoint): void {
    this.#byId.set(checkpoint.id, checkpoint);
    this.#addToInode(checkpoint);
    addTo(this.#byEntry, checkpoint.entry, checkpoint);
  }

  /** Hides a replaced checkpoint from `find`, or shows it again. */
  setReplaced(checkpoint: Checkpoint, isReplaced: boolean): void {
    if (isReplaced) this.#removeFromInode(checkpoint);
    else if (this.#byId.has(checkpoint.id)) this.#addToInode(checkpoint);
  }

  reidentify(checkpoint: Checkpoint, file: FileIdentity): void {
    this.setReplaced(checkpoint, true);
    this.setReplaced(Object.assign(checkpoint, identityOf(file)), false);
  }

  /** Calls `renew` to change the id of each checkpoint. */
  rekey(renew: (checkpoint: Checkpoint) => void): void {
    for (const checkpoint of [...this.all()]) {
      this.#byId.delete(checkpoint.id);
      renew(checkpoint);
      this.#byId.set(checkpoint.id, checkpoint);
    }
  }

  /** Returns false if the checkpoint was not in the index. */
  remove(checkpoint: Checkpoint): boolean {
    const wasThere = this.#byId.delete(checkpoint.id);
    this.#removeFromInode(checkpoint);
    removeFrom(this.#byEntry, checkpoint.entry, checkpoint);
    return wasThere;
  }

  assign(checkpoint: Checkpoint, entryPath: string): void {
    if (checkpoint.entry === entryPath) return;
    removeFrom(this.#byEntry, checkpoint.entry, checkpoint);
    checkpoint.entry = entryPath;
    if (this.#byId.has(checkpoint.id)) addTo(this.#byEntry, checkpoint.entry, checkpoint);
  }

  #addToInode(checkpoint: Checkpoint): void {
    const same = this.#byInode.get(checkpoint.ino) ?? [];
    if (!same.includes(checkpoint)) this.#byInode.set(checkpoint.ino, same.concat(checkpoint));
  }

  #removeFromInode(checkpoint: Checkpoint): void {
    const others = this.#byInode.get(checkpoint.ino)?.filter((other) => other !== checkpoint) ?? [];
    if (others.length === 0) this.#byInode.delete(checkpoint.ino);
    else this.#byInode.set(checkpoint.ino, others);
  }
}

function addTo<Key>(map: Map<Key, Set<Checkpoint>>, key: Key, checkpoint: Checkpoint): void {
  map.set(key, (map.get(key) ?? new Set()).add(checkpoint));
}

function removeFrom<Key>(map: Map<Key, Set<Checkpoint>>, key: Key, checkpoint: Checkpoint): void {
  const same = map.get(key);
  same?.delete(checkpoint);
  if (same?.size === 0) map.delete(key);
}
