import assert from "node:assert/strict";
import { appendFileSync, mkdirSync, renameSync, symlinkSync } from "node:fs";
import path from "node:path";
import { suite, test } from "node:test";
import { openClient, putConfig, startAgent, startLogstore } from "../support/harness.ts";
import { sharedKafka, uniqueTopic } from "../support/kafka/broker.ts";
import { type ConsumedRecord, consumeAll } from "../support/kafka/consume.ts";
import { eventually, runBin } from "../support/process.ts";
import { runtimeLog } from "../unit/logagent/pipeline/container/runtime-log.ts";

const PATIENCE = { timeoutMs: 60_000, intervalMs: 250 };
const START_MS = Date.UTC(2030, 0, 2, 3, 4, 5);
const TRACE = [
  "java.lang.IllegalStateException: empty",
  "\tat shop.Price.of(Price.java:7)",
  "\tat shop.Main.main(Main.java:3)",
];
const LONG = `${"漢字".repeat(9000)}.`;

/** A stack trace on stderr interleaved with stdout, and a line longer than the runtimes' buffer. */
function writes(name: string) {
  const lines = [
    ["stdout", `${name} begins`],
    ["stderr", TRACE[0]],
    ["stdout", `${name} serves`],
    ["stderr", TRACE[1]],
    ["stdout", LONG],
    ["stderr", TRACE[2]],
    ["stdout", `${name} ends`],
  ] as const;
  return lines.map(([stream, text], i) => ({ stream, text: Buffer.from(`${text}\n`), atMs: START_MS + i }));
}

suite("container logs, from their files to the broker", () => {
  test("arrive as written, across symlinks, a rotation and a kill, and the audit passes", async () => {
    await using store = await startLogstore();
    const kafka = await sharedKafka();
    const topic = uniqueTopic("containers");
    await kafka.createTopic(topic);
    await using agent = await startAgent({
      endpoint: store.endpoint,
      sink: { type: "kafka", brokers: kafka.brokers },
    });
    await using client = openClient(store.endpoint);
    const runtimes = { cri: "containerd", docker: "docker" } as const;
    const files = Object.keys(runtimes).map((name) => {
      // The kubelet's layout: a symlink named after the container points to the pod's log file.
      const folder = path.join(agent.logs, "pods", name);
      mkdirSync(folder, { recursive: true });
      mkdirSync(path.join(agent.logs, "containers"), { recursive: true });
      appendFileSync(path.join(folder, "0.log"), "");
      symlinkSync(path.join(folder, "0.log"), path.join(agent.logs, "containers", `${name}.log`));
      return { name, file: path.join(folder, "0.log") };
    });
    const append = (round: string) => {
      for (const { name, file } of files) {
        const runtime = runtimes[name as keyof typeof runtimes];
        // Docker corrupts a character that it splits, so end its buffer at a character boundary.
        const bufferBytes = runtime === "docker" ? 16_383 : 16_384;
        appendFileSync(file, runtimeLog(writes(round), { runtime, bufferBytes }));
      }
    };
    const linesOf = (records: readonly ConsumedRecord[], name: string, stream: string) =>
      records
        .filter(({ headers }) => headers.path?.endsWith(`/${name}.log`) === true && headers.stream === stream)
        .map(({ value }) => value.toString());
    const expectRounds = (rounds: readonly string[]) =>
      eventually(async () => {
        const seen = new Set<string | undefined>();
        const all = await consumeAll({ brokers: kafka.brokers, topic });
        const records = all.filter(({ headers: { pos } }) => !seen.has(pos) && seen.add(pos));
        for (const { name } of files) {
          assert.deepEqual(
            linesOf(records, name, "stdout"),
            rounds.flatMap((round) => [`${round} begins`, `${round} serves`, LONG, `${round} ends`]),
          );
          assert.deepEqual(
            linesOf(records, name, "stderr"),
            rounds.map(() => TRACE.join("\n")),
          );
        }
        return records;
      }, PATIENCE);

    append("one");
    const entry = { path: path.join(agent.logs, "containers/*.log"), topic, container: "auto" };
    await putConfig(client, agent, [{ ...entry, multiline: { preset: "java", timeoutMs: 300 } }]);
    const records = await expectRounds(["one"]);
    for (const { headers } of records) assert.match(headers.time ?? "", /^2030-01-02T03:04:05\.?\d*Z$/);

    await agent.kill();
    append("two");
    await agent.restart();
    await expectRounds(["one", "two"]);

    for (const { file } of files) {
      renameSync(file, `${file}.20300102-030405`);
      appendFileSync(file, "");
    }
    append("three");
    await expectRounds(["one", "two", "three"]);
    await agent.running().stop();
    const audit = await runBin("logagent", ["audit", "--config", agent.configFile]);
    assert.equal(audit.code, 0, `${audit.stdout}${audit.stderr}`);
  });
});
