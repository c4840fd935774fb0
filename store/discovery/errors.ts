import { backoffMs } from "../../base/async/backoff.ts";
import { CodedError } from "../../base/errors.ts";
import type { WaitDeps } from "./types.ts";

const RETRY_LIMITS = { baseMs: 500, maxMs: 10_000 };

/** A permanent discovery failure. */
export function discoveryError(message: string, cause?: unknown): CodedError<"EDISCOVERY"> {
  return new CodedError("EDISCOVERY", message, { cause });
}

/** A transient discovery failure. */
export function unreachable(message: string, cause?: unknown): CodedError<"EUNREACHABLE"> {
  return new CodedError("EUNREACHABLE", message, { cause });
}

/**
 * Retries until the service is reachable or the signal aborts. There is no timeout, because machines boot in any order
 * and the member can't start without discovery.
 */
export async function retryUntilReachable<Result>(
  attempt: () => Promise<Result>,
  deps: WaitDeps,
): Promise<Result> {
  const { clock, random, logger, signal } = deps;
  for (let failures = 0; ; failures += 1) {
    try {
      return await attempt();
    } catch (error) {
      signal.throwIfAborted();
      if (!(error instanceof CodedError && error.code === "EUNREACHABLE")) throw error;
      const retryInMs = Math.round(backoffMs(failures, RETRY_LIMITS, random));
      logger.warn({ reason: error.message, retryInMs }, "cannot reach the discovery service, retrying");
      await clock.sleep(retryInMs, { signal });
    }
  }
}
