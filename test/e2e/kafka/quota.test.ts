import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import path from "node:path";
import { pipeline } from "node:stream";
import { test } from "node:test";
import { alterClientQuotasV1, Connection } from "@platformatic/kafka";
import { splitHostPort } from "../../../base/net/address.ts";
import { openSink } from "../../../logagent/outputs/open-sink.ts";
import { AGENT_IP, openClient, putConfig, startAgent, startLogstore } from "../../support/harness.ts";
import { sharedKafka, uniqueTopic } from "../../support/kafka/broker.ts";
import { consumeAll } from "../../support/kafka/consume.ts";
import { eventually, freePort } from "../../support/process.ts";
import { seededBytes } from "../../support/seed.ts";
import { RecordedFile, testDeps } from "../../unit/logagent/outputs/recorded-file.ts";
import { sinkOptions } from "../../unit/logagent/outputs/sink-options.ts";

const randomBytes = seededBytes();

const PATIENCE = { timeoutMs: 90_000, intervalMs: 250 };

async function setQuota(broker: string, clientId: string, bytesPerSecond: number): Promise<void> {
  const connection = new Connection("logagent-tests");
  const { host, port } = splitHostPort(broker);
  await connection.connect(host, port);
  const entities = [{ entityType: "client-id", entityName: clientId } as const];
  const ops = [{ key: "producer_byte_rate", value: bytesPerSecond, remove: false } as const];
  await alterClientQuotasV1.api.async(connection, [{ entities, ops }], false);
  await connection.close();
}

for (const [type, delivery] of [
  ["kafka", "at-least-once"],
  ["kafka", "exactly-once"],
  ["kafkajs", "at-least-once"],
]) {
  test(`sink ${type}, ${delivery}: a quota for sink.clientId throttles the agent, which reports it and loses nothing`, async () => {
    const kafka = await sharedKafka();
    const topic = uniqueTopic("quota");
    const clientId = `zürich-${topic}-${AGENT_IP}`;
    await Promise.all([kafka.createTopic(topic), setQuota(kafka.brokers[0] ?? "", clientId, 20_000)]);
    await using store = await startLogstore();
    using client = openClient(store.endpoint);
    await using agent = await startAgent({
      endpoint: store.endpoint,
      sink: {
        type,
        brokers: kafka.brokers,
        compression: "none",
        clientId: `\${Site}-\${hostname}-\${ip}`,
        transactions: { id: topic, positionsTopic: `${topic}-positions` },
      },
      more: { machineName: topic, variables: { site: "zürich" } },
    });
    // Kafka averages over 10 s, so this exceeds the quota by 3 s worth of data.
    const lines = Array.from({ length: 260 }, () => randomBytes(500).toString("hex"));
    const file = path.join(agent.logs, "app.log");
    writeFileSync(file, `${lines.join("\n")}\n`);
    await putConfig(client, agent, [{ path: file, topic, delivery, from: "beginning" }]);
    const page = async (name: string) => (await fetch(`http://${agent.http}/${name}`)).text();
    await eventually(async () => {
      assert.ok(JSON.parse(await page("tasks")).flags.includes("kafka-throttled"));
      assert.ok((await page("readyz")).includes(clientId));
      assert.ok(Number(/^logagent_sink_throttled_seconds_total (.+)$/m.exec(await page("metrics"))?.[1]) > 0);
    }, PATIENCE);
    const records = await consumeAll({
      brokers: kafka.brokers,
      topic,
      until: (all) => all.length >= lines.length,
      ...PATIENCE,
    });
    assert.deepEqual(
      records.map(({ value }) => String(value)),
      lines,
    );
  });
}

test("the kafkajs sink skips a bootstrap broker that is down, and connects to one with an IPv6 address", async (t) => {
  const kafka = await sharedKafka();
  const topic = uniqueTopic("bootstrap");
  await kafka.createTopic(topic);
  const relay = createServer((client) =>
    pipeline(client, connect(splitHostPort(kafka.brokers[0] ?? "")), client, () => undefined),
  );
  await once(relay.listen(0, "127.0.0.1"), "listening");
  t.after(() => relay.close());
  // An IPv4-mapped address also works on machines without ::1.
  const brokers = [
    `127.0.0.1:${await freePort()}`,
    `[::ffff:127.0.0.1]:${(relay.address() as AddressInfo).port}`,
  ];
  await using sink = openSink(sinkOptions({ type: "kafkajs", brokers }), testDeps());
  const file = new RecordedFile("f");
  const signal = AbortSignal.timeout(30_000);
  await sink.deliver(file.next(topic, ["line"]), { signal });
  await sink.flush({ signal });
  file.assertComplete();
});
