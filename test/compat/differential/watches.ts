import { AUTH_ERRORS, GRPC_CODE } from "../../../store/proto/errors.ts";
import type { WatchCreateRequest, WatchResponse } from "../../../store/proto/gen/rpc.ts";
import { type Calls, LARGE_VALUE_BYTES, type Tokens } from "./calls.ts";
import { assertSame, Difference, pathOfDifference } from "./difference.ts";
import { encodeRequest } from "./methods.ts";
import type { Caller } from "./operations.ts";
import type { Both } from "./stores.ts";
import { count } from "./tally.ts";
import { WatchStream } from "./watch-stream.ts";

/** Per stream. A new watch replaces the oldest. */
const WATCHES_MAX = 4;
/** etcd syncs its unsynced watchers every 100 ms. */
const CATCH_UP = { againAfterMs: 20 };
/** etcd drops a progress request while the stream's queue is full. */
const IN_STEP = { againAfterMs: 2_000 };
/** logstore reads history in batches of 500 changes or 1 MiB, counted over all keys. */
const LONG_HISTORY_REVISIONS = 100;
const UNKNOWN_ID = 99_999;

type WatchRequest = Partial<WatchCreateRequest>;

interface Watch {
  readonly request: WatchRequest;
  readonly isCompacted: boolean;
  /** Set until the first events are compared. `long`: it starts far back, or before a large value. */
  history: "short" | "long" | undefined;
}

interface Streams {
  readonly sides: Both<WatchStream>;
  readonly tokens: Tokens;
  readonly watches: Map<number, Watch>;
}

/** The watches of a round. Each caller has one stream to each store. */
export class Watches {
  readonly #calls: Calls;
  readonly #streams = new Map<Caller, Streams>();
  #isBehind = false;

  constructor(calls: Calls) {
    this.#calls = calls;
  }

  async create(as: Caller, request: WatchRequest): Promise<void> {
    const streams = await this.#streamsOf(as);
    if (streams.watches.size >= WATCHES_MAX) await this.cancel(as, 0);
    const { watchId, canceled, cancelReason } = await this.#same("Watch create", streams, (side) =>
      side.create(request),
    );
    if (canceled) {
      count(this.#calls.tally.errors, `watch: ${cancelReason}`);
      // A client whose token was invalidated opens a new stream.
      if (streams.tokens !== (await this.#calls.tokensOf(as))) await this.closeStream(as);
      return;
    }
    const { startRevision = 0 } = request;
    const hasHistory = startRevision > 0 && startRevision <= this.#calls.revision;
    const isCompacted = hasHistory && startRevision < this.#calls.compactRevision;
    const { revision, largeValueRevision } = this.#calls;
    const isLong = startRevision <= Math.max(largeValueRevision, revision - LONG_HISTORY_REVISIONS);
    const history = isLong ? "long" : "short";
    streams.watches.set(watchId, { request, history: hasHistory ? history : undefined, isCompacted });
    this.#isBehind ||= hasHistory;
    count(this.#calls.tally.seen, hasHistory ? "watch from the past" : "watch from now or later");
  }

  async cancel(as: Caller, nth: number): Promise<void> {
    const streams = await this.#streamsOf(as);
    const watchId = [...streams.watches.keys()][nth];
    if (watchId === undefined) {
      await this.#same("Watch cancel", streams, (side) =>
        side.expectNoResponse("cancelRequest", { watchId: UNKNOWN_ID }),
      );
      return;
    }
    await this.#compare(streams);
    if (streams.watches.has(watchId)) await this.#cancel(streams, watchId);
  }

  /** A store responds only if the stream has watches and all of them are synced to the current revision. */
  async progress(as: Caller): Promise<void> {
    const streams = await this.#streamsOf(as);
    await this.catchUp();
    if (streams.watches.size === 0 || this.#blockingProgress(streams).length > 0) {
      await this.#same("Watch progress", streams, (side) => side.expectNoResponse("progressRequest", {}));
      count(this.#calls.tally.seen, "request for progress without an answer");
    }
    await this.#compare(streams);
  }

  async closeStream(as: Caller): Promise<void> {
    const streams = this.#streams.get(as);
    if (streams === undefined) return;
    await this.#compare(streams);
    for (const side of streams.sides) side.close();
    this.#streams.delete(as);
  }

  async closeAll(): Promise<void> {
    for (const as of this.#streams.keys()) await this.closeStream(as);
  }

  /** Waits for all pending events and compares them. */
  async compareAll(): Promise<void> {
    for (const streams of this.#streams.values()) await this.#compare(streams);
  }

  /**
   * Waits until all watches from past revisions are synced, because an earlier write would make the responses depend on
   * timing. It polls with a newer watch on a separate stream, where late progress responses are harmless.
   */
  async catchUp(): Promise<void> {
    if (!this.#isBehind) return;
    this.#isBehind = false;
    const { revision } = this.#calls;
    const wait = async (side: WatchStream) => {
      await side.create({ key: Buffer.from("unused"), startRevision: revision });
      await side.progress(revision, CATCH_UP);
      side.close();
    };
    await Promise.all(this.#open(await this.#calls.tokensOf("root")).map(wait));
  }

  /**
   * Call after a permission change. Each watch that logstore has canceled is canceled in etcd too. etcd must agree that
   * the user cannot read the range, unless the change invalidated the user's token.
   */
  async syncRevokedWatches(options: { readonly invalidatesTokens: boolean }): Promise<void> {
    for (const { sides, tokens, watches } of this.#streams.values()) {
      if (watches.size === 0) continue;
      const [etcd, ours] = sides;
      await ours.create({ startRevision: -1 });
      for (const ended of ours.ended.splice(0)) {
        const { key, rangeEnd } = watches.get(ended.watchId)?.request ?? {};
        const read = encodeRequest("Range", { key: key?.length ? key : Buffer.from([0]), rangeEnd });
        const { code } = await this.#calls.stores.connections[0].call("Range", [read], tokens[0]);
        const isSignedOut =
          options.invalidatesTokens && ended.cancelReason.endsWith(AUTH_ERRORS.InvalidAuthToken[1]);
        if (code === GRPC_CODE.ok && !isSignedOut)
          throw new Difference("The end of a watch", [undefined, ended]);
        await etcd.cancel(ended.watchId);
        watches.delete(ended.watchId);
        this.#calls.note("lost right");
      }
    }
  }

  async #compare(streams: Streams): Promise<void> {
    const { sides, watches } = streams;
    const { revision, tally } = this.#calls;
    await this.catchUp();
    for (const [watchId, { isCompacted }] of this.#blockingProgress(streams)) {
      if (isCompacted) await Promise.all(sides.map((side) => side.until(() => side.deliveries.get(watchId))));
      await this.#cancel(streams, watchId);
    }
    if (watches.size > 0) {
      await this.#same("Watch progress", streams, (side) => side.progress(revision, IN_STEP));
      count(tally.seen, "answer to a request for progress");
    }
    const [etcd, ours] = sides;
    assertSame("The end of a watch", [etcd.ended, ours.ended]);
    for (const watchId of new Set([...etcd.deliveries.keys(), ...ours.deliveries.keys()])) {
      const both = [etcd.deliveries.get(watchId) ?? [], ours.deliveries.get(watchId) ?? []] as const;
      this.#compareDeliveries(both, watches.get(watchId)?.history);
    }
    for (const side of sides) side.deliveries.clear();
    for (const watch of watches.values()) watch.history = undefined;
  }

  #compareDeliveries(both: Both<WatchResponse[]>, history: Watch["history"]): void {
    const { seen } = this.#calls.tally;
    const eventsOf = (responses: WatchResponse[]) => responses.flatMap(({ events }) => events);
    const events = eventsOf(both[0]);
    const hasLargeValues = events.some(({ prevKv }) => (prevKv?.value.length ?? 0) > LARGE_VALUE_BYTES);
    if (
      (history === "long" || (history === "short" && hasLargeValues)) &&
      pathOfDifference(...both) !== undefined
    ) {
      assertSame("Watch history", [events, eventsOf(both[1])]);
      this.#calls.note("pieces");
    } else assertSame("Watch", both);
    for (const { type, prevKv } of events)
      count(
        seen,
        `${type === 0 ? "put" : "delete"} event${prevKv === undefined ? "" : " with the value before"}`,
      );
    for (const { fragment, compactRevision } of both[0]) {
      if (fragment) count(seen, "fragment");
      if (compactRevision !== 0) count(seen, "watch of a compacted revision");
    }
  }

  /** Watches that are compacted or start in the future. They have no events and block progress responses. */
  #blockingProgress({ watches }: Streams): [number, Watch][] {
    const { revision } = this.#calls;
    return [...watches].filter(
      ([, { request, isCompacted }]) => isCompacted || (request.startRevision ?? 0) > revision,
    );
  }

  async #cancel(streams: Streams, watchId: number): Promise<void> {
    await this.#same("Watch cancel", streams, (side) => side.cancel(watchId));
    streams.watches.delete(watchId);
    count(this.#calls.tally.seen, "cancelled watch");
  }

  async #same<T>(what: string, { sides }: Streams, act: (side: WatchStream) => Promise<T>): Promise<T> {
    const both = await Promise.all([act(sides[0]), act(sides[1])]);
    assertSame(what, both);
    return both[0];
  }

  async #streamsOf(as: Caller): Promise<Streams> {
    const known = this.#streams.get(as);
    if (known !== undefined) return known;
    const tokens = await this.#calls.tokensOf(as);
    const streams = { sides: this.#open(tokens), tokens, watches: new Map() };
    this.#streams.set(as, streams);
    return streams;
  }

  #open(tokens: Tokens): Both<WatchStream> {
    const [etcd, ours] = this.#calls.stores.connections;
    return [new WatchStream(etcd, tokens[0]), new WatchStream(ours, tokens[1])];
  }
}
