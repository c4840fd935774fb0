import kafkajs, { type Consumer, type KafkaMessage } from "kafkajs";
import "../../support/kafka/kafkajs-zstd.ts";

export interface TopicReaderOptions {
  readonly brokers: readonly string[];
  readonly topic: string;
  readonly onRecord: (partition: number, message: KafkaMessage) => void;
}

const RESTART_MS = 1_000;

let groups = 0;

/** Streams a topic from its beginning with kafkajs, which shares no code with our sink. */
export class TopicReader implements AsyncDisposable {
  /** Why the consumer has crashed, each time. */
  readonly errors: string[] = [];
  readonly #consumer: Consumer;
  #restart: NodeJS.Timeout | undefined;

  constructor(consumer: Consumer) {
    this.#consumer = consumer;
  }

  static async start({ brokers, topic, onRecord }: TopicReaderOptions): Promise<TopicReader> {
    groups += 1;
    const { Kafka, logLevel } = kafkajs;
    const kafka = new Kafka({ brokers: [...brokers], clientId: "rotation", logLevel: logLevel.NOTHING });
    const consumer = kafka.consumer({
      groupId: `rotation-${process.pid}-${Date.now()}-${groups}`,
      maxWaitTimeInMs: 100,
      maxBytesPerPartition: 8 * 1024 * 1024,
    });
    const reader = new TopicReader(consumer);
    await consumer.connect();
    await consumer.subscribe({ topics: [topic], fromBeginning: true });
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
        },
      });
    // kafkajs stops silently after some errors that a restarted broker causes, such as a missing group coordinator.
    consumer.on(consumer.events.CRASH, ({ payload }) => {
      reader.errors.push(String(payload.error));
      if (!payload.restart) reader.#restart = setTimeout(run, RESTART_MS);
    });
    await run();
    return reader;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    clearTimeout(this.#restart);
    await this.#consumer.disconnect();
  }
}
