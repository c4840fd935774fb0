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
import { TransportTrouble } from "./failure.ts";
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
 * The one connection in use and, when it fails, the next endpoint's. The first endpoint is drawn at random, so that a
 * fleet spreads over the members; after that the client stays where it is for as long as it is served there.
 * An endpoint that is slow to connect gets the others as rivals, and the first that connects takes its place.
 */
export class Connections {
  readonly #options: ConnectionsOptions;
  #at: number;
  #current: Connection | undefined;
  #told: ConnectionState | undefined;
  /** Of this one it was told that it broke. */
  #broken: Connection | undefined;
  /** They are dialled beside the current one. */
  readonly #rivals = new Set<Connection>();
  /**
   * These have connected and then failed, since the last success. They get their turn, but are no rivals: a learner nearby would
   * win each time against a voter far away.
   */
  readonly #unhelpful = new Set<Endpoint>();
  readonly #closing = new AbortController();

  constructor(options: ConnectionsOptions) {
    this.#options = options;
    this.#at = Math.floor(options.random.next() * options.endpoints.length);
  }

  get endpointCount(): number {
    return this.#options.endpoints.length;
  }

  /** Aborted by {@link close}, with the error that says so: what stands open ends. */
  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  /** The connection to use now; the caller waits with {@link settled}. Throws when the client was closed. */
  current(): Connection {
    this.closing.throwIfAborted();
    if (this.#current === undefined || this.#current.closed) {
      const endpoint = this.#options.endpoints[this.#at % this.endpointCount] as Endpoint;
      this.#current = this.open(endpoint);
    }
    return this.#current;
  }

  /** Waits and throws as {@link Connection.settled} does. Resolves with `connection`, or with a rival that has taken its place. */
  async settled(connection: Connection, options: SettleOptions): Promise<Connection> {
    const timer = setTimeout(() => this.#dialRivals(connection), this.#options.limits.dialAloneMs);
    try {
      await connection.settled(options);
    } finally {
      clearTimeout(timer);
    }
    if (connection === this.#current) this.#closeRivals();
    return connection.closed && this.#current?.isConnected ? this.#current : connection;
  }

  /** A connection of its own to one endpoint; the caller closes it. */
  open(endpoint: Endpoint): Connection {
    return new Connection(endpoint, this.#options);
  }

  /** `connection` serves. */
  succeeded(connection: Connection): void {
    if (connection !== this.#current) return;
    this.#unhelpful.clear();
    const endpoint = connection.endpoint.text;
    if (this.#told?.kind === "connected" && this.#told.endpoint === endpoint) return;
    this.#tell({ kind: "connected", endpoint });
    this.#broken = undefined;
    connection.onBroken(() => {
      // A call or a watch that was under way tells why, and is heard of first.
      setImmediate(() => {
        if (connection !== this.#current) return;
        this.#broken = connection;
        this.#tell({ kind: "disconnected", endpoint, reason: "the connection broke", retryInMs: 0 });
      });
    });
  }

  /**
   * `connection` does not serve: it is closed, and the next endpoint is the current one. Where the only endpoint
   * `answered`, and has no leader say, the connection is kept.
   */
  failed(
    connection: Connection,
    failure: { readonly reason: string; readonly retryInMs: number; readonly answered: boolean },
  ): void {
    // Others that used the same connection have moved on already.
    if (connection !== this.#current) return;
    this.#closeRivals();
    if (connection.hasConnected) this.#unhelpful.add(connection.endpoint);
    else this.#unhelpful.delete(connection.endpoint);
    if (!failure.answered || this.endpointCount > 1) {
      this.#current = undefined;
      this.#at = (this.#at + 1) % this.endpointCount;
      if (failure.answered) connection.close();
      else connection.giveUp(failure.reason);
    }
    if (connection === this.#broken) return;
    const { reason, retryInMs } = failure;
    this.#tell({ kind: "disconnected", endpoint: connection.endpoint.text, reason, retryInMs });
  }

  /** Idempotent. */
  close(): void {
    const message = "Cannot use the store's client: it was closed";
    this.#closing.abort(new ClientError("Unreachable", message, { detail: "closed", retryable: false }));
    this.#current?.close();
    this.#current = undefined;
    this.#closeRivals();
  }

  #dialRivals(slow: Connection): void {
    if (slow !== this.#current || this.#rivals.size > 0) return;
    for (const endpoint of this.#options.endpoints) {
      if (endpoint !== slow.endpoint && !this.#unhelpful.has(endpoint)) void this.#race(slow, endpoint);
    }
  }

  async #race(slow: Connection, endpoint: Endpoint): Promise<void> {
    const rival = this.open(endpoint);
    this.#rivals.add(rival);
    try {
      // Closing the rival ends the wait.
      await rival.settled({
        timeoutMs: this.#options.limits.dialTimeoutMs,
        signal: new AbortController().signal,
      });
    } catch (error) {
      // The endpoint gives its reason when its turn comes.
      if (!(error instanceof TransportTrouble)) throw error;
    }
    this.#rivals.delete(rival);
    if (!rival.isConnected || slow.isConnected) return rival.close();
    this.#current = rival;
    this.#at = this.#options.endpoints.indexOf(endpoint);
    this.#closeRivals();
    // This wakes the calls that wait for it.
    slow.close();
  }

  #closeRivals(): void {
    for (const rival of this.#rivals) rival.close();
    this.#rivals.clear();
  }

  #tell(state: ConnectionState): void {
    const told = this.#told;
    const reason = state.kind === "disconnected" ? state.reason : "";
    const toldReason = told?.kind === "disconnected" ? told.reason : "";
    if (told?.kind === state.kind && told.endpoint === state.endpoint && toldReason === reason) return;
    this.#told = state;
    this.#options.onState(state);
  }
}
