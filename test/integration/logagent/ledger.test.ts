import assert from "node:assert/strict";
import { appendFileSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { AGENT_IP, openClient, startAgent, startLogstore } from "../../support/harness.ts";
import { eventually, runBin, temporaryFolder } from "../../support/process.ts";

const BACKLOG = `${"x".repeat(99)}\n`.repeat(5_000);
const SLOW = { rateLimit: { bytesPerSecond: 2_000 } };
const SKIPPING = { rateLimit: { bytesPerSecond: 50_000, maxBacklogBytes: 65_536 } };

async function openHost() {
  const stack = new AsyncDisposableStack();
  const { endpoint } = stack.use(await startLogstore());
  const client = stack.use(openClient(endpoint));
  const out = temporaryFolder("out");
  const agent = stack.use(await startAgent({ endpoint, sink: { type: "file", path: out } }));
  const logctl = (...args: string[]) => runBin("logctl", ["--endpoints", endpoint, ...args]);
  const logagent = (...args: string[]) => runBin("logagent", [...args, "--config", agent.configFile]);
  mkdirSync(`${agent.logs}/app`);
  return {
    agent,
    logctl,
    logagent,
    log: `${agent.logs}/app/a.log`,
    async collect(fields = {}, glob = "app/*.log", { isRunning = true } = {}) {
      const path = `${agent.logs}/${glob}`;
      const value = JSON.stringify([{ path, topic: "app", ...fields }]);
      await client.put(`/logagent/${AGENT_IP}/collect_config`, value, {
        signal: AbortSignal.timeout(20_000),
      });
      if (isRunning) await eventually(async () => assert.ok((await agent.tasks()).includes(path)));
    },
    ships: (text: string) =>
      eventually(() => assert.ok(readFileSync(`${out}/app.log`, "utf8").includes(text))),
    /** The fates of the open gaps, once nothing is late. */
    async fates(...flags: string[]) {
      const { code, stdout } = await logctl("watermark", "--wait=1m", "-w", "json", ...flags);
      const gaps: { fate: string }[] = JSON.parse(stdout).hosts[0]?.gaps ?? [];
      assert.equal(code, gaps.length === 0 ? 0 : 5, stdout);
      return gaps.map(({ fate }) => fate).sort();
    },
    async once(...flags: string[]) {
      const { code, stderr } = await logagent("run", "--once", ...flags);
      return { code, ...JSON.parse(stderr.trim().split("\n").at(-1) ?? "") };
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

for (const how of ["path", "excludePaths"])
  test(`a backlog that ${how} deselects is a gap, until an entry ships it`, async () => {
    await using host = await openHost();
    writeFileSync(host.log, `${BACKLOG}last\n`);
    await host.collect(SLOW);
    await host.ships("x");
    await (how === "path" ? host.collect({}, "new/*.log") : host.collect({ excludePaths: [host.log] }));
    assert.deepEqual(await host.fates(), ["deselected"]);
    assert.equal((await host.logctl("verify", "--host", AGENT_IP, "--drained", "--timeout=2s")).code, 1);
    await host.collect({}, "app/a.*");
    await host.ships("last");
    assert.deepEqual(await host.fates(), []);
  });

test("removing the entry of a busy log that keeps up is no gap", async (t) => {
  await using host = await openHost();
  const timer = setInterval(() => appendFileSync(host.log, "end\nunfinished "), 2);
  t.after(() => clearInterval(timer));
  await host.collect();
  await host.ships("end");
  await host.collect({}, "new/*.log");
  assert.deepEqual(await host.fates(), []);
  clearInterval(timer);
});

test("the losses of 300 files are withdrawn when their volume returns, except that of a deleted one", async () => {
  await using host = await openHost();
  const { agent } = host;
  const away = `${temporaryFolder("away")}/app`;
  for (let n = 0; n < 300; n += 1) writeFileSync(`${agent.logs}/app/${n}.log`, `line ${n}\n`);
  await host.collect();
  assert.deepEqual(await host.fates(), []);
  await agent.running().stop();
  renameSync(`${agent.logs}/app`, away);
  await agent.restart();
  assert.deepEqual(await host.fates(), ["possibly-lost"]);
  rmSync(`${away}/7.log`);
  renameSync(away, `${agent.logs}/app`);
  await eventually(async () => {
    const [gap] = JSON.parse((await host.logctl("watermark", "--wait=1m", "-w", "json")).stdout).hosts[0]
      .gaps;
    assert.deepEqual(
      gap.files.map(({ path }: { path: string }) => path),
      [`${agent.logs}/app/7.log`],
    );
  });
});

test("skipped lines fail --once, and are lost in the hour of their writing when their file is deleted", async () => {
  await using host = await openHost();
  writeFileSync(host.log, "first\n");
  await host.collect(SKIPPING);
  await host.ships("first");
  appendFileSync(host.log, `${BACKLOG}last\n`);
  const until = new Date().toISOString();
  await host.ships("last");
  assert.deepEqual(await host.fates(), []);
  const replay = await host.logctl(
    "replay",
    "--withheld",
    "--host",
    AGENT_IP,
    "--since=1h",
    "--topic=scratch",
    "--wait",
  );
  assert.equal(replay.code, 0, replay.stdout + replay.stderr);
  await host.agent.running().stop();
  assert.equal((await host.logctl("watermark", "--dismiss", "--group=all")).code, 4);
  const { code, leftOut } = await host.once();
  assert.deepEqual([code, Object.keys(leftOut)], [1, ["skippedBytes"]]);
  await host.agent.restart();
  assert.deepEqual(await host.fates(), []);
  const since = new Date().toISOString();
  rmSync(host.log);
  await eventually(async () => assert.deepEqual(await host.fates("--until", until), ["lost"]), {
    timeoutMs: 90_000,
  });
  assert.deepEqual(await host.fates("--since", since), []);
});

test("a loss fails every retry of --once until it is acknowledged, and the next loss fails again", async () => {
  await using host = await openHost();
  writeFileSync(host.log, BACKLOG);
  await host.collect(SLOW);
  await host.ships("x");
  await host.agent.running().stop();
  writeFileSync(host.log, "new\n");
  const first = await host.once();
  assert.ok(first.leftOut.lostBytes > 0);
  assert.deepEqual([first.code, (await host.once()).code], [1, 1]);
  assert.deepEqual([(await host.once("--acknowledge", "a test log")).code, (await host.once()).code], [0, 0]);
  const { ledger } = JSON.parse((await host.logagent("audit", "-o", "json")).stdout);
  assert.deepEqual([ledger.verdict, ledger.gaps[0].acknowledged.reason], ["acknowledged", "a test log"]);
  rmSync(host.log);
  assert.equal((await host.once("--acknowledge", "in advance")).code, 1);
});

test("a stack trace that waits for its timeout is a gap when its entry is removed", async () => {
  await using host = await openHost();
  writeFileSync(host.log, "A first\nA second\n at x\n");
  await host.collect({ multiline: { start: "^A", timeoutMs: 60_000 } });
  await host.ships("first");
  await host.collect({}, "new/*.log");
  assert.deepEqual(await host.fates(), ["deselected"]);
});

for (const [name, text, change, fates] of [
  ["has grown", "one\n", (log: string) => appendFileSync(log, "two\n"), ["possibly-lost"]],
  ["is deleted", "one\n", rmSync, []],
  ["ends in an unfinished line", "one\ntw", () => undefined, []],
] as const)
  test(`a path edit during a stop leaves ${fates[0] ?? "no"} lines if the log ${name}`, async () => {
    await using host = await openHost();
    writeFileSync(host.log, text);
    await host.collect();
    await host.ships("one");
    await host.agent.running().stop();
    change(host.log);
    await host.collect({}, "new/*.log", { isRunning: false });
    await host.agent.restart();
    assert.deepEqual(await host.fates(), fates);
  });

test("a log that grows during a stop, and is then excluded, is a possible loss", async () => {
  await using host = await openHost();
  writeFileSync(host.log, "one\n");
  await host.collect();
  await host.ships("one");
  await host.agent.running().stop();
  appendFileSync(host.log, "two\n");
  await host.collect({ excludePaths: [host.log] }, undefined, { isRunning: false });
  await host.agent.restart();
  assert.deepEqual(await host.fates(), ["possibly-lost"]);
});
