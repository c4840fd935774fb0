import { type FileAccount, type RemovedSums, takeFromRemoved } from "./account.ts";
import type { CheckpointRecord } from "./record.ts";

export type Grave = Pick<CheckpointRecord, "id" | "mirrored" | "account">;

/**
 * Exactly once: what stays of removed records until the deletion of their positions is committed. Without it the next session would
 * take such a record from the topic again, and report its losses twice.
 */
export class Graves {
  readonly #byId: Map<string, Grave>;
  readonly #removed: RemovedSums;

  /** `removed` has the accounts of all graves. */
  constructor(graves: readonly Grave[], removed: RemovedSums) {
    this.#byId = new Map(graves.map((grave) => [grave.id, grave]));
    this.#removed = removed;
  }

  all(): readonly Grave[] {
    return [...this.#byId.values()];
  }

  get(id: string): Grave | undefined {
    return this.#byId.get(id);
  }

  /** A record that no session has known needs none. */
  add({ id, mirrored, account }: CheckpointRecord): void {
    if (mirrored !== undefined) this.#byId.set(id, { id, mirrored, account: { ...account } });
  }

  /** The topic has no position with this id. */
  delete(id: string): void {
    this.#byId.delete(id);
  }

  /** Another run has gone on with the content. Returns its account, which leaves the sums of the removed ones. */
  reopen(id: string): FileAccount | undefined {
    const grave = this.#byId.get(id);
    if (grave === undefined) return undefined;
    this.#byId.delete(id);
    takeFromRemoved(this.#removed, grave.account);
    return { ...grave.account };
  }
}
