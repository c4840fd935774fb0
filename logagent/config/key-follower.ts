import { backoffMs } from "../../base/backoff.ts";
import type { Clock } from "../../base/clock.ts";
import { sleepUnlessAborted } from "../../base/clock.ts";
import { errorMessage } from "../../base/errors.ts";
import { InvariantError } from "../../base/invariant.ts";
import type { Random } from "../../base/random.ts";
import type { StoreClient } from "../../store/client/client.ts";
import type { WatchEvent, WatchOptions } from "../../store/client/types.ts";

const RETRY = { baseMs: 250, maxMs: 10_000 } as const;

export interface KeyFollowerDeps {
  readonly store: Pick<StoreClient, "watch">;
  readonly range: Pick<WatchOptions, "key" | "prefix">;
  /** Reads the keys, and returns the store's revision at that read. */
  readonly read: (signal: AbortSignal) => Promise<number>;
  /** Takes the newest of a burst of later changes. Absent: the keys are read again. */
  readonly onEvent?: (event: WatchEvent, signal: AbortSignal) => Promise<void>;
  /** It is tried again. */
  readonly onFailure: (reason: string) => void;
  readonly clock: Clock;
  readonly random: Random;
}

/**
 * Follows keys in whichever store answers. No revision is carried from one stream to the next, because a store that was set up anew
 * has the same cluster id and may have any revision. Each stream is opened first, and then the keys are read.
 */
export class KeyFollower {
  readonly #deps: KeyFollowerDeps;
  #stream = new AbortController();
  #isFailing = false;

  constructor(deps: KeyFollowerDeps) {
    this.#deps = deps;
  }

  /** The last try to watch or read has failed. */
  get isFailing(): boolean {
    return this.#isFailing;
  }

  /** A proxy may keep a stream open while the store behind it is replaced. */
  startOver(): void {
    this.#stream.abort(new Error("the keys are read again"));
  }

  /** Resolves when the signal is aborted. */
  async run(stop: AbortSignal): Promise<void> {
    const { clock, random, onFailure } = this.#deps;
    for (let attempt = 0; !stop.aborted; attempt += 1) {
      const beganAtMs = clock.monotonicMs();
      this.#stream = new AbortController();
      const signal = AbortSignal.any([stop, this.#stream.signal]);
      try {
        await this.#followStream(signal);
      } catch (error) {
        if (error instanceof InvariantError) throw error;
        if (signal.aborted) continue;
        onFailure(errorMessage(error));
        this.#isFailing = true;
      }
      // A stream that has served for a while says nothing about the next one.
      if (clock.monotonicMs() - beganAtMs > RETRY.maxMs && !this.#isFailing) attempt = 0;
      await sleepUnlessAborted(clock, backoffMs(attempt, RETRY, random), { signal });
    }
  }

  async #followStream(signal: AbortSignal): Promise<void> {
    const { store, range, read, onEvent } = this.#deps;
    let readRevision = 0;
    for await (const item of store.watch({ ...range, resumes: false, signal })) {
      const event = item.kind === "events" && item.revision > readRevision ? item.events.at(-1) : undefined;
      if (event !== undefined && onEvent !== undefined) await onEvent(event, signal);
      else if (event !== undefined || item.kind === "created") readRevision = await read(signal);
      this.#isFailing = false;
    }
  }
}
