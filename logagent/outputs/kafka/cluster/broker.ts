import { backoffMs } from "../../../../base/async/backoff.ts";
import type { HostPort } from "../../../../base/net/address.ts";
import { hostPortText } from "../../../../base/net/address.ts";
import type { DeliveryError } from "../../destination.ts";
import type { SinkDeps } from "../../options.ts";
import type { KafkaConnection } from "../connection/connection.ts";
import type { Dialer } from "../connection/dial.ts";
import { connectionError } from "../kafka-errors.ts";
import type { ClusterPin } from "./cluster-pin.ts";

const REDIAL = { baseMs: 100, maxMs: 5_000 };
/** While a broker refuses, its connection is replaced this often. A renewed certificate or token may have the missing right. */
const RENEW_MS = 30_000;

export interface BrokerParts {
  readonly dialer: Dialer;
  readonly pin: ClusterPin;
  readonly deps: SinkDeps;
}

/** One address, and the connection to it. A connection is handed out only when it is known to lead to our cluster. */
export class Broker {
  /** For messages. */
  readonly name: string;
  /** It is one of `sink.brokers`. */
  readonly isConfigured: boolean;
  /** When it last failed, or gave metadata that did not help. Other brokers are asked first. */
  doubtedAtMs = -1;
  readonly #address: HostPort;
  readonly #parts: BrokerParts;
  readonly #closing = new AbortController();
  #connection: KafkaConnection | undefined;
  #dialing: Promise<KafkaConnection> | undefined;
  #failure: { readonly error: DeliveryError; readonly count: number; readonly retryAtMs: number } | undefined;

  constructor(
    address: HostPort,
    { isConfigured, ...parts }: BrokerParts & { readonly isConfigured: boolean },
  ) {
    this.name = `Kafka broker ${hostPortText(address)}${isConfigured ? "" : " (an address that the brokers advertise)"}`;
    this.isConfigured = isConfigured;
    this.#address = address;
    this.#parts = parts;
  }

  get isConnected(): boolean {
    return this.#connection?.isOpen === true;
  }

  /** It is aborted when the broker is closed. */
  get signal(): AbortSignal {
    return this.#closing.signal;
  }

  /** Use it at once. Rejects with DeliveryError. Right after a failed attempt it rejects at once, with the same error. */
  async connection(): Promise<KafkaConnection> {
    const known = this.#connection;
    if (known?.isOpen === true && this.#nowMs < known.renewAtMs) return known;
    this.#dialing ??= this.#dial().finally(() => {
      this.#dialing = undefined;
    });
    return await this.#dialing;
  }

  doubt(): void {
    this.doubtedAtMs = this.#nowMs;
  }

  /** The next request gets a new connection and a new login, unless these are new already. */
  renew(): void {
    if (this.#connection !== undefined && this.#nowMs - this.#connection.openedAtMs >= RENEW_MS)
      this.#connection.renewAtMs = 0;
  }

  /** Closes the connection when it has its answers. A later request makes a new one. */
  hangUp(): void {
    if (this.#connection?.isOpen !== true) return;
    this.#connection.renewAtMs = 0;
    void this.#connection.drain();
  }

  close(reason: Error): void {
    this.#connection?.close(reason);
    this.#closing.abort(reason);
  }

  get #nowMs(): number {
    return this.#parts.deps.clock.monotonicMs();
  }

  async #dial(): Promise<KafkaConnection> {
    const { dialer, pin, deps } = this.#parts;
    if (this.#failure !== undefined && this.#nowMs < this.#failure.retryAtMs) throw this.#failure.error;
    // Requests on the new connection must not overtake those on the old one.
    await this.#connection?.drain();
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
        retryAtMs: this.#nowMs + backoffMs(count, REDIAL, deps.random),
      };
      throw error;
    }
  }
}
