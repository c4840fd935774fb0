import type { Abortable } from "../../base/async/abort.ts";
import { errorCode } from "../../base/errors.ts";
import { TopicReader } from "../../kafka/consumer/topic-reader.ts";
import { missingTopic } from "../outputs/kafka/producer-settings.ts";
import { NO_TOPIC } from "../outputs/output.ts";
import type { SinkRuntime } from "../runtime/sink-runtime.ts";

/** If Kafka doesn't respond by then, the topic may exist, and a replay waits for it as live lines do. */
const LOOKUP_MS = 3_000;

/** Resolves with a message for each of these topics that doesn't exist, and that the sink won't create. */
export type MissingTopics = (topics: readonly string[]) => Promise<readonly string[]>;

/** Asks Kafka once for each topic. The sink's own status can be older than the topic. */
export function missingTopicsOf(runtime: SinkRuntime, { signal }: Abortable): MissingTopics {
  const { sink } = runtime.config;
  const known = new Map<string, Promise<readonly string[]>>();
  const lookUp = async (topic: string) => {
    if ((sink.type !== "kafka" && sink.type !== "kafkajs") || sink.createTopics || topic === NO_TOPIC)
      return [];
    const options = { signal: AbortSignal.any([signal, AbortSignal.timeout(LOOKUP_MS)]) };
    using reader = new TopicReader(sink, { ...options, variables: runtime.sink.deps.variables });
    try {
      return (await reader.exists(topic)) ? [] : [missingTopic(topic, sink.brokers).message];
    } catch (error) {
      signal.throwIfAborted();
      if (errorCode(error) === undefined && !options.signal.aborted) throw error;
      return [];
    }
  };
  return async (topics) => {
    const lookups = [...new Set(topics)].map((topic) =>
      known.getOrInsertComputed(topic, () => lookUp(topic)),
    );
    return (await Promise.all(lookups)).flat();
  };
}
