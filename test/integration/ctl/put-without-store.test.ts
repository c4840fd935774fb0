import assert from "node:assert/strict";
import { test } from "node:test";
import { freePort, runBin } from "../../support/process.ts";

test("put reports a typo in a collect config even while the store is offline", async () => {
  const endpoint = `127.0.0.1:${await freePort()}`;
  const list = '[{"path": "/a", "topik": "t"}]';
  const { code, stderr } = await runBin("logctl", [
    "--endpoints",
    endpoint,
    "put",
    "/logagent/a/collect_config",
    list,
  ]);
  assert.equal(code, 1);
  assert.match(stderr, /unknown field "topik", did you mean "topic"\?/);
});
