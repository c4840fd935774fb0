import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import kafkajs, { type Batch, type Consumer } from "kafkajs";
import "../../support/kafka/kafkajs-zstd.ts";
import { type Flaws, LineCount } from "./line-count.ts";
import { FILES, GROWING_TOPICS, lineOf, TOPICS } from "./numbered-logs.ts";

const POLL_MS = 200;
/** kafkajs is slow to follow leader changes, so the consumer is replaced after this time. */
const CONSUMER_LIFE_MS = 10_000;

export interface Verdict extends Flaws {
  /** Number of records that match no line written for their topic. */
  readonly foreign: number;
  readonly flawedFiles: readonly string[];
  readonly waitedMs: number;
}

/** Reads all topics with kafkajs, which shares no code with our sink. Each check resumes where the last one stopped. */
export class Audit {
  /** The last kafkajs error, which helps to tell a reader failure from an agent failure. */
  readerError: unknown;
  readonly #brokers: readonly string[];
  readonly #counts = new Map(FILES.map((file) => [file, new LineCount()]));
  readonly #next = new Map<string, { topic: string; partition: number; offset: string }>();
  #foreign = 0;

  constructor(brokers: readonly string[]) {
    this.#brokers = brokers;
  }

  /** Reads until the first `written` lines of each file have arrived, or `limitMs` has passed. */
  async check({
    written,
    limitMs,
  }: {
    readonly written: number;
    readonly limitMs: number;
  }): Promise<Verdict> {
    const startMs = performance.now();
    const kafka = new kafkajs.Kafka({
      brokers: [...this.#brokers],
      clientId: "audit",
      logLevel: kafkajs.logLevel.NOTHING,
    });
    this.readerError = undefined;
    for (;;) {
      const consumer = kafka.consumer({
        groupId: randomUUID(),
        maxWaitTimeInMs: 250,
        retry: { retries: 2, restartOnFailure: async () => false },
      });
      let endMs = performance.now() + CONSUMER_LIFE_MS;
      const onFailure = (error: unknown): void => {
        this.readerError = error;
        endMs = 0;
      };
      consumer.on(consumer.events.CRASH, ({ payload }) => onFailure(payload.error));
      try {
        await this.#start(consumer).catch(onFailure);
        do {
          await sleep(POLL_MS);
          const verdict = { ...this.#evaluate(written), waitedMs: performance.now() - startMs };
          if (verdict.missing === 0 || verdict.waitedMs > limitMs) return verdict;
        } while (performance.now() < endMs);
      } finally {
        await consumer.disconnect();
      }
    }
  }

  async #start(consumer: Consumer): Promise<void> {
    await consumer.connect();
    await consumer.subscribe({ topics: [...TOPICS], fromBeginning: true });
    consumer.on(consumer.events.GROUP_JOIN, () => {
      for (const position of this.#next.values()) consumer.seek(position);
    });
    await consumer.run({ autoCommit: false, eachBatch: async ({ batch }) => this.#take(batch) });
  }

  #take({ topic, partition, messages }: Batch): void {
    const key = `${topic} ${partition}`;
    for (const { offset, value, timestamp } of messages) {
      const expected = Number(this.#next.get(key)?.offset ?? 0);
      // These topics have no offset gaps. If this consumer skipped records, the next one reads them.
      if (Number(offset) > expected) this.readerError = `${key} gave offset ${offset}, expected ${expected}`;
      if (Number(offset) !== expected) continue;
      this.#next.set(key, { topic, partition, offset: String(Number(offset) + 1) });
      const line = String(value);
      const [file = "", digits] = line.split(" ");
      const number = Number(digits);
      const count = file.startsWith(`${topic}.`) ? this.#counts.get(file) : undefined;
      const storedMs = GROWING_TOPICS.includes(topic) ? Number(timestamp) : undefined;
      if (count === undefined || line !== lineOf(file, number)) this.#foreign += 1;
      else count.add({ number, partition, storedMs });
    }
  }

  #evaluate(written: number): Omit<Verdict, "waitedMs"> {
    const flawed = [...this.#counts]
      .map(([file, count]) => ({ file, count, ...count.flaws(written) }))
      .filter(({ missing, twice, outOfOrder }) => missing + twice + outOfOrder > 0);
    const sum = (name: keyof Flaws): number => flawed.reduce((total, flaws) => total + flaws[name], 0);
    return {
      missing: sum("missing"),
      twice: sum("twice"),
      outOfOrder: sum("outOfOrder"),
      foreign: this.#foreign,
      flawedFiles: flawed.map(({ file, count }) => `${file} ${count.describe(written)}`),
    };
  }
}
