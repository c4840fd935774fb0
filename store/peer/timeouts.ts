import { PeerError } from "./peer-error.ts";

/** Runs `work` with a signal that aborts with the caller's, or with EPEERTIMEOUT after `ms`. */
export async function withDeadline<T>(
  work: (signal: AbortSignal) => Promise<T>,
  options: { readonly ms: number; readonly timeoutMessage: string; readonly signal: AbortSignal },
): Promise<T> {
  const { ms, timeoutMessage, signal } = options;
  signal.throwIfAborted();
  const limit = new AbortController();
  const onAbort = () => limit.abort(signal.reason);
  signal.addEventListener("abort", onAbort, { once: true });
  const timer = setTimeout(() => limit.abort(new PeerError("EPEERTIMEOUT", timeoutMessage)), ms);
  try {
    return await work(limit.signal);
  } finally {
    clearTimeout(timer);
    signal.removeEventListener("abort", onAbort);
  }
}

/**
 * Detects an idle connection by counting consecutive checks without activity. It doesn't compare timestamps, so a
 * process that was suspended doesn't time out its peers on resuming.
 */
export class IdleWatchdog {
  readonly #timer: NodeJS.Timeout;
  #seen: number;
  #idleChecks = 0;

  /** `activity` must change with any activity. `onCheck` runs at every check but the last, which calls `onIdle`. */
  constructor(
    activity: () => number,
    options: {
      readonly intervalMs: number;
      readonly idleChecksMax: number;
      readonly onCheck?: () => void;
      readonly onIdle: () => void;
    },
  ) {
    this.#seen = activity();
    this.#timer = setInterval(() => {
      const seen = activity();
      this.#idleChecks = seen === this.#seen ? this.#idleChecks + 1 : 0;
      this.#seen = seen;
      if (this.#idleChecks < options.idleChecksMax) return options.onCheck?.();
      this.stop();
      options.onIdle();
    }, options.intervalMs);
  }

  /** Idempotent. */
  stop(): void {
    clearInterval(this.#timer);
  }
}
