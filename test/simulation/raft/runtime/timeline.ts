import { EventHeap } from "../../shared/event-heap.ts";
import { drainMicrotasks } from "./microtasks.ts";

/** A scheduled event. */
export interface Timer {
  atMs: number;
  sequence: number;
  readonly owner: Owner;
  run: (() => void) | undefined;
}

/** The process that owns an event. A dead owner's events are dropped, and a paused owner's are deferred. */
export interface Owner {
  readonly number: number;
  readonly state: "alive" | "paused" | "dead";
  /** Holds an event that came due while the owner was paused. */
  hold(timer: Timer): void;
}

/**
 * The discrete-event scheduler. It runs events one at a time in virtual milliseconds from 0, and drains the microtasks
 * after each. Every event is mixed into a trace hash, which exposes nondeterminism between runs.
 */
export class Timeline {
  readonly #events = new EventHeap<Timer>();
  #nowMs = 0;
  #sequence = 0;
  #hash = 0;
  #eventCount = 0;

  get nowMs(): number {
    return this.#nowMs;
  }

  get traceHash(): number {
    return this.#hash >>> 0;
  }

  get eventCount(): number {
    return this.#eventCount;
  }

  after(delayMs: number, owner: Owner, run: () => void): Timer {
    const timer: Timer = { atMs: this.#nowMs + Math.max(0, delayMs), sequence: 0, owner, run };
    this.#push(timer);
    return timer;
  }

  /** Reschedules a held event for the current time. */
  release(timer: Timer): void {
    timer.atMs = this.#nowMs;
    this.#push(timer);
  }

  cancel(timer: Timer): void {
    timer.run = undefined;
  }

  /** Mixes a value into the trace hash. */
  mix(value: number): void {
    this.#hash = Math.imul(this.#hash ^ (value | 0), 0x01000193) ^ (this.#hash >>> 15);
  }

  /** Runs events until `untilMs` or until `isOver()`. Exceptions from events propagate. */
  run(options: { readonly untilMs: number; readonly isOver: () => boolean }): void {
    for (;;) {
      const next = this.#events.peek();
      if (next === undefined || next.atMs > options.untilMs) break;
      this.#events.pop();
      this.#nowMs = Math.max(this.#nowMs, next.atMs);
      this.#dispatch(next);
      if (options.isOver()) return;
    }
    this.#nowMs = options.untilMs;
  }

  #push(timer: Timer): void {
    this.#sequence += 1;
    timer.sequence = this.#sequence;
    this.#events.push(timer);
  }

  #dispatch(timer: Timer): void {
    const { owner, run } = timer;
    if (run === undefined || owner.state === "dead") return;
    if (owner.state === "paused") {
      owner.hold(timer);
      return;
    }
    this.#eventCount += 1;
    this.mix(timer.atMs * 4096);
    this.mix(owner.number);
    timer.run = undefined;
    run();
    drainMicrotasks();
  }
}
