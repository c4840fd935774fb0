import assert from "node:assert/strict";
import { after, before, suite, test } from "node:test";
import { StoreClient } from "../../../../store/client/client.ts";
import { isDenied } from "../../../../store/client/client-error.ts";
import type { WatchedRange, WatchItem } from "../../../../store/client/types.ts";
import { STORES } from "../../../support/etcd/stores.ts";
import { TcpProxy } from "../../../support/faults/tcp-proxy.ts";
import { eventually } from "../../../support/process.ts";
import { logctl } from "../../../unit/ctl/run-logctl.ts";
import { LONG_TIMEOUT, metric, startProxy } from "../../proxy/proxy-fixture.ts";

const signal = AbortSignal.timeout(240_000);

for (const { name, start } of STORES) {
  suite(`StoreClient.watch() of several ranges, against ${name}`, () => {
    const stack = new AsyncDisposableStack();
    const endpoints = { directly: "", "through a proxy": "" };
    let writer: StoreClient;

    before(async () => {
      const { endpoint } = stack.use(await start(["--bcrypt-cost=4"]));
      const proxy = stack.use(await startProxy("grpc-proxy", [`--endpoints=${endpoint}`]));
      Object.assign(endpoints, { directly: endpoint, "through a proxy": proxy.endpoint });
      writer = stack.use(StoreClient.create({ endpoints: [endpoint] }));
    });
    after(() => stack.disposeAsync());

    test("uses one stream, and closes it with all its watchers", async () => {
      const count = (series: string, part = "") => metric(`${endpoints.directly}/metrics`, series, part);
      const watch = await follow(writer, [{ key: "a" }, { key: "b" }, { key: "c" }]);
      assert.equal(await count("grpc_server_started_total", '"etcdserverpb.Watch"'), 1);
      assert.equal(await count("etcd_debugging_mvcc_watcher_total"), 3);
      await watch.end();
      await eventually(
        async () => assert.equal(await count("etcd_debugging_mvcc_watcher_total"), 0),
        LONG_TIMEOUT,
      );
    });

    test("ends when its connection breaks, so that the caller rereads", async () => {
      await using wire = await TcpProxy.start(endpoints.directly);
      using client = StoreClient.create({ endpoints: [wire.endpoint] });
      const watch = await follow(client, [{ key: "a" }, { key: "b" }]);
      wire.cut();
      assert.equal(await watch.next(), undefined);
    });

    for (const way of ["directly", "through a proxy"] as const) {
      const open = () => StoreClient.create({ endpoints: [endpoints[way]] });
      const key = (name: string) => `${way}/${name}`;
      const putAll = (names: readonly string[], value = "") =>
        writer.txn({ success: names.map((name) => ({ kind: "put", key: key(name), value })) }, { signal });

      test(`${way}: is created once, when the last of 70 ranges is watched`, async () => {
        using client = open();
        const others = Array.from({ length: 69 }, (_, index) => ({ key: key(`many${index}`) }));
        const watch = await follow(client, [{ key: key("first") }, ...others]);
        await putAll(["many68"]);
        assert.deepEqual(await watch.events(1), [`put ${key("many68")}`]);
        await watch.end();
      });

      test(`${way}: delivers one revision's events for every range, and no other keys`, async () => {
        using client = open();
        const watch = await follow(client, [
          { key: key("a") },
          { key: key("b/"), prefix: true },
          { key: key("c") },
        ]);
        await putAll(["a2", "b", "c2"]);
        await putAll(["a", "b/1", "b/2", "c"]);
        assert.deepEqual(
          await watch.events(4),
          ["a", "b/1", "b/2", "c"].map((name) => `put ${key(name)}`),
        );
        await writer.delete(key("c"), { signal });
        assert.deepEqual(await watch.events(1), [`delete ${key("c")}`]);
        await watch.end();
      });

      test(`${way}: marks a revision as complete only if no other range has events in it`, async () => {
        using client = open();
        const watch = await follow(client, [{ key: key("p"), prefix: true }, { key: key("q") }]);
        const isMarked = async () => {
          const item = await watch.next();
          return item?.kind === "events" && item.isComplete === true;
        };
        assert.equal(watch.isDirect, name === "logstore" && way === "directly");
        await putAll(["p1", "p2", "elsewhere"]);
        assert.equal(await isMarked(), name === "logstore" && way === "directly");
        await putAll(["p1", "q"]);
        assert.deepEqual([await isMarked(), await isMarked()], [false, false]);
        await watch.end();
      });

      test(`${way}: reassembles the fragments of each range separately`, async () => {
        using client = open();
        const watch = await follow(client, [
          { key: key("x"), prefix: true },
          { key: key("y"), prefix: true },
        ]);
        const names = ["x1", "x2", "y1", "y2"];
        await putAll(names, "v".repeat(300_000));
        assert.deepEqual(
          await watch.events(4),
          names.map((name) => `put ${key(name)}`),
        );
        await watch.end();
      });
    }

    test("is rejected entirely, directly and through a proxy, if the user may not read one range", async () => {
      for (const command of [
        "role add some",
        "role grant-permission some read mine --prefix",
        "user add some:secret",
        "user grant-role some some",
        "user add root:secret",
        "auth enable",
      ]) {
        const { code, stderr } = await logctl(command.split(" "), { endpoint: endpoints.directly });
        assert.equal(code, 0, stderr);
      }
      for (const endpoint of Object.values(endpoints)) {
        using client = StoreClient.create({
          endpoints: [endpoint],
          credentials: { user: "some", password: "secret" },
        });
        await assert.rejects(
          follow(client, [{ key: "mine1" }, { key: "theirs" }, { key: "mine2" }]),
          isDenied,
        );
        await assert.rejects(follow(client, [{ key: "mine1" }, { key: "theirs" }]), isDenied);
        await (await follow(client, [{ key: "mine1" }, { key: "mine2" }])).end();
      }
    });
  });
}

/** Resolves when the watch is created. */
async function follow(client: StoreClient, [first, ...besides]: readonly [WatchedRange, ...WatchedRange[]]) {
  const watch = client
    .watch({ ...first, extraRanges: besides, resumes: false, signal })
    [Symbol.asyncIterator]();
  const next = async (): Promise<WatchItem | undefined> => (await watch.next()).value;
  const created = await next();
  assert.ok(created?.kind === "created");
  /** Sorted, because events are not ordered across ranges. */
  const events = async (count: number): Promise<string[]> => {
    const seen: string[] = [];
    while (seen.length < count) {
      const item = await next();
      assert.ok(item?.kind === "events", item?.kind);
      seen.push(...item.events.map(({ type, kv }) => `${type} ${kv.key}`));
    }
    return seen.sort();
  };
  return { isDirect: created.isDirect === true, next, events, end: () => watch.return?.() };
}
