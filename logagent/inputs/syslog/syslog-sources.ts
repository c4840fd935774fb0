import { errorMessage } from "../../../base/errors.ts";
import type { SyslogEntry } from "../../../conf/collect/entry.ts";
import { addCounts, NO_COUNTS, type TaskCounts } from "../../runtime/task-counts.ts";
import type { InputTask, Sender, TaskStatus } from "../../runtime/types.ts";
import { AddressSlot, type Wish } from "./address-slot.ts";
import { leftBuffers } from "./buffer-folders.ts";
import type { SyslogDeps } from "./types.ts";

/** All syslog inputs of an agent, including the buffers of removed entries. */
export class SyslogSources {
  readonly #deps: SyslogDeps;
  readonly #wishFor: (path: string) => Wish;
  readonly #slots = new Map<string, AddressSlot>();
  #adopted: Promise<void> | undefined;
  #endedCounts = NO_COUNTS;

  constructor(deps: SyslogDeps, wishFor: (path: string) => Wish) {
    this.#deps = deps;
    this.#wishFor = wishFor;
  }

  /** The statuses of buffers that no longer have an entry. */
  get restStatuses(): readonly TaskStatus[] {
    return [...this.#slots.values()].flatMap((slot) => slot.restStatus ?? []);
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
  async review(): Promise<void> {
    this.#adopted ??= this.#adoptLeft();
    await this.#adopted;
    for (const [path, slot] of this.#slots) if (slot.isIdle) this.#slots.delete(path);
    await Promise.all(this.#slots.values().map((slot) => slot.review()));
  }

  async #adoptLeft(): Promise<void> {
    const { folder, logger } = this.#deps;
    try {
      for (const left of await leftBuffers(this.#deps)) await this.#slotOf(left.entry.path).adopt(left);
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
        wish: () => this.#wishFor(path),
        onEnded: (counts) => {
          this.#endedCounts = addCounts(this.#endedCounts, counts);
        },
      });
    this.#slots.set(path, slot);
    return slot;
  }
}
