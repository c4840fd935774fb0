import assert from "node:assert/strict";
import { test } from "node:test";
import { LIST_FIELDS } from "../../../../../conf/collect/parse-config.ts";
import type { Target } from "../../../../../console/protocol/change.ts";
import { entryFields } from "../../../../../console/server/change/change-feed.ts";
import { draftText } from "../../../../../console/server/change/draft.ts";
import { checkDraft, reviewDraft } from "../../../../../console/server/change/validate-draft.ts";
import { alive, entry, fleetOf, type Keys } from "../../../ctl/fleet/plan/plan-fixture.ts";

const WEB: Target = { kind: "group", name: "web" };
const KEYS: Keys = {
  "groups/web/collect_config": [entry("a")],
  "groups/db/collect_config": [entry("db")],
  "10.0.0.1/groups": ["web", "db"],
  "10.0.0.2/groups": ["web"],
  ...alive("10.0.0.1"),
  ...alive("10.0.0.3"),
};
const A = "- path: /var/log/a.log\n  topic: a\n";

function check(text: string, target = WEB, keys = KEYS) {
  return checkDraft({ target, text }, fleetOf(keys));
}

function review(text: string, target = WEB) {
  const { valid, checked } = check(text, target);
  assert.ok(valid, JSON.stringify(checked));
  return reviewDraft(valid, fleetOf(KEYS));
}

for (const [what, text, line, words] of [
  ["a typo in a field", `${A}  exclud: [x]\n`, 3, /did you mean "exclude"/],
  ["a nested field", `${A}  multiline:\n    preset: cobol\n`, 4, /multiline\.preset/],
  ["a missing field", `${A}\n- path: /var/log/b.log\n`, 4, /"topic"/],
  ["a path twice", `${A}${A}`, 3, /same path/],
  ["broken YAML", `${A}- path: /b\n topic: b\n`, 4, /invalid YAML/],
  ["a tab", "- path: /a\n\ttopic: a\n", 2, /^invalid YAML: tabs are not allowed/],
  ["pasted JSON", '[\n  {"path": "/var/log/a.log",\n   "topic": "a b"}\n]', 3, /"topic"/],
  ["an entry without its dash", "path: /a\ntopic: a\n", 1, /start each entry with a dash/],
  ["a text of comments alone", "# nothing\n", null, /enter \[\] to collect nothing/],
] as const) {
  test(`checkDraft() names the line of ${what}`, () => {
    const { checked, valid } = check(text);
    assert.equal(valid, undefined);
    assert.equal(checked.mistakes[0]?.line, line, JSON.stringify(checked));
    assert.match(checked.mistakes[0]?.text ?? "", words);
  });
}

test("checkDraft() accepts a pasted list with a byte order mark and CRLF", () => {
  const { checked } = check(`\ufeff${A.replaceAll("\n", "\r\n")}`);
  assert.deepEqual([checked.mistakes, checked.difference], [[], []]);
});

test("checkDraft() reports an error in the stored list before any edit", () => {
  const list = [entry("a", { from: "start" })];
  const { checked } = check(draftText(WEB, JSON.stringify(list)), WEB, { "groups/web/collect_config": list });
  assert.deepEqual([checked.difference, checked.mistakes.map(({ line }) => line)], [[], [3]]);
});

test("opening a list without editing it yields no change, whatever strings it contains", () => {
  const texts = ["010", "yes", "a: b # c", "it's \\d+", "two\nlines", "\u202e", " x ", "null", "1e3", "😀"];
  const list = [
    entry("a", { topic: "2024", format: "json", exclude: ["it's \\d+"], fields: { ...texts } }),
    { journal: {}, topic: "true" },
    { path: "/var/log/b.log", off: true },
  ];
  const { checked } = check(draftText(WEB, JSON.stringify(list)), WEB, { "groups/web/collect_config": list });
  assert.deepEqual([checked.difference, checked.mistakes], [[], []]);
});

test("a value that is not JSON is shown verbatim, and can be replaced", () => {
  const broken = '[{"path": "/var/log/a.log", "topic": "a"';
  assert.equal(draftText(WEB, broken), broken);
  const { checked, valid } = check(A, WEB, { "groups/web/collect_config": broken });
  assert.match(checked.difference?.[0] ?? "", /an invalid value/);
  assert.equal(valid?.change.after, JSON.stringify([entry("a")]));
});

test("checkDraft() does not iterate over keys, so its cost is independent of the fleet size", () => {
  const fleet = fleetOf(KEYS);
  const keys = { get: (key: string) => fleet.keys.get(key) } as typeof fleet.keys;
  const { checked } = checkDraft({ target: WEB, text: `${A}  from: end\n` }, { ...fleet, keys });
  assert.deepEqual(checked.difference, ["~ /var/log/a.log", '    + from: "end"']);
});

test("reviewDraft() lists the affected hosts, and the line that a host would reject", () => {
  const { alive, away, mistakes } = review(`${A}- path: /etc/shadow\n  topic: b\n`);
  assert.deepEqual([alive.names, away.names], [["10.0.0.1"], ["10.0.0.2"]]);
  assert.deepEqual(
    mistakes.map(({ line }) => line),
    [3],
  );
  assert.match(mistakes[0]?.text ?? "", /10\.0\.0\.1.* would reject/);
});

test("a draft of a host's groups can remove and reorder them, and changes no other key", () => {
  const target: Target = { kind: "groups", name: "10.0.0.1" };
  const written = (text: string) => check(text, target).valid?.change.after;
  assert.deepEqual(["db\nweb\n", "db", ""].map(written), ['["db","web"]', '["db"]', undefined]);
  assert.deepEqual(check("", target).checked.difference, ["- web", "- db"]);
  assert.match(review("web\nbd", target).warnings[0]?.text ?? "", /group bd has no collect config/);
});

test("entryFields() describes each field that a list may have", () => {
  const fields = entryFields();
  assert.deepEqual(fields.map(({ name }) => name).sort(), [...LIST_FIELDS].sort());
  const all = fields.flatMap((field) => [field, ...field.fields]);
  assert.deepEqual(
    all.filter(({ description }) => description === ""),
    [],
  );
  assert.deepEqual(
    all.flatMap(({ name, isRequired }) => (isRequired ? name : [])),
    ["path", "topic", "listen"],
  );
});
