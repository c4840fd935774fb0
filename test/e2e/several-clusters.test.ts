import assert from "node:assert/strict";
import events from "node:events";
import { appendFileSync, renameSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import path from "node:path";
import { test } from "node:test";
import { type KafkaServer, sharedKafka, startKafka, uniqueTopic } from "../support/kafka/broker.ts";
import { consumeAll } from "../support/kafka/consume.ts";
import { eventually, freePort, runBin, spawnBin, temporaryFolder } from "../support/process.ts";

const LONG_WAIT = { timeoutMs: 90_000 };
const ROUND_LINES = 6_000;
const PADDING = "x".repeat(1000);

const numbers = (from: number, to: number) => Array.from({ length: to - from }, (_, n) => from + n);

async function linesUpTo({ brokers }: KafkaServer, topic: string, last: string): Promise<string[]> {
  const wordOf = ({ value }: { value: Buffer }) => value.toString().split(" ")[0] ?? "";
  const until = (records: readonly { value: Buffer }[]) => records.some((one) => wordOf(one) === last);
  return (await consumeAll({ brokers, topic, until, ...LONG_WAIT })).map(wordOf);
}

test("a cluster that is down holds up no other, and gets every line when it is back", async () => {
  const [main, started] = await Promise.all([sharedKafka(), startKafka({ own: true })]);
  await using dr = started;
  const [topic, once, syslog] = [uniqueTopic("both"), uniqueTopic("once"), uniqueTopic("syslog")];
  await Promise.all(
    [main, dr].flatMap((kafka) => [topic, once, syslog].map((one) => kafka.createTopic(one))),
  );
  const folder = temporaryFolder("clusters");
  const at = (name: string) => path.join(folder, name);
  const [http, port] = [`127.0.0.1:${await freePort()}`, await freePort()];
  const config = {
    ip: uniqueTopic("host"),
    collectFile: "collect.json",
    sink: { brokers: main.brokers },
    sinks: { dr: { brokers: dr.brokers } },
    // One round is larger than this, so a shared budget would fill up.
    memory: { maxInFlightBytes: 4 * 1024 * 1024 },
    shutdown: { drainMs: 500 },
    ...{ dataDir: "data", allow: ["**"], http },
  };
  const collect = (syslogSink: string) => {
    const entries = [
      { path: at("secret.log"), topic: uniqueTopic("unused"), include: ["never"] },
      { path: at("once.log"), topic: once, sinks: ["default", "dr"], delivery: "exactly-once" },
      { path: at("*.log"), topic, sinks: ["default", "dr"] },
      { syslog: { listen: `tcp://127.0.0.1:${port}` }, topic: syslog, sinks: [syslogSink] },
    ];
    writeFileSync(at("new"), JSON.stringify(entries));
    renameSync(at("new"), at("collect.json"));
  };
  const write = (round: number) => {
    const lines = numbers(round * ROUND_LINES, (round + 1) * ROUND_LINES).map((n) => `${n} ${PADDING}\n`);
    appendFileSync(at("app.log"), lines.join(""));
    appendFileSync(at("once.log"), `${round}\n`);
  };
  const sendSyslog = (text: string) => events.once(connect(port, "127.0.0.1").end(`${text}\n`), "finish");
  const get = async (route: string) => (await fetch(`http://${http}${route}`)).text();
  const args = ["--config", at("agent.yaml")];
  const start = () => spawnBin("logagent", ["run", ...args], { readyLine: "agent is ready" });
  writeFileSync(at("agent.yaml"), JSON.stringify(config));
  writeFileSync(at("secret.log"), "secret\n");
  collect("default");
  write(0);
  await using first = await start();
  await linesUpTo(dr, topic, `${ROUND_LINES - 1}`);
  await eventually(() => sendSyslog("before"));
  await linesUpTo(main, syslog, "before");

  await dr.kill();
  write(1);
  renameSync(at("app.log"), at("app.log.1"));
  write(2);
  const all = numbers(0, 3 * ROUND_LINES).map(String);
  assert.deepEqual(await linesUpTo(main, topic, `${all.at(-1)}`), all);
  await eventually(
    async () => assert.match(await get("/tasks"), new RegExp(`topic-waiting:dr/${topic}`)),
    LONG_WAIT,
  );
  assert.match(await get("/readyz"), /^ok\n/);
  const series = (await get("/metrics")).split("\n").filter((line) => /^\w/.test(line));
  const names = series.map((line) => line.slice(0, line.lastIndexOf(" ")));
  assert.equal(new Set(names).size, names.length, "no series is repeated");
  assert.ok(names.some((name) => name.startsWith(`logagent_sink_errors_total{topic="dr/${topic}"`)));
  assert.equal((await first.stop()).code, 0);

  await dr.restart();
  await using second = await start();
  assert.deepEqual([...new Set(await linesUpTo(dr, topic, `${all.at(-1)}`))], all);
  assert.deepEqual(await linesUpTo(main, topic, `${all.at(-1)}`), all);
  for (const kafka of [main, dr]) assert.deepEqual(await linesUpTo(kafka, once, "2"), ["0", "1", "2"]);

  collect("dr");
  // The old sink keeps the port for a moment, and ships what it accepts. The new task reports that as a problem.
  await eventually(
    async () =>
      assert.match(await get("/tasks"), new RegExp(`"dr/${syslog}"[^{]*"running","problems":\\[\\]`)),
    LONG_WAIT,
  );
  await eventually(() => sendSyslog("after"), LONG_WAIT);
  assert.deepEqual(await linesUpTo(dr, syslog, "after"), ["after"]);

  const doctor = await runBin("logagent", ["doctor", "--sink", "dr", ...args]);
  assert.ok(doctor.stdout.includes(`${dr.brokers[0]}`), doctor.stdout);
  assert.match(doctor.stdout, /sinks\.dr\./);
  await second.stop();
  for (const sink of ["default", "dr"]) {
    const { code, stdout } = await runBin("logagent", ["audit", "--sink", sink, "-o", "json", ...args]);
    assert.equal(code, 0, stdout);
    assert.equal(stdout.includes("secret.log"), sink === "default");
  }
  const explained = await runBin("logagent", ["explain", at("secret.log"), "--sink", "dr", ...args]);
  assert.match(explained.stdout, /--sink default/);
});

test("logagent run ships a glob without any config file, and resumes after a restart", async () => {
  const kafka = await sharedKafka();
  const topic = uniqueTopic("flags");
  await kafka.createTopic(topic);
  const cwd = temporaryFolder("flags");
  const args = [
    "run",
    "--path",
    "*.log",
    "--topic",
    topic,
    "--brokers",
    `${kafka.brokers}`,
    "--data-dir",
    "data",
  ];
  const start = () => spawnBin("logagent", args, { cwd, env: { LOGAGENT_HTTP: "off" } });
  writeFileSync(path.join(cwd, "app.log"), "1\n");
  await using first = await start();
  await linesUpTo(kafka, topic, "1");
  await first.stop();
  appendFileSync(path.join(cwd, "app.log"), "2\n");
  renameSync(path.join(cwd, "app.log"), path.join(cwd, "app.log.1"));
  writeFileSync(path.join(cwd, "app.log"), "3\n");
  await using _second = await start();
  assert.deepEqual(await linesUpTo(kafka, topic, "3"), ["1", "2", "3"]);
});
