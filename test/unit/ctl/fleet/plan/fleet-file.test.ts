import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { suite, test } from "node:test";
import { parseFleetFile } from "../../../../../ctl/fleet/plan/fleet-file.ts";
import { planOf, writesOf } from "./plan-fixture.ts";

const EXAMPLE = readFileSync(new URL("../../../../../conf/examples/fleet.yaml", import.meta.url), "utf8");
const parse = (text: string | Buffer) => parseFleetFile("fleet.yaml", Buffer.from(text));

suite("parseFleetFile()", () => {
  test("accepts conf/examples/fleet.yaml", () => {
    const plan = planOf(EXAMPLE);
    assert.deepEqual(plan.refusals, []);
    assert.deepEqual(plan.warnings, [
      "3 hosts (10.0.0.7, 10.0.0.8, 10.0.0.9) in the file, but unknown to the store. Check for a typo",
    ]);
    assert.deepEqual(writesOf(plan)["10.0.0.7/groups"], ["eu", "web"]);
    assert.equal(plan.changes.length, 7);
  });

  test("reads the fleet files in the manual", () => {
    const page = ["reference/fleet-file.md", "guides/rollouts.md"]
      .map((name) => readFileSync(new URL(`../../../../../docs/${name}`, import.meta.url), "utf8"))
      .join("\n");
    const plans = [...page.matchAll(/```yaml\n(.*?)```/gs)].map(([, text = ""]) => planOf(text));
    assert.deepEqual(
      plans.map(({ refusals }) => refusals),
      [[], []],
    );
  });

  test("accepts a file saved on Windows", () => {
    const text = `\ufeff${EXAMPLE.replaceAll("\n", "\r\n")}`;
    for (const bytes of [Buffer.from(text), Buffer.from(text, "utf16le")]) {
      assert.deepEqual(parse(bytes).groups, parse(EXAMPLE).groups);
      assert.deepEqual(parse(bytes).hosts, parse(EXAMPLE).hosts);
    }
  });

  test("keeps names as they are spelled, and groups in the order of the file", () => {
    const names = ["web", "10.0", "007", "no", "10", "2", "true", "1e3", "constructor"];
    const file = parse(`groups:\n${names.map((name) => `  ${name}: {members: [${names}]}\n`).join("")}`);
    assert.deepEqual([...file.groups.keys()], names);
    assert.deepEqual(file.groups.get("007")?.members, names);
  });

  test("coerces the fields of an entry to their schema types", () => {
    const plan = planOf(
      "groups:\n  a:\n    collect:\n      - {path: /a, topic: 2024, headers: no, exclude: [404], fields: {v: 1.10, n: 1}}\n" +
        "      - {path: /b, off: yes}\n",
    );
    assert.deepEqual(writesOf(plan)["groups/a/collect_config"], [
      { path: "/a", topic: "2024", headers: false, exclude: ["404"], fields: { v: "1.10", n: "1" } },
      { path: "/b", off: true },
    ]);
  });

  test("supports anchors for lists and for fields", () => {
    const file = parse(
      "x-end: &end {from: end}\nx-base: &base [{path: /a, topic: a}]\n" +
        "groups:\n  a:\n    collect: [*base, {<<: *end, path: /b, topic: b}]\n",
    );
    assert.deepEqual(file.groups.get("a")?.collect, [
      { path: "/a", topic: "a" },
      { path: "/b", topic: "b", from: "end" },
    ]);
  });

  const cases: [what: string, text: string, message: RegExp][] = [
    ["nothing", "# later\n", /defines no groups and no hosts: it may be empty or truncated/],
    ["a head alone", "revision: 4\ngroups:\n", /defines no groups and no hosts/],
    ["a list", "- {path: /a}\n", /it contains a list, expected the fields "groups:" and "hosts:"/],
    [
      "a typo",
      "groups:\n  a:\n    member: [b]\n",
      /line 3, column 5: unknown field "groups.a.member", did you mean "members"/,
    ],
    [
      "a heading without a list",
      "groups:\n  a:\n    collect:\n",
      /line 3, column 5: field "groups.a.collect" is null, expected a list/,
    ],
    [
      "a missing comma",
      "groups:\n  a:\n    members: [b c]\n",
      /line 3, column 15: field "groups.a.members\[0\]" is "b c"/,
    ],
    ["a name with a slash", "groups:\n  a/b: {}\n", /line 2, column 3: a name under "groups" is "a\/b"/],
    ["the name __proto__", "hosts:\n  __proto__: {}\n", /a name under "hosts" is "__proto__"/],
    [
      "a host twice",
      "hosts:\n  10.0.0.7: {}\n  10.0.0.7: {}\n",
      /line 3, column 3: .*duplicate field "10.0.0.7"/,
    ],
    ["members of all", "groups:\n  all: {members: [a]}\n", /every host is already a member of "all"/],
    [
      "a member that is taken out at one of two places",
      "groups:\n  web: {members: [a]}\nhosts:\n  b: {groups: [web]}\n",
      /line 4, column 16: field "hosts.b.groups\[0\]" is "web", but that group's members do not include b/,
    ],
    ["an escape sequence", 'groups:\n  a: {"\\e[2J": 1}\n', /unknown field "groups.a.\\u001b\[2J"/],
  ];
  for (const [what, text, message] of cases)
    test(`reports ${what}`, () => assert.throws(() => parse(text), { name: "CommandFailed", message }));
});

test("parseFleetFile() accepts a trailing ---, and reports a merge conflict marker", () => {
  const parse = (text: string) => parseFleetFile("fleet.yaml", Buffer.from(text));
  assert.deepEqual([...parse("---\r\ngroups: {web: {}}\r\n---\r\n\r\n").groups.keys()], ["web"]);
  assert.throws(
    () => parse("groups:\n<<<<<<< HEAD\n  web: {}\n=======\n  eu: {}\n>>>>>>> b\n"),
    /line 2: found a merge conflict marker/,
  );
});
