/** The writes that change what hosts run. The state and the switch change together, so they never disagree. */

import type { SeatWrite } from "./lock.ts";
import type { Reach, RolloutState } from "./schema.ts";
import { setSwitch } from "./staging.ts";

/** The change counts for more hosts. */
export function stepBegins(prefix: string, state: RolloutState, reach: Reach): SeatWrite {
  const success = [setSwitch(prefix, { id: state.change.id, percent: reach.percent })];
  return { state: { ...state, reaches: [...state.reaches, reach] }, success };
}

/** The change counts for all hosts, and for good. */
export function settlingBegins(prefix: string, { paused: _, ...state }: RolloutState): SeatWrite {
  const isAtAll = state.reaches.at(-1)?.percent === 100;
  const success = isAtAll ? [] : [setSwitch(prefix, { id: state.change.id, percent: 100 })];
  return { state: { ...state, phase: "settling" }, success };
}

/** The change counts for no host. */
export function sweepingBegins(
  prefix: string,
  { paused: _, ...state }: RolloutState,
  why: string,
): SeatWrite {
  return { state: { ...state, phase: "sweeping", why }, success: [setSwitch(prefix, null)] };
}
