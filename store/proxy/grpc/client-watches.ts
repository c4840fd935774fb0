import { untilAborted } from "../../../base/async/abort.ts";
import { STORE_ERRORS } from "../../proto/errors.ts";
import {
  ResponseHeader,
  type WatchCreateRequest,
  WatchCreateRequest_FilterType,
  WatchRequest,
  WatchResponse,
} from "../../proto/gen/rpc.ts";
import { type CallContext, decodeRequest } from "../../server/rpc/service.ts";
import { OutboundQueue } from "../../server/watch/outbound-queue.ts";
import { DUPLICATE_ID } from "../../server/watch/watch-response.ts";
import { PROXY_LIMITS } from "../proxy-limits.ts";
import { requiresLeader } from "./login.ts";
import { tooLarge, unavailable } from "./member-call.ts";
import type { SharedWatches, WatchClient } from "./shared-watches.ts";
import { type Broadcast, NO_WATCH_ID, revisionOf, type Subscriber } from "./watch-broadcasts.ts";

export interface ClientWatchOptions {
  readonly responseBytesMax: number;
  /** Called for events that were delivered from a shared upstream watcher. */
  readonly onEventsShared: (count: number) => void;
  /** Called when a watcher is paused because its client is slow. */
  readonly onSlow: () => void;
  /** Called when the stream ends. */
  readonly onClosed: () => void;
}

interface Watch extends Subscriber {
  /** Undefined until the create response is sent. */
  id: number | undefined;
}

const FROM_FIRST_KEY = Buffer.from([0]);
const FILTERS = [WatchCreateRequest_FilterType.NOPUT, WatchCreateRequest_FilterType.NODELETE];
/** Estimated memory overhead of a decoded response or event, excluding keys and values. */
const OBJECT_BYTES = 512;

/** One client's watch stream: its watch IDs and its outbound queue. */
export class ClientWatches implements WatchClient {
  readonly requiresLeader: boolean;
  readonly #shared: SharedWatches;
  readonly #options: ClientWatchOptions;
  readonly #queue: OutboundQueue;
  readonly #ended = new AbortController();
  readonly #watches = new Map<number, Watch>();
  /** Watches unsubscribed while the queue is full. They resume from the member's history, so we buffer nothing. */
  readonly #paused = new Set<Watch>();
  /** One create at a time, because clients match create responses by order. */
  #creating: { readonly watch: Watch; readonly done: () => void } | undefined;
  #nextId = 0;
  #sentRevision = 0;

  constructor(
    shared: SharedWatches,
    call: { readonly respond: (message: Uint8Array) => Promise<void>; readonly context: CallContext },
    options: ClientWatchOptions,
  ) {
    this.requiresLeader = requiresLeader(call.context);
    this.#shared = shared;
    this.#options = options;
    this.#queue = new OutboundQueue({
      respond: (message) => {
        const { responseBytesMax } = options;
        if (message.length <= responseBytesMax) return call.respond(message);
        this.fail(tooLarge("response", message.length, responseBytesMax));
        return Promise.resolve();
      },
      bytesMax: PROXY_LIMITS.clientQueueBytes,
      onDrain: () => this.#resume(),
    });
  }

  get size(): number {
    return this.#watches.size;
  }

  /** Ends only by throwing. As on a member, a client that half-closes keeps receiving events. */
  async serve(requests: AsyncIterable<Uint8Array>, { signal }: CallContext): Promise<void> {
    this.#shared.clients.add(this);
    if (signal.aborted) this.fail(signal.reason);
    signal.addEventListener("abort", () => this.fail(signal.reason));
    this.#read(requests).catch((error: unknown) => this.fail(error));
    await untilAborted(new Promise(() => undefined), this.#ended);
  }

  fail(error: unknown): void {
    if (this.#ended.signal.aborted) return;
    this.#ended.abort(error);
    this.#queue.discard();
    for (const watch of this.#watches.values()) this.#shared.broadcasts.remove(watch);
    if (this.#creating !== undefined) this.#shared.broadcasts.remove(this.#creating.watch);
    this.#creating?.done();
    this.#paused.clear();
    this.#shared.leave(this);
    this.#options.onClosed();
  }

  sendProgress(response: WatchResponse): boolean {
    if (this.#queue.isFull || this.#creating !== undefined || revisionOf(response) < this.#sentRevision)
      return false;
    for (const watch of this.#watches.values()) {
      // After a reconnect the client would resume from this revision, even for a watch that starts later.
      if (!this.#shared.broadcasts.isCovered(watch) || watch.next > revisionOf(response) + 1) return false;
    }
    if (this.#watches.size > 0) this.#send(response);
    return true;
  }

  async #read(requests: AsyncIterable<Uint8Array>): Promise<void> {
    for await (const bytes of requests) {
      // Stop reading from a client that doesn't read its responses.
      await this.#queue.waitForCapacity();
      if (this.#ended.signal.aborted) return;
      // Watch keys are long-lived, so copy them to avoid pinning a whole socket chunk.
      const request = decodeRequest(WatchRequest, new Uint8Array(bytes)).requestUnion;
      if (request?.$case === "createRequest") await this.#create(request.value);
      else if (request?.$case === "cancelRequest") this.#cancel(request.value.watchId);
      else if (request?.$case === "progressRequest" && this.#watches.size > 0)
        this.#shared.requestProgress(this);
    }
  }

  async #create(request: WatchCreateRequest): Promise<void> {
    const cancelReason = this.#refusalOf(request);
    if (cancelReason !== undefined)
      return this.#notify({ watchId: NO_WATCH_ID, created: true, canceled: true, cancelReason });
    const watch: Watch = {
      request: {
        ...request,
        key: request.key.length === 0 ? FROM_FIRST_KEY : request.key,
        filters: FILTERS.filter((filter) => request.filters.includes(filter)),
      },
      id: undefined,
      next: request.startRevision,
      broadcast: undefined,
      onCreated: (response) => this.#created(watch, response),
      onEvents: (pieces) => this.#sendEvents(watch, pieces),
      onProgress: (response) => {
        if (request.progressNotify && !this.#queue.isFull)
          this.#send({ ...response, watchId: watch.id ?? 0 });
      },
      onEnded: (response) => this.#watchEnded(watch, response),
    };
    await new Promise<void>((done) => {
      this.#creating = { watch, done };
      this.#shared.add(watch);
    });
  }

  #refusalOf({ key, rangeEnd, startRevision, watchId }: WatchCreateRequest): string | undefined {
    const { watchKeyBytes } = PROXY_LIMITS;
    if (startRevision < 0) return STORE_ERRORS.Compacted[1];
    if (key.length + rangeEnd.length > watchKeyBytes)
      return `logstore grpc-proxy: the keys of a watch are limited to ${watchKeyBytes} bytes`;
    return watchId !== 0 && this.#watches.has(watchId) ? DUPLICATE_ID : undefined;
  }

  #created(watch: Watch, response: WatchResponse): void {
    if (watch.id !== undefined) return;
    if (watch.request.watchId === 0) while (this.#watches.has(this.#nextId)) this.#nextId += 1;
    watch.id = watch.request.watchId || this.#nextId++;
    this.#watches.set(watch.id, watch);
    this.#finishCreate({ ...response, watchId: watch.id });
  }

  #finishCreate(response: WatchResponse): void {
    this.#send(response);
    this.#creating?.done();
    this.#creating = undefined;
  }

  #watchEnded({ id }: Watch, response: WatchResponse): void {
    if (id === undefined) this.#finishCreate(response);
    // The token may have expired. Failing the stream makes the client log in again and resume.
    else if (response.created) this.fail(unavailable(`cannot resume a watch: ${response.cancelReason}`));
    else {
      this.#watches.delete(id);
      this.#send({ ...response, watchId: id });
    }
  }

  #cancel(watchId: number): void {
    const watch = this.#watches.get(watchId);
    if (watch === undefined) return;
    this.#watches.delete(watchId);
    this.#paused.delete(watch);
    this.#shared.broadcasts.remove(watch);
    this.#notify({ watchId, canceled: true });
  }

  #sendEvents(watch: Watch, pieces: readonly WatchResponse[]): void {
    if (this.#queue.isFull) {
      this.#shared.broadcasts.remove(watch);
      this.#paused.add(watch);
      this.#options.onSlow();
      return;
    }
    const { next, id: watchId = 0 } = watch;
    for (const piece of pieces) {
      const isAllNew = (piece.events[0]?.kv?.modRevision ?? next) >= next;
      const events = isAllNew
        ? piece.events
        : piece.events.filter(({ kv }) => (kv?.modRevision ?? 0) >= next);
      if (events.length === 0 && piece.fragment) continue;
      this.#send({ ...piece, watchId, events }, piece);
      if (!isFirstOf(watch.broadcast, watch)) this.#options.onEventsShared(events.length);
    }
  }

  #resume(): void {
    for (const watch of this.#paused) this.#shared.add(watch);
    this.#paused.clear();
  }

  #notify(fields: Partial<WatchResponse>): void {
    // Clients expect a header, even before a member has sent one.
    const header = this.#shared.newest ?? ResponseHeader.fromPartial({});
    this.#send({ ...WatchResponse.fromPartial({}), header, ...fields });
  }

  /** `whole` is the member's full response, which stays in memory as long as any part of it is queued. */
  #send(response: WatchResponse, whole = response): void {
    this.#sentRevision = Math.max(this.#sentRevision, revisionOf(response));
    this.#queue.put({ bytes: bytesOf(whole), encode: () => [WatchResponse.encode(response).finish()] });
  }
}

function isFirstOf(broadcast: Broadcast | undefined, watch: Watch): boolean {
  return broadcast?.subscribers.values().next().value === watch;
}

function bytesOf({ events }: WatchResponse): number {
  let bytes = OBJECT_BYTES;
  for (const { kv, prevKv } of events)
    bytes += OBJECT_BYTES + 2 * (kv?.key.length ?? 0) + (kv?.value.length ?? 0) + (prevKv?.value.length ?? 0);
  return bytes;
}
