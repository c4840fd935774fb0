import { type Clock, sleepUnlessAborted } from "../../../base/async/clock.ts";
import { CodedError } from "../../../base/errors.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { CgroupLimits } from "./cgroup.ts";
import {
  BUDGET_BYTES_MIN,
  type BudgetState,
  budgetBytes,
  INITIAL_BUDGET_STATE,
  nextBudgetState,
  REDUCE_ABOVE,
} from "./read-budget.ts";

/** Share of the cgroup limit to use. The kernel also charges page cache and socket buffers to the cgroup. */
export const CGROUP_SHARE = 0.85;
/** Share of the headroom at startup that goes to unacknowledged data. Chunks and requests each need as much. */
const BUDGET_SHARE = 1 / 4;
const HEADROOM_BYTES_MIN = BUDGET_BYTES_MIN / BUDGET_SHARE;

/** How often the RSS is sampled. */
export const SAMPLE_MS = 250;
/** Minimum intervals between forced GCs, which block the event loop: above the limit, and near it. */
export const COLLECT_ABOVE_MS = 5_000;
const COLLECT_NEAR_MS = 60_000;

/** Each state is logged at most this often, because the RSS may flap around a threshold. */
export const LOG_EVERY_MS = 60_000;

export interface MemoryState {
  readonly limitBytes: number;
  readonly rssBytes: number;
  readonly reading: BudgetState["kind"];
  /** The usable fraction of the full read budget, from 0 to 1. */
  readonly readingShare: number;
}

export interface MemoryLimitOptions {
  readonly limitBytes: number;
  readonly fullBytes: number;
  /** Called when the read budget changes. 0 pauses reading. */
  readonly onBudget: (bytes: number) => void;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly rssBytes: () => number;
  /** Runs a GC synchronously. */
  readonly collect: () => void;
}

/** Keeps the RSS within a limit by throttling reads (ADR 8). */
export class MemoryLimit implements AsyncDisposable {
  readonly #options: MemoryLimitOptions;
  readonly #closing = new AbortController();
  readonly #running: Promise<void>;
  #budget: BudgetState = INITIAL_BUDGET_STATE;
  #rssBytes = 0;
  #collectedAtMs = Number.NEGATIVE_INFINITY;
  readonly #loggedAtMs = new Map<BudgetState["kind"], number>();

  private constructor(options: MemoryLimitOptions) {
    this.#options = options;
    this.#running = this.#run();
  }

  static start(options: MemoryLimitOptions): MemoryLimit {
    return new MemoryLimit(options);
  }

  get state(): MemoryState {
    const { limitBytes, fullBytes } = this.#options;
    return {
      limitBytes,
      rssBytes: this.#rssBytes,
      reading: this.#budget.kind,
      readingShare: budgetBytes(this.#budget, fullBytes) / fullBytes,
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#closing.abort();
    await this.#running;
  }

  async #run(): Promise<void> {
    const { clock, fullBytes, onBudget } = this.#options;
    onBudget(budgetBytes(this.#budget, fullBytes));
    while (!this.#closing.signal.aborted) {
      this.#sample();
      await sleepUnlessAborted(clock, SAMPLE_MS, this.#closing);
    }
  }

  #sample(): void {
    const { limitBytes, fullBytes, clock, onBudget, rssBytes } = this.#options;
    const nowMs = clock.monotonicMs();
    this.#rssBytes = rssBytes();
    this.#collectIfDue(nowMs);
    const before = this.#budget;
    this.#budget = nextBudgetState(before, { rssBytes: this.#rssBytes, limitBytes, nowMs });
    const bytes = budgetBytes(this.#budget, fullBytes);
    if (bytes !== budgetBytes(before, fullBytes)) onBudget(bytes);
    if (this.#budget.kind !== before.kind) this.#logState(nowMs);
  }

  /** While reading is paused nothing is allocated, so V8 would never collect on its own. */
  #collectIfDue(nowMs: number): void {
    const { limitBytes, rssBytes, collect } = this.#options;
    const share = this.#rssBytes / limitBytes;
    const everyMs = share > 1 ? COLLECT_ABOVE_MS : COLLECT_NEAR_MS;
    if (share <= REDUCE_ABOVE || nowMs - this.#collectedAtMs < everyMs) return;
    this.#collectedAtMs = nowMs;
    collect();
    this.#rssBytes = rssBytes();
  }

  #logState(nowMs: number): void {
    const { limitBytes, logger } = this.#options;
    const { kind } = this.#budget;
    if (nowMs - (this.#loggedAtMs.get(kind) ?? Number.NEGATIVE_INFINITY) < LOG_EVERY_MS) return;
    this.#loggedAtMs.set(kind, nowMs);
    const fields = { rssBytes: this.#rssBytes, limitBytes };
    switch (kind) {
      case "growing":
        logger.info(fields, "memory is well below its limit again, reading at full speed");
        return;
      case "reduced":
        logger.info(fields, "memory is near its limit, throttling reads");
        return;
      case "stopped":
        logger.warn(fields, "memory is above its limit, pausing reads");
        return;
      case "least":
        logger.error(fields, "memory stays above its limit with reads paused, resuming at the minimum rate");
        return;
      default:
        kind satisfies never;
    }
  }
}

/** The RSS limit in bytes, or undefined if there is none. */
export function memoryLimitBytes(given: {
  /** `memory.max` of the agent's config. */
  readonly configuredBytes: number | undefined;
  readonly cgroup: CgroupLimits;
  readonly machineBytes: number;
  readonly rssBytes: number;
}): number | undefined {
  const { configuredBytes, cgroup, machineBytes, rssBytes } = given;
  if (configuredBytes !== undefined) return configuredBytes;
  // A throttled agent is better than one that refuses to start.
  const fitsBelowHigh = cgroup.highBytes * CGROUP_SHARE >= rssBytes + HEADROOM_BYTES_MIN;
  const constrainedBytes = fitsBelowHigh ? Math.min(cgroup.highBytes, cgroup.hardBytes) : cgroup.hardBytes;
  if (constrainedBytes >= machineBytes) return undefined;
  return Math.floor(constrainedBytes * CGROUP_SHARE);
}

/** The full read budget. Throws CodedError "EMEMORY" if the limit leaves too little above the current RSS. */
export function fullBudgetBytes(given: {
  readonly limitBytes: number;
  readonly rssBytes: number;
  /** `memory.maxInFlightBytes`. */
  readonly maxInFlightBytes: number;
}): number {
  const { limitBytes, rssBytes, maxInFlightBytes } = given;
  const neededBytes = rssBytes + HEADROOM_BYTES_MIN;
  if (limitBytes < neededBytes) {
    throw new CodedError(
      "EMEMORY",
      `Cannot stay within memory.max: it is ${limitBytes} bytes, expected at least ${neededBytes}, because the agent uses ${rssBytes} bytes before it reads anything`,
    );
  }
  return Math.min(maxInFlightBytes, Math.floor((limitBytes - rssBytes) * BUDGET_SHARE));
}
