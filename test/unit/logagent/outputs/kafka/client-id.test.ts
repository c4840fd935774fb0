import assert from "node:assert/strict";
import { test } from "node:test";
import { agentConfigSchema } from "../../../../../conf/agent/config.ts";
import { SinkFixture } from "./sink-fixture.ts";

test("the client id is logagent by default", async () => {
  await using fixture = await SinkFixture.start();
  await fixture.deliver(1);
  await fixture.flush();
  assert.deepEqual([...fixture.cluster.clientIds], ["logagent"]);
});

test("a new connection uses the client id of the current identity", async () => {
  let ip = "10.0.0.7";
  await using fixture = await SinkFixture.start(
    { clientId: `a-\${ip}` },
    { deps: { variables: () => new Map([["ip", ip]]) } },
  );
  for (const next of ["10.0.0.7", "10.0.0.8"]) {
    ip = next;
    fixture.cluster.cutConnections();
    await fixture.deliver(1);
    await fixture.flush();
  }
  assert.deepEqual([...fixture.cluster.clientIds], ["a-10.0.0.7", "a-10.0.0.8"]);
});

test("sink.clientId is rejected if it is empty, too long, or has an unknown variable", () => {
  const variables = { long: "x".repeat(1_000) };
  const refusedAt = (clientId: string) =>
    agentConfigSchema
      .safeParse({ variables, sink: { clientId } })
      .error?.issues.map(({ path }) => path.join("."));
  assert.equal(refusedAt(`\${LONG}-\${ip}-\${hostname}`), undefined);
  for (const clientId of ["", "a\nb", `\${host}`, `\${long}\${long}`])
    assert.deepEqual(refusedAt(clientId), ["sink.clientId"], clientId);
});

test("the client id may contain the zone, and gets it as soon as the zone is known", async () => {
  const { clientId } = agentConfigSchema.parse({ sink: { clientId: `az=\${zone}` } }).sink;
  const variables = new Map<string, string>();
  await using fixture = await SinkFixture.start({ clientId }, { deps: { variables: () => variables } });
  await fixture.deliver(1);
  await fixture.flush();
  variables.set("zone", "eu-1a");
  await fixture.deliver(1);
  await fixture.flush();
  assert.deepEqual([...fixture.cluster.clientIds], ["az=unknown", "az=eu-1a"]);
  fixture.assertExactlyOnce();
});
