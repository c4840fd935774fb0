import assert from "node:assert/strict";
import { appendFileSync, readFileSync } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import { after, before, suite, test } from "node:test";
import { agentStatusSchema } from "../../../conf/diagnostics/agent-status.ts";
import { ProtoFields } from "../../../store/backup/proto-fields.ts";
import { Permission_Type } from "../../../store/proto/gen/auth.ts";
import type { LeaseKeepAliveResponse, RangeResponse, WatchResponse } from "../../../store/proto/gen/rpc.ts";
import { etcdctl } from "../../support/etcd/etcd.ts";
import { TcpProxy } from "../../support/faults/tcp-proxy.ts";
import { CONFIG_KEY, startAgent } from "../../support/harness.ts";
import { eventually, temporaryFolder } from "../../support/process.ts";
import { forAll, GROUP_KEY, renew, startFleet } from "./fleet.ts";
import {
  becomes,
  bytes,
  createOn,
  LONG_TIMEOUT,
  metric,
  Peer,
  type RunningProxy,
  receivesRevisions,
  revisionsOf,
  STORES,
  type Store,
  startProxy,
} from "./proxy-fixture.ts";

const PROGRESS = { requestUnion: { $case: "progressRequest", value: {} } };

for (const [kind, start] of Object.entries(STORES)) {
  suite(`the gRPC proxy in front of ${kind}`, { timeout: 300_000 }, () => {
    let store: Store;
    let proxy: RunningProxy;
    let direct: Peer;
    let client: Peer;
    const another = (...flags: string[]) =>
      startProxy("grpc-proxy", [`--endpoints=${store.endpoint}`, ...flags]);
    const ofMember = (name: string, part?: string) => metric(`${store.endpoint}/metrics`, name, part);
    const watchers = () => ofMember("etcd_debugging_mvcc_watcher_total");
    const ctl = async (at: Store, line: string, stdin = "") => {
      const { code, stdout, stderr } = await etcdctl(
        ["--command-timeout=60s", "--dial-timeout=60s", ...line.split(" ")],
        {
          endpoint: at.endpoint,
          stdin,
        },
      );
      assert.equal(code, 0, `${line}: ${stderr}`);
      return stdout;
    };

    before(async () => {
      store = await start(["--bcrypt-cost=4", "--watch-progress-notify-interval=200ms"]);
      proxy = await another();
      direct = new Peer(store.endpoint);
      client = new Peer(proxy.endpoint);
    });

    after(async () => {
      direct[Symbol.dispose]();
      client[Symbol.dispose]();
      await proxy[Symbol.asyncDispose]();
      await store[Symbol.asyncDispose]();
    });

    test("200 clients cost the member one watch stream and a few keep-alive streams, which close when they leave", async () => {
      const fleet = await startFleet(proxy.endpoint, 200);
      await becomes(watchers, 201);
      await forAll(fleet, renew, 30);
      const revision = await direct.put(GROUP_KEY);
      await forAll(fleet, async ({ key, own, group }) => {
        await receivesRevisions(own, [await direct.put(key)]);
        await receivesRevisions(group, [revision]);
      });
      assert.equal(
        await metric(`${proxy.endpoint}/proxy/metrics`, "etcd_grpc_proxy_events_coalescing_total"),
        199,
      );
      for (const { peer } of fleet) peer[Symbol.dispose]();
      await becomes(watchers, 0);
      await becomes(() => proxy.count("member_lease_streams"), 0);
      // A member counts a stream when it ends. If this process stalls, the keep-alive stream may idle out and reopen.
      await becomes(() => ofMember("grpc_server_handled_total", '"Watch"'), 1);
      await eventually(async () => {
        const streams = await ofMember("grpc_server_handled_total", '"LeaseKeepAlive"');
        assert.ok(streams >= 1 && streams <= 5, `${streams} streams`);
      }, LONG_TIMEOUT);
    });

    test("etcdctl works through it, and gets the member's errors", async () => {
      assert.equal(await ctl(proxy, "put /a 1"), "OK\n");
      assert.equal(await ctl(proxy, "txn", 'value("/a") = "1"\n\nput /a 2\n\n\n'), "SUCCESS\n\nOK\n");
      // etcd's proxy would serve this from its cache.
      assert.equal(await ctl(proxy, "get /a --consistency=s"), "/a\n2\n");
      await direct.put("/a", "3");
      assert.equal(await ctl(proxy, "get /a --consistency=s"), "/a\n3\n");
      assert.equal(await ctl(proxy, "lock /l echo held"), "held\n");
      assert.match(await ctl(proxy, `snapshot save ${join(temporaryFolder(), "db")}`), /Snapshot saved/);
      assert.equal(await ctl(proxy, "member list"), `0, started, ${hostname()}, , 127.0.0.1:23790, false\n`);
      await assert.rejects(client.put("/a", "", { lease: 7n }), {
        message: "5 etcdserver: requested lease not found",
      });
      const unknown = { path: "/no.Such/Method", encode: () => bytes(""), decode: String };
      await assert.rejects(client.call("", {}, unknown), /^Error: 12 /);
      await assert.rejects(client.call("", {}, { ...unknown, path: "/../metrics" }), /^Error: 12 /);
    });

    test("/health and /metrics are forwarded to the member, also on --metrics-addr, which serves no gRPC", async () => {
      await using other = await another(
        "--metrics-addr=http://127.0.0.1:0",
        "--advertise-client-url=",
        "--experimental-enable-grpc-logging",
      );
      for (const at of [other.endpoint, `http://${other.metrics}`]) {
        assert.deepEqual(await (await fetch(`${at}/health`)).json(), { health: "true", reason: "" });
        assert.equal(await metric(`${at}/metrics`, "etcd_server_has_leader"), 1);
        assert.equal((await fetch(`${at}/v3/kv/range`)).status, 404);
      }
      using peer = new Peer(`http://${other.metrics}`);
      await assert.rejects(peer.put("/a"), /^Error: 12 /);
      assert.equal(await ctl(other, "member list"), await ctl(store, "member list"));
      assert.ok(
        other.lines.some(({ path, code }) => path === "/etcdserverpb.Cluster/MemberList" && code === "OK"),
      );
    });

    test("a watch stream gets the same responses as a direct one", async () => {
      const transcript = async (endpoint: string, key: string) => {
        using peer = new Peer(endpoint);
        const first = await direct.put(key, "1");
        const stream = await peer.watch(key, { startRevision: first });
        await createOn(stream, key, { watchId: 7, prevKv: true });
        await createOn(stream, key, { watchId: 7 });
        await createOn(stream, key, { filters: [0] });
        await createOn(stream, "b", { rangeEnd: bytes("a") });
        await createOn(stream, key, { startRevision: -1 });
        await direct.put(key, "2");
        await direct.call("DeleteRange", { key: bytes(key) });
        await becomes(() => revisionsOf(stream).length, 6);
        await stream.request({ requestUnion: { $case: "cancelRequest", value: { watchId: 7 } } });
        const reported = stream.responses.flatMap(({ watchId, events, created, canceled, cancelReason }) =>
          events.length === 0
            ? [`${watchId} ${created} ${canceled} ${cancelReason}`]
            : events.map(({ type, kv, prevKv }) => `${watchId} ${type} ${kv?.value} ${prevKv?.value}`),
        );
        return Object.groupBy(reported, (line) => line.split(" ")[0] ?? "");
      };
      assert.deepEqual(await transcript(proxy.endpoint, "/t1"), await transcript(store.endpoint, "/t2"));
      await becomes(watchers, 0);
    });

    test("watchers from different revisions are coalesced, and none misses or repeats an event", async () => {
      using peer = new Peer(proxy.endpoint);
      const revisions = [await direct.put("/j"), await direct.put("/j"), await direct.put("/j")];
      const now = await peer.watch("/j");
      const late = await Promise.all(revisions.map((startRevision) => peer.watch("/j", { startRevision })));
      const future = await peer.watch("/j", { startRevision: (revisions[2] ?? 0) + 3 });
      for (let count = 0; count < 4; count++) revisions.push(await direct.put("/j"));
      await receivesRevisions(now, revisions.slice(3));
      await receivesRevisions(future, revisions.slice(5));
      for (const [index, stream] of late.entries()) await receivesRevisions(stream, revisions.slice(index));
      await becomes(watchers, 1);
    });

    // etcd issues 10650 and 21813: new watchers were attached to one that a compaction had canceled.
    test("a watch on a compacted revision is canceled, and the next watch on its key works", async () => {
      using peer = new Peer(proxy.endpoint);
      const live = await peer.watch("/c");
      const [old, , kept] = [await direct.put("/c"), await direct.put("/c"), await direct.put("/c")];
      await receivesRevisions(live, [old, old + 1, kept]);
      await direct.call("Compact", { revision: kept });
      const stream = await peer.watch("/c", { startRevision: old });
      await becomes(
        () => stream.responses.map(({ canceled, compactRevision }) => [canceled, compactRevision]),
        [
          [false, 0],
          [true, kept],
        ],
      );
      await createOn(stream, "/c", { startRevision: kept });
      const next = await direct.put("/c");
      await receivesRevisions(stream, [kept, next]);
      await receivesRevisions(live, [old, old + 1, kept, next]);
    });

    // etcd issue 19710.
    test("progress is sent only to clients that request it, even while another watches a future revision", async () => {
      using peer = new Peer(proxy.endpoint);
      const revision = await direct.put("/p");
      const future = await peer.watch("/p", { startRevision: revision + 1_000 });
      const [requesting, notified, quiet] = [
        await peer.watch("/p2", { startRevision: revision }),
        await peer.watch("/p3", { progressNotify: true }),
        await peer.watch("/p3"),
      ];
      const newest = await direct.put("/p");
      const isNewest = ({ header, created }: WatchResponse) => !created && header?.revision === newest;
      await eventually(
        () => {
          requesting.send(PROGRESS);
          assert.equal(requesting.responses.find(isNewest)?.watchId, -1);
        },
        { ...LONG_TIMEOUT, intervalMs: 200 },
      );
      await becomes(() => notified.responses.find(isNewest)?.watchId, 0);
      assert.deepEqual([future.responses.length, quiet.responses.length], [1, 1]);
    });

    test("a slow client is detached without blocking others, and later catches up", async () => {
      using slowPeer = new Peer(proxy.endpoint);
      using peer = new Peer(proxy.endpoint);
      const [slow, fast] = [await slowPeer.watch("/s"), await peer.watch("/s")];
      const before = await proxy.count("slow_watchers_total");
      slow.raw.pause();
      const revisions: number[] = [];
      for (let count = 0; count < 24; count++) revisions.push(await direct.put("/s", "x".repeat(100_000)));
      await receivesRevisions(fast, revisions);
      assert.ok((await proxy.count("slow_watchers_total")) > before);
      slow.raw.resume();
      revisions.push(await direct.put("/s"));
      await receivesRevisions(slow, revisions);
      await becomes(watchers, 1);
    });

    test("a fragmented revision arrives complete, and an oversized message fails only its own call", async () => {
      await using narrow = await another("--max-send-bytes=400000", "--max-recv-bytes=2000000");
      using peer = new Peer(narrow.endpoint);
      for (const key of ["/f/1", "/f/2", "/f/3"]) await direct.put(key, "x".repeat(900_000));
      const range = { rangeEnd: bytes("/f0"), prevKv: true };
      const [cut, whole] = [
        await peer.watch("/f/", { ...range, fragment: true }),
        await peer.watch("/f/", range),
      ];
      await assert.rejects(peer.call("Range", { key: bytes("/f/"), ...range }), /8 .*--max-recv-bytes/);
      await assert.rejects(peer.put("/f/4", "x".repeat(400_000)), /8 .*--max-send-bytes/);
      assert.match((await createOn(cut, "k".repeat(300_000))).cancelReason, /limited to \d+ bytes/);
      const { header } = await direct.call<RangeResponse>("DeleteRange", {
        key: bytes("/f/"),
        rangeEnd: range.rangeEnd,
      });
      await receivesRevisions(cut, Array(3).fill(header?.revision));
      assert.deepEqual([cut.responses[2]?.fragment, cut.responses.at(-1)?.fragment], [true, false]);
      assert.match(await whole.ended, /8 .*--max-recv-bytes/);
    });

    // etcd issues 9988, 18231 and 20262.
    test("watchers resume after the member connection breaks, including an idle one after a compaction", async () => {
      await using wire = await TcpProxy.start(store.endpoint);
      await using other = await startProxy("grpc-proxy", [`--endpoints=${wire.endpoint}`]);
      using peer = new Peer(other.endpoint);
      const [busy, quiet] = [await peer.watch("/w"), await peer.watch("/quiet", { progressNotify: true })];
      const revisions = [await direct.put("/w"), await direct.put("/w")];
      await receivesRevisions(busy, revisions);
      await becomes(() => quiet.responses.at(-1)?.header?.revision, revisions[1]);
      wire.cut({ refuse: true });
      await direct.call("Compact", { revision: revisions[1] });
      revisions.push(await direct.put("/w"));
      await assert.rejects(peer.put("/w"), /^Error: 14 /);
      assert.equal((await fetch(`${other.endpoint}/health`)).status, 503);
      wire.heal();
      await receivesRevisions(quiet, [await direct.put("/quiet")]);
      await receivesRevisions(busy, revisions);
      assert.equal(busy.responses.filter(({ created }) => created).length, 1);
    });

    test("keep-alive responses stay in order, and a lease expires when its client is gone", async () => {
      const [long, short] = [await client.grant(600), await client.grant(2)];
      {
        using peer = new Peer(proxy.endpoint);
        const stream = peer.open<LeaseKeepAliveResponse>("LeaseKeepAlive");
        const ids = Array.from({ length: 150 }, (_, index) => [long, 12345n, short][index % 3]);
        for (const ID of ids) stream.send({ ID });
        await becomes(() => stream.responses.map(({ ID }) => ID), ids);
        assert.deepEqual(
          stream.responses.slice(0, 2).map(({ TTL }) => TTL),
          [600, 0],
        );
      }
      await eventually(
        async () => {
          // The shared stream stays in use meanwhile.
          assert.equal((await client.call("LeaseKeepAlive", { ID: long })).TTL, 600);
          assert.equal((await direct.call("LeaseTimeToLive", { ID: short })).TTL, -1);
        },
        { ...LONG_TIMEOUT, intervalMs: 200 },
      );
    });

    test("--namespace prefixes every key transparently", async () => {
      await using inside = await another("--namespace=ns/");
      using peer = new Peer(inside.endpoint);
      const stream = await peer.watch("\0", { rangeEnd: bytes("\0"), prevKv: true });
      const lease = await peer.grant(600);
      await direct.put("nt", "outside", { lease });
      await peer.put("a", "1", { lease });
      assert.equal(
        await ctl(inside, "txn", 'value("a") = "1"\n\nput b 2\nget a\n\n\n'),
        "SUCCESS\n\nOK\n\na\n1\n",
      );
      assert.equal(await ctl(inside, "get --from-key a"), "a\n1\nb\n2\n");
      assert.equal(await ctl(store, "get --prefix ns/"), "ns/a\n1\nns/b\n2\n");
      assert.deepEqual((await peer.call("LeaseTimeToLive", { ID: lease, keys: true })).keys, [bytes("a")]);
      assert.equal(await ctl(inside, "del --prev-kv --from-key b"), "1\nb\n2\n");
      await assert.rejects(peer.put(""), /key is not provided/);
      const keys = () =>
        stream.responses.flatMap(({ events }) => events.map(({ kv, prevKv }) => `${kv?.key} ${prevKv?.key}`));
      await becomes(keys, ["a undefined", "b undefined", "b b"]);
      assert.equal(await ctl(store, "get nt"), "nt\noutside\n");
    });

    test("v3lock calls are forwarded without their schema, block as usual, and respect the namespace", async () => {
      await using inside = await another("--namespace=locks/");
      using peer = new Peer(inside.endpoint);
      const lockCall = (at: Peer, name: string, request: Buffer) =>
        at.call<Buffer>(
          "",
          {},
          {
            path: `/v3lockpb.Lock/${name}`,
            encode: () => request,
            decode: (response) => new ProtoFields(response).bytes(2),
          },
        );
      const field = (value: Buffer) => Buffer.concat([Buffer.of(10, value.length), value]);
      const lock = (at: Peer, name: string, lease: number) =>
        lockCall(at, "Lock", Buffer.concat([field(bytes(name)), Buffer.of(16, lease)]));
      for (const ID of [1n, 2n]) await peer.call("LeaseGrant", { ID, TTL: 600 });
      const key = await lock(peer, "job", 1);
      assert.equal(`${key}`, "job/1");
      const second = lock(client, "locks/job", 2);
      await becomes(() => ctl(store, "get --prefix --keys-only locks/"), "locks/job/1\n\nlocks/job/2\n\n");
      await lockCall(peer, "Unlock", field(key));
      assert.equal(`${await second}`, "locks/job/2");
    });

    test("proxies register under --resolver-prefix, re-register after a lost lease, and deregister on stop", async () => {
      const flags = ["--resolver-prefix=/proxies", "--resolver-ttl=3"];
      const record = async () =>
        (await direct.call<RangeResponse>("Range", { key: bytes("/proxies/one:1") })).kvs[0];
      {
        await using one = await another(...flags, "--advertise-client-url=one:1");
        await using _two = await another(...flags, "--advertise-client-url=two:2");
        const line = (address: string) => `0, started, ${hostname()}, , ${address}, false\n`;
        await becomes(() => ctl(one, "member list"), line("one:1") + line("two:2"));
        const first = await eventually(
          async () => (await record()) ?? assert.fail("no record"),
          LONG_TIMEOUT,
        );
        assert.equal(
          `${first.value}`,
          `{"Op":0,"Addr":"one:1","Metadata":"{\\"name\\":\\"${hostname()}\\"}"}`,
        );
        await direct.call("LeaseRevoke", { ID: first.lease }).catch(() => "it has run out");
        await eventually(
          async () => assert.notEqual((await record())?.lease ?? first.lease, first.lease),
          LONG_TIMEOUT,
        );
      }
      await becomes(record, undefined);
    });

    test("an agent gets its config, ships and reports through it", async () => {
      const out = temporaryFolder("out");
      await using agent = await startAgent({ endpoint: proxy.endpoint, sink: { type: "file", path: out } });
      const path = join(agent.logs, "a.log");
      const revision = await direct.put(CONFIG_KEY, JSON.stringify([{ path, topic: "t" }]));
      await agent.running().waitForLine(/"origin":"store".*config applied/);
      appendFileSync(path, "line\n");
      await becomes(() => readFileSync(join(out, "t.log"), "utf8"), "line\n");
      await eventually(async () => {
        const { kvs } = await direct.call<RangeResponse>("Range", {
          key: bytes("/logagent/"),
          rangeEnd: bytes("/logagent0"),
        });
        const status = kvs.find(({ key, lease }) => lease !== 0n && `${key}`.endsWith("/status"));
        assert.ok(status !== undefined, "no status under a lease");
        assert.equal(agentStatusSchema.parse(JSON.parse(`${status.value}`)).config.applied, revision);
      }, LONG_TIMEOUT);
    });

    // etcd issues 10008, 16112, 19296, 20247 and 22065. This test must be last, because it leaves auth enabled.
    test("each user sees only what it may read, and a denial does not end other users' streams", async () => {
      await using wire = await TcpProxy.start(store.endpoint);
      await using guarded = await startProxy("grpc-proxy", [`--endpoints=${wire.endpoint}`]);
      using nobody = new Peer(guarded.endpoint);
      for (const name of ["root", "ann", "bob"]) {
        const perm = { permType: Permission_Type.READWRITE, key: bytes(`/${name}`) };
        await nobody.call("UserAdd", { name, password: "secret" });
        await nobody.call("RoleAdd", { name });
        await nobody.call("RoleGrantPermission", { name, perm });
        await nobody.call("UserGrantRole", { user: name, role: name });
      }
      await nobody.call("AuthEnable");
      const logIn = async (name: string, at = guarded.endpoint) => {
        const { token } = await nobody.call("Authenticate", { name, password: "secret" });
        return new Peer(at, { token: String(token) });
      };
      using root = await logIn("root", store.endpoint);
      using ann = await logIn("ann");
      using bob = await logIn("bob");
      using forged = new Peer(guarded.endpoint, { token: "forged.1" });
      using huge = new Peer(guarded.endpoint, { token: "x".repeat(10_000) });
      const [anns, annsToo, bobs] = [
        await ann.watch("/ann"),
        await ann.watch("/ann"),
        await bob.watch("/bob"),
      ];
      assert.equal(await guarded.count("member_watch_streams"), 2);
      assert.equal(await guarded.count("member_watchers"), 2);

      const read = { key: bytes("/ann"), serializable: true };
      await ann.call("Range", read);
      const refusals = [
        [bob, /permission denied/],
        [nobody, /user name is empty/],
        [forged, /invalid auth token/],
      ] as const;
      const refused = [];
      for (const [peer, reason] of refusals) {
        await assert.rejects(peer.call("Range", read), reason);
        refused.push(await peer.watch("/ann"));
        assert.match(refused.at(-1)?.responses[0]?.cancelReason ?? "", reason);
      }
      await assert.rejects(huge.watch("/ann"), /invalid auth token/);
      const [annsLease, bobsLease] = [await ann.grant(600), await bob.grant(600)];
      const revision = await ann.put("/ann", "secret", { lease: annsLease });
      for (const stream of [anns, annsToo]) await receivesRevisions(stream, [revision]);
      assert.deepEqual(refused.flatMap(revisionsOf), []);
      assert.equal((await fetch(`${guarded.endpoint}/health`)).status, 200);
      assert.equal(await ctl(guarded, "--user=ann:secret get /ann"), "/ann\nsecret\n");

      const renewals = await Promise.allSettled(
        [bobsLease, annsLease, bobsLease].map((ID) => bob.call("LeaseKeepAlive", { ID })),
      );
      assert.deepEqual(
        renewals.map((one) => (one.status === "fulfilled" ? one.value.TTL : one.reason.message)),
        [600, "7 etcdserver: permission denied", 600],
      );

      // An identical watch is still open, but the permission has been revoked.
      await root.call("UserRevokeRole", { name: "ann", role: "ann" });
      assert.match((await createOn(anns, "/ann")).cancelReason, /permission denied/);

      // A watch cannot resume on a new connection with an invalidated token. The client must reauthenticate.
      wire.cut({ refuse: true });
      await root.call("UserChangePassword", { name: "bob", password: "secret" });
      const missed = await root.put("/bob");
      wire.heal();
      assert.match(await bobs.ended, /^14 .*invalid auth token/);
      using again = await logIn("bob");
      await receivesRevisions(await again.watch("/bob", { startRevision: revision }), [missed]);
    });
  });
}
