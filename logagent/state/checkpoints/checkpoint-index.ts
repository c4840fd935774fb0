import { dirname } from "node:path";
import {
  applyChanges,
  type Checkpoint,
  type CheckpointChanges,
  type FileIdentity,
  isDetached,
} from "./checkpoint.ts";

/** Indexes checkpoints by id, by inode, by entry, by path and by directory. */
export class CheckpointIndex {
  readonly #byId = new Map<string, Checkpoint>();
  readonly #byFormerId = new Map<string, Checkpoint>();
  /** Arrays, because nearly every inode has one checkpoint and a Set would take three times the memory. */
  readonly #byInode = new Map<bigint, readonly Checkpoint[]>();
  readonly #byEntry = new Groups(this, ({ entry }) => [entry]);
  readonly #byPath = new Groups(this, ({ path }) => [path]);
  readonly #byFolder = new Groups(this, ({ path, folder }) => [dirname(path), folder ?? []].flat());
  readonly #groups = [this.#byEntry, this.#byPath, this.#byFolder];

  /** In insertion order. */
  all(): Iterable<Checkpoint> {
    return this.#byId.values();
  }

  get(id: string): Checkpoint | undefined {
    return this.#byId.get(id);
  }

  everNamed(id: string): Checkpoint | undefined {
    return this.#byId.get(id) ?? this.#byFormerId.get(id);
  }

  ofEntry(entryPath: string): Iterable<Checkpoint> {
    return this.#byEntry.get(entryPath);
  }

  ofPath(path: string): Iterable<Checkpoint> {
    return this.#byPath.get(path);
  }

  ofFolder(folder: string): Iterable<Checkpoint> {
    return this.#byFolder.get(folder);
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
    this.#addIds(checkpoint);
    this.#addToInode(checkpoint);
    for (const groups of this.#groups) groups.add(checkpoint);
  }

  /** Returns true if the changes need a write. */
  update(checkpoint: Checkpoint, changes: CheckpointChanges): boolean {
    const { ino = checkpoint.ino, entry = checkpoint.entry, path = checkpoint.path } = changes;
    const hasNewInode = ino !== checkpoint.ino && this.#byId.has(checkpoint.id);
    const stale: Groups[] = [];
    if (entry !== checkpoint.entry) stale.push(this.#byEntry);
    if (path !== checkpoint.path) stale.push(this.#byPath);
    if (path !== checkpoint.path || "folder" in changes) stale.push(this.#byFolder);
    if (hasNewInode) this.#removeFromInode(checkpoint);
    for (const groups of stale) groups.remove(checkpoint);
    const needsWrite = applyChanges(checkpoint, changes);
    if (hasNewInode) this.#addToInode(checkpoint);
    for (const groups of stale) if (this.#byId.has(checkpoint.id)) groups.add(checkpoint);
    return needsWrite;
  }

  /** Calls `renew` to change the id of each checkpoint. */
  rekey(renew: (checkpoint: Checkpoint) => void): void {
    for (const checkpoint of [...this.all()]) {
      this.#removeIds(checkpoint);
      renew(checkpoint);
      this.#addIds(checkpoint);
    }
  }

  /** Returns false if the checkpoint was not in the index. */
  remove(checkpoint: Checkpoint): boolean {
    const wasThere = this.#removeIds(checkpoint);
    this.#removeFromInode(checkpoint);
    for (const groups of this.#groups) groups.remove(checkpoint);
    return wasThere;
  }

  #addIds(checkpoint: Checkpoint): void {
    this.#byId.set(checkpoint.id, checkpoint);
    for (const id of ownFormerIds(checkpoint)) this.#byFormerId.set(id, checkpoint);
  }

  #removeIds(checkpoint: Checkpoint): boolean {
    for (const id of ownFormerIds(checkpoint)) this.#byFormerId.delete(id);
    return this.#byId.delete(checkpoint.id);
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

/** Without the IDs that a copy has from its original. */
function ownFormerIds({ streamId, formerIds = [] }: Checkpoint): readonly string[] {
  if (streamId === undefined) return [];
  return [streamId, ...formerIds.flatMap(({ id, stream }) => (stream === streamId ? id : []))];
}

/** Groups the checkpoints of an index by keys. It is built on first use. */
class Groups {
  readonly #index: Pick<CheckpointIndex, "all">;
  readonly #keysOf: (checkpoint: Checkpoint) => readonly string[];
  #byKey: Map<string, Set<Checkpoint>> | undefined;

  constructor(index: Pick<CheckpointIndex, "all">, keysOf: (checkpoint: Checkpoint) => readonly string[]) {
    this.#index = index;
    this.#keysOf = keysOf;
  }

  get(key: string): Iterable<Checkpoint> {
    if (this.#byKey === undefined) {
      this.#byKey = new Map();
      for (const checkpoint of this.#index.all()) this.add(checkpoint);
    }
    return this.#byKey.get(key) ?? [];
  }

  add(checkpoint: Checkpoint): void {
    if (this.#byKey === undefined) return;
    for (const key of this.#keysOf(checkpoint))
      this.#byKey.getOrInsertComputed(key, () => new Set()).add(checkpoint);
  }

  remove(checkpoint: Checkpoint): void {
    for (const key of this.#keysOf(checkpoint)) {
      const same = this.#byKey?.get(key);
      if (same?.delete(checkpoint) === true && same.size === 0) this.#byKey?.delete(key);
    }
  }
}
