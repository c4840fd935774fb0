import assert from "node:assert/strict";
import { test } from "node:test";
import { startLogstore } from "../../support/harness.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

test("logctl put validates and writes a list for a user who may access only that key", async () => {
  await using store = await startLogstore();
  const key = "/logagent/web1/collect_config";
  const setup = [
    "user add root:secret",
    "user grant-role root root",
    "role add author",
    `role grant-permission author readwrite ${key}`,
    "user add ann:secret",
    "user grant-role ann author",
    "auth enable",
  ];
  for (const command of setup)
    assert.equal((await logctl(command.split(" "), { endpoint: store.endpoint })).code, 0, command);
  const asAuthor = (...args: string[]) =>
    logctl(["--user=ann:secret", ...args], { endpoint: store.endpoint });

  const list = '[{"path":"/var/log/a.log","topic":"a"}]';
  const accepted = await asAuthor("put", key, list);
  assert.equal(accepted.code, 0, accepted.stderr);
  assert.match(accepted.stderr, /^Warning: .*no permission to read \/logagent\/web1\/status/);

  assert.equal((await asAuthor("put", key, '[{"path":"/var/log/a.log"}]')).code, 1);
  assert.equal((await asAuthor("get", "--print-value-only", key)).stdout.toString(), `${list}\n`);

  const denied = await asAuthor("put", "/logagent/web2/collect_config", list);
  assert.equal(denied.code, 1);
  assert.match(denied.stderr, /permission denied/);
});
