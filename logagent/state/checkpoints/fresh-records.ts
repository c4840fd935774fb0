import type { Checkpoint } from "./checkpoint.ts";

/** Checkpoints whose id or first fingerprint is not on disk yet. */
export class PendingCheckpoints {
  /** Checkpoint → the first store version that includes it. */
  readonly #versions = new Map<Checkpoint, number>();

  get size(): number {
    return this.#versions.size;
  }

  has(checkpoint: Checkpoint): boolean {
    return this.#versions.has(checkpoint);
  }

  /** The store version that makes it durable; 0 if it already is. */
  versionOf(checkpoint: Checkpoint): number {
    return this.#versions.get(checkpoint) ?? 0;
  }

  /** Overwrites an older version, because a write that has already started lacks the latest change. */
  add(checkpoint: Checkpoint, version: number): void {
    this.#versions.set(checkpoint, version);
  }

  remove(checkpoint: Checkpoint): void {
    this.#versions.delete(checkpoint);
  }

  /** Call this when the write of a version has finished or failed. */
  written(version: number): void {
    for (const [checkpoint, since] of this.#versions) if (since <= version) this.#versions.delete(checkpoint);
  }
}
