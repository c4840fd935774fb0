import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { startAgent, startLogstore } from "../../support/harness.ts";
import { eventually, freePort } from "../../support/process.ts";

suite("an agent whose store goes offline", () => {
  test("reports it in /readyz and a metric, stays ready, and logs it once", async () => {
    await using store = await startLogstore();
    const elsewhere = `http://127.0.0.1:${await freePort()}`;
    const { endpoint } = store;
    const more = { store: { endpoints: [endpoint, elsewhere] } };
    await using agent = await startAgent({ endpoint, sink: { type: "stdout" }, more });
    const get = async (path: string) => {
      const response = await fetch(`http://${agent.http}${path}`);
      return { status: response.status, text: await response.text() };
    };
    const offlineSeconds = async () =>
      Number(/^logagent_store_unreachable_seconds (.*)$/m.exec((await get("/metrics")).text)?.[1]);
    assert.deepEqual(await get("/readyz"), { status: 200, text: "ok\n" });
    assert.equal(await offlineSeconds(), 0);

    await store.kill();
    await eventually(async () => {
      const { status, text } = await get("/readyz");
      assert.equal(status, 200);
      assert.match(
        text,
        /^ok\nstore unreachable since \d{4}-.*Z, still running revision \d+: .*ECONNREFUSED/,
      );
    });
    assert.ok((await offlineSeconds()) > 0);

    await store.restart();
    await eventually(async () => assert.deepEqual(await get("/readyz"), { status: 200, text: "ok\n" }));
    assert.equal(await offlineSeconds(), 0);
    const output = agent.running().output();
    assert.equal(output.split("cannot reach the store, retrying").length - 1, 1, output);
    assert.equal(output.split("store is reachable again").length - 1, 1, output);
    assert.ok(!output.includes("connection to the store lost"), output);
  });
});
