// The rack-aware partitioner on three real brokers: `npx node test/run.ts test/interop/zones`.
import assert from "node:assert/strict";
import { appendFileSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import path from "node:path";
import { test } from "node:test";
import { AGENT_IP, CONFIG_KEY, startAgent, startLogstore } from "../../support/harness.ts";
import { TestJournal } from "../../support/journal.ts";
import { startKafkaCluster } from "../../support/kafka/cluster.ts";
import { type ConsumedRecord, consumeAll } from "../../support/kafka/consume.ts";
import { eventually, freePort, temporaryFolder } from "../../support/process.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

const PATIENT = { timeoutMs: 120_000, intervalMs: 250 };
/** With this many files, one of three partitions stays empty in under one in a million runs. */
const FILES = 40;
const PARTITIONS = 9;
const TOPICS = ["files", "errors", "once", "journal", "syslog"];
/** Lines are `TOPIC SOURCE NUMBER`, after a timestamp or a syslog header. */
const LINE = / (\d+) (\d+)$/;

test("an agent ships to its own rack, and keeps each file in order through restarts of that broker and of itself", async (t) => {
  await using cluster = await startKafkaCluster({ racks: ["use1-az1", "use1-az2", "use1-az4"] });
  const [other, local] = cluster.brokers;
  const brokers = [other.directAddress];
  const replicas = Array.from({ length: PARTITIONS }, (_, index) =>
    [0, 1, 2].map((place) => ((index + place) % 3) + 1),
  );
  const localPartitions = replicas.flatMap(([first], index) => (first === local.id ? [index] : []));
  await cluster.createTopic("__consumer_offsets", { replicas: [[other.id]] });
  for (const topic of [...TOPICS, "replayed"])
    await cluster.createTopic(topic, { replicas, configs: { "min.insync.replicas": "2" } });

  const instanceDataFile = path.join(temporaryFolder("cloud-init"), "instance-data.json");
  const v1 = { cloud_name: "aws", region: "us-east-1", availability_zone: "us-east-1d" };
  const placement = { "availability-zone-id": "use1-az2" };
  writeFileSync(instanceDataFile, JSON.stringify({ v1, ds: { "meta-data": { placement } } }));
  await using store = await startLogstore();
  const { endpoint } = store;
  const sink = { brokers: cluster.brokers.map(({ address }) => address), createTopics: true };
  await using agent = await startAgent({ endpoint, sink, more: { cloud: { instanceDataFile } } });
  const ctl = async (...args: string[]) => {
    const { code, stdout, stderr } = await logctl(args, { endpoint, signal: AbortSignal.timeout(200_000) });
    assert.equal(code, 0, `${stdout}${stderr}`);
    return String(stdout);
  };
  const journal = new TestJournal(path.join(agent.logs, "journal"));
  const port = await freePort();
  const routes = [{ when: { "@line": { pattern: " errors " } }, topic: "errors" }];
  const entries = [
    { path: `${agent.logs}/*.log`, topic: "files", routes },
    { path: `${agent.logs}/*.once`, topic: "once", delivery: "exactly-once" },
    { journal: { directory: journal.folder, name: "all" }, topic: "journal", format: "raw" },
    { syslog: { listen: `tcp://127.0.0.1:${port}` }, topic: "syslog", format: "raw" },
  ];
  await ctl("put", CONFIG_KEY, JSON.stringify(entries.map((one) => ({ ...one, partitioner: "rack-aware" }))));

  const written = { files: 0, messages: 0 };
  const writeFiles = () => {
    for (let file = 0; file < FILES; file++) {
      const line = (topic: string) => `${new Date().toISOString()} ${topic} ${file} ${written.files}\n`;
      appendFileSync(`${agent.logs}/${file}.log`, line("files") + line("errors"));
      appendFileSync(`${agent.logs}/${file}.once`, line("once"));
    }
    written.files += 1;
  };
  /** Writes a message to the journal and to syslog, and waits until Kafka has all lines that exist by then. */
  const ship = async () => {
    journal.write([`journal 0 ${written.messages}`]);
    const message = `<13>Jan  1 00:00:00 host app: syslog 0 ${written.messages}\n`;
    const send = () =>
      new Promise((resolve, reject) =>
        connect(port, "127.0.0.1").on("error", reject).on("close", resolve).end(message),
      );
    await eventually(send, PATIENT);
    written.messages += 1;
    const { files, messages } = written;
    const read = (topic: string) => {
      const count = topic === "journal" || topic === "syslog" ? messages : files * FILES;
      return consumeAll({ brokers, topic, until: (all) => all.length >= count, ...PATIENT });
    };
    return await Promise.all(TOPICS.map((topic) => eventually(() => read(topic), PATIENT)));
  };
  const restartAgent = async () => {
    await agent.running().stop();
    await agent.restart();
  };

  const since = new Date(Date.now() - 1_000).toISOString();
  writeFiles();
  {
    using _writer = setInterval(writeFiles, 250);
    await ship();
    await local.kill();
    await eventually(async () => {
      const { brokers: online } = await other.withAdmin((admin) => admin.describeCluster());
      assert.ok(!online.some(({ nodeId }) => nodeId === local.id));
    }, PATIENT);
    await ship();
    await restartAgent();
    await ship();
    await local.restart();
    await cluster.settled();
    await ship();
    await restartAgent();
  }
  const shipped = await ship();

  for (const [index, topic] of TOPICS.entries()) {
    const records = shipped[index] ?? [];
    const isFiles = index < 3;
    const inOrder = Array.from({ length: isFiles ? written.files : written.messages }, (_, number) => number);
    const sources = Map.groupBy(records, (record) => fieldsOf(record).source);
    assert.equal(sources.size, isFiles ? FILES : 1);
    for (const [source, own] of sources) {
      const name = `source ${source} of topic ${topic}`;
      assert.equal(new Set(own.map(({ partition }) => partition)).size, 1, name);
      assert.deepEqual(
        own.map((record) => fieldsOf(record).number),
        inOrder,
        name,
      );
    }
    const used = [...new Set(records.map(({ partition }) => partition))].sort();
    assert.deepEqual(used, isFiles ? localPartitions : localPartitions.filter((one) => used.includes(one)));
    t.diagnostic(`${topic}: ${records.length} records in the partitions ${used} of ${PARTITIONS}`);
  }
  assert.deepEqual(JSON.parse(await agent.tasks()).flags, []);

  const host = ["--host", AGENT_IP, "--since", since];
  t.diagnostic(await ctl("verify", ...host, "--brokers", `${brokers}`));
  await ctl("replay", ...host, "--path", `${agent.logs}/*.once`, "--topic", "replayed", "--wait");
  const placesOf = (records: readonly ConsumedRecord[] = []) =>
    records.map((record) => `${record.partition} ${record.value}`).sort();
  assert.deepEqual(placesOf(await consumeAll({ brokers, topic: "replayed" })), placesOf(shipped[2]));
});

function fieldsOf({ value }: ConsumedRecord) {
  const [, source, number] = LINE.exec(String(value)) ?? assert.fail(`Unexpected record ${value}`);
  return { source, number: Number(number) };
}
