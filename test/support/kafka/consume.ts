import type { KafkaMessage } from "kafkajs";
import { withAdmin } from "./broker.ts";
import { TopicReader } from "./topic-reader.ts";

export interface ConsumedRecord {
  readonly partition: number;
  readonly offset: number;
  readonly key: Buffer | null;
  readonly value: Buffer;
  readonly headers: Readonly<Record<string, string>>;
  readonly timestampMs: number;
}

export interface ConsumeOptions {
  readonly brokers: readonly string[];
  readonly topic: string;
  /**
   * Stop condition, called after each batch with all records so far. By default, reading stops at the end offsets as of
   * the start of the call.
   */
  readonly until?: (records: readonly ConsumedRecord[]) => boolean;
  readonly timeoutMs?: number;
}

/**
 * Reads a topic from the beginning with kafkajs, which shares no code with our sink. Each partition's records are in
 * offset order.
 *
 * @throws on timeout, with the number of records read
 */
export async function consumeAll(options: ConsumeOptions): Promise<ConsumedRecord[]> {
  const { brokers, topic, until, timeoutMs = 30_000 } = options;
  const missing = until === undefined ? await partitionEnds(brokers, topic) : undefined;
  if (missing?.size === 0) return [];

  const records: ConsumedRecord[] = [];
  const done = Promise.withResolvers<void>();
  // May be rejected while the consumer still connects.
  done.promise.catch(() => undefined);
  let lastCrash: Error | undefined;
  using _timer = setTimeout(() => {
    const rest =
      missing === undefined ? "" : `, partitions not at their end: ${[...missing.keys()].join(", ")}`;
    const message = `Topic ${topic} cannot be read to the end in ${timeoutMs} ms: ${records.length} records${rest}`;
    done.reject(new Error(message, { cause: lastCrash }));
  }, timeoutMs);
  await using _reader = await TopicReader.start({
    brokers,
    topic,
    onRecord: (partition, message) => void records.push(toRecord(partition, message)),
    onProgress: (partition, nextOffset) => {
      if (nextOffset >= (missing?.get(partition) ?? Number.POSITIVE_INFINITY)) missing?.delete(partition);
      if (missing?.size === 0 || until?.(records) === true) done.resolve();
    },
    onCrash: (error) => {
      lastCrash = error;
      // A restart doesn't help with a codec that kafkajs lacks.
      if (error.name === "KafkaJSNotImplemented") done.reject(error);
    },
  });
  await done.promise;
  return records;
}

/** The end offset of each non-empty partition. */
async function partitionEnds(brokers: readonly string[], topic: string): Promise<Map<number, number>> {
  const offsets = await withAdmin(brokers, (admin) => admin.fetchTopicOffsets(topic));
  return new Map(
    offsets
      .filter(({ low, high }) => Number(high) > Number(low))
      .map(({ partition, high }) => [partition, Number(high)]),
  );
}

function toRecord(partition: number, message: KafkaMessage): ConsumedRecord {
  return {
    partition,
    offset: Number(message.offset),
    key: message.key,
    value: message.value ?? Buffer.alloc(0),
    headers: Object.fromEntries(
      Object.entries(message.headers ?? {}).map(([name, value]) => [name, String(value)]),
    ),
    timestampMs: Number(message.timestamp),
  };
}
