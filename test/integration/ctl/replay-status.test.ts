import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { AGENT_IP, openClient, putConfig, startAgent, startLogstore } from "../../support/harness.ts";
import { eventually, temporaryFolder } from "../../support/process.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

test("logctl replay status shows a replay as blocked while its agent is stopped", async () => {
  await using store = await startLogstore();
  using client = openClient(store.endpoint);
  await using agent = await startAgent({
    endpoint: store.endpoint,
    sink: { type: "file", path: temporaryFolder("out") },
  });
  const time = new Date(Date.now() - 60_000).toISOString();
  writeFileSync(`${agent.logs}/app.log`, `${time} a line\n`.repeat(20_000));
  await putConfig(client, agent, [{ path: `${agent.logs}/app.log`, topic: "app" }]);
  const shows = (text: RegExp) =>
    eventually(async () => assert.match(String((await logctl(["replay", "status"], store)).stdout), text), {
      timeoutMs: 60_000,
    });

  await logctl(["replay", "--host", AGENT_IP, "--since", "1h", "--rate", "1kB"], store);
  await shows(/is running\./);
  await agent.running().stop();
  await shows(/is blocked\..*the agent has stopped/s);
  await agent.restart();
  await shows(/is running\./);
});
