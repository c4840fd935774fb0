/** An idle agent uses less than this share of a core. */
export const IDLE_CORE_SHARE = 0.005;
/** CPU time above the idle share that justifies enabling the JIT compilers. Startup uses less. */
const WORK_MS_MIN = 500;
/** Code that is worth optimizing gets hot within this time. */
export const WARM_UP_MS = 5 * 60_000;
/** The time constant of the average CPU usage. */
const AVERAGE_MS = 60_000;
/** A rise of the average by this factor, and by the idle share, means new work or code that V8 has deoptimized. */
const RISE_FACTOR = 1.5;

type State =
  | { readonly kind: "idle"; readonly workMs: number }
  | { readonly kind: "warming up"; readonly leftMs: number }
  | { readonly kind: "settled"; readonly lowestShare: number };

/**
 * Decides when V8's JIT compilers run. V8 counts a function's calls without ever forgetting them, so it would go on
 * compiling for hours, down to code that runs once in seconds. That takes memory and saves no CPU time.
 */
export class CompilerSchedule {
  #state: State = { kind: "idle", workMs: 0 };
  #averageShare = 0;

  /** Takes the CPU usage of the last `elapsedMs`, and returns whether the compilers should run. Undefined while idle. */
  sample({ coreShare, elapsedMs, isBusy }: Sample): boolean | undefined {
    this.#averageShare += (coreShare - this.#averageShare) * Math.min(1, elapsedMs / AVERAGE_MS);
    this.#state = isBusy && this.#state.kind !== "idle" ? WARMING_UP : this.#next(coreShare, elapsedMs);
    return this.#state.kind === "idle" ? undefined : this.#state.kind === "warming up";
  }

  #next(coreShare: number, elapsedMs: number): State {
    const state = this.#state;
    const average = this.#averageShare;
    switch (state.kind) {
      case "idle": {
        const workMs = Math.max(0, state.workMs + (coreShare - IDLE_CORE_SHARE) * elapsedMs);
        return workMs < WORK_MS_MIN ? { kind: "idle", workMs } : WARMING_UP;
      }
      case "warming up":
        return state.leftMs > elapsedMs
          ? { kind: "warming up", leftMs: state.leftMs - elapsedMs }
          : { kind: "settled", lowestShare: average };
      case "settled":
        return average > RISE_FACTOR * state.lowestShare + IDLE_CORE_SHARE
          ? WARMING_UP
          : { kind: "settled", lowestShare: Math.min(state.lowestShare, average) };
      default:
        return state satisfies never;
    }
  }
}

interface Sample {
  readonly coreShare: number;
  readonly elapsedMs: number;
  /** The agent has a backlog to work off. */
  readonly isBusy: boolean;
}

const WARMING_UP: State = { kind: "warming up", leftMs: WARM_UP_MS };
