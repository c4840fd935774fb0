import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { suite, test } from "node:test";
import { openClient, putConfig, startAgent, startLogstore } from "../support/harness.ts";
import { sharedKafka, uniqueTopic } from "../support/kafka/broker.ts";
import { eventually } from "../support/process.ts";

const MIB = 1024 * 1024;
/** As in memory-limit.test.ts. */
const LIMIT_BYTES = 208 * MIB;
const LINES = 300_000;
const LINE = `${"x".repeat(127)}\n`;
const HUGE_LINE = `${"y".repeat(200_000)}\n`;

suite("memory.max with both at-least-once and exactly-once entries", () => {
  test("is respected while everything is shipped, and a line that the broker rejects is dead-lettered once", async () => {
    const kafka = await sharedKafka();
    await using store = await startLogstore();
    await using agent = await startAgent({
      endpoint: store.endpoint,
      sink: {
        brokers: kafka.brokers,
        compression: "none",
        transactions: { id: uniqueTopic("id"), positionsTopic: uniqueTopic("positions") },
      },
      more: { memory: { max: LIMIT_BYTES } },
      fromSource: true,
    });
    const entries = (["at-least-once", "exactly-once"] as const).map((delivery) => ({
      path: path.join(agent.logs, delivery),
      topic: uniqueTopic(delivery),
      delivery,
    }));
    for (const entry of entries) {
      await kafka.createTopic(entry.topic, { configs: { "max.message.bytes": "150000" } });
      writeFileSync(entry.path, LINE.repeat(LINES / 2) + HUGE_LINE + LINE.repeat(LINES / 2));
    }
    await using client = openClient(store.endpoint);
    await putConfig(client, agent, entries);
    const both = { linesAcked: LINES, linesRejected: 1 };
    await eventually(
      async () => assert.partialDeepStrictEqual(JSON.parse(await agent.tasks()), { tasks: [both, both] }),
      {
        timeoutMs: 120_000,
      },
    );
    const status = readFileSync(`/proc/${agent.running().pid}/status`, "utf8");
    const peakBytes = Number(/VmHWM:\s+(\d+)/.exec(status)?.[1]) * 1024;
    assert.ok(peakBytes <= LIMIT_BYTES, `peak ${peakBytes} of ${LIMIT_BYTES} bytes`);
    const metrics = await (await fetch(`http://${agent.http}/metrics`)).text();
    assert.match(metrics, /^logagent_transactions_aborted_total [1-9]/m);
    assert.match(metrics, /^logagent_in_flight_held_bytes 0$/m);
  });
});
