import type { Owner, Timeline, Timer } from "./timeline.ts";

/**
 * A simulated process, which owns events. Killing it drops its pending events. Pausing it (SIGSTOP) holds them, and
 * resuming runs them in order. A restart creates a new instance.
 */
export class SimProcess implements Owner {
  readonly name: string;
  readonly number: number;
  readonly #timeline: Timeline;
  readonly #onEnd = new Set<() => void>();
  #state: "alive" | "paused" | "dead" = "alive";
  #held: Timer[] = [];

  constructor(options: { readonly name: string; readonly number: number; readonly timeline: Timeline }) {
    this.name = options.name;
    this.number = options.number;
    this.#timeline = options.timeline;
  }

  get state(): "alive" | "paused" | "dead" {
    return this.#state;
  }

  get isDead(): boolean {
    return this.#state === "dead";
  }

  /** Global virtual time, which is hidden from the code under test. */
  get nowMs(): number {
    return this.#timeline.nowMs;
  }

  after(delayMs: number, run: () => void): Timer {
    return this.#timeline.after(delayMs, this, run);
  }

  cancel(timer: Timer): void {
    this.#timeline.cancel(timer);
  }

  /** Resolves in an event of this process. Never settles if the process dies first. */
  delay(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.after(ms, resolve);
    });
  }

  /** Calls `run` when the process dies, for example to break a connection. Returns a function that unsubscribes. */
  onEnd(run: () => void): () => void {
    this.#onEnd.add(run);
    return () => this.#onEnd.delete(run);
  }

  pause(): void {
    if (this.#state === "alive") this.#state = "paused";
  }

  resume(): void {
    if (this.#state !== "paused") return;
    this.#state = "alive";
    const held = this.#held;
    this.#held = [];
    for (const timer of held) this.#timeline.release(timer);
  }

  kill(): void {
    if (this.#state === "dead") return;
    this.#state = "dead";
    this.#held = [];
    const listeners = [...this.#onEnd];
    this.#onEnd.clear();
    for (const run of listeners) run();
  }

  hold(timer: Timer): void {
    this.#held.push(timer);
  }
}
