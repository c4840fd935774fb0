import { systemClock } from "../base/async/clock.ts";
import { ClientError } from "../store/client/client-error.ts";
import type { CallOptions } from "../store/client/types.ts";

/** Between two calls, each of which has tried for its own time. */
const PAUSE_MS = 500;
/** A command that runs for long waits this long for a store that is away. */
const AWAY_MS_MAX = 10 * 60_000;

interface PersistOptions extends CallOptions {
  /** Told of each failure after which the call is made again. */
  readonly onTrouble?: (error: ClientError) => void;
}

/** Makes a call again while the store is away, as long as that can do no harm. Throws what the call throws. */
export async function persist<Result>(
  call: () => Promise<Result>,
  { signal, onTrouble }: PersistOptions,
): Promise<Result> {
  const endsAtMs = systemClock.monotonicMs() + AWAY_MS_MAX;
  for (;;) {
    try {
      return await call();
    } catch (error) {
      if (!(error instanceof ClientError) || !error.retryable || systemClock.monotonicMs() > endsAtMs)
        throw error;
      onTrouble?.(error);
      await systemClock.sleep(PAUSE_MS, { signal });
    }
  }
}
