import type { Clock } from "../async/clock.ts";

interface Line {
  readonly atMs: number;
  suppressed: number;
}

/** Allows each log message once per interval. Messages must be constants, because they are the map's keys. */
export class LogRateLimiter {
  readonly #clock: Clock;
  readonly #intervalMs: number;
  readonly #lines = new Map<string, Line>();

  constructor(options: { readonly clock: Clock; readonly intervalMs: number }) {
    this.#clock = options.clock;
    this.#intervalMs = options.intervalMs;
  }

  /** Undefined if the message must be suppressed. Otherwise, how often it was suppressed since it was last logged. */
  admit(message: string): number | undefined {
    const atMs = this.#clock.monotonicMs();
    const last = this.#lines.get(message);
    if (last !== undefined && atMs - last.atMs < this.#intervalMs) {
      last.suppressed += 1;
      return undefined;
    }
    this.#lines.set(message, { atMs, suppressed: 0 });
    return last?.suppressed ?? 0;
  }

  reset(): void {
    this.#lines.clear();
  }
}
