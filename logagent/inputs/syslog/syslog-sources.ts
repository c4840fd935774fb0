import { errorMessage } from "../../../base/errors.ts";
import type { SyslogEntry } from "../../../conf/collect/entry.ts";
import type { InputTask, Sender, TaskStatus } from "../../runtime/task.ts";
import { addCounts, NO_COUNTS, type TaskCounts } from "../../runtime/task-counts.ts";
import { AddressSlot, type DesiredState } from "./address-slot.ts";
import { findLeftoverBuffers } from "./buffer-folders.ts";
import type { SyslogDeps } from "./types.ts";

/** All syslog inputs of an agent, including the buffers of removed entries. */
export class SyslogSources {
  readonly #deps: SyslogDeps;
  readonly #desiredFor: (path: string) => DesiredState;
  readonly #slots = new Map<string, AddressSlot>();
  #adopted: Promise<void> | undefined;
  #endedCounts = NO_COUNTS;

  constructor(deps: SyslogDeps, desiredFor: (path: string) => DesiredState) {
    this.#deps = deps;
    this.#desiredFor = desiredFor;
  }

  /** The statuses of buffers that no longer have an entry. */
  get drainStatuses(): readonly TaskStatus[] {
    return [...this.#slots.values()].flatMap((slot) => slot.drainStatus ?? []);
  }

  /** Counters of buffers that are no longer in `drainStatuses`, plus the final losses of closed ports. */
  get endedCounts(): TaskCounts {
    return this.#endedCounts;
  }

  startTask(entry: SyslogEntry, { ip, partitionBy }: Sender): InputTask {
    return this.#slotOf(entry.path).startTask(entry, { ip, partitionBy });
  }

  renewIds(): void {
    for (const slot of this.#slots.values()) slot.renewId();
  }

  /** Resolves once every address without a task has applied its desired state. Never rejects. */
  async reconcile(): Promise<void> {
    this.#adopted ??= this.#adoptLeftovers();
    await this.#adopted;
    for (const [path, slot] of this.#slots) if (slot.isIdle) this.#slots.delete(path);
    await Promise.all(this.#slots.values().map((slot) => slot.reconcile()));
  }

  async #adoptLeftovers(): Promise<void> {
    const { folder, logger } = this.#deps;
    try {
      for (const leftover of await findLeftoverBuffers(this.#deps))
        await this.#slotOf(leftover.entry.path).adopt(leftover);
    } catch (error) {
      logger.error(
        { folder, reason: errorMessage(error) },
        "syslog buffers of earlier runs cannot be listed",
      );
      this.#adopted = undefined;
    }
  }

  #slotOf(path: string): AddressSlot {
    const slot =
      this.#slots.get(path) ??
      new AddressSlot(this.#deps, {
        desired: () => this.#desiredFor(path),
        onEnded: (counts) => {
          this.#endedCounts = addCounts(this.#endedCounts, counts);
        },
      });
    this.#slots.set(path, slot);
    return slot;
  }
}
