/** Above this share of the memory limit, the read budget shrinks at each sample. */
export const REDUCE_ABOVE = 0.85;
/** Below this share, the read budget grows at each sample. */
export const GROW_BELOW = 0.75;
/** Reading that stopped at the limit resumes below this share. */
export const RESUME_BELOW = 0.95;
/** Each step halves or doubles the read budget. */
export const HALVINGS_MAX = 6;
export const BUDGET_BYTES_MIN = 4 * 1024 * 1024;
/**
 * If pausing hasn't helped after this long, something else holds the memory. Reading resumes at the minimum budget,
 * because pausing forever would starve every file and still exceed the limit.
 */
export const STOPPED_MAX_MS = 10_000;

/**
 * The state of the read budget.
 * - `growing`: no memory pressure. At 0 halvings the budget is full.
 * - `reduced`: the RSS is near the limit.
 * - `stopped`: the RSS is above the limit, and reading is paused.
 * - `least`: pausing didn't help, and reading continues at the minimum budget.
 */
export type BudgetState =
  | { readonly kind: "growing"; readonly halvings: number }
  | { readonly kind: "reduced"; readonly halvings: number }
  | { readonly kind: "stopped"; readonly sinceMs: number }
  | { readonly kind: "least" };

/** Slow start: how much memory reading needs is unknown until it runs. */
export const INITIAL_BUDGET_STATE: BudgetState = { kind: "growing", halvings: HALVINGS_MAX };

/** The state after an RSS sample. */
export function nextBudgetState(
  state: BudgetState,
  sample: { readonly rssBytes: number; readonly limitBytes: number; readonly nowMs: number },
): BudgetState {
  const { nowMs } = sample;
  const share = sample.rssBytes / sample.limitBytes;
  switch (state.kind) {
    case "growing":
    case "reduced":
      if (share > 1) return { kind: "stopped", sinceMs: nowMs };
      return adjusted(state, share);
    case "stopped":
      if (share < RESUME_BELOW) return { kind: "reduced", halvings: HALVINGS_MAX };
      return nowMs - state.sinceMs < STOPPED_MAX_MS ? state : { kind: "least" };
    case "least":
      return share < RESUME_BELOW ? { kind: "reduced", halvings: HALVINGS_MAX } : state;
    default:
      return state satisfies never;
  }
}

/** The read budget in this state. 0 pauses reading. */
export function budgetBytes(state: BudgetState, fullBytes: number): number {
  if (state.kind === "stopped") return 0;
  const halvings = state.kind === "least" ? HALVINGS_MAX : state.halvings;
  return Math.min(fullBytes, Math.max(BUDGET_BYTES_MIN, Math.floor(fullBytes / 2 ** halvings)));
}

function adjusted(state: Extract<BudgetState, { readonly halvings: number }>, share: number): BudgetState {
  const { kind, halvings } = state;
  if (share > REDUCE_ABOVE) return { kind: "reduced", halvings: Math.min(HALVINGS_MAX, halvings + 1) };
  if (share >= GROW_BELOW || halvings === 0) return state;
  return { kind: halvings === 1 ? "growing" : kind, halvings: halvings - 1 };
}
