import { CodedError } from "../../../base/errors.ts";
import { BUDGET_BYTES_MIN } from "./read-budget.ts";

/** Share of the cgroup limit to use. The kernel also charges page cache and socket buffers to the cgroup. */
export const CGROUP_SHARE = 0.85;
/** Share of the headroom at startup that goes to unacknowledged data. Chunks and requests each need as much. */
const BUDGET_SHARE = 1 / 4;

/** The RSS limit in bytes, or undefined if there is none. */
export function memoryLimitBytes(given: {
  /** `memory.max` of the agent's config. */
  readonly configuredBytes: number | undefined;
  /** The cgroup limit. 0, or at least the machine's memory, means unlimited. */
  readonly constrainedBytes: number;
  readonly machineBytes: number;
}): number | undefined {
  const { configuredBytes, constrainedBytes, machineBytes } = given;
  if (configuredBytes !== undefined) return configuredBytes;
  if (constrainedBytes <= 0 || constrainedBytes >= machineBytes) return undefined;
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
  const neededBytes = rssBytes + BUDGET_BYTES_MIN / BUDGET_SHARE;
  if (limitBytes < neededBytes) {
    throw new CodedError(
      "EMEMORY",
      `Cannot keep memory.max: it is ${limitBytes} bytes, expected at least ${neededBytes}: the agent takes ${rssBytes} bytes before it reads anything`,
    );
  }
  return Math.min(maxInFlightBytes, Math.floor((limitBytes - rssBytes) * BUDGET_SHARE));
}
