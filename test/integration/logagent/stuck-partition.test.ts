import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { CODES } from "../../../kafka/error-codes.ts";
import { AGENT_IP, openClient, putConfig, startAgent, startLogstore } from "../../support/harness.ts";
import { eventually } from "../../support/process.ts";
import { partitionFor } from "../../unit/logagent/outputs/batching/partition-for.ts";
import { FakeCluster } from "../../unit/logagent/outputs/kafka/fake-cluster.ts";
import { RecordedFile } from "../../unit/logagent/outputs/recorded-file.ts";

test("files of a healthy partition are shipped while a stuck partition's backlog competes for all chunks", async () => {
  await using cluster = await FakeCluster.start();
  cluster.createTopic("t", 2);
  cluster.script = ({ partition }) => (partition === 0 ? { code: CODES.NOT_ENOUGH_REPLICAS } : undefined);
  await using store = await startLogstore();
  const more = { memory: { maxInFlightBytes: 4 * 1024 * 1024 }, shutdown: { drainMs: 0 } };
  await using agent = await startAgent({
    endpoint: store.endpoint,
    sink: { type: "kafka", brokers: cluster.brokers, compression: "none" },
    more,
  });
  await using client = openClient(store.endpoint);
  const paths = [..."abcdefghijklmnopqrstuvwxyz"].map((name) => join(agent.logs, `${name}.log`));
  for (const path of paths) writeFileSync(path, `${"x".repeat(999)}\n`.repeat(200));
  const healthy = paths.filter(
    (path) => partitionFor(Object.assign(new RecordedFile("", AGENT_IP), { path }), undefined, 2) === 1,
  );
  await putConfig(client, agent, [{ path: join(agent.logs, "*.log"), topic: "t" }]);
  await eventually(() => assert.equal(cluster.log("t", 1).lines.length, healthy.length * 200), {
    timeoutMs: 40_000,
  });
});
