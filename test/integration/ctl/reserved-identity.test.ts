import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { startLogstore } from "../../support/harness.ts";
import { eventually, spawnBin, temporaryFolder } from "../../support/process.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

test('a new host cannot be named "groups", but an existing agent with that name still ships and gets updates', async () => {
  await using store = await startLogstore();
  const { endpoint } = store;
  const folder = temporaryFolder("reserved");
  const [log, config] = [path.join(folder, "a.log"), path.join(folder, "agent.yaml")];
  const stdin = JSON.stringify({ hosts: { groups: { collect: [{ path: log, topic: "t" }] } } });

  const enrolled = await logctl(["fleet", "enroll", "--ip", "groups"], { endpoint });
  assert.equal(enrolled.code, 2);
  assert.match(enrolled.stderr, /"groups" is reserved/);
  const refused = await logctl(["apply", "-f", "-"], { endpoint, stdin });
  assert.equal(refused.code, 1);
  assert.match(refused.stdout + refused.stderr, /"groups" is reserved/);

  writeFileSync(log, "one\n");
  const places = { dataDir: `${folder}/data`, allow: [log], sink: { type: "file", path: `${folder}/out` } };
  const options = { ip: "groups", http: "off", store: { endpoints: [endpoint] } };
  writeFileSync(config, JSON.stringify({ ...options, ...places }));
  await using agent = await spawnBin("logagent", ["run", "--config", config]);
  await agent.waitForLine("is reserved");
  await eventually(async () =>
    assert.match(String((await logctl(["agents"], { endpoint })).stdout), /groups/),
  );
  const applied = await logctl(["apply", "-f", "-"], { endpoint, stdin });
  assert.equal(applied.code, 0, applied.stderr);
  await eventually(() => assert.equal(readFileSync(`${folder}/out/t.log`, "utf8"), "one\n"));
});
