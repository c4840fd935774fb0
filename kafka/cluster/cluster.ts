import { SharedPromise } from "../../base/async/shared-promise.ts";
import { CodedError, errorMessage } from "../../base/errors.ts";
import { hostPortText, splitHostPort } from "../../base/net/address.ts";
import type { KafkaConnection } from "../connection/connection.ts";
import { CODES, outcomeOf } from "../error-codes.ts";
import { connectionError, protocolError } from "../errors.ts";
import type { Api, SendTarget } from "../protocol/api.ts";
import { METADATA, type MetadataTopic } from "../protocol/metadata.ts";
import type { PartitionResult } from "../protocol/produce.ts";
import { INIT_PRODUCER_ID } from "../protocol/session.ts";
import {
  CREATE_TOPICS,
  DESCRIBE_CONFIGS,
  type NewTopicOptions,
  REPLICATION_FACTOR_FROM,
} from "../protocol/topic-admin.ts";
import type { ProducerIdAndEpoch, ProducerState } from "../records/batch-header.ts";
import { Broker, type BrokerContext } from "./broker.ts";
import { type BrokerCall, requestAny } from "./hedged-request.ts";
import { type Leader, LeaderCache } from "./leader-cache.ts";
import { ProduceRequests, type SealableBatch } from "./produce-requests.ts";

interface Waiting<Result> {
  readonly topic: string;
  readonly resolve: (result: Result) => void;
  readonly reject: (error: unknown) => void;
}

/** Coalesces per-topic lookups. All lookups of one event loop turn, or during a pending request, share one request. */
class CoalescedLookup<Result> {
  readonly #fetch: (topics: readonly string[]) => Promise<(topic: string) => Result>;
  #waiting: Waiting<Result>[] = [];
  #isFetching = false;

  /** `fetch` gets distinct topics. It resolves with a function that returns a topic's result or throws its error. */
  constructor(fetch: (topics: readonly string[]) => Promise<(topic: string) => Result>) {
    this.#fetch = fetch;
  }

  /** Rejects with the error of the request or of this topic. */
  get(topic: string): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ topic, resolve, reject });
      if (this.#isFetching) return;
      this.#isFetching = true;
      setImmediate(() => void this.#fetchWaiting());
    });
  }

  async #fetchWaiting(): Promise<void> {
    while (this.#waiting.length > 0) {
      const waiting = this.#waiting.splice(0);
      try {
        const resultFor = await this.#fetch([...new Set(waiting.map(({ topic }) => topic))]);
        for (const { topic, resolve, reject } of waiting) {
          try {
            resolve(resultFor(topic));
          } catch (error) {
            reject(error);
          }
        }
      } catch (error) {
        for (const { reject } of waiting) reject(error);
      }
    }
    this.#isFetching = false;
  }
}

const CONFIG_KEYS = [
  "max.message.bytes",
  "min.insync.replicas",
  "message.timestamp.after.max.ms",
  "message.timestamp.difference.max.ms",
];
/** While errors persist, metadata comes from another broker after this long. Each switch costs a connection and a login. */
const METADATA_BROKER_KEPT_MS = { retriable: 3_000, needsOperator: 30_000 };

export interface TopicMetadata {
  readonly partitions: number;
  /** The lowest replica count of any partition. */
  readonly replicas: number;
  /** By partition, the rack of its preferred leader. Absent without `brokerRacks`. */
  readonly racks?: readonly (string | undefined)[];
}

export interface TopicConfig {
  readonly maxMessageBytes?: number | undefined;
  readonly minInsyncReplicas?: number | undefined;
  /** How far a record's timestamp may be ahead of the broker's clock. */
  readonly aheadMaxMs?: number | undefined;
}

interface Node {
  readonly broker: Broker;
  readonly requests: ProduceRequests;
}

/** The client state for one cluster: brokers, partition leaders and producer ids. Methods reject with DeliveryError. */
export class Cluster {
  readonly producerIds = new ProducerIds(() => this.#initProducerId());
  /** `sink.brokers`, for error messages. */
  readonly #name: string;
  readonly #configured: readonly string[];
  readonly #context: BrokerContext;
  /** By `host:port`. */
  readonly #nodes = new Map<string, Node>();
  readonly #leaders = new LeaderCache();
  readonly #metadata = new CoalescedLookup((topics) => this.#fetchMetadata(topics));
  readonly #configs = new CoalescedLookup((topics) => this.#fetchConfigs(topics));
  #advertised: readonly string[] = [];
  #controller: string | undefined;
  /** The broker that returned the latest metadata. */
  #metadataBroker: Broker | undefined;
  #metadataBrokerSinceMs = 0;
  #closedBy: Error | undefined;

  constructor(brokers: readonly string[], context: BrokerContext) {
    this.#configured = brokers.map((broker) => hostPortText(splitHostPort(broker)));
    this.#name = this.#configured.join(",");
    this.#context = context;
  }

  /** The largest record payload that fits into a request to every broker. */
  get recordsBytesMax(): number {
    return Math.min(...this.#nodes.values().map(({ requests }) => requests.recordsBytesMax));
  }

  /** The number of live brokers in the latest metadata. */
  get brokerCount(): number {
    return this.#advertised.length;
  }

  /** Sends a batch to the partition leader. After a failure, the next metadata request prefers other brokers. */
  async produce(target: SendTarget, batch: SealableBatch, producer: ProducerState): Promise<PartitionResult> {
    const leader = this.#leaders.of(target);
    if (leader?.address === undefined) {
      this.#markFailed(leader);
      return {
        errorCode: CODES.LEADER_NOT_AVAILABLE,
        errorMessage: "the partition has no leader",
        recordErrors: new Map(),
      };
    }
    const { broker, requests } = this.#node(leader.address);
    try {
      const result = await requests.send({ ...target, topicId: leader.topicId }, batch, producer);
      const { remedy } = outcomeOf(result.errorCode, { isProduce: true });
      if (remedy === "retry" || remedy === "wait") this.#markFailed(leader, broker);
      if (remedy === "wait" || result.errorCode === CODES.UNKNOWN_SERVER_ERROR) broker.expireConnection();
      return result;
    } catch (error) {
      this.#markFailed(leader, broker);
      throw error;
    }
  }

  /** Always sends a request; the result is not cached. */
  metadata(topic: string): Promise<TopicMetadata> {
    return this.#metadata.get(topic);
  }

  /** Never rejects. The result is empty if the topic's config can't be read. */
  async config(topic: string): Promise<TopicConfig> {
    try {
      return await this.#configs.get(topic);
    } catch (error) {
      this.#context.deps.logger.debug(
        { topic, reason: errorMessage(error) },
        "cannot read the limits of a topic",
      );
      return {};
    }
  }

  /** Succeeds if the topic already exists. */
  async createTopic(topic: string, options: NewTopicOptions = {}): Promise<void> {
    const what = `Cannot create topic ${topic} on ${this.#name}`;
    await this.#requestAny(async (connection, broker) => {
      requireApi(CREATE_TOPICS, connection, `${what}: ${broker.name}`);
      const result = await connection.request(CREATE_TOPICS, {
        ...options,
        topic,
        brokers: this.#advertised.length,
      });
      if (result.errorCode !== CODES.NONE && result.errorCode !== CODES.TOPIC_ALREADY_EXISTS)
        throw protocolError(result.errorCode, what, result);
    }, this.#controller);
  }

  /** The replication factor that the brokers would give a new topic, or undefined if they don't report it. */
  defaultReplicas(topic: string): Promise<number | undefined> {
    return this.#requestAny(async (connection, broker) => {
      requireApi(CREATE_TOPICS, connection, `Cannot create topic ${topic} on ${this.#name}: ${broker.name}`);
      if (connection.versionOf(CREATE_TOPICS) < REPLICATION_FACTOR_FROM) return undefined;
      const request = { topic, partitions: 1, brokers: this.#advertised.length, validateOnly: true };
      return (await connection.request(CREATE_TOPICS, request)).replicas;
    }, this.#controller);
  }

  /** From cached metadata. */
  leaderOf(target: SendTarget): Leader | undefined {
    return this.#leaders.of(target);
  }

  /** Sends a request to the broker at `address`, or by default to any broker. */
  request<Result>(call: BrokerCall<Result>, address?: string): Promise<Result> {
    if (address === undefined) return this.#requestAny(call);
    return requestAny([this.#node(address).broker], call, {
      clock: this.#context.deps.clock,
      name: this.#name,
    });
  }

  /** Marks the partition's leader as failed, so that the next metadata response can replace it. */
  invalidateLeader(target: SendTarget): void {
    this.#markFailed(this.#leaders.of(target));
  }

  close(reason: Error): void {
    this.#closedBy = reason;
    for (const { broker } of this.#nodes.values()) broker.close(reason);
  }

  #markFailed(leader: Leader | undefined, broker?: Broker): void {
    if (leader !== undefined) this.#leaders.failed(leader);
    this.#rotateMetadataBroker(METADATA_BROKER_KEPT_MS.retriable);
    broker?.deprioritize();
  }

  #rotateMetadataBroker(keptMs: number): void {
    if (this.#context.deps.clock.monotonicMs() - this.#metadataBrokerSinceMs >= keptMs)
      this.#metadataBroker?.deprioritize();
  }

  #initProducerId(): Promise<ProducerIdAndEpoch> {
    const what = `Cannot get a producer ID from ${this.#name} (not needed with sink.idempotent: false)`;
    return this.#requestAny(async (connection, broker) => {
      requireApi(INIT_PRODUCER_ID, connection, `${what}: ${broker.name}`);
      const { errorCode, ...identity } = await connection.request(INIT_PRODUCER_ID, undefined);
      if (errorCode !== CODES.NONE) throw protocolError(errorCode, what);
      return identity;
    });
  }

  async #fetchMetadata(topics: readonly string[]): Promise<(topic: string) => TopicMetadata> {
    const { response, broker } = await this.#requestAny(async (connection, broker) => {
      const response = await connection.request(METADATA, topics);
      // A broker that has just started returns an empty broker list.
      const code =
        response.errorCode || (response.nodes.size === 0 ? CODES.BROKER_NOT_AVAILABLE : CODES.NONE);
      if (code !== CODES.NONE) throw protocolError(code, `${broker.name} returned no metadata`);
      // A proxy can switch clusters without closing the connection.
      await this.#context.pin.check(response.clusterId, broker).catch((error) => {
        connection.close(error);
        throw connectionError(`Cannot use ${broker.name}`, error);
      });
      return { response, broker };
    });
    await this.#context.deps.brokerRacks?.update(response);
    const controller = response.nodes.get(response.controllerId);
    this.#controller = controller && hostPortText(controller);
    this.#advertised = [...response.nodes.values().map(hostPortText)];
    if (broker !== this.#metadataBroker) this.#metadataBrokerSinceMs = this.#context.deps.clock.monotonicMs();
    this.#metadataBroker = broker;
    this.#leaders.update(response);
    this.#dropUnused();
    const found = new Map(response.topics.map((result) => [result.name, result]));
    return (topic) => this.#topicMetadata(topic, found.get(topic));
  }

  #topicMetadata(topic: string, result: MetadataTopic | undefined): TopicMetadata {
    const { errorCode = CODES.UNKNOWN_TOPIC_OR_PARTITION, partitions = [] } = result ?? {};
    if (errorCode === CODES.NONE && partitions.length > 0) {
      const replicas = partitions.reduce(
        (least, one) => Math.min(least, one.replicas),
        Number.POSITIVE_INFINITY,
      );
      const count = this.#leaders.partitionsOf(topic);
      const { brokerRacks } = this.#context.deps;
      if (brokerRacks === undefined) return { partitions: count, replicas };
      const racks = Array.from({ length: count }, (_, partition) =>
        brokerRacks.of(this.#leaders.of({ topic, partition })?.preferredId ?? -1),
      );
      return { partitions: count, replicas, racks };
    }
    const error = protocolError(
      errorCode || CODES.LEADER_NOT_AVAILABLE,
      `Cannot get the metadata of topic ${topic} from ${this.#name}`,
    );
    this.#rotateMetadataBroker(METADATA_BROKER_KEPT_MS.needsOperator);
    if (error.remedy === "wait") this.#metadataBroker?.expireConnection();
    throw error;
  }

  async #fetchConfigs(topics: readonly string[]): Promise<(topic: string) => TopicConfig> {
    const found = await this.#requestAny((connection) =>
      connection.request(DESCRIBE_CONFIGS, { topics, keys: CONFIG_KEYS }),
    );
    return (topic) => {
      const [maxMessageBytes, minInsyncReplicas, afterMs, differenceMs] = CONFIG_KEYS.map(
        (key) => Number(found.get(topic)?.get(key)) || undefined,
      );
      return { maxMessageBytes, minInsyncReplicas, aheadMaxMs: afterMs ?? differenceMs };
    };
  }

  /** Persistent errors rotate through all brokers, including `sink.brokers`, whose names may resolve differently by now. */
  #requestAny<Result>(call: BrokerCall<Result>, preferred?: string): Promise<Result> {
    const brokers = [...this.#advertised, ...this.#configured].map((address) => this.#node(address).broker);
    brokers.sort(
      (a, b) => a.deprioritizedAtMs - b.deprioritizedAtMs || Number(b.isConnected) - Number(a.isConnected),
    );
    if (preferred !== undefined) brokers.unshift(this.#node(preferred).broker);
    return requestAny([...new Set(brokers)], call, { clock: this.#context.deps.clock, name: this.#name });
  }

  /** Closes connections to brokers that lead none of our partitions. With thousands of agents they would add up. */
  #dropUnused(): void {
    const leading = this.#leaders.addresses();
    for (const [address, { broker, requests }] of this.#nodes) {
      if (leading.has(address) || broker === this.#metadataBroker || !requests.isIdle) continue;
      if (broker.isConfigured || this.#advertised.includes(address)) broker.disconnect();
      else {
        broker.close(new CodedError("ECANCELED", "the broker has left the cluster"));
        this.#nodes.delete(address);
      }
    }
  }

  #node(address: string): Node {
    const known = this.#nodes.get(address);
    if (known !== undefined) return known;
    const broker = new Broker(splitHostPort(address), {
      ...this.#context,
      isConfigured: this.#configured.includes(address),
    });
    if (this.#closedBy !== undefined) broker.close(this.#closedBy);
    const node = { broker, requests: new ProduceRequests(broker, this.#context) };
    this.#nodes.set(address, node);
    return node;
  }
}

/** Throws DeliveryError, prefixed with `what`, if the broker does not support the API. */
function requireApi(api: Api<never, unknown>, connection: KafkaConnection, what: string): void {
  try {
    connection.versionOf(api);
  } catch (error) {
    throw connectionError(what, error);
  }
}

/** A sink's producer ids: one shared by its partitions, and fresh ones for partitions that can't keep using it. */
class ProducerIds {
  readonly #newId: () => Promise<ProducerIdAndEpoch>;
  readonly #shared = new SharedPromise(() => this.fresh());

  /** `newId` sends InitProducerId, and rejects with DeliveryError. */
  constructor(newId: () => Promise<ProducerIdAndEpoch>) {
    this.#newId = newId;
  }

  async fresh(): Promise<ProducerIdAndEpoch> {
    return { ...(await this.#newId()), issuer: this };
  }

  /** An id from another cluster may belong to another producer here, and our batches would be dropped as duplicates. */
  isForeign({ issuer = this }: ProducerIdAndEpoch): boolean {
    return issuer !== this;
  }

  /** Cached after the first success. */
  shared(): Promise<ProducerIdAndEpoch> {
    return this.#shared.get();
  }
}
