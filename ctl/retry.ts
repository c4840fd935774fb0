import { type Clock, systemClock } from "../base/async/clock.ts";
import { ClientError } from "../store/client/client-error.ts";
import type { CallOptions } from "../store/client/types.ts";

/** Delay between attempts. Each attempt has its own timeout. */
const RETRY_DELAY_MS = 500;
/** How long a long-running command waits for an unavailable store. */
const OUTAGE_MS_MAX = 10 * 60_000;

interface RetryOptions extends CallOptions {
  readonly clock?: Clock;
  /** Default: only errors that the client marks as safe to retry. */
  readonly isRetryable?: (error: ClientError) => boolean;
  /** Called before each delay. `attempt` counts from 1. */
  readonly onRetry?: (error: ClientError, attempt: number) => void;
}

/** Retries a call while the store is unavailable. Throws the last error when it gives up. */
export async function retryWhileUnavailable<Result>(
  call: () => Promise<Result>,
  { signal, clock = systemClock, isRetryable = (error) => error.retryable, onRetry }: RetryOptions,
): Promise<Result> {
  const endsAtMs = clock.monotonicMs() + OUTAGE_MS_MAX;
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await call();
    } catch (error) {
      if (!(error instanceof ClientError) || !isRetryable(error) || clock.monotonicMs() > endsAtMs)
        throw error;
      onRetry?.(error, attempt);
      await clock.sleep(RETRY_DELAY_MS, { signal });
    }
  }
}
