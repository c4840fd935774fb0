import { interpolate } from "../../../conf/collect/variables.ts";
import type { Compression } from "../../pipeline/encode/batch-header.ts";
import { DeliveryError } from "../batching/destination.ts";
import type { SinkDeps, SinkOptions } from "../options.ts";
import type { TopicWarning } from "../output.ts";

export type KafkaOptions = Pick<
  SinkOptions,
  | "brokers"
  | "clientId"
  | "clusterId"
  | "clusterFile"
  | "compression"
  | "compressionLevel"
  | "createTopics"
  | "idempotent"
  | "tls"
  | "sasl"
  | "maxRequestBytes"
  | "requestTimeoutMs"
>;

/** Larger batches don't improve throughput, even if the topic allows them. */
export const BATCH_BYTES_MAX = 1024 * 1024;

/** Upper bound on a Produce request without its batches. The client ID and the transactional ID are most of it. */
const REQUEST_OVERHEAD_BYTES = 2048;

/** The space for batches in one Produce request. */
export function payloadBytesMax({ maxRequestBytes }: KafkaOptions): number {
  return maxRequestBytes - REQUEST_OVERHEAD_BYTES;
}

/** `sink.compressionLevel` belongs to `sink.compression`, because each codec has its own scale. */
export function levelOf(options: KafkaOptions, compression: Compression): number | undefined {
  return compression === options.compression ? options.compressionLevel : undefined;
}

/** Expands the variables in `sink.clientId`. Called for each new connection. */
export function clientIdOf({ clientId }: KafkaOptions, { variables }: Pick<SinkDeps, "variables">): string {
  return interpolate(clientId, variables?.() ?? new Map());
}

export function missingTopic(topic: string, brokers: readonly string[]): DeliveryError {
  return new DeliveryError(
    "UNKNOWN_TOPIC_OR_PARTITION",
    `Topic ${topic} does not exist on ${brokers.join(",")} and sink.createTopics is false`,
    { remedy: "wait" },
  );
}

export function warningsOf(topic: {
  readonly replicas: number;
  readonly minInsyncReplicas: number | undefined;
}): readonly TopicWarning[] {
  const warnings: TopicWarning[] = [];
  if (topic.replicas === 1) warnings.push("one replica");
  if (topic.minInsyncReplicas === 1) warnings.push("min.insync.replicas 1");
  return warnings;
}
