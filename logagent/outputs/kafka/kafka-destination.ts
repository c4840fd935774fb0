import { CodedError, errorCode } from "../../../base/errors.ts";
import { invariant } from "../../../base/invariant.ts";
import { Cluster, type TopicConfig, type TopicMetadata } from "../../../kafka/cluster/cluster.ts";
import { ClusterPin } from "../../../kafka/cluster/cluster-pin.ts";
import { Dialer } from "../../../kafka/connection/dial.ts";
import { DeliveryError } from "../../../kafka/delivery-error.ts";
import { CODES, outcomeOf } from "../../../kafka/error-codes.ts";
import { protocolError } from "../../../kafka/errors.ts";
import type { KafkaOptions } from "../../../kafka/options.ts";
import type { SendTarget } from "../../../kafka/protocol/api.ts";
import {
  BATCH_HEADER_BYTES,
  type Compression,
  NO_PRODUCER,
  type ProducerIdAndEpoch,
  type ProducerState,
} from "../../../kafka/records/batch-header.ts";
import type { Batch, Destination, TopicInfo } from "../batching/destination.ts";
import { RecordBuffers } from "../batching/record-buffers.ts";
import type { QueueDeps } from "../options.ts";
import type { Delivery } from "../output.ts";
import { levelOf, missingTopic, topicInfo } from "./producer-settings.ts";
import { HeaderTemplates, KafkaBatch, newKafkaBatch } from "./records/kafka-batch.ts";
import { Timestamps } from "./timestamps.ts";

/** How long a topic's config is cached. */
const CONFIG_AGE_MS = 60_000;
/** The fallback when a broker rejects a compression type. */
const NEXT_COMPRESSION = {
  zstd: "gzip",
  lz4: "gzip",
  snappy: "gzip",
  gzip: "none",
  none: undefined,
} as const;
/** After this time the configured compression is tried again. */
const COMPRESSION_KEPT_MS = 3_600_000;

/** The native Kafka producer. */
export class KafkaDestination implements Destination {
  readonly initProducer?: (options: { readonly isFresh: boolean }) => Promise<ProducerIdAndEpoch>;
  readonly buffers = new RecordBuffers();
  readonly #options: KafkaOptions;
  readonly #deps: QueueDeps;
  readonly #templates = new HeaderTemplates();
  readonly #timestamps: Timestamps;
  readonly #configs = new Map<string, { readonly config: TopicConfig; readonly readAtMs: number }>();
  /** By topic and compression type: until when the fallback is used. */
  readonly #refusedUntilMs = new Map<string, number>();
  #cluster: Cluster;

  constructor(options: KafkaOptions, deps: QueueDeps) {
    this.#options = options;
    this.#deps = deps;
    this.#timestamps = new Timestamps(deps);
    const onReplaced = () => {
      this.#cluster.close(new CodedError("ECANCELED", "the cluster was replaced"));
      this.#cluster = new Cluster(options.brokers, context);
      this.#configs.clear();
    };
    const context = {
      deps,
      dialer: new Dialer(options, deps),
      pin: new ClusterPin(options, { logger: deps.logger, onReplaced, onAdopted: deps.onCluster }),
    };
    this.#cluster = new Cluster(options.brokers, context);
    if (options.idempotent)
      this.initProducer = ({ isFresh }) =>
        isFresh ? this.#cluster.producerIds.fresh() : this.#cluster.producerIds.shared();
  }

  /** A new object after the cluster id has changed. */
  get cluster(): Cluster {
    return this.#cluster;
  }

  async describe(topic: string): Promise<TopicInfo> {
    return topicInfo(topic, await this.#metadata(topic), await this.#config(topic));
  }

  newBatch({ name, batchBytesMax }: TopicInfo, wanted: Compression = this.#options.compression): KafkaBatch {
    const compression = this.#compressionOf(name, wanted);
    return newKafkaBatch(
      { compression, level: levelOf(this.#options, compression), templates: this.#templates },
      {
        recordsBytesMax: Math.min(batchBytesMax - BATCH_HEADER_BYTES, this.#cluster.recordsBytesMax),
        buffers: this.buffers,
      },
    );
  }

  lineOverheadBytes(delivery: Delivery): number {
    return this.#templates.lineOverheadBytes(delivery);
  }

  async send(target: SendTarget, batch: Batch, producer: ProducerState = NO_PRODUCER): Promise<void> {
    invariant(batch instanceof KafkaBatch, "a Kafka sink sends the batches it made");
    const { topic, partition } = target;
    const what = `Cannot deliver to partition ${partition} of topic ${topic} on ${this.#options.brokers.join(",")}`;
    if (this.#cluster.producerIds.isForeign(producer))
      throw new DeliveryError("CLUSTER_REPLACED", `${what}: the new cluster requires a new producer ID`, {
        remedy: "new-producer",
        isTopicStale: true,
        mayBeWritten: false,
      });
    if (this.#timestamps.wouldReject(topic, batch)) throw protocolError(CODES.INVALID_TIMESTAMP, what);
    const leaderId = this.#cluster.leaderOf(target)?.nodeId ?? -1;
    const result = await this.#cluster.produce(target, batch, producer);
    const { remedy } = outcomeOf(result.errorCode);
    if (remedy === "done") return this.#countProduced(batch, leaderId);
    if (remedy === "too-large") this.#configs.delete(topic);
    if (result.errorCode === CODES.INVALID_TIMESTAMP)
      this.#timestamps.learn(topic, result, (await this.#config(topic)).aheadMaxMs);
    throw protocolError(result.errorCode, what, result);
  }

  async rewrite(topic: string, batch: Batch, { code }: DeliveryError): Promise<Batch | undefined> {
    invariant(batch instanceof KafkaBatch, "a Kafka sink rewrites the batches it made");
    if (code === "INVALID_TIMESTAMP") return await this.#timestamps.retime(topic, batch);
    const compression = NEXT_COMPRESSION[batch.compression];
    if (compression === undefined) return undefined;
    if (batch.compression === this.#compressionOf(topic, batch.compression)) {
      this.#refusedUntilMs.set(
        `${topic} ${batch.compression}`,
        this.#deps.clock.monotonicMs() + COMPRESSION_KEPT_MS,
      );
      this.#deps.logger.warn(
        { topic, code, compression },
        "topic rejects the codec in sink.compression, falling back to another codec",
      );
    }
    return await batch.recompressed(compression);
  }

  async close(): Promise<void> {
    this.#cluster.close(new CodedError("ESINKCLOSED", "the sink is closed"));
  }

  #countProduced({ recordsBytes }: KafkaBatch, leaderId: number): void {
    const { observer, rack, brokerRacks } = this.#deps;
    const locality = rack?.localityOf(brokerRacks?.of(leaderId)) ?? "unknown";
    observer?.onProduced?.({ locality, bytes: BATCH_HEADER_BYTES + recordsBytes });
  }

  #compressionOf(topic: string, wanted: Compression): Compression {
    const isRefused = this.#deps.clock.monotonicMs() < (this.#refusedUntilMs.get(`${topic} ${wanted}`) ?? 0);
    return isRefused && wanted !== "none" ? this.#compressionOf(topic, NEXT_COMPRESSION[wanted]) : wanted;
  }

  async #metadata(topic: string): Promise<TopicMetadata> {
    try {
      return await this.#cluster.metadata(topic);
    } catch (error) {
      if (errorCode(error) !== "UNKNOWN_TOPIC_OR_PARTITION") throw error;
    }
    if (!this.#options.createTopics) throw missingTopic(topic, this.#options.brokers);
    await this.#cluster.createTopic(topic);
    this.#deps.logger.info({ topic }, "topic created");
    return await this.#cluster.metadata(topic);
  }

  async #config(topic: string): Promise<TopicConfig> {
    const nowMs = this.#deps.clock.monotonicMs();
    const known = this.#configs.get(topic);
    if (known !== undefined && nowMs - known.readAtMs < CONFIG_AGE_MS) return known.config;
    const config = await this.#cluster.config(topic);
    this.#configs.set(topic, { config, readAtMs: nowMs });
    return config;
  }
}
