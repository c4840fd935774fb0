import { setMaxListeners } from "node:events";
import type { Admin, Kafka, Producer } from "kafkajs";
import { SharedPromise } from "../../../base/async/shared-promise.ts";
import { errorCode, errorMessage } from "../../../base/errors.ts";
import { invariant } from "../../../base/invariant.ts";
import type { TopicConfig } from "../../../kafka/cluster/cluster.ts";
import { OauthTokens } from "../../../kafka/connection/oauth-tokens.ts";
import { DeliveryError } from "../../../kafka/delivery-error.ts";
import { CODES } from "../../../kafka/error-codes.ts";
import { connectionError, loginError, protocolError, rootCause } from "../../../kafka/errors.ts";
import { type KafkaOptions, payloadBytesMax } from "../../../kafka/options.ts";
import type { SendTarget } from "../../../kafka/protocol/api.ts";
import { COMPRESSION_CODES, type Compression } from "../../../kafka/records/batch-header.ts";
import type { Batch, Destination, TopicInfo } from "../batching/destination.ts";
import { missingTopic, topicInfo } from "../kafka/producer-settings.ts";
import { Timestamps } from "../kafka/timestamps.ts";
import type { SinkDeps } from "../options.ts";
import type { Delivery } from "../output.ts";
import { loadKafkajs } from "./client.ts";
import { customHeadersBytes, MESSAGE_OVERHEAD_BYTES, MessageBatch } from "./message-batch.ts";

const ACKS_ALL = -1;

type Connected = Pick<Admin | Producer, "connect" | "disconnect">;

/**
 * A fallback producer based on kafkajs, for brokers that the native one can't talk to. It allocates an object per line
 * and is about ten times slower. Each topic has its own client, because one missing topic would block the metadata of a
 * shared client.
 */
export class KafkajsDestination implements Destination {
  readonly #options: KafkaOptions;
  readonly #deps: SinkDeps;
  /** Rereads the TLS files on each call. */
  readonly #newClient: () => Promise<Kafka>;
  readonly #timestamps: Timestamps;
  readonly #closing = new AbortController();
  readonly #admin = new SharedPromise(() => this.#connectAdmin());
  readonly #producers = new Map<string, SharedPromise<Producer>>();
  #hasReportedCluster = false;

  constructor(options: KafkaOptions, deps: SinkDeps) {
    this.#options = options;
    this.#deps = deps;
    this.#timestamps = new Timestamps(deps);
    // Every connection adds a listener.
    setMaxListeners(0, this.#closing.signal);
    const tokens = new OauthTokens(options, deps.clock);
    let clients = 0;
    this.#newClient = () => {
      // Without retries a client tries only its first broker, so rotate the list for each new client.
      const first = clients++ % options.brokers.length;
      const brokers = [...options.brokers.slice(first), ...options.brokers.slice(0, first)];
      return loadKafkajs({ ...options, brokers }, () => tokens.get(this.#closing), {
        ...deps,
        signal: this.#closing.signal,
      });
    };
  }

  async describe(topic: string): Promise<TopicInfo> {
    const partitions = await this.#withAdmin(`Cannot get the metadata of topic ${topic}`, async (admin) => {
      try {
        return await partitionsOf(admin, topic);
      } catch (error) {
        if (protocolCode(error) !== CODES.UNKNOWN_TOPIC_OR_PARTITION) throw error;
      }
      if (!this.#options.createTopics) throw missingTopic(topic, this.#options.brokers);
      await admin.createTopics({ topics: [{ topic }], waitForLeaders: true });
      this.#deps.logger.info({ topic }, "topic created");
      return await partitionsOf(admin, topic);
    });
    if (!this.#hasReportedCluster) await this.#reportCluster();
    const replicas = Math.min(...partitions.map((partition) => partition.replicas.length));
    return topicInfo(topic, { partitions: partitions.length, replicas }, await this.#config(topic));
  }

  newBatch(topic: TopicInfo, compression?: Compression): MessageBatch {
    return new MessageBatch(Math.min(topic.batchBytesMax, payloadBytesMax(this.#options)), compression);
  }

  lineOverheadBytes(delivery: Delivery): number {
    return MESSAGE_OVERHEAD_BYTES + customHeadersBytes(delivery);
  }

  async send(target: SendTarget, batch: Batch): Promise<void> {
    invariant(batch instanceof MessageBatch, "a kafkajs sink sends the batches it made");
    const { topic, partition } = target;
    const what = `Cannot deliver to partition ${partition} of topic ${topic} on ${this.#options.brokers.join(",")}`;
    const shared = this.#producers.getOrInsertComputed(
      topic,
      () => new SharedPromise(() => this.#connectProducer()),
    );
    const connecting = shared.get();
    try {
      const producer = await connecting;
      await producer.send({
        topic,
        acks: ACKS_ALL,
        compression: COMPRESSION_CODES[batch.compression ?? this.#options.compression],
        messages: batch.messages.map((message) => ({ ...message, partition })),
      });
    } catch (error) {
      await dropIfBroken(shared, connecting, error);
      throw toDeliveryError(error, what, { isProduce: true });
    }
  }

  async rewrite(topic: string, batch: Batch, { code }: DeliveryError): Promise<Batch | undefined> {
    invariant(batch instanceof MessageBatch, "a kafkajs sink rewrites the batches it made");
    return code === "INVALID_TIMESTAMP" ? await this.#timestamps.retime(topic, batch) : undefined;
  }

  async close(): Promise<void> {
    this.#closing.abort();
    const clients = [this.#admin, ...this.#producers.values()].map((shared) => shared.take());
    await Promise.all(clients.map((client) => client && disconnect(client)));
  }

  /** kafkajs fetches the metadata of all topics for this, and fails if any partition has no leader. That must not stop a delivery. */
  async #reportCluster(): Promise<void> {
    try {
      const { clusterId } = await this.#withAdmin("Cannot get the cluster ID", (admin) =>
        admin.describeCluster(),
      );
      // A cluster without an ID returns null.
      this.#deps.onCluster?.(clusterId ?? "");
      this.#hasReportedCluster = true;
    } catch (error) {
      this.#deps.logger.debug({ reason: errorMessage(error) }, "cannot get the ID of the Kafka cluster");
    }
  }

  async #config(topic: string): Promise<TopicConfig> {
    try {
      const { ConfigResourceTypes } = (await import("kafkajs")).default;
      return await this.#withAdmin(`Cannot read the limits of topic ${topic}`, async (admin) => {
        const resource = { type: ConfigResourceTypes.TOPIC, name: topic };
        const configNames = ["max.message.bytes", "min.insync.replicas"];
        const response = await admin.describeConfigs({
          resources: [{ ...resource, configNames }],
          includeSynonyms: false,
        });
        const entries = response.resources[0]?.configEntries ?? [];
        const values = new Map(
          entries.map(({ configName, configValue }) => [configName, Number(configValue)]),
        );
        return {
          maxMessageBytes: values.get("max.message.bytes"),
          minInsyncReplicas: values.get("min.insync.replicas"),
        };
      });
    } catch (error) {
      this.#deps.logger.debug({ topic, reason: errorMessage(error) }, "cannot read the limits of a topic");
      return {};
    }
  }

  async #withAdmin<Result>(what: string, call: (admin: Admin) => Promise<Result>): Promise<Result> {
    const connecting = this.#admin.get();
    try {
      return await call(await connecting);
    } catch (error) {
      await dropIfBroken(this.#admin, connecting, error);
      throw toDeliveryError(error, `${what} on ${this.#options.brokers.join(",")}`);
    }
  }

  async #connectAdmin(): Promise<Admin> {
    return await connect((await this.#newClient()).admin());
  }

  async #connectProducer(): Promise<Producer> {
    const { default: library } = await import("kafkajs");
    const producer = (await this.#newClient()).producer({
      allowAutoTopicCreation: false,
      createPartitioner: library.Partitioners.DefaultPartitioner,
    });
    producer.on(producer.events.REQUEST, ({ payload }) => {
      if (payload.apiName === "Produce")
        this.#deps.observer?.onRequest?.({ bytes: payload.size, batches: 1 });
    });
    return await connect(producer);
  }
}

/**
 * A client that lost its connection may never recover, so discard it; the next call creates a new one. After a protocol
 * error or an error of our own, the shared client stays.
 */
async function dropIfBroken<Client extends Connected>(
  shared: SharedPromise<Client>,
  used: Promise<Client>,
  error: unknown,
): Promise<void> {
  if (error instanceof DeliveryError || protocolCode(error) !== undefined) return;
  if (shared.forget(used)) await disconnect(used);
}

async function partitionsOf(
  admin: Admin,
  topic: string,
): Promise<readonly { readonly replicas: readonly number[] }[]> {
  const { topics } = await admin.fetchTopicMetadata({ topics: [topic] });
  return topics[0]?.partitions ?? [];
}

/** Disconnects on failure, because kafkajs leaves the socket open after a failed login. */
async function connect<Client extends Connected>(client: Client): Promise<Client> {
  try {
    await client.connect();
    return client;
  } catch (error) {
    await disconnect(Promise.resolve(client));
    throw error;
  }
}

async function disconnect(client: Promise<Connected>): Promise<void> {
  // A client that never connected, or lost its broker, has nothing to close.
  await client.then((connected) => connected.disconnect()).catch(() => undefined);
}

/** Finds the Kafka error code in the cause chain of a kafkajs error. */
function protocolCode(error: unknown): number | undefined {
  for (let cause = error; cause instanceof Error; cause = cause.cause) {
    if (cause.name === "KafkaJSProtocolError" && "code" in cause && typeof cause.code === "number")
      return cause.code;
  }
  return undefined;
}

function toDeliveryError(error: unknown, what: string, { isProduce = false } = {}): DeliveryError {
  if (error instanceof DeliveryError) return error;
  const code = protocolCode(error);
  if (code !== undefined) return protocolError(code, what, { mayBeOld: true, isProduce });
  if (
    [error, rootCause(error)].some(
      (one) => one instanceof Error && one.name === "KafkaJSSASLAuthenticationError",
    )
  )
    return connectionError(what, loginError(errorMessage(rootCause(error))));
  const known = errorCode(error);
  return connectionError(
    what,
    known === undefined ? error : Object.assign(new Error(errorMessage(error)), { code: known }),
  );
}
