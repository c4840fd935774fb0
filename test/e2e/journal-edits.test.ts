import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import { test } from "node:test";
import { cursorFileName } from "../../logagent/inputs/journal/cursor-file.ts";
import { AGENT_IP, CONFIG_KEY, openClient, startAgent, startLogstore } from "../support/harness.ts";
import { numbered, TestJournal } from "../support/journal.ts";
import { eventually, runBin, temporaryFolder } from "../support/process.ts";

/** At this rate, a backlog outlasts the test. */
const SLOW = { rateLimit: { linesPerSecond: 5 } };
const BACKLOG = numbered("m", 0, 2_000);

async function openHost(name?: string) {
  const stack = new AsyncDisposableStack();
  const { endpoint } = stack.use(await startLogstore());
  const client = stack.use(openClient(endpoint));
  const out = temporaryFolder("out");
  const agent = stack.use(await startAgent({ endpoint, sink: { type: "file", path: out } }));
  const logctl = (...args: string[]) => runBin("logctl", ["--endpoints", endpoint, ...args]);
  const journal = new TestJournal(`${agent.logs}/journal`);
  journal.write([{ MESSAGE: "old", SYSLOG_IDENTIFIER: "app" }]);
  const lines = () =>
    (existsSync(`${out}/j.log`) ? readFileSync(`${out}/j.log`, "utf8") : "").split("\n").slice(0, -1);
  /** The fates of the open gaps, once nothing is late. */
  async function fates() {
    const { code, stdout } = await logctl("watermark", "--wait=1m", "-w", "json");
    const gaps: { fate: string }[] = JSON.parse(stdout).hosts[0]?.gaps ?? [];
    assert.equal(code, gaps.length === 0 ? 0 : 5, stdout);
    return gaps.map(({ fate }) => fate);
  }
  /** Sets one journal entry, or none. */
  async function put(identifiers?: readonly string[], fields = {}) {
    const entry = {
      journal: { directory: journal.folder, identifiers, name },
      topic: "j",
      from: "end",
      ...fields,
    };
    const entries = [{ path: `${agent.logs}/a.log`, topic: "a" }, ...(identifiers ? [entry] : [])];
    await client.put(CONFIG_KEY, JSON.stringify(entries), { signal: AbortSignal.timeout(20_000) });
  }
  return {
    agent,
    lines,
    fates,
    put,
    journal,
    write: (texts: readonly string[], identifier = "app") =>
      journal.write(texts.map((MESSAGE) => ({ MESSAGE, SYSLOG_IDENTIFIER: identifier }))),
    /** Waits until the entry has taken the end of the journal. */
    async collect(identifiers: readonly string[], fields = {}) {
      await put(identifiers, fields);
      await eventually(async () => assert.match(await agent.tasks(), /journal:/));
      assert.deepEqual(await fates(), []);
    },
    hasNoJournalTask: () => eventually(async () => assert.doesNotMatch(await agent.tasks(), /journal:/)),
    drained: async () => (await logctl("verify", "--host", AGENT_IP, "--drained", "--timeout=2s")).code,
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

for (const isStopped of [false, true])
  test(`an unnamed entry continues after its filter is edited on a ${isStopped ? "stopped" : "running"} agent`, async () => {
    await using host = await openHost();
    await host.collect(["app"], SLOW);
    if (isStopped) await host.agent.running().stop();
    host.write(BACKLOG);
    await host.put(["app", "cron"]);
    if (isStopped) await host.agent.restart();
    await eventually(() => assert.deepEqual(host.lines(), BACKLOG));
    assert.deepEqual(await host.fates(), []);
  });

for (const [change, identifiers] of [
  ["is removed", undefined],
  ["loses their identifier", ["cron"]],
] as const)
  test(`waiting messages are a gap if their entry ${change}, until it is back`, async () => {
    await using host = await openHost();
    await host.collect(["app", "cron"], SLOW);
    host.write(BACKLOG);
    await eventually(() => assert.ok(host.lines().length > 0));
    await host.put(identifiers);
    await eventually(async () => assert.doesNotMatch(await host.agent.tasks(), /identifier=app/));
    assert.deepEqual([await host.fates(), await host.drained()], [["deselected"], 1]);
    await host.put(["app", "cron"]);
    await eventually(() => assert.deepEqual(host.lines(), BACKLOG));
    assert.deepEqual([await host.fates(), await host.drained()], [[], 0]);
  });

for (const [identifier, fates] of [
  ["app", ["possibly-lost"]],
  ["other", []],
] as const)
  test(`an entry that is removed during a stop leaves ${fates[0] ?? "no"} lines after a message of ${identifier}`, async () => {
    await using host = await openHost();
    await host.collect(["app"]);
    await host.agent.running().stop();
    host.write(["unread"], identifier);
    await host.put();
    await host.agent.restart();
    assert.deepEqual(await host.fates(), fates);
  });

test("an entry does not continue from one that an earlier config has removed", async () => {
  await using host = await openHost();
  await host.collect(["app"]);
  await host.put();
  await host.hasNoJournalTask();
  assert.deepEqual(await host.fates(), []);
  await host.agent.running().stop();
  host.write(["skipped"]);
  await host.put(["app", "cron"]);
  await host.agent.restart();
  assert.deepEqual(await host.fates(), []);
  host.write(["new"]);
  await eventually(() => assert.deepEqual(host.lines(), ["new"]));
});

for (const [identifiers, fates] of [
  [["cron"], ["deselected"]],
  [["app"], []],
] as const)
  test(`a named entry that keeps only ${identifiers} leaves ${fates[0] ?? "no"} messages of app`, async () => {
    await using host = await openHost("main");
    await host.collect(["app", "cron"], SLOW);
    host.write(BACKLOG);
    await eventually(() => assert.ok(host.lines().length > 0));
    await host.put(identifiers);
    assert.deepEqual(await host.fates(), fates);
    assert.equal(host.lines().length === BACKLOG.length, fates.length === 0);
  });

test("a gap stays if its named entry comes back with other filters", async () => {
  await using host = await openHost("main");
  await host.collect(["app"], SLOW);
  host.write(BACKLOG);
  await eventually(() => assert.ok(host.lines().length > 0));
  await host.put();
  await host.hasNoJournalTask();
  await host.put(["cron"]);
  await eventually(async () => assert.match(await host.agent.tasks(), /journal:/));
  assert.deepEqual(await host.fates(), ["deselected"]);
});

test("a backlog that has only just begun is a gap too", async () => {
  await using host = await openHost();
  await host.collect(["app"], SLOW);
  host.journal.timeUs = Date.now() * 1000;
  host.write(BACKLOG);
  await eventually(() => assert.ok(host.lines().length > 0));
  await host.put();
  await host.hasNoJournalTask();
  assert.deepEqual(await host.fates(), ["deselected"]);
});

test("an entry with another topic starts at the end, and leaves the backlog as a gap", async () => {
  await using host = await openHost();
  await host.collect(["app"], { ...SLOW, topic: "before" });
  await host.agent.running().stop();
  host.write(BACKLOG);
  await host.put(["app", "cron"]);
  await host.agent.restart();
  assert.deepEqual([await host.fates(), host.lines()], [["possibly-lost"], []]);
});

test("an entry keeps shipping if the cursor of a removed one can't be written", async () => {
  await using host = await openHost("main");
  await host.collect(["app", "cron"]);
  const folder = `${dirname(host.agent.configFile)}/data/checkpoints`;
  await eventually(() => mkdirSync(`${folder}/${cursorFileName("journal:main")}.tmp`));
  await host.put(["app"]);
  await eventually(async () => assert.match(await host.agent.tasks(), /cursor/));
  host.write(["new"]);
  await eventually(() => assert.deepEqual(host.lines(), ["new"]));
});
