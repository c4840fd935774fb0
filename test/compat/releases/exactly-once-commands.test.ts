import assert from "node:assert/strict";
import { appendFileSync, renameSync, rmSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { CONFIG_KEY, openClient, putConfig, startAgent, startLogstore } from "../../support/harness.ts";
import { sharedKafka, uniqueTopic } from "../../support/kafka/broker.ts";
import { consumeAll } from "../../support/kafka/consume.ts";
import { runBin, startProcess } from "../../support/process.ts";
import { checkOutRelease } from "../../support/release.ts";

const LONG_TIMEOUT = { timeoutMs: 120_000 };

test("an exactly-once entry survives the loss of its data folder, works with the commands, and resumes after a downgrade", async () => {
  const kafka = await sharedKafka();
  const { brokers } = kafka;
  const topic = uniqueTopic("once");
  await kafka.createTopic(topic, { partitions: 1 });
  await using store = await startLogstore();
  using client = openClient(store.endpoint);
  // The previous release rejects this config section, so set it by environment variables.
  process.env.LOGAGENT_SINK_TRANSACTIONS_ID = topic;
  process.env.LOGAGENT_SINK_TRANSACTIONS_POSITIONS_TOPIC = `${topic}-positions`;
  await using agent = await startAgent({ endpoint: store.endpoint, sink: { brokers } });
  const log = path.join(agent.logs, "app.log");
  const written: string[] = [];
  const write = () => appendFileSync(log, `${written[written.push(`line ${written.length}`) - 1]}\n`);
  const arrived = async () => {
    const last = written.at(-1);
    const records = await consumeAll({
      ...LONG_TIMEOUT,
      brokers,
      topic,
      until: (all) => all.some(({ value }) => String(value) === last),
    });
    assert.deepEqual(
      records.map(({ value }) => String(value)),
      written,
    );
  };
  const command = (...words: string[]) => runBin("logagent", [...words, "--config", agent.configFile]);
  const entry = { path: log, topic, delivery: "exactly-once" };

  write();
  await putConfig(client, agent, [entry]);
  await arrived();
  await agent.kill();
  rmSync(path.join(path.dirname(agent.configFile), "data"), { recursive: true });
  write();
  renameSync(log, `${log}.1`);
  write();
  await agent.restart();
  await arrived();

  const { stdout: report } = await command("doctor");
  assert.match(report, /transactional id \S+: the coordinator is available/);
  assert.match(report, /-positions: 1 partition with a leader/);
  assert.match(
    (await command("preview", log, "--entry", JSON.stringify({ delivery: entry.delivery }))).stdout,
    /line 2/,
  );
  await agent.running().stop();
  const audit = await command("audit");
  assert.equal(audit.code, 0, audit.stderr);

  delete process.env.LOGAGENT_SINK_TRANSACTIONS_ID;
  delete process.env.LOGAGENT_SINK_TRANSACTIONS_POSITIONS_TOPIC;
  await client.put(CONFIG_KEY, JSON.stringify([{ path: log, topic }]), {
    signal: AbortSignal.timeout(LONG_TIMEOUT.timeoutMs),
  });
  write();
  const release = [
    path.join(await checkOutRelease(), "logagent/bin.js"),
    "run",
    "--config",
    agent.configFile,
  ];
  await using _released = await startProcess(process.execPath, release, { readyLine: "agent started" });
  await arrived();
});
