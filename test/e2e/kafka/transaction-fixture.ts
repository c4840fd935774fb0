import assert from "node:assert/strict";
import { errorMessage } from "../../../base/errors.ts";
import type { Batch } from "../../../logagent/outputs/batching/destination.ts";
import { KafkaTransactionalDestination } from "../../../logagent/outputs/kafka/transactions/kafka-transactional-destination.ts";
import type { SinkOptions } from "../../../logagent/outputs/options.ts";
import type {
  Producer,
  TransactionOptions,
} from "../../../logagent/outputs/transactions/transactional-destination.ts";
import { createTopic, uniqueTopic } from "../../support/kafka/broker.ts";
import { consumeAll } from "../../support/kafka/consume.ts";
import { eventually } from "../../support/process.ts";
import { RecordedFile, testDeps } from "../../unit/logagent/outputs/recorded-file.ts";
import { sinkOptions } from "../../unit/logagent/outputs/sink-options.ts";

export const soon = () => ({ signal: AbortSignal.timeout(120_000) });
const PATIENCE = { timeoutMs: 120_000 };

/** A data topic, and a transactional ID with its positions topic. */
export class TransactionFixture implements AsyncDisposable {
  readonly topic = uniqueTopic("lines");
  readonly options: TransactionOptions = {
    id: uniqueTopic("id"),
    positionsTopic: uniqueTopic("positions"),
    timeoutMs: 120_000,
  };
  readonly brokers: readonly string[];
  readonly destination: KafkaTransactionalDestination;
  readonly #destinations: KafkaTransactionalDestination[] = [];

  private constructor(brokers: readonly string[]) {
    this.brokers = brokers;
    this.destination = this.newDestination();
  }

  static async start(brokers: readonly string[]): Promise<TransactionFixture> {
    const fixture = new TransactionFixture(brokers);
    await createTopic(brokers, fixture.topic, { configs: { "max.message.bytes": "10000" } });
    return fixture;
  }

  /** Simulates another agent, by default with the same transactional ID. */
  newDestination(
    more: Partial<TransactionOptions> = {},
    sink: Partial<SinkOptions> = {},
  ): KafkaTransactionalDestination {
    const kafka = sinkOptions({ brokers: this.brokers, compression: "none", ...sink });
    const destination = new KafkaTransactionalDestination(kafka, { ...this.options, ...more }, testDeps());
    this.#destinations.push(destination);
    return destination;
  }

  fence(destination = this.destination): Promise<Producer> {
    return eventually(() => destination.fence(soon()), PATIENCE);
  }

  /** Sends each line in its own batch, and the last line as the position `key`. Resolves with the errors. */
  async write(producer: Producer, lines: readonly string[], key = "a/file"): Promise<unknown[]> {
    const batches = await Promise.all(lines.map((line) => this.batchOf(line)));
    const results = await Promise.allSettled([
      ...batches.map((batch) => producer.send({ topic: this.topic, partition: 0 }, batch)),
      producer.put([{ key: Buffer.from(key), value: Buffer.from(lines.at(-1) ?? "") }]),
    ]);
    return results.flatMap((result) => (result.status === "rejected" ? [result.reason] : []));
  }

  async commit(producer: Producer, lines: readonly string[], key?: string): Promise<void> {
    assert.deepEqual((await this.write(producer, lines, key)).map(errorMessage), []);
    await producer.commit(soon());
  }

  async batchOf(line: string): Promise<Batch> {
    const batch = this.destination.newBatch({
      name: this.topic,
      partitions: 1,
      batchBytesMax: 10_000,
      warnings: [],
    });
    batch.append(new RecordedFile("file").next(this.topic, [line]), { first: 0, lineOverheadBytes: 0 });
    await batch.prepare();
    return batch;
  }

  async positions(destination = this.destination): Promise<Record<string, string>> {
    const found = await eventually(() => destination.read(Buffer.from("a/"), soon()), PATIENCE);
    return Object.fromEntries(found.map(({ key, value }) => [String(key), String(value)]));
  }

  /** Asserts that a kafkajs `read_committed` consumer sees exactly these lines, up to the last one. */
  async assertLines(lines: readonly string[]): Promise<void> {
    const records = await consumeAll({
      brokers: this.brokers,
      topic: this.topic,
      until: (all) => all.some(({ value }) => String(value) === lines.at(-1)),
      ...PATIENCE,
    });
    assert.deepEqual(
      records.map(({ value }) => String(value)),
      lines,
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#destinations.map((destination) => destination.close()));
  }
}
