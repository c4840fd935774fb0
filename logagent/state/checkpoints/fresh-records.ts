import type { CheckpointRecord } from "./record.ts";

/** Checkpoints whose id or first fingerprint is not on disk yet. */
export class FreshRecords {
  /** Checkpoint → the first store version that includes it. */
  readonly #versions = new Map<CheckpointRecord, number>();

  get size(): number {
    return this.#versions.size;
  }

  has(record: CheckpointRecord): boolean {
    return this.#versions.has(record);
  }

  /** The store version that makes it durable; 0 if it already is. */
  versionOf(record: CheckpointRecord): number {
    return this.#versions.get(record) ?? 0;
  }

  /** Overwrites an older version, because a write that has already started lacks the latest change. */
  add(record: CheckpointRecord, version: number): void {
    this.#versions.set(record, version);
  }

  remove(record: CheckpointRecord): void {
    this.#versions.delete(record);
  }

  /** Call this when the write of a version has finished or failed. */
  written(version: number): void {
    for (const [record, since] of this.#versions) if (since <= version) this.#versions.delete(record);
  }
}
