import assert from "node:assert/strict";
import { test } from "node:test";
import { pino } from "pino";
import { systemClock } from "../../../../../base/async/clock.ts";
import { nodeDisk } from "../../../../../base/fs/node-disk.ts";
import { systemRandom } from "../../../../../base/random.ts";
import { loadStoreConfig } from "../../../../../conf/store/load.ts";
import { StoreClient } from "../../../../../store/client/client.ts";
import { StoreServer } from "../../../../../store/server/store-server.ts";
import { eventually, freePort, temporaryFolder } from "../../../../support/process.ts";

interface MemberSpec {
  readonly name: string;
  readonly peer: string;
  readonly http: string;
}

async function start(
  { name, peer, http }: MemberSpec,
  all: readonly MemberSpec[],
  more: readonly string[] = [],
): Promise<StoreServer> {
  const command = loadStoreConfig(
    [
      `--name=${name}`,
      `--data-dir=${temporaryFolder("member")}`,
      "--listen-client-urls=http://127.0.0.1:0",
      `--advertise-client-urls=http://${name}:2379`,
      `--listen-peer-urls=${peer}`,
      `--initial-advertise-peer-urls=${peer}`,
      `--initial-cluster=${all.map((spec) => `${spec.name}=${spec.peer}`).join()}`,
      `--listen-metrics-urls=${http}`,
      ...more,
    ],
    {},
  );
  assert.ok(command.kind === "run");
  const { settings } = command;
  const server = await StoreServer.open({
    settings,
    disk: nodeDisk,
    clock: systemClock,
    random: systemRandom,
    logger: pino({ level: "silent" }),
    onRemoved: () => assert.fail("nobody is removed"),
    onFatal: (error) => assert.fail(String(error)),
  });
  await server.listen(settings);
  return server;
}

/** The samples of a scrape by name and labels. */
async function scrape(http: string): Promise<ReadonlyMap<string, number>> {
  const response = await fetch(`${http}/metrics`);
  assert.equal(response.status, 200);
  const lines = (await response.text()).split("\n").filter((line) => line !== "" && !line.startsWith("#"));
  return new Map(lines.map((line) => [line.slice(0, line.lastIndexOf(" ")), Number(line.split(" ").at(-1))]));
}

test("/metrics on each of two members reports leadership and peer traffic [slow]", async () => {
  const url = async () => `http://127.0.0.1:${await freePort()}`;
  const specs: MemberSpec[] = [];
  for (const name of ["a", "b"]) specs.push({ name, peer: await url(), http: await url() });
  await using stack = new AsyncDisposableStack();
  const servers = await Promise.all(specs.map(async (spec) => stack.use(await start(spec, specs))));
  await eventually(async () => {
    for (const { replica } of servers) {
      assert.notEqual(replica.status.leader, 0n);
      assert.ok(replica.state.members.every(({ clientUrls }) => clientUrls.length > 0));
    }
  });
  const ids = servers.map(({ replica }) => replica.memberId.toString(16));
  let leaders = 0;
  for (const [index, { http }] of specs.entries()) {
    const values = await scrape(http);
    const [own, other] = [ids[index], ids[1 - index]];
    assert.equal(values.get("etcd_server_has_leader"), 1);
    assert.equal(values.get("etcd_server_is_learner"), 0);
    assert.equal(values.get("etcd_server_leader_changes_seen_total"), 1);
    assert.equal(values.get(`etcd_server_id{server_id="${own}"}`), 1);
    assert.equal(values.get(`etcd_network_active_peers{Local="${own}",Remote="${other}"}`), 1);
    assert.ok((values.get(`etcd_network_peer_sent_bytes_total{To="${other}"}`) ?? 0) > 0);
    assert.ok((values.get(`etcd_network_peer_received_bytes_total{From="${other}"}`) ?? 0) > 0);
    assert.equal(values.get(`etcd_network_snapshot_send_success{To="${other}"}`), 0);
    assert.ok(values.has(`etcd_network_peer_sent_failures_total{To="${other}"}`));
    assert.ok((values.get("logstore_raft_term") ?? 0) >= 2);
    // Two bootstrap entries, the leader's empty entry, and each member's published attributes.
    assert.ok((values.get("logstore_raft_last_index") ?? 0) >= 5);
    const [last, max] = ["logstore_loop_delay_seconds", "logstore_loop_delay_max_seconds"].map((name) => {
      return values.get(name) ?? Number.NaN;
    });
    assert.ok(Number(last) >= 0 && Number(max) >= Number(last), `${last} ${max}`);
    leaders += values.get("etcd_server_is_leader") ?? 0;
  }
  assert.equal(leaders, 1);
});

for (const transport of ["own", "grpc-js"]) {
  test(`/metrics counts the bytes of calls and of streams, with the transport ${transport} [slow]`, async () => {
    const url = async () => `http://127.0.0.1:${await freePort()}`;
    const [endpoint, spec] = [await url(), { name: "a", peer: await url(), http: await url() }];
    await using _ = await start(
      spec,
      [spec],
      [`--grpc-transport=${transport}`, `--listen-client-urls=${endpoint}`],
    );
    using client = StoreClient.create({ endpoints: [endpoint] });
    const { signal } = new AbortController();
    // A message this large is sent in slices. The protobuf overhead is below the comparison's unit of 100,000 bytes.
    const key = Buffer.alloc(100_000, "k");
    await client.put(key, Buffer.alloc(1_100_000), { signal });
    await client.get(key, { signal });
    for await (const { kind } of client.watch({ key, startRevision: 1, signal }))
      if (kind === "events") break;
    const values = await scrape(spec.http);
    const counted = (way: string) =>
      Math.floor((values.get(`etcd_network_client_grpc_${way}_bytes_total`) ?? 0) / 100_000);
    assert.deepEqual([counted("received"), counted("sent")], [12 + 1 + 1, 12 + 12]);
    assert.ok(![...values.keys()].some((name) => name.startsWith("grpc_server_handling_seconds")));
  });
}
