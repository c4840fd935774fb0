import type { Clock } from "../../base/async/clock.ts";
import type { StoreError } from "../proto/errors.ts";
import { PendingCall } from "./pending-call.ts";

/** After WORK_MS of work, compaction sleeps for SLEEP_FACTOR times the time that it worked, up to SLEEP_MS_MAX. */
const WORK_MS = 1;
const REST_FACTOR = 2;
const REST_MS_MAX = 10;

interface Pace {
  readonly clock: Clock;
  /** Called when the next step is due. */
  readonly onRested: () => void;
}

/**
 * Runs MVCC compaction in the background, one step per loop iteration. (Flusher compacts the Raft log.) It sleeps
 * between steps because all members compact at once, and a put would otherwise wait for a step at every hop.
 */
export class CompactionSteps {
  readonly #step: () => boolean;
  readonly #waiting = new Set<PendingCall<void>>();
  /** Initially true, because a restart may have interrupted a compaction. */
  #mayHaveWork = true;
  #isHeld = false;
  readonly #pace: Pace;
  #workedMs = 0;
  #isResting = false;

  /** `step` does a bounded amount of work, and returns whether more remains. */
  constructor(step: () => boolean, pace: Pace) {
    this.#step = step;
    this.#pace = pace;
  }

  /** Call this after applying entries, any of which may have scheduled a compaction. */
  applied(): void {
    this.#mayHaveWork = true;
  }

  get isDue(): boolean {
    return this.#mayHaveWork && !this.#isHeld && !this.#isResting;
  }

  /** Pauses compaction during a snapshot install. The new state may have an unfinished compaction. */
  async holding(work: () => Promise<void>): Promise<void> {
    this.#isHeld = true;
    try {
      await work();
    } finally {
      this.#isHeld = false;
      this.#mayHaveWork = true;
    }
  }

  /** Returns whether work remains. */
  step(): boolean {
    const { clock } = this.#pace;
    const startMs = clock.monotonicMs();
    this.#mayHaveWork = this.#step();
    if (this.#mayHaveWork) this.#workedMs += clock.monotonicMs() - startMs;
    if (this.#workedMs >= WORK_MS) void this.#rest();
    if (!this.#mayHaveWork) for (const call of this.#take()) call.resolve();
    return this.#mayHaveWork;
  }

  /** Resolves when no compaction work remains. Rejects with the signal's reason. */
  done({ signal }: { readonly signal: AbortSignal }): Promise<void> {
    if (!this.#mayHaveWork) return Promise.resolve();
    if (signal.aborted) return Promise.reject(signal.reason);
    const call: PendingCall<void> = new PendingCall({
      deadlineMs: Number.POSITIVE_INFINITY,
      caller: { signal },
      onAbort: () => this.#waiting.delete(call),
    });
    this.#waiting.add(call);
    return call.promise;
  }

  rejectAll(error: StoreError): void {
    for (const call of this.#take()) call.reject(error);
  }

  async #rest(): Promise<void> {
    const ms = Math.min(REST_MS_MAX, Math.ceil(REST_FACTOR * this.#workedMs));
    this.#workedMs = 0;
    this.#isResting = true;
    await this.#pace.clock.sleep(ms);
    this.#isResting = false;
    this.#pace.onRested();
  }

  #take(): readonly PendingCall<void>[] {
    const calls = [...this.#waiting];
    this.#waiting.clear();
    return calls;
  }
}
