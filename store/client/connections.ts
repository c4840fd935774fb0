import type { Random } from "../../base/random.ts";
import { ClientError } from "./client-error.ts";
import {
  Connection,
  type MessageLimits,
  type SettleOptions,
  type TlsOptions,
  type TlsSource,
} from "./connection.ts";
import type { Endpoint } from "./endpoint.ts";
import { TransportError } from "./failure.ts";
import type { ClientLimits } from "./limits.ts";
import type { ConnectionState } from "./types.ts";

export interface ConnectionsOptions {
  readonly endpoints: readonly Endpoint[];
  readonly limits: ClientLimits;
  readonly messageLimits?: MessageLimits;
  readonly tls: TlsOptions | TlsSource;
  readonly random: Random;
  readonly onState: (state: ConnectionState) => void;
}

/**
 * Holds the active connection and fails over between endpoints. The first endpoint is random, which spreads a fleet
 * across the members, and the client stays there while it works. If an endpoint is slow to connect, the others race it
 * and the first to connect wins.
 */
export class Connections {
  readonly #options: ConnectionsOptions;
  #at: number;
  #current: Connection | undefined;
  #reported: ConnectionState | undefined;
  /** The connection whose loss has already been reported. */
  #broken: Connection | undefined;
  /** Connections that are racing the current one. */
  readonly #racers = new Set<Connection>();
  /**
   * Endpoints that connected but then failed, since the last success. They stay in the rotation but don't race: a
   * nearby learner would always beat a distant voter.
   */
  readonly #failedAfterConnect = new Set<Endpoint>();
  readonly #closing = new AbortController();

  constructor(options: ConnectionsOptions) {
    this.#options = options;
    this.#at = Math.floor(options.random.next() * options.endpoints.length);
  }

  get endpointCount(): number {
    return this.#options.endpoints.length;
  }

  /** Aborted by {@link close}, with a ClientError as the reason. */
  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  /** The active connection. Await {@link settled} before using it. Throws if the client is closed. */
  current(): Connection {
    this.closing.throwIfAborted();
    if (this.#current === undefined || this.#current.closed) {
      const endpoint = this.#options.endpoints[this.#at % this.endpointCount] as Endpoint;
      this.#current = this.open(endpoint);
    }
    return this.#current;
  }

  /** Like {@link Connection.settled}. Resolves with `connection`, or with the one that won the race against it. */
  async settled(connection: Connection, options: SettleOptions): Promise<Connection> {
    const timer = setTimeout(() => this.#startRace(connection), this.#options.limits.dialAloneMs);
    try {
      await connection.settled(options);
    } finally {
      clearTimeout(timer);
    }
    if (connection === this.#current) this.#closeRacers();
    return connection.closed && this.#current?.isConnected ? this.#current : connection;
  }

  /** A dedicated connection to one endpoint. The caller closes it. */
  open(endpoint: Endpoint): Connection {
    return new Connection(endpoint, this.#options);
  }

  /** Records a successful call on `connection`. */
  succeeded(connection: Connection): void {
    if (connection !== this.#current) return;
    this.#failedAfterConnect.clear();
    const endpoint = connection.endpoint.text;
    if (this.#reported?.kind === "connected" && this.#reported.endpoint === endpoint) return;
    this.#report({ kind: "connected", endpoint });
    this.#broken = undefined;
    connection.onBroken(() => {
      // Deferred, so that a call or watch in flight can report a more specific reason first.
      setImmediate(() => {
        if (connection !== this.#current) return;
        this.#broken = connection;
        this.#report({ kind: "disconnected", endpoint, reason: "the connection was lost", retryInMs: 0 });
      });
    });
  }

  /**
   * Closes `connection` and moves on to the next endpoint. If the only endpoint responded with an error, such as "no
   * leader", the connection is kept.
   */
  failed(
    connection: Connection,
    failure: { readonly reason: string; readonly retryInMs: number; readonly responded: boolean },
  ): void {
    // Another caller has already failed over.
    if (connection !== this.#current) return;
    this.#closeRacers();
    if (connection.hasConnected) this.#failedAfterConnect.add(connection.endpoint);
    else this.#failedAfterConnect.delete(connection.endpoint);
    if (!failure.responded || this.endpointCount > 1) {
      this.#current = undefined;
      this.#at = (this.#at + 1) % this.endpointCount;
      if (failure.responded) connection.close();
      else connection.giveUp(failure.reason);
    }
    if (connection === this.#broken) return;
    const { reason, retryInMs } = failure;
    this.#report({ kind: "disconnected", endpoint: connection.endpoint.text, reason, retryInMs });
  }

  /** Idempotent. */
  close(): void {
    const message = "Cannot use the store client: it is closed";
    this.#closing.abort(new ClientError("Unreachable", message, { detail: "closed", retryable: false }));
    this.#current?.close();
    this.#current = undefined;
    this.#closeRacers();
  }

  #startRace(slow: Connection): void {
    if (slow !== this.#current || this.#racers.size > 0) return;
    for (const endpoint of this.#options.endpoints) {
      if (endpoint !== slow.endpoint && !this.#failedAfterConnect.has(endpoint))
        void this.#race(slow, endpoint);
    }
  }

  async #race(slow: Connection, endpoint: Endpoint): Promise<void> {
    const racer = this.open(endpoint);
    this.#racers.add(racer);
    try {
      // Closing the connection ends the wait.
      await racer.settled({
        timeoutMs: this.#options.limits.dialTimeoutMs,
        signal: new AbortController().signal,
      });
    } catch (error) {
      // The error will be reported when this endpoint's turn comes.
      if (!(error instanceof TransportError)) throw error;
    }
    this.#racers.delete(racer);
    if (!racer.isConnected || slow.isConnected) return racer.close();
    this.#current = racer;
    this.#at = this.#options.endpoints.indexOf(endpoint);
    this.#closeRacers();
    // This wakes the calls that are waiting for it.
    slow.close();
  }

  #closeRacers(): void {
    for (const racer of this.#racers) racer.close();
    this.#racers.clear();
  }

  #report(state: ConnectionState): void {
    const reported = this.#reported;
    const reason = state.kind === "disconnected" ? state.reason : "";
    const reportedReason = reported?.kind === "disconnected" ? reported.reason : "";
    if (reported?.kind === state.kind && reported.endpoint === state.endpoint && reportedReason === reason)
      return;
    this.#reported = state;
    this.#options.onState(state);
  }
}
