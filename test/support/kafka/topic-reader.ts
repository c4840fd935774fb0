import kafkajs, { type Consumer, type KafkaMessage } from "kafkajs";
import "./kafkajs-zstd.ts";

export interface TopicReaderOptions {
  readonly brokers: readonly string[];
  readonly topic: string;
  /** Gets each record once, and each partition's in offset order. */
  readonly onRecord: (partition: number, message: KafkaMessage) => void;
  /** Called after each batch. The offset also counts transaction markers. */
  readonly onProgress?: (partition: number, nextOffset: number) => void;
  readonly onCrash?: (error: Error) => void;
}

const RESTART_MS = 1_000;

let groups = 0;

/** Streams a topic from its beginning with kafkajs, which shares no code with our sink. It restarts after each crash. */
export class TopicReader implements AsyncDisposable {
  /** Why the consumer has crashed, each time. */
  readonly errors: string[] = [];
  readonly #consumer: Consumer;
  #restart: NodeJS.Timeout | undefined;
  #isDisposed = false;

  constructor(consumer: Consumer) {
    this.#consumer = consumer;
  }

  static async start(options: TopicReaderOptions): Promise<TopicReader> {
    const { brokers, topic, onRecord, onProgress, onCrash } = options;
    groups += 1;
    const { Kafka, logLevel } = kafkajs;
    const kafka = new Kafka({
      brokers: [...brokers],
      clientId: "logagent-tests",
      logLevel: logLevel.NOTHING,
    });
    const consumer = kafka.consumer({
      groupId: `logagent-tests-${process.pid}-${Date.now()}-${groups}`,
      maxWaitTimeInMs: 100,
      maxBytesPerPartition: 8 * 1024 * 1024,
    });
    const reader = new TopicReader(consumer);
    const next = new Map<number, number>();
    const run = () =>
      consumer.run({
        autoCommit: false,
        eachBatch: async ({ batch }) => {
          for (const message of batch.messages) {
            // A consumer that rejoins its group starts over, so skip records already seen.
            const offset = Number(message.offset);
            if (offset < (next.get(batch.partition) ?? 0)) continue;
            next.set(batch.partition, offset + 1);
            onRecord(batch.partition, message);
          }
          onProgress?.(batch.partition, Number(batch.lastOffset()) + 1);
        },
      });
    // kafkajs stops silently after some errors that a restarted broker causes, such as a missing group coordinator.
    consumer.on(consumer.events.CRASH, ({ payload }) => {
      reader.errors.push(String(payload.error));
      onCrash?.(payload.error);
      if (!payload.restart && !reader.#isDisposed) reader.#restart = setTimeout(run, RESTART_MS);
    });
    try {
      await consumer.connect();
      await consumer.subscribe({ topics: [topic], fromBeginning: true });
      await run();
    } catch (error) {
      await reader[Symbol.asyncDispose]();
      throw error;
    }
    return reader;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isDisposed = true;
    clearTimeout(this.#restart);
    await this.#consumer.disconnect();
  }
}
