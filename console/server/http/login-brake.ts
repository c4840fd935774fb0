import { doubledMs } from "../../../base/async/backoff.ts";
import type { Clock } from "../../../base/async/clock.ts";
import { ApiError } from "./api-error.ts";

/** Wrong tries that cost no wait: for one name from one address, for all names from one address, and for one name from anywhere. */
export const FREE_TRIES = { name: 5, address: 30, anywhere: 20 };
const WAIT = { baseMs: 1_000, maxMs: 60_000 };
/** It is short, because the guesses of others make the real person wait too. */
export const WAIT_ANYWHERE = { baseMs: 1_000, maxMs: 5_000 };
export const FORGET_AFTER_MS = 15 * 60_000;
/** Of counts, and of places where people have logged in. Above it, the oldest is forgotten. */
export const REMEMBERED_MAX = 10_000;
/** Each one holds a connection to the store. */
const AT_ONCE_MAX = 32;

interface Attempt {
  readonly address: string;
  /** Empty for the console's secret, which nobody can guess. */
  readonly name: string;
  /** Aborted when the person has gone. */
  readonly signal?: AbortSignal;
}

interface Counter {
  readonly key: string;
  readonly free: number;
  readonly wait: typeof WAIT;
}

/**
 * Slows down the guessing of passwords. The store sees only the console's address, and etcd slows nobody down. A try counts as
 * wrong from its start, so many connections get no more guesses than one. A program on this machine can claim any address, so a
 * name is also counted alone. That count spares an address from which the name has logged in before.
 */
export class LoginBrake {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #counts = new Map<string, { readonly tries: number; readonly lastMs: number }>();
  readonly #provenPlaces = new Map<string, true>();
  #atOnce = 0;

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  /** Resolves with what `check` gives; undefined is a wrong try. Throws Refusal, and what `check` throws. */
  async try<Result>(
    { address, name, signal }: Attempt,
    check: () => Promise<Result | undefined>,
  ): Promise<Result | undefined> {
    const place = JSON.stringify({ address, name });
    const counters: Counter[] = [
      { key: place, free: FREE_TRIES.name, wait: WAIT },
      { key: JSON.stringify({ address }), free: FREE_TRIES.address, wait: WAIT },
    ];
    if (name !== "" && !this.#provenPlaces.has(place))
      counters.push({ key: JSON.stringify({ name }), free: FREE_TRIES.anywhere, wait: WAIT_ANYWHERE });
    this.#count(counters);
    this.#atOnce += 1;
    try {
      const result = await check();
      if (result === undefined) return undefined;
      this.#takeBack(counters);
      this.#counts.delete(place);
      remember(this.#provenPlaces, place, true);
      return result;
    } catch (error) {
      // A try that was given up stays wrong: its time may have told that the password was.
      if (!signal?.aborted) this.#takeBack(counters);
      throw error;
    } finally {
      this.#atOnce -= 1;
    }
  }

  /** Throws Refusal. A refused try leaves no trace, so it cannot push other counts out. */
  #count(counters: readonly Counter[]): void {
    const nowMs = this.#clock.monotonicMs();
    const counted = counters.map(({ key, free, wait }) => {
      const known = this.#counts.get(key);
      if (known === undefined || nowMs - known.lastMs >= FORGET_AFTER_MS) return { key, tries: 0, dueMs: 0 };
      const { tries, lastMs } = known;
      return { key, tries, dueMs: tries < free ? 0 : lastMs + doubledMs(tries - free, wait) };
    });
    const seconds = Math.ceil((Math.max(...counted.map(({ dueMs }) => dueMs)) - nowMs) / 1_000);
    if (seconds > 0)
      throw new ApiError("busy", `There were too many wrong tries. Try again in ${seconds} s.`);
    if (this.#atOnce >= AT_ONCE_MAX) throw new ApiError("busy", "Too many people log in at once. Try again.");
    for (const { key, tries } of counted) remember(this.#counts, key, { tries: tries + 1, lastMs: nowMs });
  }

  #takeBack(counters: readonly Counter[]): void {
    for (const { key } of counters) {
      const count = this.#counts.get(key);
      if (count !== undefined && count.tries > 1) this.#counts.set(key, { ...count, tries: count.tries - 1 });
      else this.#counts.delete(key);
    }
  }
}

function remember<Value>(map: Map<string, Value>, key: string, value: Value): void {
  map.delete(key);
  const [oldest = ""] = map.keys();
  if (map.size >= REMEMBERED_MAX) map.delete(oldest);
  map.set(key, value);
}
