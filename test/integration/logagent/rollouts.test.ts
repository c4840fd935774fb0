// Rollouts to real agents.
import assert from "node:assert/strict";
import { appendFileSync, mkdirSync, writeFileSync } from "node:fs";
import path from "node:path";
import { after, before, test } from "node:test";
import { startLogctl } from "../../support/ctl/in-background.ts";
import { type HarnessAgent, startAgent, startLogstore } from "../../support/harness.ts";
import { eventually, freePort, spawnBin, temporaryFolder } from "../../support/process.ts";
import { LONG_TIMEOUT } from "../../unit/ctl/fleet/rollout/fixture.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

const NAMES = ["one", "two", "three"] as const;
const stack = new AsyncDisposableStack();
const logs = temporaryFolder("logs");
const LOG = path.join(logs, "a.log");
const sinks = temporaryFolder("sinks");
const files = temporaryFolder("fleet");
let endpoint: string;
let servers: Record<(typeof NAMES)[number], HarnessAgent>;

before(async () => {
  ({ endpoint } = stack.use(await startLogstore()));
  const start = async (ip: string) => {
    const sink = { type: "file", path: path.join(sinks, ip) };
    return stack.use(
      await startAgent({ endpoint, sink, more: { ip, groups: ["web"], allow: [`${logs}/**`] } }),
    );
  };
  appendFileSync(LOG, "a line\n");
  servers = { one: await start("one"), two: await start("two"), three: await start("three") };
  await eventually(async () => assert.equal(JSON.parse(await ok("agents -w json")).length, 3), LONG_TIMEOUT);
  assert.match(await ok(`apply -f ${fileWith("first")} --wait`), /3 of 3 hosts applied/);
});
after(() => stack.disposeAsync());

function fileWith(topic: string, pattern = LOG): string {
  const file = path.join(files, `${topic}.yaml`);
  writeFileSync(file, JSON.stringify({ groups: { web: { collect: [{ path: pattern, topic }] } } }));
  return file;
}

async function run(words: string) {
  const { code, stdout, stderr } = await logctl(words.split(" "), {
    endpoint,
    signal: AbortSignal.timeout(200_000),
  });
  return { code, text: String(stdout) + stderr };
}

async function ok(words: string): Promise<string> {
  const { code, text } = await run(words);
  assert.equal(code, 0, text);
  return text;
}

async function allRun(topic: string): Promise<void> {
  for (const name of NAMES)
    await eventually(
      async () => assert.partialDeepStrictEqual(JSON.parse(await servers[name].tasks()).tasks, [{ topic }]),
      LONG_TIMEOUT,
    );
  assert.doesNotMatch(await ok("get --prefix --keys-only /"), /\.next$|\/(rollout|state|lock)$/m);
}

test("a bad pattern is stopped at the first step, and the other hosts never see it", async () => {
  const { code, text } = await run(
    `apply -f ${fileWith("bad", "/etc/*.conf")} --force --steps 0.001%,50% -m risky`,
  );
  assert.equal(code, 1, text);
  const [, tried] =
    /rolled back.*at 0.001%, 1 of 1 updated host rejected the config: (\w+): .*allow/.exec(text) ?? [];
  assert.deepEqual(
    NAMES.filter((name) => servers[name].running().output().includes("config rejected")),
    [tried],
    text,
  );
  assert.match(
    await ok("rollout history web"),
    new RegExp(`rolled back +group web +risky\n +at 0.001%.*: ${tried}`),
  );
  await allRun("first");
});

test("a topic that the sink cannot write is stopped at the first step", async () => {
  for (const name of NAMES) mkdirSync(path.join(sinks, name, "blocked.log"), { recursive: true });
  const apply = startLogctl(["apply", "-f", fileWith("blocked"), "--steps=0.001%", "--bake=1h"], endpoint);
  await eventually(() => assert.match(apply.output(), /baking/), LONG_TIMEOUT);
  appendFileSync(LOG, "a line for the new topic\n");
  const { code, stderr } = await apply.ended;
  assert.equal(code, 1);
  assert.match(stderr, /1 of 1 updated host cannot deliver/);
  await allRun("first");
});

test("a killed driver's rollout can be resumed, and an offline host catches up", async () => {
  await servers.three.running().stop();
  const args = ["apply", "-f", fileWith("second"), "--steps=0.001%", "--bake=1s"];
  // With both agents paused, the driver cannot get past the first step.
  const pids = [servers.one, servers.two].map((server) => server.running().pid);
  for (const pid of pids) process.kill(pid, "SIGSTOP");
  try {
    await using terminal = await spawnBin("logctl", args, { env: { ETCDCTL_ENDPOINTS: endpoint } });
    await terminal.waitForLine("updating 1 of 2 online hosts", LONG_TIMEOUT);
    await terminal.kill();
  } finally {
    for (const pid of pids) process.kill(pid, "SIGCONT");
  }
  assert.match(await ok("rollout status"), /Step 1 of 2.*1 host not updated yet/s);
  assert.match(await ok("rollout resume --wait"), /Step 2 of 2.*Revision \d+ applied.*2 of 2 hosts applied/s);
  await servers.three.restart();
  await allRun("second");
});

test("a second operator sees who is driving the rollout, and rolls it back after the first presses Ctrl-C", async () => {
  await using first = startLogctl(
    ["apply", "-f", fileWith("third"), "--steps=0.001%", "--bake=1h", "-m", "mine"],
    endpoint,
  );
  await eventually(() => assert.match(first.output(), /baking/), LONG_TIMEOUT);
  for (const topic of ["other", "second"]) {
    const { code, text } = await run(`apply -f ${fileWith(topic)}`);
    assert.equal(code, 1);
    assert.match(text, /by \S+@\S+ has been running since .*group web: mine.* is driving it/);
  }
  await ok("rollout pause");
  await eventually(() => assert.match(first.output(), /paused by/), LONG_TIMEOUT);
  await first.stop();
  assert.match((await first.ended).stderr, /logctl rollout resume/);
  assert.match(await ok("rollout status"), /Paused by.*1 host applied.*No process is driving/s);
  assert.match(await ok("rollout undo --wait"), /rolled back.*3 of 3 hosts applied/s);
  await allRun("second");
});

const abandonedMetric = async () =>
  /^logstore_abandoned_rollouts (\d+)$/m.exec(await (await fetch(`${endpoint}/metrics`)).text())?.[1];

test("an abandoned rollout is reported, and a controller rolls it back when its gate fails", async () => {
  await using laptop = startLogctl(
    ["apply", "-f", fileWith("blocked"), "--steps=0.001%", "--bake=1h"],
    endpoint,
  );
  await eventually(() => assert.match(laptop.output(), /baking/), LONG_TIMEOUT);
  assert.equal(await abandonedMetric(), "0");
  await laptop.stop();
  assert.equal(await abandonedMetric(), "1");
  const check = await run("agents --check");
  assert.equal(check.code, 1);
  assert.match(check.text, /^FAILED: rollout \w+ .* is abandoned/);

  await using controller = startLogctl(["rollout", "controller"], endpoint);
  await eventually(() => assert.match(controller.output(), /Taking over.*baking/s), LONG_TIMEOUT);
  assert.match(await ok("agents --check"), /^OK/);
  appendFileSync(LOG, "a line for the blocked topic\n");
  await eventually(() => assert.match(controller.output(), /rolled back.*cannot deliver/), LONG_TIMEOUT);
  await allRun("second");
  assert.equal(await abandonedMetric(), "0");
});

test("--detach hands a rollout over to the console, which finishes it", async () => {
  const args = ["console", "--listen", `http://127.0.0.1:${await freePort()}`, "--endpoints", endpoint];
  await using console = await spawnBin("logctl", args, { readyLine: "The console is at" });
  const { stdout } = await logctl(
    ["apply", "-f", fileWith("fourth"), "--steps=50%", "--bake=1s", "--detach", "-w", "json"],
    { endpoint },
  );
  assert.partialDeepStrictEqual(JSON.parse(String(stdout)), { outcome: "detached", error: null });
  await console.waitForLine("rollout finished", LONG_TIMEOUT);
  await allRun("fourth");
});

test("--detach without a controller changes no host", async () => {
  const { code, text } = await run(`apply -f ${fileWith("fifth")} --steps=50% --detach`);
  assert.equal(code, 1);
  assert.match(text, /rolled back.*no controller/);
  assert.ok(NAMES.every((name) => !servers[name].running().output().includes("fifth")));
  await allRun("fourth");
  assert.equal((await run(`apply -f ${fileWith("fifth")} --detach`)).code, 2);
});
