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
  #rounds: (readonly Entry[])[] = [];
  /** How many entries of the first batch have been started. */
  #begun = 0;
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
    return this.#rounds.length === 0 && this.#current === undefined;
  }

  /** Unbounded here, because the Raft core limits the outstanding bytes. */
  add(entries: readonly Entry[]): void {
    if (entries.length > 0) this.#rounds.push(entries);
  }

  /**
   * Applies one time slice, and returns the payload bytes of the completed entries. Stops after finishing an entry from
   * an earlier slice. Otherwise a run of large entries could starve flushes, which need an entry boundary.
   */
  applySome(): number {
    const isBegun = this.#current !== undefined;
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
      if (isBegun) break;
    } while (this.#clock.monotonicMs() < endMs);
    return bytes;
  }

  /** Drops the queue and abandons the current entry. The state machine is unusable afterwards. */
  abandon(): void {
    this.#current?.steps.return(undefined as never);
    this.#current = undefined;
    this.#rounds = [];
  }

  #begin(): { readonly steps: Generator<undefined, Applied>; readonly bytes: number } | undefined {
    const round = this.#rounds[0];
    const entry = round?.[this.#begun];
    if (round === undefined || entry === undefined) return undefined;
    this.#begun += 1;
    if (this.#begun === round.length) {
      this.#rounds.shift();
      this.#begun = 0;
    }
    return { steps: this.#state.apply(entry, this.#configure), bytes: entry.data.length };
  }
}
