import { backoffMs } from "../../../base/async/backoff.ts";
import { sleepUnlessAborted } from "../../../base/async/clock.ts";
import { StoreError } from "../../proto/errors.ts";
import { type ResponseHeader, WatchRequest, WatchResponse } from "../../proto/gen/rpc.ts";
import type { ProxyDeps } from "../deps.ts";
import { PROXY_LIMITS } from "../proxy-limits.ts";
import type { Token } from "./login.ts";
import { isUnavailable, type MemberCall, unavailable } from "./member-call.ts";
import type { MemberConnection } from "./member-connection.ts";
import type { MemberPool } from "./member-pool.ts";
import { isStreamProgress, type Subscriber, WatchBroadcasts } from "./watch-broadcasts.ts";

export const WATCH_PATH = "/etcdserverpb.Watch/Watch";

/** The shared stream's view of a client's watch stream. */
export interface WatchClient {
  readonly requiresLeader: boolean;
  /** Forwards a progress response if it covers all of the client's watchers. Returns whether it did. */
  sendProgress(response: WatchResponse): boolean;
  /** Ends the client's stream with this error. */
  fail(error: unknown): void;
}

/** The upstream watch stream shared by all clients with the same token. It reconnects after a failover. */
export class SharedWatches {
  readonly broadcasts = new WatchBroadcasts(PROXY_LIMITS.createsInFlight);
  readonly clients = new Set<WatchClient>();
  readonly #token: Token;
  readonly #options: ProxyDeps & { readonly members: MemberPool };
  /** Clients waiting for a progress response, with the number of attempts so far. */
  readonly #awaitingProgress = new Map<WatchClient, number>();
  readonly #closing = new AbortController();
  #isRunning = false;
  #isConnected = false;
  #isProgressDue = false;
  #progressTimer: NodeJS.Timeout | undefined;
  #retryTimer: NodeJS.Timeout | undefined;
  #newest: ResponseHeader | undefined;
  #failures = 0;
  #failingSinceMs: number | undefined;
  #behindSinceMs: number | undefined;

  constructor(token: Token, options: ProxyDeps & { readonly members: MemberPool }) {
    this.#token = token;
    this.#options = options;
  }

  get isConnected(): boolean {
    return this.#isConnected;
  }

  /** The header with the highest revision seen. */
  get newest(): ResponseHeader | undefined {
    return this.#newest;
  }

  add(subscriber: Subscriber): void {
    this.broadcasts.add(subscriber);
    if (!this.#isRunning) void this.#run();
    // Keep idle watchers' revisions current, so they survive a failover after a compaction and can be coalesced.
    if (this.broadcasts.size > 1)
      this.#progressTimer ??= setInterval(
        () => this.#requestUpstreamProgress(),
        PROXY_LIMITS.progressEveryMs,
      ).unref();
  }

  requestProgress(client: WatchClient): void {
    this.#awaitingProgress.set(client, 0);
    if (this.#retryTimer === undefined) this.#retryProgress();
  }

  leave(client: WatchClient): void {
    this.clients.delete(client);
    this.#awaitingProgress.delete(client);
  }

  /** Idempotent. */
  close(): void {
    clearInterval(this.#progressTimer);
    clearTimeout(this.#retryTimer);
    this.#closing.abort();
  }

  async #run(): Promise<void> {
    const { members, clock, random } = this.#options;
    const { signal } = this.#closing;
    // With `hasleader`, a partitioned member ends the stream instead of going silent.
    const spec = { path: WATCH_PATH, login: this.#token, requiresLeader: true, followsFailover: true };
    this.#isRunning = true;
    while (!signal.aborted && this.broadcasts.size > 0) {
      try {
        await members.call(spec, { signal }, (call, connection) => this.#serve(call, connection));
      } catch (error) {
        if (!isUnavailable(error)) this.#failAll(error);
        else if (this.#isOutage())
          for (const client of this.clients)
            if (client.requiresLeader) client.fail(new StoreError("NoLeader"));
      }
      await sleepUnlessAborted(clock, backoffMs(this.#failures++, PROXY_LIMITS.reopen, random), { signal });
    }
    this.#isRunning = false;
    this.#failingSinceMs = undefined;
  }

  async #serve(call: MemberCall, connection: MemberConnection): Promise<void> {
    const send = (requestUnion: WatchRequest["requestUnion"]) =>
      call.send(WatchRequest.encode({ requestUnion }).finish());
    let isFirst = true;
    try {
      this.#isConnected = true;
      this.#isProgressDue = false;
      this.broadcasts.connect({
        create: (value) => send({ $case: "createRequest", value }),
        cancel: (watchId) => send({ $case: "cancelRequest", value: { watchId } }),
        requestProgress: () => send({ $case: "progressRequest", value: {} }),
      });
      for await (const bytes of call.responses()) {
        // Events may be queued for a slow client, so copy them to avoid pinning a whole socket chunk.
        const response = WatchResponse.decode(new Uint8Array(bytes));
        if (isFirst) this.#checkHistory(response.header, connection);
        isFirst = false;
        this.#accept(response);
      }
      throw unavailable("the member closed the watch stream");
    } finally {
      this.#isConnected = false;
      this.broadcasts.disconnect();
    }
  }

  /** Detects a revision rollback. A lagging member soon catches up, but only clients can handle a restored store. */
  #checkHistory(header: ResponseHeader | undefined, connection: MemberConnection): void {
    const newest = this.#newest;
    if (header !== undefined && newest !== undefined) {
      const isOther = header.clusterId !== newest.clusterId;
      if (isOther || header.revision < newest.revision) {
        const error = unavailable("the store no longer has the revisions that were being watched");
        const nowMs = this.#options.clock.monotonicMs();
        this.#behindSinceMs ??= nowMs;
        if (isOther || nowMs - this.#behindSinceMs >= PROXY_LIMITS.outageMs) this.#failAll(error);
        else
          this.#options.members.failOver(
            connection,
            "the member is behind the revision that watchers have already seen",
          );
        throw error;
      }
    }
    this.#failures = 0;
    this.#behindSinceMs = undefined;
    this.#failingSinceMs = undefined;
  }

  #accept(response: WatchResponse): void {
    const { header } = response;
    if (header !== undefined && header.revision >= (this.#newest?.revision ?? 0)) this.#newest = header;
    this.broadcasts.accept(response);
    if (!isStreamProgress(response)) return;
    this.#isProgressDue = false;
    for (const [client, attempts] of this.#awaitingProgress)
      if (attempts > 0 && client.sendProgress(response)) this.#awaitingProgress.delete(client);
  }

  #requestUpstreamProgress(): void {
    if (this.broadcasts.size === 0) return;
    if (this.#isProgressDue) this.broadcasts.restartFutureWatchers();
    this.#isProgressDue = true;
    this.broadcasts.requestProgress();
  }

  #retryProgress(): void {
    this.#retryTimer = undefined;
    for (const [client, attempts] of this.#awaitingProgress) {
      if (attempts < PROXY_LIMITS.progressTries) this.#awaitingProgress.set(client, attempts + 1);
      else this.#awaitingProgress.delete(client);
    }
    if (this.#awaitingProgress.size === 0) return;
    this.#requestUpstreamProgress();
    this.#retryTimer = setTimeout(() => this.#retryProgress(), PROXY_LIMITS.progressRetryMs);
  }

  /** Records a failure, and returns whether failures have lasted for `outageMs`. */
  #isOutage(): boolean {
    const nowMs = this.#options.clock.monotonicMs();
    this.#failingSinceMs ??= nowMs;
    return nowMs - this.#failingSinceMs >= PROXY_LIMITS.outageMs;
  }

  #failAll(error: unknown): void {
    for (const client of this.clients) client.fail(error);
  }
}
