import type { Random } from "../../../../base/random.ts";

/**
 * Controls the members' randomized election timeouts. The scripts set the timeout of a running member, but our core
 * draws it when the timer is reset. So a script is first replayed to find the draw that each such command must replace,
 * and then replayed with those values.
 */
export class ElectionTimeouts {
  readonly #electionTicks: number;
  /** Planned timeouts in ticks, by member and draw number. */
  readonly #planned = new Map<string, number>();
  readonly #draws = new Map<bigint, number>();
  #isUpToDate = true;

  constructor(electionTicks: number) {
    this.#electionTicks = electionTicks;
  }

  /** Call before each replay. */
  restart(): void {
    this.#draws.clear();
    this.#isUpToDate = true;
  }

  /** False if this replay set a timeout that was not planned, so that it must be repeated. */
  get isUpToDate(): boolean {
    return this.#isUpToDate;
  }

  randomOf(id: bigint): Random {
    let last = 0n;
    return {
      next: () => {
        const draw = (this.#draws.get(id) ?? 0) + 1;
        this.#draws.set(id, draw);
        // Default to the longest timeout, so that elections start only when the script intends.
        const ticks = this.#planned.get(`${id}/${draw}`) ?? 2 * this.#electionTicks - 1;
        return (ticks - this.#electionTicks + 0.5) / this.#electionTicks;
      },
      uint64: () => {
        last += 1n;
        return (id << 32n) + last;
      },
    };
  }

  /** Plans `ticks` for the member's current draw. */
  set(id: bigint, ticks: number): void {
    const key = `${id}/${this.#draws.get(id) ?? 0}`;
    if (this.#planned.get(key) === ticks) return;
    this.#planned.set(key, ticks);
    this.#isUpToDate = false;
  }
}
