import type { Clock } from "../../base/async/clock.ts";
import type { StoreError } from "../proto/errors.ts";
import { PendingCall } from "./pending-call.ts";

/** After WORK_MS of work, compaction sleeps for SLEEP_FACTOR times the time that it worked, up to SLEEP_MS_MAX. */
const WORK_MS = 1;
const SLEEP_FACTOR = 2;
const SLEEP_MS_MAX = 10;

interface CompactionSchedulerOptions {
  readonly clock: Clock;
  /** Called when the next step is due. */
  readonly onWake: () => void;
}

/**
 * Runs MVCC compaction in the background, one step per loop iteration. (Flusher compacts the Raft log.) It sleeps
 * between steps because all members compact at once, and a put would otherwise wait for a step at every hop.
 */
export class CompactionScheduler {
  readonly #step: () => boolean;
  readonly #waiting = new Set<PendingCall<void>>();
  /** Initially true, because a restart may have interrupted a compaction. */
  #mayHaveWork = true;
  #isPaused = false;
  readonly #options: CompactionSchedulerOptions;
  #workedMs = 0;
  #isSleeping = false;

  /** `step` does a bounded amount of work, and returns whether more remains. */
  constructor(step: () => boolean, options: CompactionSchedulerOptions) {
    this.#step = step;
    this.#options = options;
  }

  /** Call this after applying entries, any of which may have scheduled a compaction. */
  applied(): void {
    this.#mayHaveWork = true;
  }

  get isDue(): boolean {
    return this.#mayHaveWork && !this.#isPaused && !this.#isSleeping;
  }

  /** Pauses compaction during a snapshot install. The new state may have an unfinished compaction. */
  async whilePaused(work: () => Promise<void>): Promise<void> {
    this.#isPaused = true;
    try {
      await work();
    } finally {
      this.#isPaused = false;
      this.#mayHaveWork = true;
    }
  }

  /** Returns whether work remains. */
  step(): boolean {
    const { clock } = this.#options;
    const startMs = clock.monotonicMs();
    this.#mayHaveWork = this.#step();
    if (this.#mayHaveWork) this.#workedMs += clock.monotonicMs() - startMs;
    if (this.#workedMs >= WORK_MS) void this.#sleep();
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

  async #sleep(): Promise<void> {
    const ms = Math.min(SLEEP_MS_MAX, Math.ceil(SLEEP_FACTOR * this.#workedMs));
    this.#workedMs = 0;
    this.#isSleeping = true;
    await this.#options.clock.sleep(ms);
    this.#isSleeping = false;
    this.#options.onWake();
  }

  #take(): readonly PendingCall<void>[] {
    const calls = [...this.#waiting];
    this.#waiting.clear();
    return calls;
  }
}
