import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { validatePut } from "../../../../../ctl/fleet/guards/validate-put.ts";
import { VALUE_BYTES_MAX } from "../../../../../ctl/fleet/plan/check-changes.ts";
import { chooseQueries, DEFAULT_SAMPLE } from "../../../../../ctl/fleet/plan/choose-queries.ts";
import { planText } from "../../../../../ctl/fleet/plan/plan-text.ts";
import { alive, applied, entry, fleetOf, type Keys, old, planOf, writesOf } from "./plan-fixture.ts";

const plan = (file: object, keys: Keys = {}, prune = false) => planOf(JSON.stringify(file), keys, prune);
const ips = (count: number) => Array.from({ length: count }, (_, index) => `h${index}`);
const eachOf = (names: readonly string[], keysOf: (ip: string) => Keys): Keys =>
  Object.assign({}, ...names.map(keysOf));

suite("makePlan(): what changes", () => {
  const keys = {
    "groups/web/collect_config": [entry("web")],
    "groups/db/collect_config": [entry("db")],
    "a/groups": "web, db",
    "b/groups": ["web"],
    "c/collect_config": [entry("own")],
  };

  test("different formatting is not a change", () => {
    const spelled = {
      ...keys,
      "groups/web/collect_config": '\ufeff[ {"topic":"web",\n"path":"\\/var/log/web.log"} ]',
    };
    const file = { groups: { web: { members: ["b", "a", "a"], collect: [entry("web")] } } };
    assert.deepEqual(plan(file, { ...spelled, "b/groups": "all web web" }).changes, []);
  });

  test("a removed member leaves the group, and keys that the file does not mention are kept", () => {
    const made = plan({ groups: { web: { members: ["d"], collect: [entry("web")] } } }, keys);
    assert.deepEqual(writesOf(made), { "d/groups": ["web"], "a/groups": ["db"], "b/groups": undefined });
    assert.deepEqual(made.unnamed, { groups: ["db"], hostLists: ["c"] });
  });

  test("prune deletes what the file does not mention", () => {
    const made = plan({ groups: { web: { members: ["a", "b"], collect: [entry("web")] } } }, keys, true);
    assert.deepEqual(writesOf(made), {
      "groups/db/collect_config": undefined,
      "c/collect_config": undefined,
      "a/groups": ["web"],
    });
    assert.deepEqual([made.refusals, made.warnings], [[], ["1 host (c) would be left with no entries"]]);
    assert.deepEqual(made.changes[0]?.reach.away, ["a"]);
  });

  test("groups managed by another file keep their positions", () => {
    const file = { groups: { x: { members: ["a"] }, y: { members: ["a"] }, z: { members: ["a"] } } };
    assert.deepEqual(writesOf(plan(file, { "a/groups": "y other x" })), {
      "a/groups": ["x", "other", "y", "z"],
    });
  });

  test("staged values count once their rollout has reached all hosts", () => {
    const file = { groups: { all: { collect: [entry("new")] } } };
    const at = (percent: number) =>
      plan(file, {
        "groups/all/rollout": { id: "r1", percent },
        "groups/all/collect_config.next": {
          rollout: "r1",
          replaces: null,
          value: JSON.stringify([entry("new")]),
        },
      });
    assert.deepEqual([at(50).changes.length, at(100).changes.length], [1, 0]);
    assert.match(
      at(50).warnings.join(),
      /rollout r1 is at 50%, and this output is based on the values from before the rollout/,
    );
  });
});

suite("makePlan(): a truncated file", () => {
  const keys = {
    "groups/web/collect_config": [entry("web")],
    ...eachOf(ips(12), (ip) => ({ [`${ip}/groups`]: "web" })),
  };

  test("does not empty a group because a field is missing", () => {
    const [list, members] = planOf("groups:\n  web:\n", keys).refusals;
    assert.match(
      list ?? "",
      /^fleet.yaml, line 2, column 3: group web has no field "collect".* write "collect: \[\]"$/,
    );
    assert.match(members ?? "", /group web has no field "members"/);
    assert.deepEqual(plan({ groups: { web: { members: [], collect: [] } } }, keys).refusals, []);
  });

  test("does not prune most of a fleet, nor all of a small one", () => {
    assert.match(plan({ groups: { db: {} } }, keys, true).refusals.join(), /^12 hosts .* most of the fleet/);
    assert.match(
      plan({ groups: {} }, { "a/collect_config": [] }, true).refusals.join(),
      /would delete everything/,
    );
  });

  test("is not confused with moving host lists into a group", () => {
    const own = eachOf(ips(12), (ip) => ({ [`${ip}/collect_config`]: [entry("web")] }));
    const made = plan({ groups: { all: { collect: [entry("web")] } } }, own, true);
    assert.deepEqual([made.changes.length, made.refusals, made.warnings], [13, [], []]);
  });
});

suite("makePlan(): rejections", () => {
  const all = (...collect: object[]) => ({ groups: { all: { collect } } });

  test("an error in an entry is reported once, with its line", () => {
    const text =
      "groups:\n  all:\n    collect:\n      - path: /var/log/a\n        topic: a\n        form: end\n";
    assert.deepEqual(planOf(text, alive("a")).refusals, [
      'fleet.yaml, line 6, column 9: group all, entry 1: unknown field "form", did you mean "from"?',
    ]);
  });

  test("a duplicate path, an oversized list, and too many groups", () => {
    assert.match(
      plan(all(entry("a"), entry("a"))).refusals.join(),
      /group all, entry 2 .* entry 1 has the same path/,
    );
    const large = plan(all(entry("a", { off: true, topic: '"'.repeat(VALUE_BYTES_MAX / 4) })));
    assert.match(
      large.refusals.join(),
      /the collect config takes \d+ bytes in the store, expected at most 1048576/,
    );
    const groups = Object.fromEntries(ips(33).map((name) => [name, { members: ["a"] }]));
    assert.deepEqual(plan({ groups }).refusals, ["1 host (a) would have more than 32 groups"]);
  });

  test("each host is validated against its own allow and variables", () => {
    const accepts = (dir: string | null) => ({ accepts: { allow: ["/var/log/**"], variables: { dir } } });
    const keys = {
      ...alive("a", accepts("var")),
      ...alive("b", accepts("srv")),
      ...alive("c", accepts(null)),
      ...alive("d"),
    };
    const [outside, unknown, ...more] = plan(all({ path: "/${dir}/log/a", topic: "a" }), keys).refusals;
    assert.match(
      outside ?? "",
      /^1 host \(b\) would reject the config: group all, entry "\/\$\{dir\}\/log\/a": the path is not covered by the allow option/,
    );
    assert.match(unknown ?? "", /^1 host \(d\) would reject the config: .* the unknown variable \$\{dir\}/);
    assert.deepEqual(more, []);
  });

  test("an entry that a host turns off is not validated for that host", () => {
    const file = {
      ...all({ path: "/srv/a", topic: "a" }),
      hosts: { a: { collect: [{ path: "/srv/a", off: true }] } },
    };
    assert.deepEqual(plan(file, alive("a")).refusals, []);
  });

  test("an older agent rejects unknown fields, but only in its own list", () => {
    assert.deepEqual(plan(all(entry("a", { from: "end" })), old("a")).refusals, []);
    assert.match(
      plan({ hosts: { a: { collect: [entry("a", { off: true })] } } }, old("a")).refusals.join(),
      /^1 host \(a\) would reject the config: own collect config, .* version 1.2.3 does not support the field "off"$/,
    );
  });

  test("an existing rejection blocks no other change, even if the entry is renumbered", () => {
    const outside = { path: "/srv/a", topic: "a" };
    const keys = { ...alive("a"), "groups/all/collect_config": [outside] };
    const made = plan(all(entry("new"), { ...outside, topic: "b" }), keys);
    assert.deepEqual(made.refusals, []);
    assert.match(
      made.warnings.join(),
      /^1 host \(a\) cannot test a rollout, or before 0\.5\.0 apply any change, until this is fixed: group all, entry "\/srv\/a"/,
    );
    assert.match(
      plan(all(outside, { path: "/srv/b", topic: "a" }), keys).refusals.join(),
      /entry "\/srv\/b"/,
    );
  });

  test("a host does not join a group whose stored list is broken", () => {
    const made = plan(
      { hosts: { a: { groups: ["db"] } } },
      { ...alive("a"), "groups/db/collect_config": "[{" },
    );
    assert.match(made.refusals.join(), /^1 host \(a\) would reject the config: group db, invalid JSON/);
  });

  test("a conflict is reported only by the change that introduces it", () => {
    const file = (more: object[]) => ({
      groups: {
        x: { members: ["a"], collect: [entry("a")] },
        y: { members: ["a"], collect: [entry("a", { topic: "b" }), ...more] },
      },
    });
    const first = plan(file([]), alive("a"));
    assert.deepEqual(first.warnings, [
      '1 host (a) would have a conflict: groups x and y have different entries for "/var/log/a.log", and the one in x is used',
    ]);
    assert.deepEqual(plan(file([entry("c")]), applied(alive("a"), first)).warnings, []);
  });
});

test("planText() shows entries and fields, and groups hosts that share a change", () => {
  const keys = {
    ...alive("a"),
    ...alive("own", { groups: ["web"] }),
    ...old("b"),
    "c/groups": "web",
    "groups/web/collect_config": [entry("x"), entry("y", { from: "end" }), entry("gone")],
    "groups/db/collect_config": [],
  };
  const collect = [entry("y", { topic: "z", headers: false }), entry("x"), entry("new")];
  const hosts = { a: { collect: [{ path: "/var/log/\u009bx", off: true }] } };
  assert.equal(
    planText(plan({ groups: { web: { members: ["a", "b", "c", "typo"], collect } }, hosts }, keys)),
    `~ group web (/logagent/groups/web/collect_config), on 5 hosts: 2 online, 2 offline, 1 without group support
    ~ /var/log/y.log
        ~ topic: "y" → "z"
        + headers: false
        - from: "end"
    + /var/log/new.log
        + topic: "new"
    - /var/log/gone.log
        - topic: "gone"
    ~ the order of the entries

+ collect config of a (/logagent/a/collect_config), on 1 host: 1 online
    + /var/log/\\u009bx
        + off: true

+ groups of a, b, typo (3 keys), on 3 hosts: 1 online, 1 offline, 1 without group support
    + web

Warning: 1 host (typo) in the file, but unknown to the store. Check for a typo
Warning: 1 host (b) will ignore groups until the agent is upgraded, or has permission to read them
Warning: 1 host (a) would disable nothing with "/var/log/\\u009bx", because none of the host's groups has exactly this path

Offline, so not validated against their agent configs: c, typo.
Not in the file, and kept unless you use --prune: 1 group (db).
Plan: 4 keys to add, 1 to change, 0 to delete, on 5 hosts: 2 online, 2 offline, 1 without group support.
`,
  );
});

suite("chooseQueries()", () => {
  const keys = {
    ...eachOf(ips(20), (ip) => alive(ip)),
    ...old("old"),
    "away/groups": "",
    "groups/all/collect_config": [entry("same")],
  };
  const affectedBy = (...added: object[]) =>
    plan({ groups: { all: { collect: [entry("same"), ...added] } } }, keys).affected;

  test("queries a few live hosts about the entries that are new to them", () => {
    const { entries, byHost } = chooseQueries(affectedBy(entry("a"), entry("b")), DEFAULT_SAMPLE);
    assert.deepEqual(
      entries.map(({ entry, hosts, asked }) => [entry.path, hosts, asked.length]),
      [
        ["/var/log/a.log", 20, 3],
        ["/var/log/b.log", 20, 3],
      ],
    );
    assert.equal(byHost.size, 3);
  });

  test("spreads entries that do not fit in one query over more hosts, up to a limit", () => {
    const affected = affectedBy(...ips(120).map((name) => entry(name)));
    const { byHost } = chooseQueries(affected, { hostsPerEntry: 1, hostsMax: 100 });
    assert.deepEqual(
      [...byHost.values()].map(({ length }) => length),
      [50, 50, 20],
    );
    assert.equal(chooseQueries(affected, { hostsPerEntry: 1, hostsMax: 2 }).byHost.size, 2);
  });
});

suite("makePlan(): an exactly-once entry", () => {
  const once = entry("web", { delivery: "exactly-once" });
  const keys = { "groups/web/collect_config": [once, entry("db")], "a/groups": ["web"], ...alive("a") };
  const warningsOf = (collect: readonly object[], hosts = {}) =>
    plan({ groups: { web: { members: ["a"], collect } }, hosts }, keys).warnings;

  test("warns when it loses exactly-once delivery, including through a host override", () => {
    const warning =
      '1 host (a) would no longer ship "/var/log/web.log" exactly once, so its lines may be duplicated. To prevent that, keep "delivery: exactly-once"';
    assert.deepEqual(warningsOf([entry("web")]), [warning]);
    assert.deepEqual(warningsOf([entry("web", { delivery: "at-least-once" })]), [warning]);
    assert.deepEqual(warningsOf([once], { a: { collect: [entry("web")] } }), [warning]);
  });

  test("warns on a put too", () => {
    const value = Buffer.from(JSON.stringify([entry("web")]));
    const { warnings } = validatePut({ setting: { kind: "group list", group: "web" }, value }, fleetOf(keys));
    assert.match(warnings.join(), /"\/var\/log\/web.log" is no longer shipped exactly once/);
  });

  test("does not warn when it changes otherwise, moves to another list, or is removed", () => {
    assert.deepEqual(warningsOf([{ ...once, topic: "other" }]), []);
    assert.deepEqual(warningsOf([entry("db")], { a: { collect: [once] } }), []);
    assert.deepEqual(warningsOf([entry("db")]), []);
  });
});
