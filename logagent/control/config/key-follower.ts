import { backoffMs } from "../../../base/async/backoff.ts";
import { type Clock, sleepUnlessAborted } from "../../../base/async/clock.ts";
import { InvariantError } from "../../../base/invariant.ts";
import type { Random } from "../../../base/random.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import type { WatchEvent, WatchedRange } from "../../../store/client/types.ts";

const RETRY = { baseMs: 250, maxMs: 10_000 } as const;

export interface ReadTrigger {
  readonly ranges: readonly WatchedRange[];
  /** Empty for the first read on a stream. */
  readonly events: readonly WatchEvent[];
  /** Every change since the last read. Applying these events to that read gives the keys at `revision`. */
  readonly complete?: { readonly revision: number; readonly events: readonly WatchEvent[] };
}

export interface KeyFollowerDeps {
  readonly store: Pick<StoreClient, "watch">;
  /** Called for each new stream. */
  readonly ranges: () => readonly [WatchedRange, ...WatchedRange[]];
  /** Reads the keys, and returns the store's revision at that read. */
  readonly read: (signal: AbortSignal, trigger: ReadTrigger) => Promise<number>;
  /** Whether an event needs a read. By default all do. */
  readonly matters?: (event: WatchEvent) => boolean;
  /** The follower retries afterwards. */
  readonly onFailure: (error: unknown) => void;
  readonly clock: Clock;
  readonly random: Random;
}

/**
 * Follows keys by opening a watch and then reading. A new stream never resumes from an earlier revision, because a
 * rebuilt store has the same cluster id and may be at any revision.
 */
export class KeyFollower {
  readonly #deps: KeyFollowerDeps;
  #stream = new AbortController();
  #isFailing = false;
  #isDirect = false;

  constructor(deps: KeyFollowerDeps) {
    this.#deps = deps;
  }

  /** The last attempt to watch or read failed. */
  get isFailing(): boolean {
    return this.#isFailing;
  }

  /** The current stream is known not to go through a proxy. */
  get isDirect(): boolean {
    return this.#isDirect;
  }

  /** Reopens the stream and reads again. A proxy may keep a stream open while the store behind it is replaced. */
  resync(): void {
    this.#stream.abort(new Error("rereading the keys"));
  }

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
        onFailure(error);
        this.#isFailing ||= !signal.aborted;
      }
      // Reset the backoff after a stream that was healthy for a while.
      if (clock.monotonicMs() - beganAtMs > RETRY.maxMs && !this.#isFailing) attempt = 0;
      await sleepUnlessAborted(clock, backoffMs(attempt, RETRY, random), { signal });
    }
  }

  async #followStream(signal: AbortSignal): Promise<void> {
    const { store, read, matters = () => true } = this.#deps;
    const ranges = this.#deps.ranges();
    const [first, ...extraRanges] = ranges;
    let readRevision = 0;
    // Report a deletion even if a read already saw its effect: it proves that the store once had the key.
    const needsRead = (event: WatchEvent) =>
      (event.kv.modRevision > readRevision || event.type === "delete") && matters(event);
    /** The newest event of each key since the last read. */
    const unread = new Map<string, WatchEvent>();
    for await (const item of store.watch({ ...first, extraRanges, resumes: false, signal })) {
      if (item.kind === "created") this.#isDirect = item.isDirect === true;
      const events = item.kind === "events" ? item.events : [];
      for (const event of events)
        if (event.kv.modRevision > readRevision) unread.set(event.kv.key.toString("latin1"), event);
      if (item.kind === "created" || events.some(needsRead)) {
        const isComplete = item.kind === "events" && item.isComplete && item.revision > readRevision;
        const complete = isComplete && {
          complete: { revision: item.revision, events: [...unread.values()] },
        };
        readRevision = await read(signal, { ranges, events, ...complete });
        unread.clear();
      }
      signal.throwIfAborted();
      this.#isFailing = false;
    }
  }
}
