import assert from "node:assert/strict";
import { appendFileSync, existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { openClient, putConfig, startAgent, startLogstore } from "../../support/harness.ts";
import { startKafka, uniqueTopic } from "../../support/kafka/broker.ts";
import { consumeAll } from "../../support/kafka/consume.ts";
import { eventually } from "../../support/process.ts";
import { logrotateWith } from "./logrotate.ts";

const ROTATIONS = 10;
const KEPT = 3;
const STOP_AFTER = 5;
const KILL_AFTER = 8;
/** Together, the generations exceed the agent's memory for lines in flight. */
const LINES = 2_000;
const MODES = ["create", "copytruncate"];
const DELIVERIES = ["at-least-once", "exactly-once"];
const WAIT = { timeoutMs: 90_000 };

const linesOf = (name: string, generation: number) =>
  Array.from({ length: LINES }, (_, at) => `${name} ${generation} ${at} `.padEnd(99, "x"));

test("ten rotations, a restart and a kill while Kafka is down lose no line and repeat none", {
  timeout: 600_000,
}, async () => {
  await using store = await startLogstore();
  await using kafka = await startKafka({ own: true });
  await using agent = await startAgent({
    endpoint: store.endpoint,
    sink: { type: "kafka", brokers: kafka.brokers },
    more: { shutdown: { drainMs: 200 }, memory: { maxInFlightBytes: 4 * 1024 * 1024 } },
  });
  const buffer = path.join(path.dirname(agent.configFile), "data", "disk-buffer");
  const logs = MODES.flatMap((mode) =>
    DELIVERIES.map((delivery) => {
      const name = `${mode}-${delivery}`;
      return { name, mode, delivery, topic: uniqueTopic(name), path: path.join(agent.logs, `${name}.log`) };
    }),
  );
  const rotate = await logrotateWith(
    logs.map((log) => `${log.path} {\nrotate ${KEPT}\ncompress\n${log.mode}\n}\n`).join(""),
  );
  const write = (generation: number) => {
    for (const log of logs) appendFileSync(log.path, `${linesOf(log.name, generation).join("\n")}\n`);
  };
  const metric = async (name: string) => {
    const text = await (await fetch(`http://${agent.http}/metrics`)).text();
    return [...text.matchAll(new RegExp(`^${name}(?:\\{.*\\})? (.*)$`, "gm"))].map(([, value]) =>
      Number(value),
    );
  };
  const reaches = (name: string, value: number) =>
    eventually(
      async () =>
        assert.deepEqual(
          await metric(name),
          logs.map(() => value),
        ),
      WAIT,
    );

  for (const { topic } of logs) await kafka.createTopic(topic);
  await using client = openClient(store.endpoint);
  await putConfig(
    client,
    agent,
    logs.map(({ path, topic, delivery }) => ({ path, topic, delivery })),
  );
  write(0);
  await reaches("logagent_lines_acked_total", LINES);
  const generationBytes = statSync(logs[0]?.path ?? "").size;
  await kafka.kill();

  for (let generation = 1; generation <= ROTATIONS; generation += 1) {
    write(generation);
    await reaches("logagent_bytes_behind", generation * generationBytes);
    await rotate();
    await reaches("logagent_open_files", generation + 1);
    if (generation === STOP_AFTER) await agent.running().stop();
    if (generation === KILL_AFTER) {
      const deleted = logs.flatMap(({ name }) =>
        Array.from({ length: generation - KEPT }, (_, at) => linesOf(name, at + 1).at(-1) ?? ""),
      );
      await eventually(() => {
        const copies = readdirSync(buffer).map((name) => readFileSync(path.join(buffer, name)));
        assert.ok(deleted.every((line) => copies.some((copy) => copy.includes(line))));
      }, WAIT);
    }
    if (generation === STOP_AFTER || generation === KILL_AFTER) await agent.restart();
  }

  await kafka.restart();
  await reaches("logagent_lines_acked_total", ROTATIONS * LINES);
  for (const { name, topic } of logs) {
    const expected = Array.from({ length: ROTATIONS + 1 }, (_, generation) =>
      linesOf(name, generation),
    ).flat();
    const until = (records: readonly unknown[]) => records.length >= expected.length;
    const records = await consumeAll({ brokers: kafka.brokers, topic, until, ...WAIT });
    const firstWrong = records.findIndex(({ value }, at) => `${value}` !== expected[at]);
    assert.deepEqual([records.length, firstWrong], [expected.length, -1], name);
  }
  await eventually(() => assert.deepEqual(readdirSync(buffer), []));
  assert.ok(!existsSync(path.join(buffer, "..", "checkpoints", "losses.jsonl")));
});
