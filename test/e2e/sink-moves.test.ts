import assert from "node:assert/strict";
import { appendFileSync, copyFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { TestJournal } from "../support/journal.ts";
import { sharedKafka, uniqueTopic } from "../support/kafka/broker.ts";
import { consumeAll } from "../support/kafka/consume.ts";
import { runBin, spawnBin, temporaryFolder } from "../support/process.ts";

/** Makes a truncated file longer than it was. */
const REFILL = "y".repeat(100);

/** Each entry has `from: end`. The sinks `default`, `dr` and `third` are one cluster, so a topic has the lines of all. */
async function openHost(...topics: readonly string[]) {
  const kafka = await sharedKafka();
  const folder = temporaryFolder("moves");
  const at = (name: string) => path.join(folder, name);
  const sink = { brokers: kafka.brokers };
  const config = { collectFile: "collect.json", sink, sinks: { dr: sink, third: sink } };
  writeFileSync(at("agent.yaml"), JSON.stringify({ ...config, dataDir: "data", allow: ["**"], http: "off" }));
  const args = ["--config", at("agent.yaml")];
  const prefix = uniqueTopic("move");
  await Promise.all(topics.map((topic) => kafka.createTopic(`${prefix}-${topic}`)));
  return {
    at,
    start: () => spawnBin("logagent", ["run", ...args], { readyLine: "agent is ready" }),
    command: (...words: string[]) => runBin("logagent", [...words, ...args]),
    collect(entries: readonly { readonly topic: string; readonly [field: string]: unknown }[]) {
      const all = entries.map((one) => ({ ...one, topic: `${prefix}-${one.topic}`, from: "end" }));
      writeFileSync(at("new"), JSON.stringify(all));
      renameSync(at("new"), at("collect.json"));
    },
    async linesUpTo(topic: string, last: string, times = 1) {
      const linesOf = (records: readonly { value: Buffer }[]) => records.map(({ value }) => `${value}`);
      const until = (records: readonly { value: Buffer }[]) =>
        linesOf(records).filter((line) => line === last).length >= times;
      return linesOf(
        await consumeAll({ brokers: kafka.brokers, topic: `${prefix}-${topic}`, until, timeoutMs: 90_000 }),
      );
    },
  };
}

for (const [sinks, copiesOfUnread] of [
  [["dr"], 1],
  [["dr", "third"], 2],
  [["default", "dr"], 1],
] as const)
  test(`an entry that changes its sinks to ${sinks.join(" and ")} ships unread lines to ${copiesOfUnread} of them`, async () => {
    const { at, collect, command, linesUpTo } = await openHost("grown", "rotated", "copied", "journal");
    const journal = new TestJournal(at("journal"));
    const entries = [
      { path: at("a.log"), topic: "grown" },
      { path: at("b.log"), topic: "rotated" },
      { path: at("c.log*"), topic: "copied" },
      { journal: { directory: journal.folder }, topic: "journal" },
    ];
    function write(line: string) {
      for (const name of ["a.log", "b.log", "c.log"]) appendFileSync(at(name), `${line}\n`);
      journal.write([{ MESSAGE: line }]);
    }
    collect(entries);
    for (const line of ["old", "shipped"]) {
      write(line);
      await command("run", "--once");
    }
    renameSync(at("b.log"), at("b.log.1"));
    copyFileSync(at("c.log"), at("c.log.1"));
    writeFileSync(at("c.log"), `${REFILL}\n`);
    write("unread");
    collect(entries.map((one) => ({ ...one, sinks })));
    await command("run", "--once");
    write("new");
    await command("run", "--once");
    for (const { topic } of entries) {
      const unread = Array(copiesOfUnread).fill(topic === "copied" ? [REFILL, "unread"] : ["unread"]);
      const expected = ["shipped", ...unread.flat(), ...sinks.map(() => "new")];
      assert.deepEqual((await linesUpTo(topic, "new", sinks.length)).sort(), expected.sort(), topic);
    }
  });

test("a catch-all that moves to another sink skips the earlier rotated files of other entries", async () => {
  const { at, collect, command, linesUpTo } = await openHost("pay", "all");
  const own = { path: at("x-pay.log"), topic: "pay" };
  const catchAll = { path: at("x-*"), topic: "all" };
  for (const name of ["x-pay.log", "x-other.log"]) writeFileSync(at(name), "");
  collect([own, catchAll]);
  await command("run", "--once");
  appendFileSync(own.path, "card\n");
  renameSync(own.path, `${own.path}.1`);
  await command("run", "--once");
  appendFileSync(at("x-other.log"), "unread\n");
  collect([own, { ...catchAll, sinks: ["dr"] }]);
  await command("run", "--once");
  appendFileSync(at("x-other.log"), "new\n");
  await command("run", "--once");
  assert.deepEqual(await linesUpTo("all", "new"), ["unread", "new"]);
});

test("the new sink reports no loss for a deleted file that the former one has open", async () => {
  const { at, collect, command, linesUpTo, start } = await openHost("t", "moved");
  const entry = { path: at("*.log"), topic: "t", rateLimit: { linesPerSecond: 20 } };
  collect([entry]);
  await command("run", "--once");
  await using agent = await start();
  writeFileSync(at("a.log"), `first\n${"backlog\n".repeat(10_000)}`);
  await linesUpTo("t", "first");
  rmSync(at("a.log"));
  collect([{ ...entry, topic: "moved", sinks: ["dr"] }]);
  writeFileSync(at("b.log"), "");
  const writing = setInterval(() => appendFileSync(at("b.log"), "new\n"), 200);
  await linesUpTo("moved", "new").finally(() => clearInterval(writing));
  await agent.stop();
  const { stdout } = await command("audit", "--sink", "dr", "-o", "json");
  assert.deepEqual(JSON.parse(stdout).losses, []);
});
