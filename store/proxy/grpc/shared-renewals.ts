import type { Abortable } from "../../../base/async/abort.ts";
import { LeaseKeepAliveRequest } from "../../proto/gen/rpc.ts";
import type { ProxyDeps } from "../deps.ts";
import { PROXY_LIMITS } from "../proxy-limits.ts";
import type { Token } from "./login.ts";
import { isUnavailable, type MemberCall, unavailable } from "./member-call.ts";
import type { MemberPool } from "./member-pool.ts";

export const KEEP_ALIVE_PATH = "/etcdserverpb.Lease/LeaseKeepAlive";

interface Renewal {
  readonly id: bigint;
  readonly sinceMs: number;
  /** One per waiting client. */
  readonly signals: Set<AbortSignal>;
  readonly response: PromiseWithResolvers<Uint8Array>;
}

/** One upstream LeaseKeepAlive stream. */
interface RenewalStream {
  /** Undefined while opening. */
  call: MemberCall | undefined;
  /** In-flight renewals. The member responds in this order. */
  readonly sent: Renewal[];
  usedAtMs: number;
}

type Options = ProxyDeps & { readonly members: MemberPool; readonly onIdle: () => void };

/**
 * Multiplexes the renewals of one token onto one upstream stream, or several under load. It never renews on its own or
 * invents a response, so a lease still expires when its client dies.
 */
export class SharedRenewals {
  readonly #token: Token;
  readonly #options: Options;
  readonly #closing = new AbortController();
  readonly #timer: NodeJS.Timeout;
  /** Oldest first. */
  #waiting = new Set<Renewal>();
  /** Unsent renewals by lease ID, so that duplicates are coalesced. */
  readonly #joinable = new Map<bigint, Renewal>();
  readonly #streams = new Set<RenewalStream>();
  /** The last upstream failure. After one, no stream is opened until the next tick. */
  #lastError: unknown;
  #isPaused = false;
  #openedAtMs = Number.NEGATIVE_INFINITY;

  /** Calls `onIdle` after closing for lack of use. */
  constructor(token: Token, options: Options) {
    this.#token = token;
    this.#options = options;
    this.#timer = setInterval(() => this.#tick(), PROXY_LIMITS.renewalWaitMs).unref();
  }

  get streams(): number {
    return this.#streams.size;
  }

  /** Resolves with the member's marshalled response. Rejects with CallError. */
  renew(id: bigint, { signal }: Abortable): Promise<Uint8Array> {
    const renewal = this.#joinable.get(id) ?? {
      id,
      sinceMs: this.#options.clock.monotonicMs(),
      signals: new Set(),
      response: Promise.withResolvers(),
    };
    renewal.signals.add(signal);
    this.#joinable.set(id, renewal);
    this.#waiting.add(renewal);
    this.#sendWaiting();
    return renewal.response.promise;
  }

  /** Idempotent. */
  close(): void {
    clearInterval(this.#timer);
    this.#closing.abort();
    for (const renewal of this.#waiting) this.#giveUp(renewal);
  }

  /** Fills the oldest streams first, so that surplus ones go idle. */
  #sendWaiting(): void {
    const nowMs = this.#options.clock.monotonicMs();
    for (const renewal of this.#waiting) {
      if (renewal.signals.values().every(({ aborted }) => aborted)) {
        this.#giveUp(renewal);
        continue;
      }
      const stream = this.#streams
        .values()
        .find(({ call, sent }) => call && sent.length < PROXY_LIMITS.renewalsInFlight);
      if (stream === undefined) {
        this.#openIfNeeded(nowMs - Math.max(renewal.sinceMs, this.#openedAtMs));
        return;
      }
      this.#take(renewal);
      stream.sent.push(renewal);
      stream.usedAtMs = nowMs;
      stream.call?.send(LeaseKeepAliveRequest.encode({ ID: renewal.id }).finish());
    }
  }

  /** Doubles the number of streams whenever renewals have waited too long. */
  #openIfNeeded(waitedMs: number): void {
    const { renewalWaitMs, renewalStreams } = PROXY_LIMITS;
    const { size } = this.#streams;
    if (this.#isPaused || this.#closing.signal.aborted) return;
    if (size > 0 && (waitedMs < renewalWaitMs || this.#streams.values().some(({ call }) => !call))) return;
    this.#openedAtMs = this.#options.clock.monotonicMs();
    while (this.#streams.size < Math.min(renewalStreams, Math.max(1, 2 * size))) void this.#runStream();
  }

  async #runStream(): Promise<void> {
    const stream: RenewalStream = { call: undefined, sent: [], usedAtMs: this.#openedAtMs };
    const spec = { path: KEEP_ALIVE_PATH, login: this.#token, requiresLeader: true, followsFailover: true };
    this.#streams.add(stream);
    try {
      await this.#options.members.call(spec, { signal: this.#closing.signal }, async (call) => {
        stream.call = call;
        this.#sendWaiting();
        for await (const response of call.responses()) {
          this.#lastError = undefined;
          stream.sent.shift()?.response.resolve(new Uint8Array(response));
          this.#sendWaiting();
        }
        if (this.#streams.has(stream)) throw unavailable("the member closed the lease keepalive stream");
      });
    } catch (error) {
      this.#streams.delete(stream);
      // A member ends the stream at the first renewal that it rejects. The ones behind it are requeued.
      const refused = isUnavailable(error) ? undefined : stream.sent.shift();
      refused?.response.reject(error);
      this.#isPaused = refused === undefined;
      if (refused === undefined) this.#lastError = error;
      this.#waiting = new Set([...stream.sent, ...this.#waiting]);
      if (this.#closing.signal.aborted) this.close();
      else this.#sendWaiting();
    }
  }

  #tick(): void {
    const nowMs = this.#options.clock.monotonicMs();
    this.#isPaused = false;
    for (const renewal of this.#waiting)
      if (nowMs - renewal.sinceMs >= PROXY_LIMITS.outageMs) this.#giveUp(renewal);
    this.#sendWaiting();
    for (const stream of this.#streams) {
      if (stream.call === undefined || stream.sent.length > 0) continue;
      if (nowMs - stream.usedAtMs < PROXY_LIMITS.renewalIdleMs) continue;
      this.#streams.delete(stream);
      stream.call.endRequests();
    }
    if (this.#streams.size > 0 || this.#waiting.size > 0) return;
    clearInterval(this.#timer);
    this.#options.onIdle();
  }

  #take(renewal: Renewal): void {
    this.#waiting.delete(renewal);
    if (this.#joinable.get(renewal.id) === renewal) this.#joinable.delete(renewal.id);
  }

  #giveUp(renewal: Renewal): void {
    this.#take(renewal);
    renewal.response.reject(this.#lastError ?? unavailable("the lease keepalive timed out on all members"));
  }
}
