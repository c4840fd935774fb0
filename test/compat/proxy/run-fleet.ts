// Measures the load that a fleet puts on a member through the proxy, using the member's own metrics.
//
//     node test/compat/proxy/run-fleet.ts [CLIENTS] [logstore|etcd]
//
// It needs a few more file descriptors than clients.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { freePort, spawnBin } from "../../support/process.ts";
import { forAll, GROUP_KEY, renew, startFleet } from "./fleet.ts";
import { becomes, metric, Peer, receivesRevisions, STORES } from "./proxy-fixture.ts";

/** An agent renews its lease this often. */
const RENEW_EVERY_MS = 10_000;

const [size = "10000", kind = "logstore"] = process.argv.slice(2);
const start = STORES[kind];
assert.ok(start !== undefined, "expected logstore or etcd");
await using store = await start();
const address = `127.0.0.1:${await freePort()}`;
await using proxy = await spawnBin(
  "logstore",
  ["grpc-proxy", "start", `--endpoints=${store.endpoint}`, `--listen-addr=${address}`],
  { readyLine: "ready to proxy" },
);
using writer = new Peer(store.endpoint);
const ofMember = (name: string, part?: string) => metric(`${store.endpoint}/metrics`, name, part);
const ofProxy = (name: string) => metric(`http://${address}/proxy/metrics`, name);

const fleet = await timed("connected, with a lease and two watches each", () =>
  startFleet(`http://${address}`, Number(size)),
);
await becomes(() => ofMember("etcd_debugging_mvcc_watcher_total"), fleet.length + 1);
console.log(
  `watchers at the member: ${fleet.length + 1} for ${await ofProxy("logstore_proxy_client_watchers")} of clients`,
);
await timed(`renewed, spread over ${RENEW_EVERY_MS} ms`, () =>
  Promise.all(
    fleet.map((one, index) => sleep((index * RENEW_EVERY_MS) / fleet.length).then(() => renew(one))),
  ),
);
console.log(`streams of renewals at the end: ${await ofProxy("logstore_proxy_member_lease_streams")}`);
await timed("one change has reached all", async () => {
  const revision = await writer.put(GROUP_KEY);
  for (const { group } of fleet) await receivesRevisions(group, [revision]);
});
await timed("each has had a change of its own key", () =>
  forAll(fleet, async ({ key, own }) => receivesRevisions(own, [await writer.put(key)])),
);
console.log(
  `memory of the proxy: ${Math.round((await ofProxy("process_resident_memory_bytes")) / 2 ** 20)} MiB`,
);
console.log(`CPU time of the proxy: ${(await ofProxy("process_cpu_seconds_total")).toFixed(1)} s`);
for (const { peer } of fleet) peer[Symbol.dispose]();
await becomes(() => ofMember("etcd_debugging_mvcc_watcher_total"), 0);
await proxy.stop();
for (const name of ["Watch", "LeaseKeepAlive"])
  console.log(
    `streams of ${name} at the member, in all: ${await ofMember("grpc_server_handled_total", `"${name}"`)}`,
  );

async function timed<Result>(what: string, act: () => Promise<Result>): Promise<Result> {
  const startMs = performance.now();
  const result = await act();
  console.log(`${what}: ${Math.round(performance.now() - startMs)} ms`);
  return result;
}
