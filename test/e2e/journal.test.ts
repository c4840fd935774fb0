import assert from "node:assert/strict";
import { test } from "node:test";
import { AGENT_IP, CONFIG_KEY, openClient, startAgent, startLogstore } from "../support/harness.ts";
import { numbered, TestJournal } from "../support/journal.ts";
import { sharedKafka, uniqueTopic } from "../support/kafka/broker.ts";
import { consumeAll } from "../support/kafka/consume.ts";
import { eventually, runBin } from "../support/process.ts";

const ROUNDS = 4;
const ENTRIES_A_ROUND = 3000;
const PATIENCE = { timeoutMs: 90_000, intervalMs: 10 };

test("the journal reaches Kafka under kill -9, and a vacuum shows in status, metrics and audit", async () => {
  await using store = await startLogstore();
  const kafka = await sharedKafka();
  const topic = uniqueTopic("journal");
  await kafka.createTopic(topic, { partitions: 2 });
  await using agent = await startAgent({
    endpoint: store.endpoint,
    sink: { type: "kafka", brokers: kafka.brokers },
  });
  await using client = openClient(store.endpoint);
  const journal = new TestJournal(`${agent.logs}/journal`);
  const write = (texts: readonly string[]) =>
    journal.write(texts.flatMap((MESSAGE) => [{ MESSAGE, _SYSTEMD_UNIT: "web.service" }, "of no unit"]));
  const task = async () => JSON.parse(await agent.tasks()).tasks[0];
  write(["m0"]);
  // The rate limit keeps the agent busy until it is killed.
  const entry = {
    journal: { units: ["web"], directory: journal.folder, name: "web" },
    topic,
    rateLimit: { linesPerSecond: 2000 },
  };
  await client.put(CONFIG_KEY, JSON.stringify([entry]), { signal: AbortSignal.timeout(20_000) });

  for (let round = 0; round < ROUNDS; round++) {
    write(numbered("m", 1 + round * ENTRIES_A_ROUND, 1 + (round + 1) * ENTRIES_A_ROUND));
    journal.writeLastOfFile("rotates");
    await eventually(async () => assert.ok((await task()).linesAcked > round * 1500), PATIENCE);
    await agent.kill();
    await eventually(() => assert.deepEqual(journal.followers(), []), PATIENCE);
    await agent.restart();
  }
  await eventually(
    async () => assert.partialDeepStrictEqual(await task(), { state: "running", bytesBehind: 0 }),
    PATIENCE,
  );
  await agent.running().stop();

  const byPos = new Map<string | undefined, string>();
  for (const { headers, value } of await consumeAll({ brokers: kafka.brokers, topic })) {
    const text = value.toString();
    assert.equal(byPos.get(headers.pos) ?? text, text);
    byPos.set(headers.pos, text);
    assert.equal(headers.path, "journal:web");
  }
  assert.deepEqual([...byPos.values()], numbered("m", 0, 1 + ROUNDS * ENTRIES_A_ROUND));

  write(["lost", "lost"]);
  journal.writeLastOfFile("lost");
  write(["kept"]);
  journal.shown("--vacuum-size=1");
  await agent.restart();
  const loss = "up to 5 entries vacuumed or deleted before they were read";
  const logctl = () => runBin("logctl", ["--endpoints", store.endpoint, "agents", AGENT_IP]);
  await eventually(async () => assert.match((await logctl()).stdout, new RegExp(`journal:web.*${loss}`)), {
    ...PATIENCE,
    intervalMs: 1000,
  });
  const metrics = await (await fetch(`http://${agent.http}/metrics`)).text();
  assert.match(metrics, /^logagent_journal_entries_lost_total\{entry="journal:web",.*\} 5$/m);
  assert.match(metrics, /^logagent_losses_of_unknown_extent_total\{entry="journal:web",.*\} 1$/m);
  await agent.running().stop();
  const audit = await runBin("logagent", ["audit", "--config", agent.configFile]);
  assert.equal(audit.code, 0, audit.stderr);
  assert.match(
    audit.stdout,
    new RegExp(`^journal:web: acknowledged up to 2023.*, 5 journal entries lost.*\n.*${loss}$`, "m"),
  );
});
