/** Helpers for raw entries, as parsed from JSON or YAML and not yet validated. */
import { errorCode, errorMessage } from "../../../base/errors.ts";

/** Runs a parser of lists or group names, and returns an "EBADCONFIG" error as a clause instead of throwing it. */
export function orProblem<Value>(
  read: () => Value,
): { readonly value: Value } | { readonly problem: string } {
  try {
    return { value: read() };
  } catch (error) {
    if (errorCode(error) !== "EBADCONFIG") throw error;
    return { problem: errorMessage(error).replace(/^Cannot use [^:]*: /, "") };
  }
}
