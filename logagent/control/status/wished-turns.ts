import type { Random } from "../../../base/random.ts";

/**
 * When a status is due because a console asks for it. Each agent draws its moment once and keeps it, whatever else it writes. So the
 * fleet stays spread out, also after a change that has made all write at once.
 */
export class WishedTurns {
  readonly #random: Random;
  #everyMs: number | undefined;
  #dueAtMs = Number.POSITIVE_INFINITY;

  constructor(random: Random) {
    this.#random = random;
  }

  /** Monotonic. Infinity: nobody asks. */
  get dueAtMs(): number {
    return this.#dueAtMs;
  }

  /** Undefined: nobody asks any more. */
  ask(everyMs: number | undefined, nowMs: number): void {
    if (everyMs === this.#everyMs) return;
    this.#everyMs = everyMs;
    this.#dueAtMs = everyMs === undefined ? Number.POSITIVE_INFINITY : nowMs + everyMs * this.#random.next();
  }

  /** True once for each turn. Turns that were missed are not made up for. */
  take(nowMs: number): boolean {
    if (this.#everyMs === undefined || nowMs < this.#dueAtMs) return false;
    this.#dueAtMs += this.#everyMs * (1 + Math.floor((nowMs - this.#dueAtMs) / this.#everyMs));
    return true;
  }
}
