import type { Random } from "../../../base/random.ts";

/**
 * Schedules the status writes that a console requests. Each agent picks a random phase once and keeps it, so the fleet
 * stays spread out even after a change made all agents write at once.
 */
export class RequestedSchedule {
  readonly #random: Random;
  #everyMs: number | undefined;
  #dueAtMs = Number.POSITIVE_INFINITY;

  constructor(random: Random) {
    this.#random = random;
  }

  /** Monotonic. Infinity if there is no request. */
  get dueAtMs(): number {
    return this.#dueAtMs;
  }

  /** Undefined cancels the request. */
  setInterval(everyMs: number | undefined, nowMs: number): void {
    if (everyMs === this.#everyMs) return;
    this.#everyMs = everyMs;
    this.#dueAtMs = everyMs === undefined ? Number.POSITIVE_INFINITY : nowMs + everyMs * this.#random.next();
  }

  /** Returns true once per interval. Missed intervals are skipped. */
  take(nowMs: number): boolean {
    if (this.#everyMs === undefined || nowMs < this.#dueAtMs) return false;
    this.#dueAtMs += this.#everyMs * (1 + Math.floor((nowMs - this.#dueAtMs) / this.#everyMs));
    return true;
  }
}
