import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { type HostLists, hostLists } from "../../../../conf/fleet/host-lists.ts";
import { groupListKey, hostKeys, stagedKey, switchKey } from "../../../../conf/fleet/keys.ts";
import { digestOf, rolloutPercentile } from "../../../../conf/fleet/staging.ts";

const KEYS = hostKeys("/p", "a");
const WEB = groupListKey("/p", "web");
const EU = groupListKey("/p", "eu");
const ALL = groupListKey("/p", "all");

/** The host's lists after the keys were put in this order, starting at revision 1. */
function listsOf(keys: Readonly<Record<string, string>>, groups: readonly string[] = []): HostLists {
  const stored = Object.entries(keys).map(
    ([key, value], index) => [key, { value: Buffer.from(value), modRevision: index + 1 }] as const,
  );
  return hostLists({ ip: "a", keys: KEYS, groups }, new Map(stored));
}

const valuesOf = ({ lists }: HostLists) => lists.map(({ value }) => String(value));
const switchAt = (percent: number) => ({ [switchKey("/p")]: JSON.stringify({ id: "r", percent }) });

function staged(key: string, change: { from: string | null; to: string | null; rollout?: string }) {
  const { from, to: value, rollout = "r" } = change;
  return { [stagedKey(key)]: JSON.stringify({ rollout, replaces: from && digestOf(from), value }) };
}

suite("hostLists()", () => {
  test("orders the lists: the host's own, groups from the config file, groups from the key, then `all`", () => {
    const found = listsOf(
      { [ALL]: "all", [EU]: "eu", [WEB]: "web", [KEYS.list]: "own", [KEYS.groups]: "eu" },
      ["web"],
    );
    assert.deepEqual(valuesOf(found), ["own", "web", "eu", "all"]);
    assert.equal(found.revision, 5);
  });

  test("lists each group once, even without a list, with `all` last", () => {
    const found = listsOf({ [KEYS.groups]: "eu,web,eu" }, ["all", "web"]);
    assert.deepEqual(found.groups, ["web", "eu", "all"]);
    assert.deepEqual(found.lists, []);
  });

  test("ignores other groups and hosts", () => {
    assert.deepEqual(listsOf({ [WEB]: "web", [hostKeys("/p", "ab").list]: "ab" }), listsOf({}));
    assert.equal(listsOf({}).revision, 0);
  });

  test("reports invalid group names, with a distinct digest for each bad value", () => {
    const found = listsOf({ [KEYS.groups]: "e/u" }, ["web"]);
    assert.match(found.refusal ?? "", /^Cannot use the group names/);
    assert.deepEqual(found.groups, ["web", "all"]);
    assert.equal(
      new Set([found, listsOf({}), listsOf({ [KEYS.groups]: "u/s" })].map(({ digest }) => digest)).size,
      3,
    );
  });

  test("has a digest that depends on the values and their order, not on revisions", () => {
    const { digest } = listsOf({ [WEB]: "1", [EU]: "2" }, ["web", "eu"]);
    assert.equal(listsOf({ [EU]: "2", [WEB]: "1", [KEYS.groups]: "web,eu" }).digest, digest);
    assert.notEqual(listsOf({ [WEB]: "1", [EU]: "2" }, ["eu", "web"]).digest, digest);
    assert.notEqual(listsOf({ [WEB]: "1", [EU]: "3" }, ["web", "eu"]).digest, digest);
  });
});

suite("hostLists() in a rollout", () => {
  const next = { [ALL]: "old", ...staged(ALL, { from: "old", to: "new" }) };

  test("uses a staged value only once the switch has passed the host's percentile", () => {
    const percentile = rolloutPercentile({ ip: "a" }, { id: "r" });
    assert.deepEqual(valuesOf(listsOf(next)), ["old"]);
    assert.deepEqual(valuesOf(listsOf({ ...next, ...switchAt(percentile) })), ["old"]);
    assert.deepEqual(listsOf({ ...next, ...switchAt(percentile + 0.001) }).lists, [
      { group: "all", key: ALL, revision: 2, value: Buffer.from("new"), isStaged: true },
    ]);
  });

  test("keeps the digest while the staged value is promoted to the plain key", () => {
    const { digest } = listsOf({ [ALL]: "new" });
    assert.equal(listsOf({ ...next, ...switchAt(100) }).digest, digest);
    assert.equal(listsOf({ ...next, [ALL]: "new", ...switchAt(100) }).digest, digest);
  });

  test("applies a put or delete of the plain key immediately", () => {
    assert.deepEqual(valuesOf(listsOf({ ...next, [ALL]: "put", ...switchAt(100) })), ["put"]);
    assert.deepEqual(valuesOf(listsOf({ ...staged(ALL, { from: "old", to: "new" }), ...switchAt(100) })), []);
  });

  test("ignores values staged by another rollout, and unreadable ones", () => {
    for (const left of [staged(ALL, { from: "old", to: "new", rollout: "q" }), { [stagedKey(ALL)]: "{" }])
      assert.deepEqual(valuesOf(listsOf({ [ALL]: "old", ...left, ...switchAt(100) })), ["old"]);
    assert.deepEqual(valuesOf(listsOf({ ...next, [switchKey("/p")]: "100" })), ["old"]);
  });

  test("adds a list, removes one and changes the groups in one step", () => {
    const keys = {
      [KEYS.list]: "own",
      ...staged(KEYS.list, { from: "own", to: null }),
      ...staged(KEYS.groups, { from: null, to: "web" }),
      ...staged(WEB, { from: null, to: "web" }),
    };
    assert.deepEqual(valuesOf(listsOf({ ...keys, ...switchAt(0) })), ["own"]);
    assert.deepEqual(valuesOf(listsOf({ ...keys, ...switchAt(100) })), ["web"]);
  });
});
