import type { StatusTask } from "../../../conf/diagnostics/agent-status.ts";

const MESSAGES_MAX = 1_000;

/** Which senders have used an entry's rate limit lately. Their messages share one queue, so one sender can delay all others. */
export class RecentSenders {
  /** A circular buffer. */
  readonly #messages: { readonly sender: string | undefined; readonly cost: number }[] = [];
  #next = 0;

  add(sender: string | undefined, cost: number): void {
    this.#messages[this.#next] = { sender, cost };
    this.#next = (this.#next + 1) % MESSAGES_MAX;
  }

  /** Undefined if the messages that cost the most have no sender. */
  get top(): NonNullable<StatusTask["heldBy"]>["topSender"] {
    const costs = new Map<string | undefined, number>();
    let total = 0;
    for (const { sender, cost } of this.#messages) {
      costs.set(sender, (costs.get(sender) ?? 0) + cost);
      total += cost;
    }
    const [name, cost = 0] = [...costs].sort(([, a], [, b]) => b - a)[0] ?? [];
    return name === undefined || cost === 0 ? undefined : { name, percent: Math.round((100 * cost) / total) };
  }
}
