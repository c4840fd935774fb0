import assert from "node:assert/strict";
import { appendFileSync } from "node:fs";
import { test } from "node:test";
import { openClient, putConfig, startAgent, startLogstore } from "../../support/harness.ts";
import { startKafka } from "../../support/kafka/broker.ts";
import { consumeAll } from "../../support/kafka/consume.ts";
import { eventually } from "../../support/process.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

const PATIENT = { timeoutMs: 90_000, intervalMs: 500 };

test("logctl agents reports a frozen broker before any request times out, in both delivery modes", async () => {
  await using kafka = await startKafka({ own: true });
  await using store = await startLogstore();
  using client = openClient(store.endpoint);
  const { brokers } = kafka;
  await using agent = await startAgent({
    endpoint: store.endpoint,
    sink: { brokers, requestTimeoutMs: 600_000 },
  });
  const entries = ["at-least-once", "exactly-once"].map((delivery) => ({
    path: `${agent.logs}/${delivery}.log`,
    topic: delivery,
    delivery,
  }));
  for (const { path, topic } of entries) {
    await kafka.createTopic(topic);
    appendFileSync(path, "first\n");
  }
  await putConfig(client, agent, entries);
  const slowAgents = async () => String((await logctl(["agents", "--problem", "sink-slow"], store)).stdout);

  // The status names only one slow topic, so neither may have a line in flight when the broker freezes.
  await eventually(async () => {
    const metrics = await (await fetch(`http://${agent.http}/metrics`)).text();
    assert.match(metrics, /^logagent_host_lines_acked_total 2$/m);
  }, PATIENT);
  for (const { path, topic } of entries) {
    await consumeAll({ brokers, topic, until: (all) => all.length === 1, ...PATIENT });
    {
      using _frozen = kafka.freeze();
      appendFileSync(path, "second\n");
      await eventually(
        async () => assert.match(await slowAgents(), new RegExp(`topic ${topic} is slow`)),
        PATIENT,
      );
    }
    await eventually(async () => assert.doesNotMatch(await slowAgents(), /is slow/), PATIENT);
  }
});
