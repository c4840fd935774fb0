import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { AGENT_IP, openClient, putConfig, startAgent, startLogstore } from "../../support/harness.ts";
import { sharedKafka, uniqueTopic } from "../../support/kafka/broker.ts";
import { consumeAll } from "../../support/kafka/consume.ts";
import { eventually } from "../../support/process.ts";
import { type CommittedRecord, JavaConsumer } from "../rotation/exactly-once/java-consumer.ts";

const LONG_WAIT = { timeoutMs: 90_000 };
const PARTITIONS = 3;
/** About 400 KB, so that batches are compressed in the thread pool. */
const LINES = Array.from({ length: 6000 }, (_, n) => `${n} GET /cart/${n * n} ${"ok ".repeat(15)}`);
const byNumber = (lines: readonly string[]) =>
  lines.toSorted((a, b) => Number.parseInt(a, 10) - Number.parseInt(b, 10));

test("consumers read lz4, snappy, round-robin and custom headers from both Kafka drivers", async (t) => {
  const kafka = await sharedKafka();
  const { brokers } = kafka;
  await using java = await JavaConsumer.start(brokers.join(","));
  for (const type of ["kafka", "kafkajs"])
    await t.test(type, async () => {
      const entries = {
        lz4: { compression: "lz4" },
        snappy: { compression: "snappy" },
        spread: { partitioner: "round-robin", delivery: type === "kafka" ? "exactly-once" : "at-least-once" },
        headers: {
          headers: false,
          pathPattern: "(?P<app>\\w+)\\.log$",
          customHeaders: { env: "prød", from: `$\{app} $\{ip}` },
        },
      };
      const prefix = uniqueTopic(type);
      const topicOf = (name: string) => `${prefix}-${name}`;
      await Promise.all(
        Object.keys(entries).map((name) => kafka.createTopic(topicOf(name), { partitions: PARTITIONS })),
      );
      await using store = await startLogstore();
      const transactions = { positionsTopic: topicOf("positions") };
      const sink = {
        type,
        brokers,
        compressionLevel: 9,
        maxRequestBytes: 200_000,
        requestTimeoutMs: 60_000,
        transactions,
      };
      await using agent = await startAgent({ endpoint: store.endpoint, sink });
      await using client = openClient(store.endpoint);
      const list = Object.entries(entries).map(([name, entry]) => ({
        ...entry,
        path: path.join(agent.logs, `${name}.log`),
        topic: topicOf(name),
      }));
      for (const entry of list) writeFileSync(entry.path, `${LINES.join("\n")}\n`);
      await putConfig(client, agent, list);

      const read = async (name: string) => {
        const records: CommittedRecord[] = [];
        await eventually(async () => {
          records.push(...(await java.committed(topicOf(name))));
          assert.ok(records.length >= LINES.length);
        }, LONG_WAIT);
        return records;
      };
      for (const codec of ["lz4", "snappy"]) {
        assert.deepEqual(
          (await read(codec)).map(({ text }) => text),
          LINES,
        );
        // kafkajs lacks these codecs, so its error shows that the agent has not fallen back to gzip.
        await assert.rejects(
          consumeAll({ brokers, topic: topicOf(codec) }),
          new RegExp(`${codec} compression not implemented`, "i"),
        );
      }

      const spread = await read("spread");
      assert.deepEqual(byNumber(spread.map(({ text }) => text)), LINES);
      for (let partition = 0; partition < PARTITIONS; partition++) {
        const lines = spread.filter((record) => record.partition === partition).map(({ text }) => text);
        assert.ok(
          lines.length > LINES.length / (PARTITIONS + 1),
          `partition ${partition} has ${lines.length} lines`,
        );
        assert.deepEqual(lines, byNumber(lines));
      }

      const until = (records: readonly unknown[]) => records.length >= LINES.length;
      const records = await consumeAll({ brokers, topic: topicOf("headers"), until, ...LONG_WAIT });
      assert.deepEqual(
        records.map(({ value, headers }) => [String(value), headers]),
        LINES.map((line) => [line, { env: "prød", from: `headers ${AGENT_IP}` }]),
      );
    });
});
