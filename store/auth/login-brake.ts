import { ByteSemaphore } from "../../base/async/byte-semaphore.ts";
import { type Clock, sleepUnlessAborted } from "../../base/async/clock.ts";
import { StoreError } from "../proto/errors.ts";

/** The first wrong password takes so long, whether its user exists or not. Each further one takes twice as long. */
export const FAILURE_MS_MIN = 250;
/** It stays below the two seconds that etcdctl waits for a login, so a person still learns what is wrong. */
export const FAILURE_MS_MAX = 1_000;
/** Tries that may wait in the line of a source whose last password was wrong. */
export const TRIES_BEHIND_FAILURE_MAX = 8;
/** Tries of all sources that wait or are checked. */
export const TRIES_MAX = 20_000;
/** Sources whose failures are remembered. Above it, the one that failed longest ago is forgotten. */
export const SOURCES_MAX = 10_000;

/**
 * Slows down the guessing of passwords. The tries of one source go one after the other, and a wrong one holds up the line.
 * It does so also when its client has left, so neither many connections nor short deadlines get more guesses.
 */
export class LoginBrake {
  readonly #clock: Clock;
  readonly #stopping: { readonly signal: AbortSignal };
  /** Of the sources that have a try under way. */
  readonly #lines = new Map<string, ByteSemaphore>();
  /** Wrong passwords since the last right one, by source. */
  readonly #failures = new Map<string, number>();
  #tries = 0;

  /** The signal ends all delays. */
  constructor({ clock, signal }: { readonly clock: Clock; readonly signal: AbortSignal }) {
    this.#clock = clock;
    this.#stopping = { signal };
  }

  /** Resolves with what `check` says. Throws StoreError TooManyRequests, the signal's reason, and what `check` throws. */
  async try(
    source: string,
    check: () => Promise<boolean>,
    options: { readonly signal: AbortSignal },
  ): Promise<boolean> {
    const line = this.#lines.get(source) ?? new ByteSemaphore(1);
    const isLineFull = this.#failures.has(source) && line.waiting >= TRIES_BEHIND_FAILURE_MAX;
    if (isLineFull || this.#tries >= TRIES_MAX) throw new StoreError("TooManyRequests");
    this.#lines.set(source, line);
    this.#tries += 1;
    try {
      await line.acquire(1, options);
      return await this.#check(source, check).finally(() => line.release(1));
    } finally {
      this.#tries -= 1;
      if (line.heldBytes === 0 && this.#lines.get(source) === line) this.#lines.delete(source);
    }
  }

  /** A check that was given up counts as wrong: a client could tell from its time that the password was. */
  async #check(source: string, check: () => Promise<boolean>): Promise<boolean> {
    const startMs = this.#clock.monotonicMs();
    let isRight = false;
    try {
      isRight = await check();
      return isRight;
    } finally {
      if (isRight) this.#failures.delete(source);
      else await this.#holdUp(source, startMs);
    }
  }

  #holdUp(source: string, startMs: number): Promise<void> {
    const failures = this.#failures.get(source) ?? 0;
    this.#failures.delete(source);
    const [oldest] = this.#failures.keys();
    if (oldest !== undefined && this.#failures.size >= SOURCES_MAX) this.#failures.delete(oldest);
    this.#failures.set(source, failures + 1);
    const endMs = startMs + Math.min(FAILURE_MS_MIN * 2 ** failures, FAILURE_MS_MAX);
    return sleepUnlessAborted(this.#clock, Math.max(0, endMs - this.#clock.monotonicMs()), this.#stopping);
  }
}
