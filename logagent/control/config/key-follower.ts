import { backoffMs } from "../../../base/async/backoff.ts";
import type { Clock } from "../../../base/async/clock.ts";
import { sleepUnlessAborted } from "../../../base/async/clock.ts";
import { InvariantError } from "../../../base/invariant.ts";
import type { Random } from "../../../base/random.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import type { WatchEvent, WatchedRange } from "../../../store/client/types.ts";

const RETRY = { baseMs: 250, maxMs: 10_000 } as const;

/** Why the keys are read. */
export interface News {
  readonly ranges: readonly WatchedRange[];
  /** None: the stream is new. */
  readonly events: readonly WatchEvent[];
  /** The stream has told of every change since the last read. So the keys at `revision` follow from that read and these events. */
  readonly complete?: { readonly revision: number; readonly events: readonly WatchEvent[] };
}

export interface KeyFollowerDeps {
  readonly store: Pick<StoreClient, "watch">;
  /** Asked for each stream. */
  readonly ranges: () => readonly [WatchedRange, ...WatchedRange[]];
  /** Reads the keys, and returns the store's revision at that read. */
  readonly read: (signal: AbortSignal, news: News) => Promise<number>;
  /** Whether an event is worth a read. Absent: each is. */
  readonly matters?: (event: WatchEvent) => boolean;
  /** It is tried again. */
  readonly onFailure: (error: unknown) => void;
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
  #isDirect = false;

  constructor(deps: KeyFollowerDeps) {
    this.#deps = deps;
  }

  /** The last try to watch or read has failed. */
  get isFailing(): boolean {
    return this.#isFailing;
  }

  /** It is known that no proxy keeps the present stream open. */
  get isDirect(): boolean {
    return this.#isDirect;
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
        onFailure(error);
        this.#isFailing ||= !signal.aborted;
      }
      // A stream that has served for a while says nothing about the next one.
      if (clock.monotonicMs() - beganAtMs > RETRY.maxMs && !this.#isFailing) attempt = 0;
      await sleepUnlessAborted(clock, backoffMs(attempt, RETRY, random), { signal });
    }
  }

  async #followStream(signal: AbortSignal): Promise<void> {
    const { store, read, matters = () => true } = this.#deps;
    const ranges = this.#deps.ranges();
    const [first, ...besides] = ranges;
    let readRevision = 0;
    // A deletion is told even if a read has seen its effect: it proves that the store has had the key.
    const isNews = (event: WatchEvent) =>
      (event.kv.modRevision > readRevision || event.type === "delete") && matters(event);
    /** The newest event of each key since the last read. */
    const unread = new Map<string, WatchEvent>();
    for await (const item of store.watch({ ...first, besides, resumes: false, signal })) {
      if (item.kind === "created") this.#isDirect = item.isDirect === true;
      const events = item.kind === "events" ? item.events : [];
      for (const event of events)
        if (event.kv.modRevision > readRevision) unread.set(event.kv.key.toString("latin1"), event);
      if (item.kind === "created" || events.some(isNews)) {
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
