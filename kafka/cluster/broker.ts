import { backoffMs } from "../../base/async/backoff.ts";
import { type HostPort, hostPortText } from "../../base/net/address.ts";
import type { KafkaConnection } from "../connection/connection.ts";
import type { Dialer } from "../connection/dial.ts";
import type { DeliveryError } from "../delivery-error.ts";
import { connectionError } from "../errors.ts";
import type { ClientDeps } from "../options.ts";
import type { ClusterPin } from "./cluster-pin.ts";

const RECONNECT_BACKOFF = { baseMs: 100, maxMs: 5_000 };
/** Minimum age of a connection that is replaced after an error. A renewed certificate or token may fix an ACL error. */
const RENEW_MS = 30_000;

export interface BrokerContext {
  readonly dialer: Dialer;
  readonly pin: ClusterPin;
  readonly deps: ClientDeps;
}

/** One broker address and its connection. A connection is handed out only after its cluster id has been checked. */
export class Broker {
  /** For error messages. */
  readonly name: string;
  /** Whether the broker is a bootstrap server from `sink.brokers`. */
  readonly isConfigured: boolean;
  /** When the broker last failed or returned unhelpful metadata. Brokers are tried in ascending order of this time. */
  deprioritizedAtMs = -1;
  readonly #address: HostPort;
  readonly #context: BrokerContext;
  readonly #closing = new AbortController();
  #connection: KafkaConnection | undefined;
  /** The client ID of the connection. Some services route by a zone in the ID, so a new ID needs a new connection. */
  #clientId = "";
  #dialing: Promise<KafkaConnection> | undefined;
  #failure: { readonly error: DeliveryError; readonly count: number; readonly retryAtMs: number } | undefined;

  constructor(
    address: HostPort,
    { isConfigured, ...context }: BrokerContext & { readonly isConfigured: boolean },
  ) {
    this.name = `Kafka broker ${hostPortText(address)}${isConfigured ? "" : " (advertised address)"}`;
    this.isConfigured = isConfigured;
    this.#address = address;
    this.#context = context;
  }

  get isConnected(): boolean {
    return this.#connection?.isOpen === true;
  }

  /** Aborted when the broker is closed. */
  get signal(): AbortSignal {
    return this.#closing.signal;
  }

  /** Use the result immediately. Rejects with DeliveryError; during the reconnect backoff, with the previous error. */
  async connection(): Promise<KafkaConnection> {
    const known = this.#connection;
    const hasCurrentId = this.#clientId === this.#context.dialer.clientId;
    if (known?.isOpen === true && hasCurrentId && this.#nowMs < known.renewAtMs) return known;
    this.#dialing ??= this.#dial().finally(() => {
      this.#dialing = undefined;
    });
    return await this.#dialing;
  }

  deprioritize(): void {
    this.deprioritizedAtMs = this.#nowMs;
  }

  /** Makes the next request reconnect and authenticate again, unless the connection is recent. */
  expireConnection(): void {
    if (this.#connection !== undefined && this.#nowMs - this.#connection.openedAtMs >= RENEW_MS)
      this.#connection.renewAtMs = 0;
  }

  /** Closes the connection after its pending responses arrive. A later request reconnects. */
  disconnect(): void {
    if (this.#connection?.isOpen !== true) return;
    this.#connection.renewAtMs = 0;
    void this.#connection.drain();
  }

  close(reason: Error): void {
    this.#connection?.close(reason);
    this.#closing.abort(reason);
  }

  get #nowMs(): number {
    return this.#context.deps.clock.monotonicMs();
  }

  async #dial(): Promise<KafkaConnection> {
    const { dialer, pin, deps } = this.#context;
    if (this.#failure !== undefined && this.#nowMs < this.#failure.retryAtMs) throw this.#failure.error;
    // Requests on the new connection must not overtake those on the old one.
    await this.#connection?.drain();
    this.#clientId = dialer.clientId;
    let dialed: Awaited<ReturnType<Dialer["dial"]>> | undefined;
    try {
      dialed = await dialer.dial(this.#address, this.#closing);
      await pin.check(dialed.clusterId, this);
      this.signal.throwIfAborted();
      this.#failure = undefined;
      this.#connection = dialed.connection;
      return dialed.connection;
    } catch (cause) {
      dialed?.connection.close(cause);
      const error = connectionError(`Cannot connect to ${this.name}`, cause, { mayBeWritten: false });
      const count = this.#failure?.count ?? 0;
      this.#failure = {
        error,
        count: count + 1,
        retryAtMs: this.#nowMs + backoffMs(count, RECONNECT_BACKOFF, deps.random),
      };
      throw error;
    }
  }
}
