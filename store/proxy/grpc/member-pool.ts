import type { Socket } from "node:net";
import { type Abortable, untilAborted } from "../../../base/async/abort.ts";
import { errorMessage } from "../../../base/errors.ts";
import { LogRateLimiter } from "../../../base/log/rate-limiter.ts";
import type { Endpoint } from "../../client/endpoint.ts";
import type { ProxyDeps } from "../deps.ts";
import { PROXY_LIMITS } from "../proxy-limits.ts";
import { isUnavailable, type MemberCall, unavailable } from "./member-call.ts";
import { type CallSpec, type ConnectionOptions, MemberConnection } from "./member-connection.ts";

export interface MemberPoolOptions extends ProxyDeps, Omit<ConnectionOptions, "onUnhealthy" | "hasOthers"> {
  readonly endpoints: readonly Endpoint[];
  readonly dial: (endpoint: Endpoint, options: Abortable) => Promise<Socket>;
}

/** Manages the proxy's upstream connection. One member serves all calls until it is unhealthy, then the next does. */
export class MemberPool {
  endpoints: readonly Endpoint[];
  readonly #options: MemberPoolOptions;
  readonly #logLimits: LogRateLimiter;
  readonly #closing = new AbortController();
  /** Includes retired connections that are finishing their calls. */
  readonly #connections = new Set<MemberConnection>();
  #current: MemberConnection | undefined;
  #search: Promise<MemberConnection> | undefined;
  #searchedAtMs = Number.NEGATIVE_INFINITY;
  /** The index in `endpoints` where the next search starts. */
  #nextIndex: number;
  #lastAddress: string | undefined;

  constructor(options: MemberPoolOptions) {
    this.endpoints = options.endpoints;
    this.#options = options;
    this.#logLimits = new LogRateLimiter({ clock: options.clock, intervalMs: PROXY_LIMITS.logEveryMs });
    // Start at a random member, so that multiple proxies spread their load.
    this.#nextIndex = Math.floor(options.random.next() * options.endpoints.length);
  }

  /** Rejects with CallError UNAVAILABLE if no member responds. */
  async connection(): Promise<MemberConnection> {
    if (this.#current?.isUsable === false) this.failOver(this.#current, "the member closed the connection");
    if (this.#current !== undefined) return this.#current;
    this.#search ??= this.#find().finally(() => {
      this.#search = undefined;
    });
    return this.#search;
  }

  /** Runs one call, and cancels it when `use` settles or the signal aborts. */
  async call<Result>(
    spec: CallSpec,
    { signal }: Abortable,
    use: (call: MemberCall, connection: MemberConnection) => Promise<Result>,
  ): Promise<Result> {
    const connection = this.#current?.isUsable
      ? this.#current
      : await untilAborted(this.connection(), { signal });
    signal.throwIfAborted();
    const call = connection.open(spec);
    const cancel = () => call.cancel(signal.reason);
    signal.addEventListener("abort", cancel);
    try {
      return await use(call, connection);
    } catch (error) {
      // Only the health check triggers a failover, so a client can't force one.
      if (connection === this.#current && isUnavailable(error)) void connection.check();
      throw error;
    } finally {
      signal.removeEventListener("abort", cancel);
      call.cancel();
    }
  }

  /** Throws CallError, or the signal's reason. */
  unary(spec: CallSpec, request: Uint8Array, options: Abortable): Promise<Uint8Array> {
    return this.call(spec, options, (call) => call.exchange(request));
  }

  /** Fails over to the next member, if this is the current connection. */
  failOver(connection: MemberConnection, reason: string): void {
    if (connection !== this.#current) return;
    if (!this.#hasOthers(connection.endpoint) && connection.isUsable && !connection.isSilent) return;
    this.#current = undefined;
    this.#warn(connection.endpoint, reason);
    connection.retire();
  }

  /** Ends all calls. Idempotent. */
  close(): void {
    this.#closing.abort(unavailable("the proxy is stopping"));
    for (const connection of this.#connections) connection.destroy("the proxy is stopping");
  }

  /** Falls back to a leaderless member, which can still serve some calls, preferring the one used last. */
  async #find(): Promise<MemberConnection> {
    const { clock, logger } = this.#options;
    const pauseMs = this.#searchedAtMs + PROXY_LIMITS.searchPauseMs - clock.monotonicMs();
    if (pauseMs > 0) await clock.sleep(pauseMs, this.#closing);
    const { endpoints } = this;
    const first = this.#nextIndex % endpoints.length;
    let chosen: MemberConnection | undefined;
    let problem = "";
    let isHealthy = false;
    for (const endpoint of [...endpoints.slice(first), ...endpoints.slice(0, first)]) {
      const { connection, reason } = await this.#try(endpoint);
      isHealthy = reason === undefined;
      if (
        connection !== undefined &&
        (isHealthy || chosen === undefined || endpoint.address === this.#lastAddress)
      ) {
        chosen?.destroy("the proxy selected another member");
        chosen = connection;
      } else connection?.destroy("the proxy did not select this member");
      if (reason === undefined) break;
      problem = `${endpoint.text}: ${reason}`;
      this.#warn(endpoint, reason);
    }
    this.#searchedAtMs = clock.monotonicMs();
    if (chosen === undefined) throw unavailable(`no member is available (${problem})`);
    this.#nextIndex = endpoints.indexOf(chosen.endpoint) + 1;
    this.#current = chosen;
    const { address, text } = chosen.endpoint;
    if (isHealthy || address !== this.#lastAddress) logger.info({ endpoint: text }, "connected to member");
    this.#lastAddress = address;
    return chosen;
  }

  /** Returns the connection if the member responds, and a reason if it is unhealthy. */
  async #try(endpoint: Endpoint): Promise<{ connection?: MemberConnection; reason: string | undefined }> {
    const { signal } = this.#closing;
    try {
      const socket = await this.#options.dial(endpoint, { signal });
      const connection = new MemberConnection(endpoint, socket, {
        ...this.#options,
        onUnhealthy: this.#onUnhealthy,
        hasOthers: this.#hasOthers,
      });
      this.#connections.add(connection);
      socket.once("close", () => this.#connections.delete(connection));
      const reason = signal.aborted ? "the proxy is stopping" : await connection.check();
      if (!connection.isSilent) return { connection, reason };
      connection.destroy("the member is not responding");
      return { reason };
    } catch (error) {
      return { reason: errorMessage(error) };
    }
  }

  readonly #hasOthers = (one: Endpoint): boolean =>
    this.endpoints.some(({ address }) => address !== one.address);

  readonly #onUnhealthy = (connection: MemberConnection, reason: string): void =>
    this.failOver(connection, reason);

  #warn({ text, address }: Endpoint, reason: string): void {
    if (!this.#closing.signal.aborted && this.#logLimits.admit(address) !== undefined)
      this.#options.logger.warn({ endpoint: text, reason }, "member is unavailable");
  }
}
