// Real agents that follow groups.
import assert from "node:assert/strict";
import { after, before, suite, test } from "node:test";
import { parse } from "yaml";
import { groupListKey, hostKeys, seenKey, stagedKey, switchKey } from "../../../conf/fleet/keys.ts";
import { digestOf, rolloutPercentile } from "../../../conf/fleet/staging.ts";
import { StoreClient } from "../../../store/client/client.ts";
import { STORES } from "../../support/etcd/stores.ts";
import { TcpProxy } from "../../support/faults/tcp-proxy.ts";
import { type HarnessStore, openClient, startLogstore } from "../../support/harness.ts";
import { eventually, temporaryFolder } from "../../support/process.ts";
import { checkOutRelease } from "../../support/release.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";
import { change, LONG_TIMEOUT, Server, signal, statusAt } from "./groups-fixture.ts";

const { list: OWN, groups: MEMBER } = hostKeys("/logagent", "one");
const WEB = groupListKey("/logagent", "web");
const EU = groupListKey("/logagent", "eu");
const ALL = groupListKey("/logagent", "all");
const percentileOf = (ip: string) => rolloutPercentile({ ip }, { id: "r" });
const UNTOUCHED = { start: 0, replace: 0, stop: 0 };

async function ctl(endpoint: string, command: string): Promise<string> {
  const { code, stdout, stderr } = await logctl([...command.split(" "), "--user=root:secret"], { endpoint });
  assert.equal(code, 0, stderr);
  return String(stdout);
}

for (const { name, start } of STORES) {
  suite(`agents with groups, on ${name} with auth enabled`, () => {
    const stack = new AsyncDisposableStack();
    let endpoint: string;
    let root: StoreClient;
    let server: Server;

    before(async () => {
      ({ endpoint } = stack.use(await start(["--bcrypt-cost=4"])));
      await ctl(endpoint, "user add root:secret");
      await ctl(endpoint, "auth enable");
      root = stack.use(
        StoreClient.create({ endpoints: [endpoint], credentials: { user: "root", password: "secret" } }),
      );
      const enrolled = parse(await ctl(endpoint, "fleet enroll --ip=one"));
      server = stack.use(new Server({ ...enrolled, groups: ["web"], logLevel: "debug" }));
      await server.start();
    });
    after(() => stack.disposeAsync());

    /** Sets the given keys, deletes the agent's other keys, and waits for the tasks. */
    async function beginWith(
      keys: Readonly<Record<string, string>>,
      tasks: Readonly<Record<string, string>>,
    ) {
      await server.applies(
        await change(root, { [OWN]: null, [MEMBER]: null, [WEB]: null, [EU]: null, [ALL]: null, ...keys }),
      );
      await server.runs(tasks);
    }

    const touchedBy = (keys: Parameters<typeof change>[1], tasks: Readonly<Record<string, string>>) =>
      server.tasksTouchedBy(async () => {
        await change(root, keys);
        await server.runs(tasks);
      });

    test("the host's own list takes precedence, then groups from the config file, groups from the key, and all", async () => {
      for (const log of ["a", "b", "c", "d", "e"]) server.write(log, log);
      await beginWith(
        {
          [OWN]: server.list({ a: "own", e: "off" }),
          [MEMBER]: "eu",
          [WEB]: server.list({ a: "web", b: "web" }),
          [EU]: server.list({ a: "eu", b: "eu", c: "eu" }),
          [ALL]: server.list({ d: "all", e: "all" }),
        },
        { a: "own", b: "web", c: "eu", d: "all" },
      );
      for (const [topic, line] of Object.entries({ own: "a", web: "b", eu: "c", all: "d" }))
        await server.ships(topic, [line]);
      await eventually(async () => {
        const { groups, config } = await statusAt(root, "/logagent/one/status");
        assert.deepEqual(groups, ["web"]);
        assert.deepEqual(
          config.sources?.map(({ group }) => group),
          [undefined, "web", "eu", "all"],
        );
        assert.deepEqual(config.conflicts, [{ path: server.pathOf("b"), groups: ["web", "eu"] }]);
      }, LONG_TIMEOUT);
    });

    test("adding, changing or removing a group affects only the tasks that differ", async () => {
      await beginWith(
        { [WEB]: server.list({ a: "t" }), [EU]: server.list({ a: "t", b: "t", c: "t" }) },
        { a: "t" },
      );
      assert.deepEqual(await touchedBy({ [MEMBER]: "eu" }, { a: "t", b: "t", c: "t" }), {
        ...UNTOUCHED,
        start: 2,
      });
      const other = { a: "t", b: "t", c: "other" };
      assert.deepEqual(await touchedBy({ [EU]: server.list(other) }, other), { ...UNTOUCHED, replace: 1 });
      assert.deepEqual(await touchedBy({ [OWN]: server.list({ b: "off" }) }, { a: "t", c: "other" }), {
        ...UNTOUCHED,
        stop: 1,
      });
      assert.deepEqual(await touchedBy({ [MEMBER]: null }, { a: "t" }), { ...UNTOUCHED, stop: 1 });
      assert.deepEqual(await touchedBy({ [WEB]: null }, {}), { ...UNTOUCHED, stop: 1 });
    });

    test("a path that moves between lists never stops, and no line is lost or repeated", async () => {
      const list = server.list({ moving: "moving" });
      await beginWith({ [WEB]: list }, { moving: "moving" });
      const lines: string[] = [];
      const writer = setInterval(() => server.write("moving", `${lines.push(`${lines.length + 1}`)}`), 2);
      const moves = [
        { [WEB]: "[]", [ALL]: list },
        // The agent does not watch this group yet.
        { [ALL]: null, [EU]: list, [MEMBER]: "eu" },
        { [MEMBER]: "", [OWN]: list },
        { [OWN]: null, [WEB]: list },
      ];
      const touched = await server
        .tasksTouchedBy(async () => {
          for (const move of [...moves, ...moves]) await server.applies(await change(root, move));
        })
        .finally(() => clearInterval(writer));
      assert.deepEqual(touched, UNTOUCHED);
      await server.ships("moving", lines);
    });

    test("a staged list runs while the switch is on, and the applied revision reverts when it is deleted", async () => {
      const [old, next] = [server.list({ a: "t" }), server.list({ a: "t", b: "t" })];
      await beginWith({ [WEB]: old }, { a: "t" });
      const revision = (await server.report()).config.applied?.revision ?? assert.fail();
      await change(root, {
        [stagedKey(WEB)]: JSON.stringify({ rollout: "r", replaces: digestOf(old), value: next }),
      });
      const on = { [switchKey("/logagent")]: JSON.stringify({ id: "r", percent: 100 }) };
      assert.deepEqual(await touchedBy(on, { a: "t", b: "t" }), { ...UNTOUCHED, start: 1 });
      assert.deepEqual(await touchedBy({ [switchKey("/logagent")]: null }, { a: "t" }), {
        ...UNTOUCHED,
        stop: 1,
      });
      await server.applies(revision);
      await change(root, { [stagedKey(WEB)]: null });
    });

    test("an invalid group list blocks only that group, an invalid group name blocks all, and both are reported", async () => {
      await beginWith({ [WEB]: server.list({ a: "t" }), [ALL]: server.list({ b: "t" }) }, { a: "t", b: "t" });
      for (const [keys, reason] of [
        [{ [WEB]: server.list({ a: "new" }), [ALL]: '[{"path": "/x"}]' }, /group all, entry 1/],
        [{ [WEB]: "[]", [ALL]: null, [MEMBER]: "e/u" }, /the group names/],
      ] as const) {
        await change(root, keys);
        const refusal = async () =>
          (await statusAt(root, "/logagent/one/status")).config.failed?.reason ?? "";
        await eventually(async () => assert.match(await refusal(), reason), LONG_TIMEOUT);
        await server.runs({ a: "new", b: "t" });
      }
      await change(root, { [MEMBER]: null });
      await server.runs({});
    });

    test("the permissions from `fleet enroll` were sufficient for all tests above", async () => {
      // An agent silently skips a marker that it may not write, so check that they exist.
      for (const key of [OWN, MEMBER, WEB, EU, ALL])
        assert.ok((await root.get(seenKey(key), { signal })).kv, key);
      assert.doesNotMatch(server.output(), /permission denied/);
    });

    test("a user that may read only the host's own list runs that list, and a flag reports it", async () => {
      for (const command of [
        "role add two",
        "role grant-permission two read /logagent/two/collect_config",
        "role grant-permission two readwrite /logagent/two/status --prefix",
        "user add two:secret",
        "user grant-role two two",
      ])
        await ctl(endpoint, command);
      await using two = new Server({
        ip: "two",
        store: { endpoints: [endpoint], username: "two", password: "secret" },
      });
      await change(root, {
        [ALL]: two.list({ b: "all" }),
        "/logagent/two/collect_config": two.list({ a: "1" }),
      });
      await two.start();
      await two.runs({ a: "1" }, ["groups-not-readable"]);
      await change(root, { "/logagent/two/collect_config": two.list({ a: "2" }) });
      await two.runs({ a: "2" }, ["groups-not-readable"]);
      await eventually(async () => {
        const { groups, flags } = await statusAt(root, "/logagent/two/status");
        assert.deepEqual({ groups, flags }, { groups: undefined, flags: ["groups-not-readable"] });
      }, LONG_TIMEOUT);
    });
  });
}

suite("agents with groups, across restarts and versions", () => {
  let store: HarnessStore;
  let client: StoreClient;

  before(async () => {
    store = await startLogstore();
    client = openClient(store.endpoint);
  });
  after(async () => {
    client.close();
    await store[Symbol.asyncDispose]();
  });

  /** Each test uses its own prefix. */
  const storeOf = (prefix: string, endpoint = store.endpoint) => ({
    endpoints: [endpoint],
    key: `${prefix}/%s/collect_config`,
    statusKey: `${prefix}/%s/status`,
  });

  test("an agent starts without the store, catches up on deletions, and survives a wiped store", async () => {
    await using wire = await TcpProxy.start(store.endpoint);
    await using server = new Server({
      ip: "one",
      store: storeOf("/logagent", wire.endpoint),
      groups: ["web"],
    });
    await change(client, {
      [OWN]: server.list({ d: "off" }),
      [MEMBER]: "eu",
      [WEB]: server.list({ a: "web" }),
      [EU]: server.list({ b: "eu" }),
      [ALL]: server.list({ c: "all", d: "all" }),
    });
    await server.start();
    await eventually(() => statusAt(client, "/logagent/one/status"), LONG_TIMEOUT);
    await server.stop();

    wire.cut({ refuse: true });
    await change(client, { [WEB]: null });
    await server.start();
    await server.runs({ a: "web", b: "eu", c: "all" }, ["config-from-disk"]);
    wire.heal();
    await server.runs({ b: "eu", c: "all" });

    await using wiped = await startLogstore();
    using wipedClient = openClient(wiped.endpoint);
    const touched = await server.tasksTouchedBy(async () => {
      wire.target = wiped.endpoint;
      wire.cut();
      await server.runs({ b: "eu", c: "all" }, ["store-older-than-config"]);
    });
    assert.deepEqual(touched, UNTOUCHED);
    await change(wipedClient, { [EU]: server.list({ b: "again" }) });
    await server.runs({ b: "again", c: "all" }, ["store-older-than-config"]);
    await change(wipedClient, { [OWN]: "[]", [MEMBER]: "eu", [ALL]: "[]" });
    await server.runs({ b: "again" });
  });

  test("a rollout that repopulates a wiped store stops no task, whether or not it has reached the host", async () => {
    await using wire = await TcpProxy.start(store.endpoint);
    const logs = temporaryFolder("logs");
    const [ahead = "", behind = ""] = ["x", "y"].sort((a, b) => percentileOf(a) - percentileOf(b));
    await using first = new Server({ ip: ahead, store: storeOf("/again", wire.endpoint) }, logs);
    await using second = new Server({ ip: behind, store: storeOf("/again", wire.endpoint) }, logs);
    const key = groupListKey("/again", "all");
    await change(client, { [key]: first.list({ a: "t" }) });
    await Promise.all([first.start(), second.start()]);

    await using wiped = await startLogstore();
    using wipedClient = openClient(wiped.endpoint);
    const value = first.list({ a: "t", b: "t" });
    const step = (percent: number) =>
      change(wipedClient, { [switchKey("/again")]: JSON.stringify({ id: "r", percent }) });
    await change(wipedClient, { [stagedKey(key)]: JSON.stringify({ rollout: "r", replaces: null, value }) });
    wire.target = wiped.endpoint;
    wire.cut();
    for (const server of [first, second]) await server.runs({ a: "t" }, ["store-older-than-config"]);
    await step(percentileOf(behind));
    await first.runs({ a: "t", b: "t" });
    await eventually(
      async () => assert.ok((await wipedClient.get(seenKey(key), { signal })).kv),
      LONG_TIMEOUT,
    );
    // The second agent rereads its keys, and finds the first agent's marker.
    await change(wipedClient, { [hostKeys("/again", behind).list]: second.list({ c: "t" }) });
    await second.runs({ a: "t", c: "t" }, ["store-older-than-config"]);
    await step(100);
    await second.runs({ a: "t", b: "t", c: "t" });
    assert.doesNotMatch(first.output() + second.output(), /"(stop|replace)":[1-9]/);

    await change(wipedClient, { [key]: value, [stagedKey(key)]: null, [switchKey("/again")]: null });
    const marker = async () => String((await wipedClient.get(seenKey(key), { signal })).kv?.value);
    await eventually(async () => assert.equal(await marker(), ""), LONG_TIMEOUT);
  });

  test("group keys are derived from a custom `store.key`, and a flat key has no groups", async () => {
    const logs = temporaryFolder("logs");
    const endpoints = [store.endpoint];
    await using deep = new Server(
      { ip: "one", store: { endpoints, key: "/a/b/%s/logs/list", statusKey: "/s/%s/deep" } },
      logs,
    );
    await using flat = new Server(
      { ip: "one", store: { endpoints, key: "/flat/%s", statusKey: "/s/%s/flat" } },
      logs,
    );
    await change(client, {
      "/a/b/one/logs/list": deep.list({ a: "own" }),
      "/a/b/one/groups": "web",
      "/a/b/groups/web/collect_config": deep.list({ b: "web" }),
      "/flat/one": flat.list({ a: "own" }),
      "/flat/groups/all/collect_config": flat.list({ b: "all" }),
      "/groups/all/collect_config": flat.list({ b: "all" }),
    });
    await Promise.all([deep.start(), flat.start()]);
    await deep.runs({ a: "own", b: "web" });
    await flat.runs({ a: "own" });
    assert.equal((await eventually(() => statusAt(client, "/s/one/flat"), LONG_TIMEOUT)).groups, undefined);
  });

  test("the previous release runs only its own list next to a new agent, and each version reads the other's data folder", async () => {
    const release = await checkOutRelease();
    const logs = temporaryFolder("logs");
    await using wire = await TcpProxy.start(store.endpoint);
    await using server = new Server({ ip: "old", store: storeOf("/mixed", wire.endpoint) }, logs);
    await using neighbour = new Server({ ip: "new", store: storeOf("/mixed") }, logs);
    await change(client, {
      "/mixed/old/collect_config": server.list({ a: "own" }),
      "/mixed/old/groups": "web",
      "/mixed/groups/web/collect_config": server.list({ b: "web", c: "off" }),
      "/mixed/groups/all/collect_config": server.list({ c: "all" }),
    });
    for (const log of ["a", "b", "c"]) server.write(log, `${log}1`);
    await Promise.all([server.start(release), neighbour.start()]);
    await Promise.all([
      server.runs({ a: "own" }),
      server.ships("own", ["a1"]),
      neighbour.ships("all", ["c1"]),
    ]);
    await server.stop();

    wire.cut({ refuse: true });
    await server.start();
    await server.runs({ a: "own" }, ["config-from-disk"]);
    wire.heal();
    await Promise.all([server.runs({ a: "own", b: "web" }), server.ships("web", ["b1"])]);
    await server.stop();

    wire.cut({ refuse: true });
    for (const log of ["a", "b"]) server.write(log, `${log}2`);
    await server.start(release);
    await Promise.all([server.ships("own", ["a1", "a2"]), server.ships("web", ["b1", "b2"])]);
    wire.heal();
    await server.runs({ a: "own" });
  });

  test("explain, audit, check and preview support groups and `off`", async () => {
    await using server = new Server({ ip: "one", store: storeOf("/tools"), groups: ["web"] });
    await change(client, {
      "/tools/one/collect_config": server.list({ "b*": "off" }),
      "/tools/groups/web/collect_config": server.list({ a: "web", "b*": "web" }),
    });
    for (const log of ["a", "b1", "[c]"]) server.write(log, log);
    await server.start();
    await server.ships("web", ["a"]);
    await server.stop();
    const [shipped, off, audit, check, preview] = await Promise.all([
      server.command(["explain", server.pathOf("a")]),
      server.command(["explain", server.pathOf("b1")]),
      server.command(["audit"]),
      server.command(["check", "--collect=-"], server.list({ b: "off", "[c]": "t" })),
      server.command(["preview", server.pathOf("b1"), '--entry={"off": true}']),
    ]);
    assert.match(
      shipped.stdout,
      /^Entry .*a\.log comes from group web \(entry 1 of its collect config\)\.$/m,
    );
    assert.match(
      off.stdout,
      /b1\.log is not shipped: entry 1 of the host's collect config disables .*b\*\.log\.$/m,
    );
    assert.equal(audit.code, 0, audit.stderr);
    assert.match(audit.stdout, /a\.log/);
    assert.doesNotMatch(audit.stdout + audit.stderr, /b1\.log|warning/);
    assert.match(check.stdout, /valid, 1 entry, 1 topic, sink type file; 1 entry disabled$/m);
    assert.match(check.stderr, /warning: entry 2 \(/);
    assert.equal(preview.stdout, "b1\n");
    assert.match(preview.stderr, /The entry is disabled/);
  });
});
