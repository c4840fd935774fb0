import { doubledMs } from "../../../base/backoff.ts";
import type { Clock } from "../../../base/clock.ts";
import { Refusal } from "./refusal.ts";

/** Wrong tries from one address that cost no wait: for one name, and for all names together. */
export const FREE_TRIES = { name: 5, address: 30 };
export const WAIT = { baseMs: 1_000, maxMs: 60_000 };
export const FORGET_AFTER_MS = 15 * 60_000;
/** Above it, the source that has been quiet longest is forgotten. */
const SOURCES_MAX = 10_000;
/** Each one holds a connection to the store. */
const AT_ONCE_MAX = 32;

/**
 * Slows down the guessing of passwords. The store sees only the console's address, and etcd slows nobody down. A try counts as
 * wrong from its start, so many connections get no more guesses than one.
 */
export class LoginBrake {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #sources = new Map<string, { tries: number; lastMs: number }>();
  #atOnce = 0;

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  /** Resolves with what `check` gives; undefined is a wrong try. Throws Refusal, and what `check` throws. */
  async try<Result>(
    { address, name }: { readonly address: string; readonly name: string },
    check: () => Promise<Result | undefined>,
  ): Promise<Result | undefined> {
    const nowMs = this.#clock.monotonicMs();
    const [ofName, ofAddress] = [this.#source(`${address} ${name}`, nowMs), this.#source(address, nowMs)];
    const waitMs = Math.max(dueMs(ofName, FREE_TRIES.name), dueMs(ofAddress, FREE_TRIES.address)) - nowMs;
    if (waitMs > 0)
      throw new Refusal(
        "busy",
        `There were too many wrong tries. Try again in ${Math.ceil(waitMs / 1_000)} s.`,
      );
    if (this.#atOnce >= AT_ONCE_MAX) throw new Refusal("busy", "Too many people log in at once. Try again.");
    for (const source of [ofName, ofAddress])
      Object.assign(source, { tries: source.tries + 1, lastMs: nowMs });
    this.#atOnce += 1;
    let isWrong = false;
    try {
      const result = await check();
      isWrong = result === undefined;
      if (!isWrong) ofName.tries = 0;
      return result;
    } finally {
      this.#atOnce -= 1;
      if (!isWrong) for (const source of [ofName, ofAddress]) source.tries = Math.max(0, source.tries - 1);
    }
  }

  #source(key: string, nowMs: number) {
    const known = this.#sources.get(key);
    const source = known && nowMs - known.lastMs < FORGET_AFTER_MS ? known : { tries: 0, lastMs: nowMs };
    this.#sources.delete(key);
    const [oldest = ""] = this.#sources.keys();
    if (this.#sources.size >= SOURCES_MAX) this.#sources.delete(oldest);
    this.#sources.set(key, source);
    return source;
  }
}

function dueMs({ tries, lastMs }: { readonly tries: number; readonly lastMs: number }, free: number): number {
  return tries < free ? 0 : lastMs + doubledMs(tries - free, WAIT);
}
