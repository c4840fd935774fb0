import type { Clock } from "../../base/async/clock.ts";
import type { Applied, Configure, StateMachine } from "../apply/types.ts";
import type { Entry } from "../raft/types.ts";

/** Applies committed entries in time slices, so that the event loop stays responsive. A large entry spans several. */
export class ApplyQueue {
  readonly #state: Pick<StateMachine, "apply">;
  readonly #clock: Clock;
  readonly #applyMs: number;
  readonly #configure: Configure;
  readonly #onApplied: (applied: Applied) => void;
  #batches: (readonly Entry[])[] = [];
  /** How many entries of the first batch have been started. */
  #startedCount = 0;
  /** The entry being applied. */
  #current: { readonly steps: Generator<undefined, Applied>; readonly bytes: number } | undefined;

  /** A slice ends with the first step that exceeds `applyMs`. `configure` passes accepted changes to the Raft core. */
  constructor(options: {
    readonly state: Pick<StateMachine, "apply">;
    readonly clock: Clock;
    readonly applyMs: number;
    readonly configure: Configure;
    readonly onApplied: (applied: Applied) => void;
  }) {
    this.#state = options.state;
    this.#clock = options.clock;
    this.#applyMs = options.applyMs;
    this.#configure = options.configure;
    this.#onApplied = options.onApplied;
  }

  get isEmpty(): boolean {
    return this.#batches.length === 0 && this.#current === undefined;
  }

  /** Unbounded here, because the Raft core limits the outstanding bytes. */
  add(entries: readonly Entry[]): void {
    if (entries.length > 0) this.#batches.push(entries);
  }

  /**
   * Applies one time slice, and returns the payload bytes of the completed entries. Stops after finishing an entry from
   * an earlier slice. Otherwise a run of large entries could starve flushes, which need an entry boundary.
   */
  applySlice(): number {
    const isResumed = this.#current !== undefined;
    const endMs = this.#clock.monotonicMs() + this.#applyMs;
    let bytes = 0;
    do {
      this.#current ??= this.#begin();
      if (this.#current === undefined) break;
      const step = this.#current.steps.next();
      if (step.done !== true) continue;
      bytes += this.#current.bytes;
      this.#current = undefined;
      this.#onApplied(step.value);
      if (isResumed) break;
    } while (this.#clock.monotonicMs() < endMs);
    return bytes;
  }

  /** Drops the queue and abandons the current entry. The state machine is unusable afterwards. */
  abandon(): void {
    this.#current?.steps.return(undefined as never);
    this.#current = undefined;
    this.#batches = [];
  }

  #begin(): { readonly steps: Generator<undefined, Applied>; readonly bytes: number } | undefined {
    const batch = this.#batches[0];
    const entry = batch?.[this.#startedCount];
    if (batch === undefined || entry === undefined) return undefined;
    this.#startedCount += 1;
    if (this.#startedCount === batch.length) {
      this.#batches.shift();
      this.#startedCount = 0;
    }
    return { steps: this.#state.apply(entry, this.#configure), bytes: entry.data.length };
  }
}
