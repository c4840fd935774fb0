/** A longer timer of Node would fire at once. */
export const TIMER_MS_MAX = 2 ** 31 - 1;

/** Time as a port: what decides takes it as an argument, so that a seed replays it. */
export interface Clock {
  /** Milliseconds since an arbitrary start; never goes back. Leases, elections, timeouts and back-off use this one only. */
  monotonicMs(): number;
  /** Milliseconds since the Unix epoch, as the machine believes; may jump. For record timestamps and logs only. */
  wallMs(): number;
  /** Resolves after `ms`; rejects with the signal's reason when it is aborted first. */
  sleep(ms: number, options?: { readonly signal?: AbortSignal | undefined }): Promise<void>;
}

/** The machine's clocks. */
export const systemClock: Clock = {
  monotonicMs: () => performance.now(),
  wallMs: () => Date.now(),
  sleep: (ms, options) => sleepFor(ms, options?.signal),
};

/** Resolves after `ms`, or as soon as the signal is aborted; who waits looks which it was. */
export async function sleepUnlessAborted(
  clock: Pick<Clock, "sleep">,
  ms: number,
  { signal }: { readonly signal: AbortSignal },
): Promise<void> {
  try {
    await clock.sleep(ms, { signal });
  } catch (error) {
    if (!signal.aborted) throw error;
  }
}

/** A timer may fire a little before its time. */
const EARLY_MS_MAX = 10;

/** The time until the next multiple of `everyMs`. Loops that sleep so long share their wake-ups, and a wake-up costs more than a look. */
export function untilGridMs(clock: Pick<Clock, "monotonicMs">, everyMs: number): number {
  return Math.ceil(everyMs + EARLY_MS_MAX - ((clock.monotonicMs() + EARLY_MS_MAX) % everyMs));
}

function sleepFor(ms: number, signal: AbortSignal | undefined): Promise<void> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted) return reject(signal.reason);
    const onAbort = () => {
      clearTimeout(timer);
      reject(signal?.reason);
    };
    const onTime = () => {
      signal?.removeEventListener("abort", onAbort);
      resolve();
    };
    // A deadline may pass between two looks at the clock. Node would print a warning among the lines of the log.
    const timer = setTimeout(onTime, Math.max(0, ms));
    signal?.addEventListener("abort", onAbort, { once: true });
  });
}

/** Runs `work` in a later turn of the event loop: a port, so that a simulation decides when that is. */
export type Later = (work: () => void) => void;

/** Node's own: after the events that are there have been taken in. */
export const systemLater: Later = (work) => {
  setImmediate(work);
};
