import assert from "node:assert/strict";
import { appendFileSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { AGENT_IP, openClient, startAgent, startLogstore } from "../../support/harness.ts";
import { eventually, runBin, temporaryFolder } from "../../support/process.ts";

test("a host is waited for after a stop, and again when it returns after a dismissal or --once", async () => {
  await using store = await startLogstore();
  await using client = openClient(store.endpoint);
  const sink = { type: "file", path: temporaryFolder("out") };
  await using agent = await startAgent({ endpoint: store.endpoint, sink, more: { groups: ["web"] } });
  const path = `${agent.logs}/app.log`;
  appendFileSync(path, "one\n");
  await client.put("/logagent/groups/web/collect_config", JSON.stringify([{ path, topic: "app" }]), {
    signal: AbortSignal.timeout(20_000),
  });
  await eventually(async () => assert.match(await agent.tasks(), /"linesAcked": ?1/));
  async function exitsWith(code: number, ...flags: readonly string[]) {
    const ran = await runBin("logctl", ["--endpoints", store.endpoint, "watermark", ...flags]);
    assert.equal(ran.code, code, ran.stdout + ran.stderr);
    return ran.stdout;
  }
  async function isLateAfterStop() {
    const until = new Date().toISOString();
    await exitsWith(0, "--wait=1m", "--until", until);
    await agent.running().stop();
    await exitsWith(0, "--until", until);
    assert.match(await exitsWith(4, "--group=web", "--topic=app"), new RegExp(`^${AGENT_IP}: late`, "m"));
  }

  await exitsWith(1, "--dismiss", "--host", AGENT_IP);
  await isLateAfterStop();
  await exitsWith(0, "--dismiss", "--group=web");
  await exitsWith(3);
  assert.equal((await runBin("logagent", ["run", "--once", "--config", agent.configFile])).code, 0);
  await exitsWith(0, "--topic=app");
  await agent.restart();
  await isLateAfterStop();
});

test("a host that has never published an epoch can be dismissed", async () => {
  await using store = await startLogstore();
  const logctl = (...args: readonly string[]) => runBin("logctl", ["--endpoints", store.endpoint, ...args]);
  await logctl("put", "/logagent/web1/collect_config", '[{"path": "/var/log/app.log", "topic": "app"}]');
  const { code, stdout, stderr } = await logctl("watermark", "--dismiss", "--host", "web1");
  assert.equal(code, 0, stdout + stderr);
});

test("dismissing a host long after its drained stop records that it may have written more", async () => {
  await using store = await startLogstore();
  const logctl = (...args: readonly string[]) => runBin("logctl", ["--endpoints", store.endpoint, ...args]);
  const topics = [{ topic: "app", throughMs: Date.now() - 3_600_000 }];
  const stored = { state: "active", stop: "drained", instance: "i", groups: [], topics, gaps: [] };
  await logctl("put", "/logagent/web1/questions/watermark", JSON.stringify(stored));
  assert.equal((await logctl("watermark", "--dismiss", "--group=all")).code, 0);
  assert.equal(JSON.parse((await logctl("watermark", "-w", "json")).stdout).verdict, "acknowledged");
});

test("ignoreOlderThanSeconds skips no log that was written during a stop in which its entry was edited [slow]", async () => {
  await using store = await startLogstore();
  await using client = openClient(store.endpoint);
  const sink = { type: "file", path: temporaryFolder("out") };
  await using agent = await startAgent({ endpoint: store.endpoint, sink });
  const collect = (glob: string) =>
    client.put(
      `/logagent/${AGENT_IP}/collect_config`,
      JSON.stringify([{ path: `${agent.logs}/${glob}`, topic: "app", ignoreOlderThanSeconds: 1 }]),
      { signal: AbortSignal.timeout(20_000) },
    );
  const shipped = () => readFileSync(`${sink.path}/app.log`, "utf8");
  appendFileSync(`${agent.logs}/old.log`, "old\n");
  await sleep(1_100);
  await collect("*.log");
  await eventually(async () => assert.match(await agent.tasks(), /\*\.log/));
  appendFileSync(`${agent.logs}/a.log`, "one\n");
  await eventually(async () => assert.equal(shipped(), "one\n"));
  await agent.running().stop();
  appendFileSync(`${agent.logs}/b.log`, "two\n");
  await collect("**/*.log");
  await sleep(1_100);
  await agent.restart();
  await eventually(async () => assert.equal(shipped(), "one\ntwo\n"));
});
