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
