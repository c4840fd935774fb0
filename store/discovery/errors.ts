import { backoffMs } from "../../base/async/backoff.ts";
import { CodedError } from "../../base/errors.ts";
import type { WaitPorts } from "./types.ts";

const RETRY_LIMITS = { baseMs: 500, maxMs: 10_000 };

/** A discovery has failed for good. */
export function refusal(message: string, cause?: unknown): CodedError<"EDISCOVERY"> {
  return new CodedError("EDISCOVERY", message, { cause });
}

/** A discovery has failed for now. */
export function unreachable(message: string, cause?: unknown): CodedError<"EUNREACHABLE"> {
  return new CodedError("EUNREACHABLE", message, { cause });
}

/**
 * Tries until the service can be reached. Only the signal limits that, because machines start in any order, and a member
 * can do nothing without the answer.
 */
export async function untilReached<Result>(
  attempt: () => Promise<Result>,
  ports: WaitPorts,
): Promise<Result> {
  const { clock, random, logger, signal } = ports;
  for (let failures = 0; ; failures += 1) {
    try {
      return await attempt();
    } catch (error) {
      signal.throwIfAborted();
      if (!(error instanceof CodedError && error.code === "EUNREACHABLE")) throw error;
      const retryInMs = Math.round(backoffMs(failures, RETRY_LIMITS, random));
      logger.warn({ reason: error.message, retryInMs }, "discovery service not reached, trying again");
      await clock.sleep(retryInMs, { signal });
    }
  }
}
