import { setImmediate as nextTurn } from "node:timers/promises";
import type { Clock } from "../../../base/async/clock.ts";
import { EventHeap, type HeapEvent } from "./event-heap.ts";

interface Sleeper extends HeapEvent {
  wake: (() => void) | undefined;
}

/** A virtual clock for thousands of sleepers. After each wake-up time, it yields one event loop turn. */
export class WorldClock implements Clock {
  readonly #sleepers = new EventHeap<Sleeper>();
  #nowMs = 0;
  #sequence = 0;

  monotonicMs(): number {
    return this.#nowMs;
  }

  wallMs(): number {
    return Date.UTC(2030, 0, 1) + this.#nowMs;
  }

  sleep(ms: number, options?: { readonly signal?: AbortSignal | undefined }): Promise<void> {
    const signal = options?.signal;
    return new Promise((resolve, reject) => {
      if (signal?.aborted) return reject(signal.reason);
      const wake = () => {
        signal?.removeEventListener("abort", onAbort);
        resolve();
      };
      const atMs = this.#nowMs + Math.max(1, Math.ceil(ms));
      const sleeper: Sleeper = { atMs, sequence: this.#sequence++, wake };
      const onAbort = () => {
        sleeper.wake = undefined;
        reject(signal?.reason);
      };
      signal?.addEventListener("abort", onAbort, { once: true });
      if (Number.isFinite(ms)) this.#sleepers.push(sleeper);
    });
  }

  async advance(ms: number): Promise<void> {
    const endMs = this.#nowMs + ms;
    await nextTurn();
    for (let next = this.#sleepers.peek(); next && next.atMs <= endMs; next = this.#sleepers.peek()) {
      this.#nowMs = next.atMs;
      while (this.#sleepers.peek()?.atMs === this.#nowMs) this.#sleepers.pop()?.wake?.();
      await nextTurn();
    }
    this.#nowMs = endMs;
  }
}

/** The clock of one process. Every wait in a process is a sleep, so freezing its clock stops the process. */
export class ProcessClock implements Clock {
  readonly #world: Clock;
  #frozen: PromiseWithResolvers<void> | undefined;

  constructor(world: Clock) {
    this.#world = world;
  }

  monotonicMs(): number {
    return this.#world.monotonicMs();
  }

  wallMs(): number {
    return this.#world.wallMs();
  }

  sleep(ms: number, options?: { readonly signal?: AbortSignal | undefined }): Promise<void> {
    return this.#world.sleep(ms, options).finally(() => this.#frozen?.promise);
  }

  /** Simulates SIGSTOP. A process that is never thawed is effectively dead. */
  freeze(): void {
    this.#frozen ??= Promise.withResolvers();
  }

  thaw(): void {
    this.#frozen?.resolve();
    this.#frozen = undefined;
  }
}
