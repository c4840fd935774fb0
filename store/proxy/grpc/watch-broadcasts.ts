import type { WatchCreateRequest, WatchResponse } from "../../proto/gen/rpc.ts";

/** One watcher of one client. */
export interface Subscriber {
  /** What it watches. The start, the id and `progressNotify` play no part here. */
  readonly request: WatchCreateRequest;
  /** It has had all that it wants of the revisions before this one. 0: it begins now, and the member says when that is. */
  next: number;
  /** Set by {@link WatchFeeds}. */
  feed: Feed | undefined;
  /** The member has checked its rights and made its watcher. This is told again after each new start. */
  onCreated(response: WatchResponse): void;
  /** Gets whole revisions. There is more than one response only for fragments. Some events may be older than `next`. */
  onEvents(pieces: readonly WatchResponse[]): void;
  onProgress(response: WatchResponse): void;
  /** The member has refused or ended the watcher. The subscriber is out already. */
  onEnded(response: WatchResponse): void;
}

/** One watcher at the member. No subscriber's `next` is below the feed's. */
export interface Feed {
  /** Equal for equal watches. */
  readonly kind: string;
  readonly request: WatchCreateRequest;
  readonly subscribers: Set<Subscriber>;
  next: number;
  /** Its watcher on the stream that stands. Undefined while that is not asked for. */
  watcher: Watcher | undefined;
}

interface Watcher {
  readonly id: number;
  readonly start: number;
  /** Undefined: nobody needs it any more. */
  feed: Feed | undefined;
  /** The revision at which the member made it, and the requests for progress until then. */
  created: { readonly revision: number; readonly asks: number } | undefined;
  /** It has no history left to read. */
  isCurrent: boolean;
  fragments: WatchResponse[];
}

export interface FeedsOutput {
  create(request: WatchCreateRequest): void;
  cancel(watchId: number): void;
  askProgress(): void;
}

/**
 * Joins the watches of one login on one stream. Pure.
 *
 * Each subscriber first gets a watcher of its own. So the member checks its rights and its revision, as if there were no proxy.
 * As soon as an equal watcher can give it all that is left, it moves there and its own is cancelled.
 */
export class WatchFeeds {
  readonly #createsMax: number;
  #output: FeedsOutput | undefined;
  readonly #waiting = new Set<Feed>();
  /** In the order of the requests, because a refusal has no id. */
  #unanswered: Watcher[] = [];
  readonly #watchers = new Map<number, Watcher>();
  /** By kind: the watcher that others move to. */
  readonly #shared = new Map<string, Watcher>();
  #lastId = 0;
  #asks = 0;
  /** The newest revision that the member of this stream has told of. */
  #revision = 0;

  /** `createsMax`: requests for watchers that may be without an answer. */
  constructor(createsMax: number) {
    this.#createsMax = createsMax;
  }

  /** The number of feeds. */
  get size(): number {
    return this.#waiting.size + this.#watchers.size;
  }

  add(subscriber: Subscriber): void {
    const { request, next } = subscriber;
    const subscribers = new Set([subscriber]);
    subscriber.feed = { kind: kindOf(request), request, subscribers, next, watcher: undefined };
    this.#waiting.add(subscriber.feed);
    this.#createWaiting();
  }

  /** Idempotent. */
  remove(subscriber: Subscriber): void {
    const { feed } = subscriber;
    subscriber.feed = undefined;
    if (feed?.subscribers.delete(subscriber) && feed.subscribers.size === 0) this.#release(feed);
  }

  /** Every feed goes on where it was, on a new stream. */
  connect(output: FeedsOutput): void {
    this.#output = output;
    this.#createWaiting();
  }

  /** The stream is gone. Half a revision is forgotten, because the next stream brings it whole. */
  disconnect(): void {
    this.#output = undefined;
    for (const { feed } of this.#watchers.values()) if (feed !== undefined) this.#restart(feed);
    this.#unanswered = [];
    this.#revision = 0;
  }

  askProgress(): void {
    this.#asks += 1;
    this.#output?.askProgress();
  }

  /** Whether an answer to the last request for progress speaks of this subscriber. */
  isCovered({ feed }: Subscriber): boolean {
    return (feed?.watcher?.created?.asks ?? this.#asks) < this.#asks;
  }

  /** etcd tells no progress on a stream while one watcher begins in the future. Such watchers begin again, in the present. */
  leaveTheFuture(): void {
    for (const { feed, created, start } of [...this.#watchers.values()]) {
      if (feed === undefined || created === undefined || start <= this.#revision) continue;
      feed.next = this.#revision;
      this.#restart(feed);
    }
    this.#createWaiting();
  }

  /** Takes the next response of the stream. */
  accept(response: WatchResponse): void {
    this.#revision = Math.max(this.#revision, revisionOf(response));
    if (response.created) this.#created(response);
    else if (isStreamProgress(response)) this.#allProgressed(revisionOf(response));
    else {
      const watcher = this.#watchers.get(response.watchId);
      if (watcher?.feed === undefined) return;
      if (response.canceled || response.compactRevision > 0) this.#ended(watcher.feed, response);
      else if (response.fragment) watcher.fragments.push(response);
      else this.#deliver(watcher, watcher.feed, response);
    }
  }

  #createWaiting(): void {
    for (const feed of this.#waiting) {
      if (this.#output === undefined || this.#unanswered.length >= this.#createsMax) return;
      const [id, start] = [++this.#lastId, feed.next];
      feed.watcher = { id, start, feed, created: undefined, isCurrent: false, fragments: [] };
      this.#waiting.delete(feed);
      this.#watchers.set(id, feed.watcher);
      this.#unanswered.push(feed.watcher);
      this.#output.create({ ...feed.request, watchId: id, startRevision: start, progressNotify: true });
    }
  }

  #created(response: WatchResponse): void {
    const watcher = this.#unanswered.shift();
    if (watcher === undefined) return;
    const { feed } = watcher;
    const revision = revisionOf(response);
    if (response.canceled) {
      if (feed !== undefined) this.#ended(feed, response);
    } else if (feed === undefined) this.#output?.cancel(watcher.id);
    else {
      watcher.created = { revision, asks: this.#asks };
      feed.next ||= revision + 1;
      watcher.isCurrent = feed.next > revision;
      for (const subscriber of feed.subscribers) {
        subscriber.next ||= feed.next;
        subscriber.onCreated(response);
      }
      this.#join(watcher);
    }
    this.#createWaiting();
  }

  #deliver(watcher: Watcher, feed: Feed, response: WatchResponse): void {
    const pieces = [...watcher.fragments.splice(0), response];
    const last = pieces.findLast(({ events }) => events.length > 0)?.events.at(-1);
    // The header of events may be ahead of them: etcd sends its newest revision while a watcher reads history.
    const revision = last?.kv?.modRevision ?? revisionOf(response);
    for (const subscriber of feed.subscribers) {
      if (last === undefined && revision + 1 >= subscriber.next) subscriber.onProgress(response);
      else if (last !== undefined && revision >= subscriber.next) subscriber.onEvents(pieces);
    }
    this.#advance(watcher, revision);
    this.#join(watcher);
  }

  #allProgressed(revision: number): void {
    // etcd may have worked this out before it made a watcher, and have sent it later. A newer revision rules that out.
    const covered = [...this.#watchers.values()].filter(
      ({ created, fragments }) =>
        created !== undefined && created.revision < revision && fragments.length === 0,
    );
    for (const watcher of covered) this.#advance(watcher, revision);
    for (const watcher of covered) this.#join(watcher);
  }

  #advance(watcher: Watcher, revision: number): void {
    const { feed, created } = watcher;
    if (feed === undefined || created === undefined) return;
    watcher.isCurrent ||= revision >= created.revision;
    feed.next = Math.max(feed.next, revision + 1);
    for (const subscriber of feed.subscribers) subscriber.next = Math.max(subscriber.next, feed.next);
  }

  /** Nobody moves to a watcher that is ahead, or that would make them wait while it reads history. */
  #join(watcher: Watcher): void {
    const { feed } = watcher;
    if (feed === undefined) return;
    const shared = this.#shared.get(feed.kind);
    const target = shared?.feed;
    if (target === feed) return;
    if (shared === undefined || target === undefined) this.#shared.set(feed.kind, watcher);
    else if (target.next === feed.next || (shared.isCurrent && target.next < feed.next)) {
      shared.isCurrent ||= watcher.isCurrent;
      for (const subscriber of feed.subscribers) {
        subscriber.feed = target;
        target.subscribers.add(subscriber);
      }
      this.#release(feed);
    } else if (watcher.isCurrent) {
      this.#shared.set(feed.kind, watcher);
      if (shared.isCurrent) this.#join(shared);
    }
  }

  #ended(feed: Feed, response: WatchResponse): void {
    this.#release(feed);
    for (const subscriber of [...feed.subscribers]) {
      // One that ended before may have taken its client's other watchers with it.
      if (subscriber.feed !== feed) continue;
      subscriber.feed = undefined;
      // The feed may have been further back than this subscriber.
      if (response.compactRevision > feed.next && subscriber.next >= response.compactRevision)
        this.add(subscriber);
      else subscriber.onEnded(response);
    }
  }

  #restart(feed: Feed): void {
    this.#release(feed);
    this.#waiting.add(feed);
  }

  /** Takes its watcher from a feed. One that the member has not made yet is cancelled when it has. */
  #release(feed: Feed): void {
    const { watcher } = feed;
    this.#waiting.delete(feed);
    if (watcher === undefined) return;
    feed.watcher = undefined;
    watcher.feed = undefined;
    this.#watchers.delete(watcher.id);
    if (this.#shared.get(feed.kind) === watcher) this.#shared.delete(feed.kind);
    if (watcher.created !== undefined) this.#output?.cancel(watcher.id);
  }
}

/** Stands for the whole stream in a response. */
export const NO_WATCH_ID = -1;

export function isStreamProgress({ watchId, created, canceled }: WatchResponse): boolean {
  return watchId === NO_WATCH_ID && !created && !canceled;
}

export function revisionOf({ header }: WatchResponse): number {
  return header?.revision ?? 0;
}

function kindOf({ key, rangeEnd, prevKv, fragment, filters }: WatchCreateRequest): string {
  return `${prevKv} ${fragment} ${filters} ${key.length} ${key.toString("latin1")}${rangeEnd.toString("latin1")}`;
}
