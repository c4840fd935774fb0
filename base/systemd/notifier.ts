import { type Clock, sleepUnlessAborted } from "../async/clock.ts";
import { errorMessage } from "../errors.ts";
import type { Logger } from "../log/logger.ts";

/** The report interval doubles from the minimum to the maximum, because the status changes most after startup. */
const PAUSE_MS_MIN = 1_000;
const PAUSE_MS_MAX = 15_000;
/** Watchdog pings per `WatchdogSec=`, so that three can be late. */
const PINGS_PER_TIMEOUT = 4;
/** systemd drops a message of more than 4,096 bytes. */
const STATUS_CHARS_MAX = 512;

/** Reports to the service manager. No method blocks or throws. */
export interface Notifier extends Disposable {
  /** Reports that startup is complete. `status` is polled for each later report. Call again to replace it. */
  ready(status: () => string): void;
  stopping(): void;
}

export interface NotifierOptions {
  /** Throws if the message could not be sent. */
  readonly send: (message: string) => void;
  /** `WatchdogSec=`, or undefined if the watchdog is off. */
  readonly watchdogMs: number | undefined;
  /** A liveness check that must resolve before each watchdog ping. It must not reject. */
  readonly proveAlive: () => Promise<unknown>;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Reports to systemd from `ready()` on. Its queue can be full during boot, so unsent state is sent again. */
export class SystemdNotifier implements Notifier {
  readonly #options: NotifierOptions;
  readonly #closed = new AbortController();
  #phase: { readonly line: "READY=1" | "STOPPING=1"; readonly status: () => string } | undefined;
  /** The state that was last sent successfully. */
  #sent: readonly string[] = [];
  #isFailing = false;

  constructor(options: NotifierOptions) {
    this.#options = options;
  }

  ready(status: () => string): void {
    if (this.#phase?.line === "STOPPING=1") return;
    if (this.#phase === undefined) void this.#keepReporting();
    this.#phase = { line: "READY=1", status };
    this.#report([]);
  }

  stopping(): void {
    this.#phase = { line: "STOPPING=1", status: () => "stopping" };
    this.#report([]);
  }

  [Symbol.dispose](): void {
    this.#closed.abort();
  }

  async #keepReporting(): Promise<void> {
    const { clock, watchdogMs, proveAlive } = this.#options;
    const { signal } = this.#closed;
    const longestMs = Math.min(PAUSE_MS_MAX, (watchdogMs ?? Number.POSITIVE_INFINITY) / PINGS_PER_TIMEOUT);
    for (let pauseMs = PAUSE_MS_MIN; !signal.aborted; pauseMs *= 2) {
      pauseMs = Math.min(pauseMs, longestMs);
      await sleepUnlessAborted(clock, pauseMs, { signal });
      if (watchdogMs !== undefined) await proveAlive();
      this.#report(watchdogMs === undefined ? [] : ["WATCHDOG=1"]);
    }
  }

  #report(pings: readonly string[]): void {
    if (this.#phase === undefined || this.#closed.signal.aborted) return;
    const state = [this.#phase.line, `STATUS=${oneLine(this.#phase.status())}`];
    const unsent = [...state.filter((line) => !this.#sent.includes(line)), ...pings];
    if (unsent.length === 0) return;
    try {
      this.#options.send(unsent.join("\n"));
      this.#sent = state;
      this.#isFailing = false;
    } catch (error) {
      if (!this.#isFailing)
        this.#options.logger.error({ reason: errorMessage(error) }, "failed to notify systemd");
      this.#isFailing = true;
    }
  }
}

/** A status may quote a config or a broker, and a newline would inject another sd_notify assignment. */
function oneLine(text: string): string {
  return text.slice(0, STATUS_CHARS_MAX).replaceAll(/\p{Cc}/gu, " ");
}
