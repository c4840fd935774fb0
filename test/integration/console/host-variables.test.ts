import assert from "node:assert/strict";
import { appendFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import type { HostView, TailMessage } from "../../../console/protocol/host.ts";
import { FleetCaches } from "../../../console/server/fleet/fleet-cache.ts";
import { hostRow } from "../../../console/server/fleet/host-table.ts";
import { hostModule } from "../../../console/server/host/host-module.ts";
import { fleetReport } from "../../../ctl/fleet/agents/report.ts";
import { openClient, startAgent, startLogstore } from "../../support/harness.ts";
import { freePort } from "../../support/process.ts";
import { PREFIX, serve, Viewer } from "../../unit/console/server/host/fixture.ts";

test("a host is shown by its machineName, and an entry with variables is one row with a working live tail", async () => {
  const call = { signal: AbortSignal.timeout(240_000) };
  await using store = await startLogstore();
  using client = openClient(store.endpoint);
  const port = await freePort();
  // The status hides the value of a variable that is named like a secret.
  const variables = { env: "[eu]", key: "k1", address: "127.0.0.1" };
  const more = { ip: "web", machineName: "node-7", variables };
  await using agent = await startAgent({ endpoint: store.endpoint, sink: { type: "stdout" }, more });
  const { logs } = agent;
  for (const name of ["node-7", "[eu]", "k1"]) writeFileSync(`${logs}/${name}.log`, "");
  const list = [
    ...["key", "hostname", "env"].map((name) => ({ path: `${logs}/\${${name}}.log`, topic: "t" })),
    { syslog: { listen: `tcp://\${address}:${port}` }, topic: "t" },
  ];
  await client.put(`${PREFIX}/web/collect_config`, JSON.stringify(list), call);

  const { feeds = {}, agentEndpoints = {} } = hostModule(new FleetCaches());
  using server = await serve((request, response) => void agentEndpoints.lines?.(request, response));
  const as = { client, advertisedUrl: server.url };
  await using host = new Viewer<HostView>(feeds.host ?? assert.fail(), as, "web");
  const paths = [
    `${logs}/k1.log`,
    `${logs}/node-7.log`,
    `${logs}/\\[eu\\].log`,
    `syslog:tcp://127.0.0.1:${port}`,
  ];
  await host.until(({ figures, tasks, agent }) => {
    assert.deepEqual([figures, agent?.hostname], ["live", "node-7"]);
    assert.deepEqual(
      tasks.map(({ path, state, list }) => [path, state, list !== undefined]),
      paths.map((path) => [path, "running", true]),
    );
  });
  const { kvs } = await client.range(`${PREFIX}/`, { ...call, prefix: true });
  assert.deepEqual(
    fleetReport(PREFIX, kvs, Date.now()).map((report) => hostRow(report).name),
    ["node-7"],
  );

  await using tail = new Viewer<TailMessage>(feeds.tail ?? assert.fail(), as, "web", { path: paths[1] });
  await tail.until(({ state }) => assert.deepEqual(state, { kind: "live" }));
  appendFileSync(`${logs}/node-7.log`, "a line\n");
  await tail.until(() => assert.match(JSON.stringify(tail.messages), /a line/));
});
