import { untilAborted } from "../../../base/async/abort.ts";
import { type Clock, sleepUnlessAborted } from "../../../base/async/clock.ts";
import type { Random } from "../../../base/random.ts";
import type { Change } from "../../mvcc/types.ts";
import { STORE_ERRORS } from "../../proto/errors.ts";
import { COMPLETE_WATCH_KEY } from "../../proto/extensions.ts";
import { type WatchCreateRequest, WatchCreateRequest_FilterType, WatchRequest } from "../../proto/gen/rpc.ts";
import type { Replica } from "../../replica/replica.ts";
import type { Watcher, WatchHub, WatchOutput, WatchSpec, WatchSubscriber } from "../../watch/types.ts";
import type { GuardedStream, WatchGuard, WatchOwner } from "../auth/watch-guard.ts";
import type { ResponseHeaders } from "../rpc/response-header.ts";
import { type CallContext, decodeRequest, type Handler, type ServiceTable } from "../rpc/service.ts";
import { OutboundQueue } from "./outbound-queue.ts";
import type { StepPump } from "./step-pump.ts";
import {
  DUPLICATE_ID,
  EMPTY_RANGE,
  encodeEvents,
  encodeWatchResponse,
  eventsBytes,
  splitIntoPieces,
  type WatchNotice,
} from "./watch-response.ts";

/** The watch ID of a response for the whole stream (etcd clientv3 InvalidWatchID). */
const NO_WATCH_ID = -1;
/** The queue size charged for a response without events. */
const NOTICE_BYTES = 64;
/** If watchers × changes in a revision exceeds this, responses aren't marked as complete. */
const COMPLETE_CHECKS_MAX = 1_024;
const FROM_FIRST_KEY = Buffer.from([0]);

export interface WatchServiceOptions {
  readonly replica: Replica;
  readonly hub: WatchHub;
  readonly guard: WatchGuard;
  readonly headers: ResponseHeaders;
  /** Catches up unsynced watchers. Kicked whenever there may be one. */
  readonly catchUp: StepPump;
  readonly clock: Clock;
  readonly random: Random;
  /** Interval of progress notifications for idle watchers that requested them. */
  readonly progressIntervalMs: number;
  /** Larger responses are split where possible. */
  readonly responseBytesMax: number;
  /** Bytes queued per stream for a slow client before its watchers are paused. */
  readonly streamBufferBytesMax: number;
  readonly onWatchOpened?: () => void;
}

/** The Watch service (etcd rpc.proto), which multiplexes any number of watchers on one stream. */
export function watchService(options: WatchServiceOptions): ServiceTable {
  return new Map<string, Handler>([
    [
      "/etcdserverpb.Watch/Watch",
      {
        kind: "stream",
        call: (requests, respond, context) => {
          options.onWatchOpened?.();
          return new WatchStream(options, respond, context).serve(requests, () => cancelled(context));
        },
      },
    ],
  ]);
}

/** Rejects when the call ends. As in etcd, a client that half-closes keeps receiving events (grpcurl does this). */
function cancelled(context: CallContext): Promise<never> {
  return untilAborted(Promise.withResolvers<never>().promise, context);
}

/** One Watch stream: its watchers and its outbound queue (etcd v3rpc/watch.go serverWatchStream). */
export class WatchStream implements EntryHost, GuardedStream {
  readonly #options: WatchServiceOptions;
  readonly #context: CallContext;
  readonly #queue: OutboundQueue;
  readonly #entries = new Map<number, WatchEntry>();
  /** Watches whose output was refused because the queue was full. */
  #refused: Set<WatchEntry> | undefined;
  #nextId = 0;
  /** Stops progress notifications. Undefined until a watcher requests them. */
  #progress: AbortController | undefined;

  constructor(
    options: WatchServiceOptions,
    respond: (message: Uint8Array) => Promise<void>,
    context: CallContext,
  ) {
    this.#options = options;
    this.#context = context;
    this.#queue = new OutboundQueue({
      respond,
      bytesMax: options.streamBufferBytesMax,
      onDrain: () => this.#resumeRefused(),
    });
  }

  /** Serves until the requests fail, or until both they and `linger` end. Then cancels all watchers. */
  serve(requests: AsyncIterable<Uint8Array>, linger?: () => Promise<void>): Promise<void> {
    this.#options.guard.add(this);
    const iterator = requests[Symbol.asyncIterator]();
    // `for await` would keep its frame, the last request and that request's buffer alive while the stream is idle.
    return new Promise((resolve) => {
      const fail = (error: unknown) => resolve(this.#end(iterator, () => Promise.reject(error)));
      const take = async (next: IteratorResult<Uint8Array>): Promise<void> => {
        if (next.done === true) return resolve(this.#end(iterator, linger));
        try {
          // Responses to requests are queued too, so stop reading from a client that doesn't read.
          await this.#queue.waitForCapacity();
          const preparing = this.#options.guard.prepare(this.#context);
          if (preparing !== undefined) await preparing;
          this.#handle(decodeRequest(WatchRequest, next.value));
          iterator.next().then(take, fail);
        } catch (error) {
          fail(error);
        }
      };
      iterator.next().then(take, fail);
    });
  }

  endWatches(reasonOf: (owner: WatchOwner | undefined) => string | undefined): void {
    for (const { watchId, owner, watcher } of this.#entries.values()) {
      const cancelReason = watcher === undefined ? undefined : reasonOf(owner);
      if (cancelReason !== undefined) this.#cancel(watchId, { cancelReason });
    }
  }

  async #end(iterator: AsyncIterator<Uint8Array>, linger: (() => Promise<void>) | undefined): Promise<void> {
    try {
      await linger?.();
      this.#cancelAll();
      await this.#queue.drained();
    } finally {
      this.#options.guard.delete(this);
      this.#progress?.abort();
      this.#cancelAll();
      this.#queue.discard();
      await iterator.return?.();
    }
  }

  #handle({ requestUnion: request }: WatchRequest): void {
    switch (request?.$case) {
      case "createRequest":
        this.#create(request.value);
        break;
      case "cancelRequest":
        this.#cancel(request.value.watchId);
        break;
      case "progressRequest":
        this.#handleProgressRequest();
        break;
      case undefined:
        // Ignore unknown request types, as etcd does.
        break;
      default:
        request satisfies never;
    }
  }

  #create(request: WatchCreateRequest): void {
    const { hub, catchUp, guard } = this.#options;
    const spec = specOf(request);
    const owner = request.startRevision < 0 ? STORE_ERRORS.Compacted[1] : guard.admit(this.#context, spec);
    const admitted = typeof owner === "string" ? owner : (this.#refusalOf(request, spec) ?? owner);
    if (typeof admitted === "string") {
      this.#notify({ watchId: NO_WATCH_ID, created: true, canceled: true, cancelReason: admitted });
      return;
    }
    const watchId = request.watchId === 0 ? this.#freeId() : request.watchId;
    const { fragment, progressNotify } = request;
    const entry = new WatchEntry(this, { watchId, fragment, progressNotify, owner: admitted });
    this.#entries.set(watchId, entry);
    this.#notify({ watchId, created: true, complete: this.#marksComplete });
    entry.watcher = hub.watch(spec, entry);
    catchUp.kick();
    if (progressNotify) this.#startProgress();
  }

  #refusalOf(request: WatchCreateRequest, spec: WatchSpec): string | undefined {
    const { key, rangeEnd } = spec;
    const isToTheEnd = rangeEnd.length === 1 && rangeEnd[0] === 0;
    if (rangeEnd.length > 0 && !isToTheEnd && Buffer.compare(key, rangeEnd) >= 0) return EMPTY_RANGE;
    return this.#entries.has(request.watchId) && request.watchId !== 0 ? DUPLICATE_ID : undefined;
  }

  #freeId(): number {
    while (this.#entries.has(this.#nextId)) this.#nextId += 1;
    return this.#nextId++;
  }

  #cancel(watchId: number, why?: { readonly cancelReason: string }): void {
    const entry = this.#entries.get(watchId);
    if (entry === undefined) return;
    this.#entries.delete(watchId);
    this.#refused?.delete(entry);
    entry.watcher?.cancel();
    this.#notify({ watchId, canceled: true, ...why });
  }

  offer(entry: WatchEntry, output: WatchOutput): boolean {
    const { watchId } = entry;
    if (this.#queue.isFull) {
      this.#refused ??= new Set();
      this.#refused.add(entry);
      return false;
    }
    switch (output.kind) {
      case "events":
        this.#queueEvents(watchId, entry, output);
        break;
      case "progress":
        this.#notify({ watchId, revision: output.revision });
        break;
      case "compacted":
        // As in etcd, the ID stays reserved until the client cancels it, and the header has revision 0.
        entry.watcher = undefined;
        this.#notify({ watchId, revision: 0, canceled: true, compactRevision: output.compactRevision });
        break;
      default:
        output satisfies never;
    }
    return true;
  }

  #queueEvents(
    watchId: number,
    entry: WatchEntry,
    { batches, through, changes }: Extract<WatchOutput, { kind: "events" }>,
  ): void {
    const { headers, responseBytesMax } = this.#options;
    const { fragment } = entry;
    const isComplete = changes !== undefined && this.#isCompleteWith(entry, changes);
    entry.quiet = false;
    this.#queue.put({
      bytes: batches.reduce((total, batch) => total + eventsBytes(batch.events), NOTICE_BYTES),
      encode: () =>
        encodeEvents(
          headers,
          { watchId, isComplete },
          splitIntoPieces(batches, { bytesMax: responseBytesMax, fragment, through }),
        ),
    });
  }

  get #marksComplete(): boolean {
    return this.#context.metadata.has(COMPLETE_WATCH_KEY);
  }

  #isCompleteWith(entry: WatchEntry, changes: readonly Change[]): boolean {
    if (!this.#marksComplete || this.#entries.size * changes.length > COMPLETE_CHECKS_MAX) return false;
    return this.#entries.values().every((one) => one === entry || one.watcher?.isUnaffectedBy(changes));
  }

  /** Queues a response without events. */
  #notify(notice: Omit<WatchNotice, "revision"> & { readonly revision?: number }): void {
    const { headers, replica } = this.#options;
    const { revision = replica.state.revision } = notice;
    this.#queue.put({
      bytes: NOTICE_BYTES,
      encode: () => [encodeWatchResponse(headers, { revision, ...notice })],
    });
  }

  /** Handles a progress request. As in etcd, responds only if all watchers on the stream are synced. */
  #handleProgressRequest(): void {
    if (this.#entries.size === 0) return;
    for (const { watcher } of this.#entries.values()) if (watcher?.synced !== true) return;
    this.#notify({ watchId: NO_WATCH_ID });
  }

  #startProgress(): void {
    if (this.#progress !== undefined) return;
    this.#progress = new AbortController();
    void this.#runProgress(this.#progress.signal);
  }

  async #runProgress(signal: AbortSignal): Promise<void> {
    const { clock, random, progressIntervalMs } = this.#options;
    // Add up to 10% jitter, so that streams opened together after a restart don't fire together.
    const intervalMs = progressIntervalMs * (1 + random.next() / 10);
    while (!signal.aborted) {
      await sleepUnlessAborted(clock, intervalMs, { signal });
      if (signal.aborted) return;
      for (const entry of this.#entries.values()) {
        if (entry.progressNotify && entry.quiet) entry.watcher?.notifyProgress();
        entry.quiet = true;
      }
    }
  }

  #resumeRefused(): void {
    const refused = this.#refused;
    if (refused === undefined) return;
    this.#refused = undefined;
    for (const { watcher } of refused) watcher?.resume();
    this.#options.catchUp.kick();
  }

  #cancelAll(): void {
    for (const { watcher } of this.#entries.values()) watcher?.cancel();
    this.#entries.clear();
    this.#refused = undefined;
  }
}

function specOf(request: WatchCreateRequest): WatchSpec {
  const { key, rangeEnd, startRevision, prevKv, filters } = request;
  return {
    // etcd treats an empty key as the smallest key.
    key: key.length === 0 ? FROM_FIRST_KEY : key,
    rangeEnd,
    startRevision,
    prevKv,
    noPut: filters.includes(WatchCreateRequest_FilterType.NOPUT),
    noDelete: filters.includes(WatchCreateRequest_FilterType.NODELETE),
  };
}

/** The stream that owns a watch. */
export interface EntryHost {
  offer(entry: WatchEntry, output: WatchOutput): boolean;
}

/** One watch on a stream. It implements WatchSubscriber itself, because a closure would add 100 bytes per idle watch. */
export class WatchEntry implements WatchSubscriber {
  readonly watchId: number;
  readonly fragment: boolean;
  readonly progressNotify: boolean;
  readonly owner: WatchOwner | undefined;
  /** Undefined after the watch was compacted. */
  watcher: Watcher | undefined;
  /** True if there were no events since the last progress tick. */
  quiet = true;
  readonly #host: EntryHost;

  constructor(host: EntryHost, watch: Pick<WatchEntry, "watchId" | "fragment" | "progressNotify" | "owner">) {
    this.#host = host;
    this.watchId = watch.watchId;
    this.fragment = watch.fragment;
    this.progressNotify = watch.progressNotify;
    this.owner = watch.owner;
  }

  offer(output: WatchOutput): boolean {
    return this.#host.offer(this, output);
  }
}
