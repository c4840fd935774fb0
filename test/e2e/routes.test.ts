import assert from "node:assert/strict";
import { appendFileSync, mkdirSync, writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { CONFIG_KEY, openClient, putConfig, startAgent, startLogstore } from "../support/harness.ts";
import { sharedKafka, uniqueTopic } from "../support/kafka/broker.ts";
import { consumeAll } from "../support/kafka/consume.ts";
import { eventually, runBin, temporaryFolder } from "../support/process.ts";

const LONG_WAIT = { timeoutMs: 90_000 };
const LEVELS = ["info", "error", "debug", "info", "audit"];
const ROUND_LINES = 10_000;
const ROUNDS = 3;

const lineAt = (n: number) => (n % 1000 === 1 ? `broken ${n}` : `level=${LEVELS[n % LEVELS.length]} n=${n}`);
const numbers = (from: number, to: number) => Array.from({ length: to - from }, (_, n) => from + n);

for (const delivery of ["at-least-once", "exactly-once"]) {
  test(`routes deliver each line to its topic ${delivery}, across a missing topic and kills`, async () => {
    const kafka = await sharedKafka();
    const [main, errors, audit] = [uniqueTopic("main"), uniqueTopic("errors"), uniqueTopic("audit")];
    await Promise.all([kafka.createTopic(main, { partitions: 3 }), kafka.createTopic(errors)]);
    await using store = await startLogstore();
    const sink = {
      type: "kafka",
      brokers: kafka.brokers,
      transactions: { positionsTopic: uniqueTopic("positions") },
    };
    await using agent = await startAgent({ endpoint: store.endpoint, sink });
    await using client = openClient(store.endpoint);
    const file = path.join(agent.logs, "a.log");
    const write = (round: number) =>
      appendFileSync(
        file,
        `${numbers(round * ROUND_LINES, (round + 1) * ROUND_LINES)
          .map(lineAt)
          .join("\n")}\n`,
      );
    const metric = async (name: string) => {
      const text = await (await fetch(`http://${agent.http}/metrics`)).text();
      return Number(new RegExp(`^${name}\\{.*\\} (\\d+)$`, "m").exec(text)?.[1]);
    };
    write(0);
    await putConfig(client, agent, [
      {
        path: file,
        topic: main,
        delivery,
        parse: { preset: "logfmt", types: { n: "integer" } },
        excludeWhen: [{ level: "debug" }],
        routes: [
          { topic: errors, when: { level: "error" } },
          { topic: audit, when: { level: "audit" } },
        ],
      },
    ]);
    await eventually(
      async () => assert.match(await agent.tasks(), new RegExp(`"waiting".*${audit}`, "s")),
      LONG_WAIT,
    );
    assert.equal(await metric("logagent_lines_acked_total"), 0);

    await kafka.createTopic(audit, { partitions: 2 });
    await eventually(async () => assert.equal(await metric("logagent_lines_acked_total"), 8000), LONG_WAIT);
    assert.equal(await metric("logagent_parse_failures_total"), 10);
    for (let round = 1; round < ROUNDS; round++) {
      const acked = await metric("logagent_lines_acked_total");
      write(round);
      await eventually(
        async () => assert.ok((await metric("logagent_lines_acked_total")) > acked),
        LONG_WAIT,
      );
      await agent.restart();
    }
    write(ROUNDS);

    const all = numbers(0, (ROUNDS + 1) * ROUND_LINES);
    const numberOf = ({ value }: { value: Buffer }) => {
      const { n, line } = JSON.parse(value.toString());
      return n ?? Number(line.split(" ")[1]);
    };
    for (const [topic, words] of [
      [main, /info|broken/],
      [errors, /error/],
      [audit, /audit/],
    ] as const) {
      const expected = all.filter((n) => words.test(lineAt(n)));
      const until = (records: readonly { value: Buffer }[]) =>
        records.some((one) => numberOf(one) === expected.at(-1));
      const arrived = (await consumeAll({ brokers: kafka.brokers, topic, until, ...LONG_WAIT })).map(
        numberOf,
      );
      assert.deepEqual(delivery === "exactly-once" ? arrived : [...new Set(arrived)], expected, topic);
    }
    await eventually(async () => assert.equal(await metric("logagent_bytes_behind"), 0), LONG_WAIT);
    await agent.running().stop();
    const { code, stdout } = await runBin("logagent", ["audit", "--config", agent.configFile]);
    assert.equal(code, 0, stdout);
  });
}

test("a new entry that is removed after a crash leaves a gap if its log has grown", async () => {
  await using store = await startLogstore();
  await using agent = await startAgent({
    endpoint: store.endpoint,
    sink: { type: "file", path: temporaryFolder("out") },
  });
  await using client = openClient(store.endpoint);
  const watermark = () => runBin("logctl", ["--endpoints", store.endpoint, "watermark", "--wait=1m"]);
  const [kept, removed] = ["kept", "removed"].map((topic) => ({
    path: path.join(agent.logs, `${topic}.log`),
    topic,
  }));
  for (const entry of [kept, removed]) appendFileSync(entry!.path, "first\n");
  await putConfig(client, agent, [kept!, removed!]);
  await eventually(async () => assert.equal((await watermark()).code, 0));
  await agent.running().kill();
  appendFileSync(removed!.path, "second\n");
  await client.put(CONFIG_KEY, JSON.stringify([kept]), { signal: AbortSignal.timeout(20_000) });
  await agent.restart();
  await eventually(async () => assert.match((await watermark()).stdout, /it changed unread/), LONG_WAIT);
});

test("an entry that is removed during a stop leaves a gap in the topics of its routes and labels", async () => {
  await using store = await startLogstore();
  const sink = { type: "file", path: temporaryFolder("out") };
  await using agent = await startAgent({ endpoint: store.endpoint, sink });
  await using client = openClient(store.endpoint);
  const watermark = (topic: string) =>
    runBin("logctl", ["--endpoints", store.endpoint, "watermark", "--wait=1m", `--topic=${topic}`]);
  const ID = "a".repeat(64);
  const folder = path.join(agent.logs, ID);
  mkdirSync(folder);
  const container = { ID, Name: "/app", Config: { Image: "app", Labels: { team: "red" } } };
  writeFileSync(`${folder}/config.v2.json`, JSON.stringify(container));
  const write = (log: string) =>
    appendFileSync(
      `${folder}/${ID}-json.log`,
      `${JSON.stringify({ log, stream: "stdout", time: new Date() })}\n`,
    );
  const topics = ["errors", "team-red"];
  const others = topics.map((topic) => ({ path: path.join(agent.logs, `${topic}.log`), topic }));
  const removed = {
    path: `${agent.logs}/*/*-json.log`,
    docker: true,
    topic: "team-${labels.team}",
    parse: { preset: "logfmt" },
    routes: [{ topic: "errors", when: { level: "error" } }],
  };
  write("level=info\n");
  await putConfig(client, agent, [...others, removed]);
  await eventually(async () => assert.equal((await watermark("team-red")).code, 0));
  await agent.running().stop();
  write("level=error\n");
  await client.put(CONFIG_KEY, JSON.stringify(others), { signal: AbortSignal.timeout(20_000) });
  await agent.restart();
  for (const topic of topics) {
    const { code, stdout } = await watermark(topic);
    assert.equal(code, 5, stdout);
    assert.match(stdout, /it changed unread/);
  }
});
