import assert from "node:assert/strict";
import { appendFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { systemClock } from "../../../base/async/clock.ts";
import { openSink } from "../../../logagent/outputs/open-sink.ts";
import { recordedLog } from "../../support/fakes/recorded-log.ts";
import { openClient, putConfig, startAgent, startLogstore } from "../../support/harness.ts";
import { sharedKafka, startKafka, uniqueTopic, withAdmin } from "../../support/kafka/broker.ts";
import { consumeAll } from "../../support/kafka/consume.ts";
import { eventually, temporaryFolder } from "../../support/process.ts";
import { seededBytes } from "../../support/seed.ts";
import { RecordedFile, testDeps } from "../../unit/logagent/outputs/recorded-file.ts";
import { sinkOptions } from "../../unit/logagent/outputs/sink-options.ts";

const randomBytes = seededBytes();

const HOUR_MS = 3_600_000;
const soon = () => ({ signal: AbortSignal.timeout(60_000) });
const kafka = await sharedKafka();

async function newTopic(configs: Readonly<Record<string, string>> = {}): Promise<string> {
  const topic = uniqueTopic("refusals");
  await kafka.createTopic(topic, { configs });
  return topic;
}

async function textsOf(topic: string, { brokers } = kafka): Promise<readonly string[]> {
  return (await consumeAll({ brokers, topic })).map(({ value }) => value.toString());
}

for (const type of ["kafka", "kafkajs"] as const) {
  for (const [name, clockMs, ageMs, limits] of [
    ["were read before a long outage", 0, HOUR_MS, { before: "300000" }],
    ["have a clock that is two hours ahead", 2 * HOUR_MS, 0, {}],
    ["have a clock that is behind", -2 * HOUR_MS, 0, { before: "300000", after: "9223372036854775807" }],
    ["have a wrong clock and two limits", 48 * HOUR_MS, 0, { before: "86400000", after: "86400000" }],
  ] as const) {
    test(`lines that ${name} arrive, with their original time in a header (${type})`, async () => {
      const topic = await newTopic(
        Object.fromEntries(
          Object.entries(limits).map(([side, ms]) => [`message.timestamp.${side}.max.ms`, ms]),
        ),
      );
      const { log, lines } = recordedLog();
      const clock = { ...systemClock, wallMs: () => Date.now() + clockMs };
      await using sink = openSink(
        sinkOptions({ type, brokers: kafka.brokers, compression: "zstd" }),
        testDeps({ clock, logger: log }),
      );
      const file = new RecordedFile(topic);
      const readAtMs = clock.wallMs() - ageMs;
      for (const texts of [["a", "b"], ["c"]]) {
        await sink.deliver({ ...file.next(topic, texts), readAtMs }, soon());
        await sink.flush(soon());
      }
      const records = await consumeAll({ brokers: kafka.brokers, topic });
      assert.deepEqual(
        records.map(({ value, headers }) => `${value} ${headers.pos} ${headers.readAt}`),
        ["a", "b", "c"].map((text, at) => `${text} ${file.id}:${at * 2} ${new Date(readAtMs).toISOString()}`),
      );
      assert.ok(records.every(({ timestampMs }) => timestampMs < Date.now() + HOUR_MS));
      // kafkajs does not expose the broker's accepted range, so with a wrong clock its records have no timestamp.
      assert.equal(
        records.every(({ timestampMs }) => timestampMs === -1),
        type === "kafkajs" && clockMs !== 0,
      );
      assert.equal(
        lines.filter((line) => "clock" in line && /^message\.timestamp/.test(String(line.limit))).length,
        1,
      );
    });
  }

  test(`lines without a key on a compacted topic are dead-lettered, and the others arrive once (${type})`, async () => {
    const topic = await newTopic({ "cleanup.policy": "compact" });
    const deadLetterFolder = temporaryFolder("refusals");
    await using sink = openSink(
      sinkOptions({ type, brokers: kafka.brokers, compression: "zstd", deadLetterFolder }),
      testDeps(),
    );
    const file = new RecordedFile(topic);
    const texts = ["a", "none 1", "b", "none 2", "none 3", "c"];
    const delivery = file.next(topic, texts);
    await sink.deliver(
      {
        ...delivery,
        spans: {
          ...delivery.spans,
          keys: texts.map((text) => (text.length === 1 ? Buffer.from(text) : undefined)),
        },
      },
      soon(),
    );
    await sink.flush(soon());
    file.assertComplete();
    assert.deepEqual(await textsOf(topic), ["a", "b", "c"]);
    const letters = readFileSync(join(deadLetterFolder, `${topic}.jsonl`), "utf8")
      .trim()
      .split("\n")
      .map((row) => JSON.parse(row));
    assert.deepEqual(
      letters.map(({ bytes, pos, code }) => `${atob(bytes)} ${pos} ${code}`),
      ["none 1 2 INVALID_RECORD", "none 2 11 INVALID_RECORD", "none 3 18 INVALID_RECORD"],
    );
  });
}

test("removing an entry while its topic is deleted frees its memory, and no line is duplicated", async () => {
  const topic = await newTopic();
  await using store = await startLogstore();
  await using agent = await startAgent({
    endpoint: store.endpoint,
    sink: { type: "kafka", brokers: kafka.brokers },
    more: { shutdown: { drainMs: 100 } },
  });
  await using client = openClient(store.endpoint);
  const entry = { path: join(agent.logs, "a.log"), topic };
  const heldBytes = async () =>
    /^logagent_in_flight_held_bytes (\d+)/m.exec(
      await (await fetch(`http://${agent.http}/metrics`)).text(),
    )?.[1];
  await putConfig(client, agent, [entry]);
  appendFileSync(entry.path, "0\n");
  await eventually(async () => assert.deepEqual(await textsOf(topic), ["0"]));
  await withAdmin(kafka.brokers, async (admin) => {
    await admin.deleteTopics({ topics: [topic] });
    await eventually(async () => assert.ok(!(await admin.listTopics()).includes(topic)));
  });
  appendFileSync(entry.path, "1\n");
  await eventually(async () => assert.match(await agent.tasks(), /does not exist/));
  await putConfig(client, agent, []);
  await eventually(async () => assert.equal(await heldBytes(), "0"));
  await kafka.createTopic(topic);
  await putConfig(client, agent, [entry]);
  appendFileSync(entry.path, "2\n");
  await eventually(async () => assert.deepEqual(await textsOf(topic), ["1", "2"]));
});

test("requests above a broker's size limit are halved until they fit, which is logged once", async () => {
  await using small = await startKafka({ own: true, settings: { "socket.request.max.bytes": "300000" } });
  await small.createTopic("many", { partitions: 4 });
  const { log, lines } = recordedLog();
  await using sink = openSink(sinkOptions({ brokers: small.brokers }), testDeps({ logger: log }));
  const files = Array.from({ length: 6 }, (_, file) =>
    Array.from({ length: 1_500 }, (_, at) => `${file} ${at} ${randomBytes(400).toString("hex")}`),
  );
  await Promise.all(
    files.map((texts, file) => sink.deliver(new RecordedFile(`${file}`).next("many", texts), soon())),
  );
  await sink.flush(soon());
  const arrived = await textsOf("many", small);
  assert.deepEqual(
    files.map((_, file) => arrived.filter((text) => text.startsWith(`${file} `))),
    files,
  );
  assert.equal(
    lines.filter(({ msg }) => /closes the connection on large requests/.test(String(msg))).length,
    1,
  );
});
