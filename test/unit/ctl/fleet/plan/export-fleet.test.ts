import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { exportFleet, exportJson, exportText } from "../../../../../ctl/fleet/plan/export-fleet.ts";
import { entry, fleetOf, type Keys, planOf } from "./plan-fixture.ts";

const exported = (keys: Keys) => exportFleet(fleetOf(keys));

function assertNoChanges(keys: Keys, prune = true): void {
  for (const text of [exportText(exported(keys)), exportJson(exported(keys))]) {
    const { changes, refusals, seenRevision } = planOf(text, keys, prune);
    assert.deepEqual([changes, refusals, seenRevision], [[], [], 9], text);
  }
}

suite("exportFleet()", () => {
  test("writes groups in the order that most hosts use, with one line per member and entry", () => {
    const keys = {
      "groups/web/collect_config": [entry("web", { exclude: ["^\\d+ it's"] })],
      "groups/all/collect_config": [],
      "10.0.0.10/groups": "web eu",
      "10.0.0.9/groups": ["web", "eu"],
      "no/groups": "eu, web",
      "no/collect_config": [{ path: "/var/log/web.log", off: true }],
    };
    assert.equal(
      exportText(exported(keys)),
      `revision: 9
groups:
  all:
    collect: []
  web:
    members:
      - 10.0.0.9
      - 10.0.0.10
      - "no"
    collect:
      - {path: /var/log/web.log, topic: web, exclude: ['^\\d+ it''s']}
  eu:
    members:
      - 10.0.0.9
      - 10.0.0.10
      - "no"
hosts:
  "no":
    groups: [eu, web]
    collect:
      - {path: /var/log/web.log, off: true}
`,
    );
    assertNoChanges(keys);
  });

  test("exports a file that plans no changes, for any group order and for an empty fleet", () => {
    const names = ["10", "2", "007", "null"];
    const orders = names.flatMap((a) => names.flatMap((b) => names.map((c) => [a, b, c])));
    assertNoChanges(Object.fromEntries(orders.map((order, index) => [`${index}/groups`, order.join(" ")])));
    assertNoChanges({
      "a/groups": "x y",
      "b/groups": "y z",
      "c/groups": "z x",
      "d/groups": "",
      "e/groups": "all",
    });
    assertNoChanges({});
  });

  test("round-trips every string", () => {
    const texts = [
      "",
      " a ",
      "1.0",
      "~",
      "a: b #c",
      "“q”",
      "a\n",
      "\t\\",
      "\u00a0",
      "\u200b\u2028\u0085\ufeff",
      "\ud800",
      "😀",
      "*a",
      "${ip}",
      "<<",
    ];
    const fields = { ...Object.fromEntries(texts.map((text, index) => [`f${index}`, text])), off: "1" };
    const keys = {
      "fe80::1/collect_config": [entry("a", { format: "json", fields, exclude: ["\bstored"] })],
    };
    assert.deepEqual(exported(keys).warnings, []);
    assertNoChanges(keys);
  });

  test("warns about each key that a file cannot express, and a plan leaves those unchanged", () => {
    const keys = {
      "groups/web/collect_config": [{ path: "/a" }],
      "groups/a b/collect_config": [],
      "a/groups": "web",
      "b/groups": "[web",
      "b/collect_config": [],
      "c/collect_config": "nothing",
    };
    const { warnings } = exported(keys);
    assert.deepEqual(
      warnings.map((warning) => warning.split(" is skipped: ")[0]),
      ["b/groups", "c/collect_config", "groups/a b/collect_config", "groups/web/collect_config"].map(
        (key) => `/logagent/${key}`,
      ),
    );
    assert.ok(exportText(exported(keys)).startsWith(`# ${warnings[0]}\n`));
    assertNoChanges(keys, false);
  });
});
