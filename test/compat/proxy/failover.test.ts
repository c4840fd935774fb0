import assert from "node:assert/strict";
import { test } from "node:test";
import { LocalCluster } from "../../../scripts/demo/cluster/local-cluster.ts";
import type { RangeResponse } from "../../../store/proto/gen/rpc.ts";
import { startEtcd } from "../../support/etcd/etcd.ts";
import { TcpProxy } from "../../support/faults/tcp-proxy.ts";
import { eventually, temporaryFolder } from "../../support/process.ts";
import { PEER_URL } from "../etcd/both-stores.ts";
import {
  becomes,
  bytes,
  LONG_TIMEOUT,
  metric,
  Peer,
  receivesRevisions,
  revisionsOf,
  startProxy,
} from "./proxy-fixture.ts";

const SLOW = { timeout: 300_000 };

test(
  "the proxy fails over from a hung or killed member, and no watcher misses or repeats an event",
  SLOW,
  async () => {
    await using cluster = await LocalCluster.start({ folder: temporaryFolder("cluster") });
    // The proxy discovers the other members from the member list.
    await using proxy = await startProxy("grpc-proxy", [
      `--endpoints=${cluster.endpoints[0]}`,
      "--endpoints-auto-sync-interval=300ms",
      "--dial-keepalive-time=200ms",
      "--dial-keepalive-timeout=2s",
    ]);
    await becomes(
      () => proxy.lines.some(({ endpoints }) => Array.isArray(endpoints) && endpoints.length === 3),
      true,
    );
    const inUse = () => {
      const { endpoint } = proxy.lines.findLast(({ msg }) => msg === "connected to member") ?? {};
      return (
        cluster.members.find(({ clientUrl }) => clientUrl === endpoint) ?? assert.fail("no member in use")
      );
    };
    using peer = new Peer(proxy.endpoint);
    const lease = await eventually(() => peer.grant(600), LONG_TIMEOUT);
    const range = { rangeEnd: bytes("/k0") };
    const streams = [
      await peer.watch("/k/", range),
      await peer.watch("/k/", range),
      await peer.watch("/k/", { ...range, prevKv: true }),
    ];
    let count = 0;
    const write = (puts: number) =>
      Promise.all(
        Array.from({ length: puts }, () => eventually(() => peer.put(`/k/${count++}`), LONG_TIMEOUT)),
      );

    await write(10);
    const hung = inUse();
    hung.pause();
    await Promise.all([
      write(10),
      eventually(() => peer.call("LeaseKeepAlive", { ID: lease }), LONG_TIMEOUT),
    ]);
    assert.notEqual(inUse(), hung);
    hung.resume();
    await Promise.all([write(30), inUse().kill()]);
    await write(10);

    // Each key is written once, so the keys are the whole history.
    await eventually(async () => {
      const { kvs } = await peer.call<RangeResponse>("Range", { key: bytes("/k/"), ...range });
      const revisions = kvs.map(({ modRevision }) => modRevision).sort((a, b) => a - b);
      assert.ok(revisions.length >= 60);
      for (const stream of streams) assert.deepEqual(revisionsOf(stream), revisions);
    }, LONG_TIMEOUT);

    using strict = new Peer(proxy.endpoint, { hasleader: "true" });
    const required = await eventually(() => strict.watch("/k/"), LONG_TIMEOUT);
    await inUse().kill();
    assert.equal(await required.ended, "14 etcdserver: no leader");
    await eventually(() => peer.call("Range", { key: bytes("/k/0"), serializable: true }), LONG_TIMEOUT);
    assert.deepEqual(
      streams.map(({ status }) => status),
      [undefined, undefined, undefined],
    );
  },
);

test(
  "watch streams end when the backing store has a different history, and ordered reads detect it",
  SLOW,
  async () => {
    // The same peer URL gives both stores the same cluster ID.
    const args = [`--initial-advertise-peer-urls=${PEER_URL}`, `--initial-cluster=one=${PEER_URL}`];
    const fresh = () => startEtcd({ args });
    const stores = await Promise.all([fresh(), fresh()]);
    await using first = stores[0];
    await using older = stores[1];
    await using wire = await TcpProxy.start(first.endpoint);
    await using proxy = await startProxy("grpc-proxy", [
      `--endpoints=${wire.endpoint}`,
      "--experimental-serializable-ordering",
    ]);
    using peer = new Peer(proxy.endpoint);
    const stream = await peer.watch("/a");
    await receivesRevisions(stream, [await peer.put("/a"), await peer.put("/a")]);
    const read = { key: bytes("/a"), serializable: true };
    const handledCount = async ({ endpoint }: { endpoint: string }, name: string) =>
      metric(`${endpoint}/metrics`, "grpc_server_handled_total", `"${name}"`);
    await peer.call("Range", read);
    assert.equal(await handledCount(first, "Range"), 1);

    wire.target = older.endpoint;
    wire.cut();
    assert.match(await stream.ended, /^14 .*no longer has the revisions/);
    await peer.call("Range", read);
    await peer.call("Txn", { success: [{ request: { $case: "requestRange", value: read } }] });
    await peer.put("/a");
    assert.deepEqual(
      [
        await handledCount(older, "Range"),
        await handledCount(older, "Txn"),
        await handledCount(older, "Put"),
      ],
      [2, 2, 1],
    );
  },
);

test("a call beyond the member's stream limit is rejected instead of hanging", SLOW, async () => {
  await using store = await startEtcd({ args: ["--max-concurrent-streams=3"] });
  await using proxy = await startProxy("grpc-proxy", [`--endpoints=${store.endpoint}`]);
  using ann = new Peer(proxy.endpoint, { token: "ann" });
  using bob = new Peer(proxy.endpoint, { token: "bob" });
  const [anns] = [await ann.watch("/a"), await bob.watch("/a")];
  await assert.rejects(ann.put("/a"), /8 .*only 3 concurrent streams/);
  bob[Symbol.dispose]();
  await receivesRevisions(anns, [await eventually(() => ann.put("/a"), LONG_TIMEOUT)]);
});
