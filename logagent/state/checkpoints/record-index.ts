import type { CheckpointRecord, FileIdentity } from "./record.ts";
import { identityOf, isParted } from "./record.ts";

/** Indexes checkpoints by id, by inode and by entry. */
export class RecordIndex {
  readonly #byId = new Map<string, CheckpointRecord>();
  /** Arrays, because nearly every inode has one checkpoint and a Set would take three times the memory. */
  readonly #byInode = new Map<bigint, readonly CheckpointRecord[]>();
  readonly #byEntry = new Map<string, Set<CheckpointRecord>>();

  /** In insertion order. */
  all(): Iterable<CheckpointRecord> {
    return this.#byId.values();
  }

  get(id: string): CheckpointRecord | undefined {
    return this.#byId.get(id);
  }

  ofEntry(entryPath: string): Iterable<CheckpointRecord> {
    return this.#byEntry.get(entryPath) ?? [];
  }

  /** The checkpoints with this inode and btime, those on the same device first. */
  find(identity: FileIdentity): readonly CheckpointRecord[] {
    const fits = (record: CheckpointRecord) =>
      record.birthtimeNs === identity.birthtimeNs && !isParted(record);
    const all = this.#byInode.get(identity.ino) ?? [];
    if (all.length <= 1 && all.every(fits)) return all;
    const found = all.filter(fits);
    return found.sort((a, b) => Number(b.dev === identity.dev) - Number(a.dev === identity.dev));
  }

  add(record: CheckpointRecord): void {
    this.#byId.set(record.id, record);
    this.#addToInode(record);
    addTo(this.#byEntry, record.entry, record);
  }

  /** Hides a replaced checkpoint from `find`, or shows it again. */
  setReplaced(record: CheckpointRecord, isReplaced: boolean): void {
    if (isReplaced) this.#removeFromInode(record);
    else if (this.#byId.has(record.id)) this.#addToInode(record);
  }

  reidentify(record: CheckpointRecord, file: FileIdentity): void {
    this.setReplaced(record, true);
    this.setReplaced(Object.assign(record, identityOf(file)), false);
  }

  /** Calls `renew` to change the id of each checkpoint. */
  rekey(renew: (record: CheckpointRecord) => void): void {
    for (const record of [...this.all()]) {
      this.#byId.delete(record.id);
      renew(record);
      this.#byId.set(record.id, record);
    }
  }

  /** Returns false if the checkpoint was not in the index. */
  remove(record: CheckpointRecord): boolean {
    const wasThere = this.#byId.delete(record.id);
    this.#removeFromInode(record);
    removeFrom(this.#byEntry, record.entry, record);
    return wasThere;
  }

  assign(record: CheckpointRecord, entryPath: string): void {
    if (record.entry === entryPath) return;
    removeFrom(this.#byEntry, record.entry, record);
    record.entry = entryPath;
    if (this.#byId.has(record.id)) addTo(this.#byEntry, record.entry, record);
  }

  #addToInode(record: CheckpointRecord): void {
    const same = this.#byInode.get(record.ino) ?? [];
    if (!same.includes(record)) this.#byInode.set(record.ino, same.concat(record));
  }

  #removeFromInode(record: CheckpointRecord): void {
    const others = this.#byInode.get(record.ino)?.filter((other) => other !== record) ?? [];
    if (others.length === 0) this.#byInode.delete(record.ino);
    else this.#byInode.set(record.ino, others);
  }
}

function addTo<Key>(map: Map<Key, Set<CheckpointRecord>>, key: Key, record: CheckpointRecord): void {
  map.set(key, (map.get(key) ?? new Set()).add(record));
}

function removeFrom<Key>(map: Map<Key, Set<CheckpointRecord>>, key: Key, record: CheckpointRecord): void {
  const same = map.get(key);
  same?.delete(record);
  if (same?.size === 0) map.delete(key);
}
