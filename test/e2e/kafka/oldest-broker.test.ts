import assert from "node:assert/strict";
import { appendFileSync, readFileSync } from "node:fs";
import path from "node:path";
import { after, before, suite, test } from "node:test";
import {
  type HarnessAgent,
  openClient,
  putConfig,
  startAgent,
  startLogstore,
} from "../../support/harness.ts";
import { consumeAll } from "../../support/kafka/consume.ts";
import { type OldestKafka, startOldestKafka } from "../../support/kafka/oldest-broker.ts";
import { eventually } from "../../support/process.ts";
import { transactionContract } from "./transaction-contract.ts";

const PATIENCE = { timeoutMs: 40_000, intervalMs: 250 };
/** Field offsets and values in a RecordBatch (magic 2). */
const ATTRIBUTES_AT = 21;
const PRODUCER_ID_AT = 43;
const CODEC_BITS = 0b111;
const ZSTD = 4;

suite("an agent that ships to Kafka 2.1", () => {
  const stack = new AsyncDisposableStack();
  let kafka: OldestKafka;
  let agent: HarnessAgent;
  const fileOf = (topic: string): string => path.join(agent.logs, `${topic}.log`);
  const write = (topic: string, lines: readonly string[]): void =>
    appendFileSync(fileOf(topic), `${lines.join("\n")}\n`);
  const arrived = (topic: string, lines: readonly string[]): Promise<void> =>
    eventually(async () => {
      const records = await consumeAll({ brokers: kafka.brokers, topic });
      assert.deepEqual(
        records.map(({ value }) => value.toString()),
        lines,
      );
    }, PATIENCE).catch((cause: unknown) => {
      throw new Error(
        `Topic ${topic} does not hold its lines. The agent said:\n${agent.running().output()}`,
        { cause },
      );
    });

  before(async () => {
    kafka = stack.use(await startOldestKafka());
    await kafka.createTopic("compacted", { configs: { "cleanup.policy": "compact" } });
    const { endpoint } = stack.use(await startLogstore());
    const sink = { type: "kafka", brokers: kafka.brokers, createTopics: true };
    agent = stack.use(await startAgent({ endpoint, sink }));
    await putConfig(stack.use(openClient(endpoint)), agent, [
      { path: fileOf("new"), topic: "new", compression: "zstd" },
      { path: fileOf("compacted"), topic: "compacted", key: "field:user" },
    ]);
  });
  after(() => stack.disposeAsync());

  suite("KafkaTransactionalDestination", () =>
    transactionContract(async () => kafka.brokers, { isVersion2: false }));

  test("creates the topic, and sends batches with zstd and a producer id", async () => {
    const lines = Array.from({ length: 2_000 }, (_, index) => `line ${index} of a file that compresses well`);
    write("new", lines.slice(0, 1_000));
    await arrived("new", lines.slice(0, 1_000));
    write("new", lines.slice(1_000));
    await arrived("new", lines);
    const batch = kafka.firstSegment("new");
    assert.equal(batch.readInt16BE(ATTRIBUTES_AT) & CODEC_BITS, ZSTD);
    assert.ok(batch.readBigInt64BE(PRODUCER_ID_AT) >= 0n, "The batch has no producer id");
  });

  // This broker returns CORRUPT_MESSAGE for the whole batch, without identifying the record.
  test("dead-letters a record without a key on a compacted topic, and ships the rest of its batch", async () => {
    const keyed = Array.from({ length: 20 }, (_, index) => JSON.stringify({ user: `user-${index}` }));
    write("compacted", keyed.toSpliced(7, 0, "a line without a key"));
    await arrived("compacted", keyed);
    const file = path.join(path.dirname(agent.configFile), "data", "dead-letters", "compacted.jsonl");
    await eventually(() => {
      const letters = readFileSync(file, "utf8").trimEnd().split("\n");
      const lines = letters.map((letter) => Buffer.from(JSON.parse(letter).bytes, "base64").toString());
      assert.deepEqual(lines, ["a line without a key"]);
    });
  });
});
