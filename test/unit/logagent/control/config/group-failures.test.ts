import assert from "node:assert/strict";
import { suite, type TestContext, test } from "node:test";
import { type Entry, isFileEntry } from "../../../../../conf/collect/entry.ts";
import { groupListKey, hostKeys, stagedKey, switchKey } from "../../../../../conf/fleet/keys.ts";
import { digestOf } from "../../../../../conf/fleet/staging.ts";
import { readLists } from "../../../../../logagent/control/config/entry-checks.ts";
import type { LastGood } from "../../../../../logagent/control/config/last-good.ts";
import { RemoteConfig, WENT_BACK_GRACE_MS } from "../../../../../logagent/control/config/remote-config.ts";
import { PathOwners } from "../../../../../logagent/inputs/file/discovery/owners.ts";
import { History } from "../../../../simulation/fleet/store/history.ts";
import { StoreLink } from "../../../../simulation/fleet/store/store-link.ts";
import { recordedLog } from "../../../../support/fakes/recorded-log.ts";
import { SettlingClock } from "../../../../support/fakes/settling-clock.ts";
import { seededRandom } from "../../../../support/simulation/seeded-random.ts";

const KEYS = hostKeys("/logagent", "a");
const keyOf = (group: string) => groupListKey("/logagent", group);
const entry = (name: string, topic: string, more = {}) => ({ path: `/log/${name}`, topic, ...more });
const MASK = { redact: [{ fields: ["password"] }] };
const INVALID = { path: "/not-allowed/x", topic: "x" };

type Lists = Record<string, readonly object[] | string>;

/** A host in the groups shop, db and all, in this order. */
async function startHost(context: TestContext, first: Lists) {
  const deps = { clock: new SettlingClock(), random: seededRandom(1) };
  let onDisk: LastGood | undefined;
  let entries: readonly Entry[] = [];
  const write = (lists: Lists) => {
    for (const [group, list] of Object.entries(lists))
      host.store.put(
        group === "groups" ? KEYS.groups : keyOf(group),
        typeof list === "string" ? list : JSON.stringify(list),
      );
  };
  const start = (isOffline = false) => {
    const source = new StoreLink({
      name: "a",
      reach: () => (isOffline ? undefined : host.store),
      delayMs: () => 0,
      ...deps,
    });
    source.check();
    const stop = new AbortController();
    const config = new RemoteConfig({
      source,
      host: { ip: "a", keys: KEYS, groups: [], hasFleet: true },
      parse: (lists) => readLists(lists, { ip: "a", allow: ["/log/**"], variables: {} }, { ip: "a" }),
      lastGood: {
        read: async () => onDisk,
        write: async (content) => {
          onDisk = content;
        },
      },
      apply: (applied) => {
        entries = applied;
      },
      onChange: () => undefined,
      log: recordedLog().log,
      ...deps,
    });
    const running = config.run(stop.signal);
    return { config, stop: () => Promise.all([stop.abort(), running]) };
  };
  const host = {
    store: new History(),
    state: () => agent.config.state,
    wait: (ms = 3_000) => deps.clock.advance(ms),
    async put(lists: Lists) {
      write(lists);
      await host.wait();
    },
    async restart({ isOffline = false } = {}) {
      await agent.stop();
      entries = [];
      agent = start(isOffline);
      await host.wait();
    },
    resync: () => agent.config.resync(),
    async restore() {
      host.store = new History();
      write({ groups: "shop,db", ...first });
      await host.restart();
    },
    /** The topic that each file is shipped to. */
    topics(...names: string[]) {
      const owners = new PathOwners();
      owners.setOrder(entries.filter(isFileEntry));
      return names.map((name) => entries.find(({ path }) => path === owners.ownerOf(`/log/${name}`))?.topic);
    },
  };
  write({ groups: "shop,db", ...first });
  let agent = start();
  context.after(() => agent.stop());
  await host.wait();
  return host;
}

suite("while one group is invalid", () => {
  for (const invalid of [[INVALID], "[oops"])
    test(`it keeps its last good value, and the others change: ${JSON.stringify(invalid)}`, async (context) => {
      const host = await startHost(context, {
        shop: [entry("s", "old")],
        db: [entry("d", "db")],
        all: [entry("*", "old")],
      });
      await host.put({ db: invalid });
      const { revision, mistakesDigest } = host.state().failed ?? assert.fail();
      await host.put({ shop: [entry("s", "new", MASK)], all: [entry("*", "new", MASK)] });
      assert.deepEqual(host.topics("s", "d", "other"), ["new", "db", "new"]);
      assert.equal(host.state().failed?.mistakesDigest, mistakesDigest);
      assert.equal(host.state().applied?.revision, revision - 1);
      await host.restart({ isOffline: true });
      assert.deepEqual(host.topics("s", "d", "other"), ["new", "db", "new"]);
    });

  for (const [db, other] of [
    [[entry("db/a", "db", MASK), INVALID], "all"],
    [[entry("db/${unknown}", "db", MASK)], "all"],
    [[entry("**", "db", MASK), INVALID], undefined],
    ["[oops", undefined],
  ] as const)
    test(`its files don't fall to a later group on a new host: ${JSON.stringify(db)}`, async (context) => {
      const host = await startHost(context, { shop: [entry("s", "shop")], db, all: [entry("**", "all")] });
      for (const isOffline of [true, false]) {
        await host.restart({ isOffline });
        assert.deepEqual(host.topics("s", "db/a", "other"), ["shop", undefined, other]);
      }
      await host.put({ db: [entry("db/a", "db")] });
      assert.deepEqual(host.topics("s", "db/a", "other"), ["shop", "db", "all"]);
      assert.equal(host.state().failed, undefined);
    });

  test("its files don't fall to a later group that another change would give them", async (context) => {
    const all = [entry("*", "all", { excludePaths: ["/log/d2"] })];
    const host = await startHost(context, { shop: [entry("d1", "shop", MASK), entry("s", "shop")], all });
    await host.put({ db: [entry("d*", "db", MASK), INVALID], shop: [], all: [entry("*", "all")] });
    assert.deepEqual(host.topics("d1", "d2", "d3", "s"), [undefined, undefined, "all", "all"]);
  });

  for (const move of [{ shop: [] }, { groups: "db" }])
    test(`an entry that moves into it keeps running: ${JSON.stringify(move)}`, async (context) => {
      const host = await startHost(context, { shop: [entry("s", "shop", MASK)], all: [entry("s", "all")] });
      await host.put({ db: [entry("s", "db", MASK), INVALID], ...move });
      assert.deepEqual(host.topics("s"), ["shop"]);
    });

  for (const [first, change] of [
    [{ db: [entry("d", "old")] }, { db: [], all: [entry("d", "new")] }],
    [{ all: [entry("d", "old")] }, { db: [entry("d", "new")], all: [] }],
    [{ db: [entry("d", "old")] }, { db: [entry("d*", "new")] }],
  ] as const)
    test(`an entry keeps running while its successor waits: ${JSON.stringify(change)}`, async (context) => {
      const host = await startHost(context, first);
      await host.put({ shop: "[oops" });
      await host.put(change);
      assert.deepEqual(host.topics("d"), ["old"]);
      await host.restart();
      assert.deepEqual(host.topics("d"), ["old"]);
      await host.put({ shop: [] });
      assert.deepEqual(host.topics("d"), ["new"]);
    });

  test("a rollout of another group is applied and rolled back", async (context) => {
    const plain = JSON.stringify([entry("s", "old")]);
    const host = await startHost(context, { shop: plain, db: [INVALID] });
    const staged = { rollout: "r", replaces: digestOf(plain), value: JSON.stringify([entry("s", "new")]) };
    host.store.put(stagedKey(keyOf("shop")), JSON.stringify(staged));
    host.store.put(switchKey("/logagent"), '{"id":"r","percent":100}');
    await host.wait();
    assert.deepEqual(host.topics("s"), ["new"]);
    host.store.delete(switchKey("/logagent"));
    await host.wait();
    assert.deepEqual(host.topics("s"), ["old"]);
    assert.equal(host.state().wentBack, undefined);
  });
});

suite("after a restore", () => {
  test("the agent names the lost rules until the key is written again, and keeps them for a while", async (context) => {
    const host = await startHost(context, { shop: [entry("s", "old")] });
    await host.put({ shop: [entry("n", "new"), entry("s", "new", MASK)] });
    await host.restore();
    assert.deepEqual(host.topics("s"), ["new"]);
    await host.wait(WENT_BACK_GRACE_MS);
    assert.deepEqual(host.topics("s"), ["old"]);
    await host.restart();
    assert.equal(host.state().wentBack?.lost, "topic and redact of /log/s, the entry /log/n");
    await host.put({ shop: [entry("s", "old")] });
    assert.equal(host.state().wentBack, undefined);
  });

  test("a key that is put into a wiped store has not gone back, even if a resync reads it first", async (context) => {
    const host = await startHost(context, { shop: [entry("s", "old")] });
    for (let puts = 0; puts < 9; puts += 1) await host.put({ shop: [entry("s", "new", MASK)] });
    host.store = new History();
    await host.restart();
    host.resync();
    await host.put({ shop: [entry("s", "newer")] });
    assert.equal(host.state().wentBack, undefined);
    assert.deepEqual(host.topics("s"), ["newer"]);
  });

  test("a put during that wait takes effect at once", async (context) => {
    const host = await startHost(context, { shop: [entry("s", "old")] });
    for (let puts = 0; puts < 9; puts += 1) await host.put({ shop: [entry("s", "new", MASK)] });
    await host.restore();
    await host.put({ shop: [entry("s", "newer", MASK)] });
    assert.deepEqual(host.topics("s"), ["newer"]);
    assert.equal(host.state().wentBack, undefined);
  });
});
