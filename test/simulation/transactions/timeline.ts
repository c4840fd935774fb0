import { setImmediate as nextTurn } from "node:timers/promises";
import type { Clock } from "../../../base/async/clock.ts";
import { checkInvariant } from "../../support/simulation/violation.ts";
import { EventHeap, type HeapEvent } from "../shared/event-heap.ts";

const TURNS_MAX = 1_000;

interface Event extends HeapEvent {
  act: (() => void) | undefined;
}

/** Virtual time. It advances only when no `setImmediate` callback is pending. */
export class Timeline {
  nowMs = 0;
  readonly #events = new EventHeap<Event>();
  #sequence = 0;

  /** Schedules `act`, and returns a function that cancels it. */
  after(ms: number, act: () => void): () => void {
    const event: Event = { atMs: this.nowMs + Math.max(0, Math.ceil(ms)), sequence: this.#sequence++, act };
    this.#events.push(event);
    return () => {
      event.act = undefined;
    };
  }

  /** Advances by `ms`, or until `isDone()`. Rejects if an event throws. */
  async advance(ms: number, isDone: () => boolean = () => false): Promise<void> {
    const endMs = this.nowMs + ms;
    await drainEventLoop();
    for (
      let next = this.#events.peek();
      next !== undefined && next.atMs <= endMs;
      next = this.#events.peek()
    ) {
      if (isDone()) return;
      this.#events.pop();
      if (next.act === undefined) continue;
      this.nowMs = next.atMs;
      next.act();
      await drainEventLoop();
    }
    if (!isDone()) this.nowMs = endMs;
  }
}

/** The clock of one process. While the process is frozen, its timers and I/O are held. */
export class ProcessTime implements Clock {
  readonly #timeline: Timeline;
  #held: (() => void)[] | undefined;

  constructor(timeline: Timeline) {
    this.#timeline = timeline;
  }

  get isFrozen(): boolean {
    return this.#held !== undefined;
  }

  monotonicMs(): number {
    return this.#timeline.nowMs;
  }

  wallMs(): number {
    return Date.UTC(2030, 0, 1) + this.#timeline.nowMs;
  }

  sleep(ms: number, options?: { readonly signal?: AbortSignal | undefined }): Promise<void> {
    const signal = options?.signal;
    return new Promise((resolve, reject) => {
      if (signal?.aborted) return reject(signal.reason);
      const cancel = this.#timeline.after(Math.max(1, ms), () => {
        signal?.removeEventListener("abort", onAbort);
        this.whenAwake(resolve);
      });
      const onAbort = () => {
        cancel();
        reject(signal?.reason);
      };
      signal?.addEventListener("abort", onAbort, { once: true });
    });
  }

  whenAwake(act: () => void): void {
    if (this.#held === undefined) act();
    else this.#held.push(act);
  }

  freeze(): void {
    this.#held ??= [];
  }

  thaw(): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const act of held) act();
  }
}

/** Resolves once no `setImmediate` callback is pending. */
export async function drainEventLoop(): Promise<void> {
  let turns = 0;
  do {
    checkInvariant("the agent comes to rest", turns++ < TURNS_MAX, () => `${turns} turns in one moment`);
    await nextTurn();
  } while (process.getActiveResourcesInfo().includes("Immediate"));
}
