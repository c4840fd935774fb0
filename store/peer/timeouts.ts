import { PeerError } from "./peer-error.ts";

/** Runs `work` with a signal that aborts with the caller's, or with EPEERTIMEOUT after `ms`. */
export async function withDeadline<T>(
  work: (signal: AbortSignal) => Promise<T>,
  options: { readonly ms: number; readonly lateText: string; readonly signal: AbortSignal },
): Promise<T> {
  const { ms, lateText, signal } = options;
  signal.throwIfAborted();
  const limit = new AbortController();
  const onAbort = () => limit.abort(signal.reason);
  signal.addEventListener("abort", onAbort, { once: true });
  const timer = setTimeout(() => limit.abort(new PeerError("EPEERTIMEOUT", lateText)), ms);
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
export class SilenceWatch {
  readonly #timer: NodeJS.Timeout;
  #seen: number;
  #silentLooks = 0;

  /** `activity` must change with any activity. `onCheck` runs at every check but the last, which calls `onIdle`. */
  constructor(
    signs: () => number,
    options: {
      readonly intervalMs: number;
      readonly silentLooksMax: number;
      readonly onLook?: () => void;
      readonly onSilent: () => void;
    },
  ) {
    this.#seen = signs();
    this.#timer = setInterval(() => {
      const seen = signs();
      this.#silentLooks = seen === this.#seen ? this.#silentLooks + 1 : 0;
      this.#seen = seen;
      if (this.#silentLooks < options.silentLooksMax) return options.onLook?.();
      this.stop();
      options.onSilent();
    }, options.intervalMs);
  }

  /** Idempotent. */
  stop(): void {
    clearInterval(this.#timer);
  }
}
