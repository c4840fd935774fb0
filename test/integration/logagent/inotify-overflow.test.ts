import assert from "node:assert/strict";
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { CONFIG_KEY, openClient, startAgent, startLogstore } from "../../support/harness.ts";
import { eventually, temporaryFolder } from "../../support/process.ts";

test("an overflow of the inotify queue during a stall shows in the metrics [slow]", async () => {
  await using store = await startLogstore();
  await using client = openClient(store.endpoint);
  const sink = { type: "file", path: temporaryFolder("out") };
  await using agent = await startAgent({ endpoint: store.endpoint, sink });
  async function overflows() {
    const metrics = await (await fetch(`http://${agent.http}/metrics`)).text();
    return /^logagent_host_inotify_overflows_total (.*)/m.exec(metrics)?.[1];
  }
  writeFileSync(`${agent.logs}/app.log`, "one\n");
  await client.put(CONFIG_KEY, JSON.stringify([{ path: `${agent.logs}/*.log`, topic: "app" }]), {
    signal: AbortSignal.timeout(20_000),
  });
  await eventually(async () => assert.match(await agent.tasks(), /"linesAcked": ?1/));
  assert.equal(await overflows(), "0");

  const { pid } = agent.running();
  process.kill(pid, "SIGSTOP");
  try {
    await eventually(() => assert.match(readFileSync(`/proc/${pid}/status`, "utf8"), /stopped/));
    const [a, b] = [`${agent.logs}/a`, `${agent.logs}/b`];
    writeFileSync(a, "");
    // Each rename raises two events.
    for (let left = Number(readFileSync("/proc/sys/fs/inotify/max_queued_events")); left >= 0; left -= 4) {
      renameSync(a, b);
      renameSync(b, a);
    }
  } finally {
    process.kill(pid, "SIGCONT");
  }
  await eventually(async () => assert.equal(await overflows(), "1"));
});
