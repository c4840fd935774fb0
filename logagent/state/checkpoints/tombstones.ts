import { type FileAccount, type RemovedTotals, subtractRemoved } from "./account.ts";
import type { Checkpoint } from "./checkpoint.ts";

export type Tombstone = Pick<Checkpoint, "id" | "mirrored" | "account">;

/**
 * Exactly-once delivery: marks removed checkpoints until the deletion of their positions is committed. Otherwise the
 * next session would restore them from the topic and report their losses twice.
 */
export class Tombstones {
  readonly #byId: Map<string, Tombstone>;
  readonly #removed: RemovedTotals;

  /** `removed` already includes the accounts of all tombstones. */
  constructor(tombstones: readonly Tombstone[], removed: RemovedTotals) {
    this.#byId = new Map(tombstones.map((tombstone) => [tombstone.id, tombstone]));
    this.#removed = removed;
  }

  all(): readonly Tombstone[] {
    return [...this.#byId.values()];
  }

  get(id: string): Tombstone | undefined {
    return this.#byId.get(id);
  }

  /** A checkpoint that no session has mirrored needs no tombstone. */
  add({ id, mirrored, account }: Checkpoint): void {
    if (mirrored !== undefined) this.#byId.set(id, { id, mirrored, account: { ...account } });
  }

  /** Call this once the topic has no position with this id. */
  delete(id: string): void {
    this.#byId.delete(id);
  }

  /** Another run kept shipping the file. Returns its account, and subtracts it from the removed totals. */
  restore(id: string): FileAccount | undefined {
    const tombstone = this.#byId.get(id);
    if (tombstone === undefined) return undefined;
    this.#byId.delete(id);
    subtractRemoved(this.#removed, tombstone.account);
    return { ...tombstone.account };
  }
}
