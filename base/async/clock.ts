/** Node fires a timer with a longer delay immediately. */
export const TIMER_MS_MAX = 2 ** 31 - 1;

/** Injected wherever time matters, so that simulations can replay a run from a seed. */
export interface Clock {
  /** Milliseconds since an arbitrary origin. Use this for leases, elections, timeouts and backoff. */
  monotonicMs(): number;
  /** Milliseconds since the Unix epoch. It can jump, so use it only for timestamps. */
  wallMs(): number;
  /** The CPU time that this thread has used, in milliseconds. A simulated clock has none. */
  cpuMs?(): number;
  /** Milliseconds since the host has booted. A simulated clock has none. */
  uptimeMs?(): number;
  /** Resolves after `ms`, or rejects with the signal's reason. */
  sleep(ms: number, options?: { readonly signal?: AbortSignal | undefined }): Promise<void>;
}

/** The CPU time that the calling thread has used. */
export function threadCpuMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1000;
}

export const systemClock: Clock = {
  monotonicMs: () => performance.now(),
  wallMs: () => Date.now(),
  cpuMs: threadCpuMs,
  uptimeMs: () => process.getBuiltinModule("node:os").uptime() * 1_000,
  sleep: (ms, options) => sleepFor(ms, options?.signal),
};

/** Resolves after `ms`, or as soon as the signal aborts. Check the signal to tell which. */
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

/** The first multiple of `everyMs` that is later than `ms`. */
export function nextMultiple(ms: number, everyMs: number): number {
  return (Math.floor(ms / everyMs) + 1) * everyMs;
}

/** Timers can fire slightly early. */
const EARLY_MS_MAX = 10;

/** The time until the next multiple of `everyMs`. Aligned loops share a wake-up, which costs more than a poll. */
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
    // The deadline may already have passed, and Node prints a warning for a negative delay.
    const timer = setTimeout(onTime, Math.max(0, ms));
    signal?.addEventListener("abort", onAbort, { once: true });
  });
}

/** Runs `work` in a later turn of the event loop. Injected so that a simulation can control the order. */
export type Later = (work: () => void) => void;

/** Runs `work` after pending I/O events. */
export const systemLater: Later = (work) => {
  setImmediate(work);
};
