import { hostPortText } from "../../../../base/net/address.ts";
import type { Broker } from "../../../../kafka/cluster/broker.ts";
import type { Cluster } from "../../../../kafka/cluster/cluster.ts";
import type { BrokerCall } from "../../../../kafka/cluster/hedged-request.ts";
import type { KafkaConnection } from "../../../../kafka/connection/connection.ts";
import { DeliveryError } from "../../../../kafka/delivery-error.ts";
import { CODES } from "../../../../kafka/error-codes.ts";
import type { Api } from "../../../../kafka/protocol/api.ts";
import {
  ADD_PARTITIONS,
  END_TRANSACTION,
  END_TRANSACTION_2,
  FEATURES,
  FIND_COORDINATOR,
  INIT_TRANSACTIONS,
} from "../../../../kafka/protocol/transactions.ts";
import type { ProducerIdAndEpoch } from "../../../../kafka/records/batch-header.ts";
import type { TransactionOptions } from "../../transactions/transactional-destination.ts";
import { coordinatorError } from "./transaction-errors.ts";

/** Scales an extended transaction timeout that the brokers have rejected. */
const TIMEOUT_STEP = 0.75;

/** A client of our transaction coordinator. Methods make one attempt, and reject with DeliveryError or ProducerLost. */
export class Coordinator {
  readonly #cluster: Cluster;
  readonly #options: TransactionOptions;
  /** `host:port`, or undefined if FindCoordinator is needed first. */
  #address: string | undefined;
  #lastBroker: Broker | undefined;
  #timeoutMs: number;

  constructor(cluster: Cluster, options: TransactionOptions, timeoutMs = options.timeoutMs) {
    this.#cluster = cluster;
    this.#options = options;
    this.#timeoutMs = timeoutMs;
  }

  /** The transaction timeout that `initProducerId` requests. */
  get timeoutMs(): number {
    return this.#timeoutMs;
  }

  /** Whether the cluster has finalized transaction version 2 (KIP-890). */
  hasVersion2(): Promise<boolean> {
    return this.#call(async (connection) => {
      if (!supports(connection, FEATURES) || !supports(connection, END_TRANSACTION_2)) return false;
      return ((await connection.request(FEATURES, undefined)).get("transaction.version") ?? 0) >= 2;
    });
  }

  /** Bumps the epoch, fencing the current producer. Fails with CONCURRENT_TRANSACTIONS while its transaction is aborted. */
  async initProducerId(): Promise<ProducerIdAndEpoch> {
    const { errorCode, ...identity } = await this.request(INIT_TRANSACTIONS, {
      ...this.#options,
      timeoutMs: this.#timeoutMs,
    });
    // The response doesn't say what the brokers' limit is.
    if (errorCode === CODES.INVALID_TRANSACTION_TIMEOUT && this.#timeoutMs > this.#options.timeoutMs) {
      this.#timeoutMs = Math.max(this.#options.timeoutMs, Math.floor(this.#timeoutMs * TIMEOUT_STEP));
      return await this.initProducerId();
    }
    this.check(errorCode, `Cannot initialize the producer for transactional id ${this.#options.id}`);
    return identity;
  }

  /** The caller must pass each error code of the response to `check`. */
  request<Request, Response>(api: Api<Request, Response>, request: Request): Promise<Response> {
    return this.#call((connection) => connection.request(api, request));
  }

  /** Throws unless `code` is NONE. */
  check(code: number, what: string): void {
    if (code === CODES.NONE) return;
    if (code !== CODES.CONCURRENT_TRANSACTIONS) this.#address = undefined;
    // A renewed certificate or token may have the permission.
    if (code === CODES.TRANSACTIONAL_ID_AUTHORIZATION_FAILED) this.#lastBroker?.expireConnection();
    throw coordinatorError(code, what, this.#options);
  }

  async #call<Result>(call: BrokerCall<Result>): Promise<Result> {
    const address = this.#address ?? (await this.#find());
    this.#address = address;
    try {
      return await this.#cluster.request((connection, broker) => {
        this.#lastBroker = broker;
        return call(connection, broker);
      }, address);
    } catch (error) {
      this.#address = undefined;
      throw error;
    }
  }

  #find(): Promise<string> {
    const { id } = this.#options;
    return this.#cluster.request(async (connection, broker) => {
      const lacking = [FIND_COORDINATOR, INIT_TRANSACTIONS, ADD_PARTITIONS, END_TRANSACTION].find(
        (api) => !supports(connection, api),
      );
      if (lacking !== undefined)
        throw new DeliveryError(
          "UNSUPPORTED_VERSION",
          `${broker.name} has no transactions API (${lacking.name} is missing): enable transactions on the broker, or use delivery: at-least-once`,
          { remedy: "wait", problemCode: "transaction-failed" },
        );
      const { errorCode, ...address } = await connection.request(FIND_COORDINATOR, id);
      if (errorCode === CODES.NONE) return hostPortText(address);
      throw coordinatorError(
        errorCode,
        `Cannot find the coordinator of the transactional id ${id}`,
        this.#options,
      );
    });
  }
}

function supports(connection: KafkaConnection, api: Api<never, unknown>): boolean {
  try {
    connection.versionOf(api);
    return true;
  } catch (error) {
    if (error instanceof DeliveryError) return false;
    throw error;
  }
}
