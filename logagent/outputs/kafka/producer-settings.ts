import type { TopicConfig, TopicMetadata } from "../../../kafka/cluster/cluster.ts";
import { DeliveryError } from "../../../kafka/delivery-error.ts";
import type { KafkaOptions } from "../../../kafka/options.ts";
import type { Compression } from "../../../kafka/records/batch-header.ts";
import type { TopicInfo } from "../batching/destination.ts";
import type { TopicWarning } from "../output.ts";

/** Larger batches don't improve throughput, even if the topic allows them. */
const BATCH_BYTES_MAX = 1024 * 1024;

/** `sink.compressionLevel` belongs to `sink.compression`, because each codec has its own scale. */
export function levelOf(options: KafkaOptions, compression: Compression): number | undefined {
  return compression === options.compression ? options.compressionLevel : undefined;
}

export function missingTopic(topic: string, brokers: readonly string[]): DeliveryError {
  return new DeliveryError(
    "UNKNOWN_TOPIC_OR_PARTITION",
    `Topic ${topic} does not exist on ${brokers.join(",")} and sink.createTopics is false`,
    { remedy: "wait" },
  );
}

export function topicInfo(
  name: string,
  { partitions, replicas, racks: byPartition = [] }: TopicMetadata,
  config: TopicConfig,
): TopicInfo {
  const warnings: TopicWarning[] = [];
  if (replicas === 1) warnings.push("one replica");
  if (config.minInsyncReplicas === 1) warnings.push("min.insync.replicas 1");
  const batchBytesMax = Math.min(BATCH_BYTES_MAX, config.maxMessageBytes ?? BATCH_BYTES_MAX);
  const names = new Set(byPartition.filter((rack) => rack !== undefined));
  return {
    name,
    partitions,
    batchBytesMax,
    warnings,
    ...(names.size > 0 && { racks: { byPartition, names } }),
  };
}
