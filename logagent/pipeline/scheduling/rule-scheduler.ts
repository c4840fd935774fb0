import { setImmediate as nextTurn } from "node:timers/promises";
import { ByteSemaphore } from "../../../base/async/byte-semaphore.ts";
import { type Clock, threadCpuMs } from "../../../base/async/clock.ts";
import { SLICE_MS } from "../../../base/async/steps.ts";
import { invariant } from "../../../base/invariant.ts";
import { type Problem, problem } from "../../../conf/diagnostics/problems.ts";
import type { WorkBudget } from "../rules/work-budget.ts";
import { EXPRESS_MS, type RuleWorkers } from "./rule-workers.ts";
import { OVERRUN_MS_MAX, OverBudget, Overrun, TimeBudget } from "./time-budget.ts";

/** After an expensive job, runs within this time go straight to a worker. Trying the event loop first would waste a slice each. */
const STAY_ON_WORKER_MS = 100;
/**
 * The first runs of an entry are slow, because DFAs and V8's compiled code are still being built. That work is kept, so
 * this many overruns are retried on the event loop. A worker would cost 40 MB, and would have to warm up too.
 */
const WARM_UP_RETRIES = 32;
/** The time constant of the moving average of the load. */
const LOAD_WINDOW_MS = 10_000;
/** An entry counts as limited by CPU from the first load on, until it falls below the second. Full load reaches the first in 16 s. */
const LIMITED_FROM_LOAD = 0.8;
const LIMITED_UNTIL_LOAD = 0.5;

/** One run of an entry's rules, in both forms. The rules are pure, so both give the same records. */
export interface RuleRun<Output> {
  /** Runs the rules on this thread, under the scheduler's `budget`. */
  inline(): Output;
  /** The same work as a job for a worker. */
  job(): object;
}

/**
 * Schedules the rules of one entry. They get one time slice in each turn of the event loop, however many files the entry has. A run
 * that can't stop in time is abandoned and repeated on a worker thread. An entry uses one worker at a time.
 */
export class RuleScheduler {
  readonly #budget: TimeBudget;
  readonly #clock: Clock;
  readonly #workers: RuleWorkers | undefined;
  readonly #oneJob = new ByteSemaphore(1);
  #sliceEndMs = Number.NEGATIVE_INFINITY;
  /** A slice has begun in this turn of the event loop. */
  #hasUsedTurn = false;
  /** The end of the queue of callers that wait for a slice. */
  #lastInQueue: Promise<void> = Promise.resolve();
  #warmUpRetries = WARM_UP_RETRIES;
  #lastJobMs = 0;
  #onWorkerUntilMs = Number.NEGATIVE_INFINITY;
  /** Runs that are in progress, or wait for a slice or a worker. */
  #pending = 0;
  /** The recent share of time in which a run was pending. */
  #load = 0;
  #loadAtMs = 0;
  #isLimited = false;

  /** Without `workers` everything runs on this thread. */
  constructor({ clock, workers }: { readonly clock: Clock; readonly workers?: RuleWorkers | undefined }) {
    this.#clock = clock;
    this.#workers = workers;
    this.#budget = new TimeBudget({
      clock,
      ...(workers !== undefined && { inline: { cpuMs: threadCpuMs, onHeavyWork: workers.startCompilers } }),
    });
  }

  /** For the rules that `RuleRun.inline` calls. */
  get budget(): WorkBudget {
    return this.#budget;
  }

  /** Has `cpu-limited` if the entry has lately spent nearly all its time in its rules, rather than waiting for input or the sink. */
  get problems(): readonly Problem[] {
    this.#updateLoad();
    return this.#isLimited ? [problem("cpu-limited", {})] : [];
  }

  get isSliceOver(): boolean {
    return this.#clock.monotonicMs() >= this.#sliceEndMs;
  }

  /** Resolves when a new slice begins. Each caller gets its own turn of the event loop. Rejects with the signal's reason. */
  async nextSlice({ signal }: { readonly signal: AbortSignal }): Promise<void> {
    this.#lastInQueue = this.#lastInQueue.then(() => nextTurn());
    await this.#lastInQueue;
    signal.throwIfAborted();
    this.#beginSlice();
  }

  #beginSlice(): void {
    this.#sliceEndMs = this.#clock.monotonicMs() + SLICE_MS;
    this.#hasUsedTurn = true;
    setImmediate(() => {
      this.#hasUsedTurn = false;
    });
  }

  /** Rejects with the signal's reason, with what the rules throw, or if the worker fails. */
  async run<Output>(run: RuleRun<Output>, options: { readonly signal: AbortSignal }): Promise<Output> {
    const nowMs = this.#updateLoad();
    this.#pending += 1;
    try {
      if (nowMs >= this.#sliceEndMs) {
        if (this.#hasUsedTurn || this.#pending > 1) await this.nextSlice(options);
        else this.#beginSlice();
      }
      while (nowMs >= this.#onWorkerUntilMs) {
        try {
          this.#budget.start(this.#sliceEndMs);
          return run.inline();
        } catch (error) {
          if (!(error instanceof OverBudget)) throw error;
          if (!(error instanceof Overrun) || this.#warmUpRetries === 0) break;
        }
        this.#warmUpRetries -= 1;
        await this.nextSlice(options);
      }
      return await this.#runOnWorker(run, options);
    } finally {
      this.#updateLoad();
      this.#pending -= 1;
    }
  }

  async #runOnWorker<Output>(
    run: RuleRun<Output>,
    options: { readonly signal: AbortSignal },
  ): Promise<Output> {
    invariant(this.#workers !== undefined, "a budget only throws if there are workers");
    await this.#oneJob.acquire(1, options);
    try {
      const { output, elapsedMs } = await this.#workers.run<Output>(run.job(), {
        signal: options.signal,
        isLong: this.#lastJobMs > EXPRESS_MS,
      });
      this.#lastJobMs = elapsedMs;
      const isExpensive = elapsedMs > SLICE_MS + OVERRUN_MS_MAX;
      this.#onWorkerUntilMs = this.#clock.monotonicMs() + (isExpensive ? STAY_ON_WORKER_MS : 0);
      return output;
    } finally {
      this.#oneJob.release(1);
    }
  }

  /** Returns the current time. */
  #updateLoad(): number {
    const nowMs = this.#clock.monotonicMs();
    const busy = this.#pending > 0 ? 1 : 0;
    this.#load = busy + (this.#load - busy) * Math.exp((this.#loadAtMs - nowMs) / LOAD_WINDOW_MS);
    this.#loadAtMs = nowMs;
    this.#isLimited = this.#load >= (this.#isLimited ? LIMITED_UNTIL_LOAD : LIMITED_FROM_LOAD);
    return nowMs;
  }
}
