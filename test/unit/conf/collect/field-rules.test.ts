import assert from "node:assert/strict";
import { test } from "node:test";
import { coerceEntry } from "../../../../conf/collect/coerce-entry.ts";
import { listChecks } from "../../../../conf/collect/list-checks.ts";
import { LIST_FIELDS, parseCollectConfig } from "../../../../conf/collect/parse-config.ts";
import { checkKnownFields } from "../../../../ctl/fleet/lists/check-config.ts";

const listOf = (fields: object) => Buffer.from(JSON.stringify([{ path: "/a", topic: "t", ...fields }]));
const NGINX = { parse: { preset: "nginx" } };
const JSON_LINES = { parse: { preset: "json" } };
const route = (topic: string) => ({ ...NGINX, routes: [{ topic, when: { status: 500 } }] });
const bomb = Object.fromEntries(
  Array.from({ length: 30 }, (_, n) => [`P${n}`, n === 0 ? "x" : `%{P${n - 1}}%{P${n - 1}}`]),
);

for (const [fields, expected] of [
  [{ parse: "nginx" }, /write \{"preset":"nginx"\}/],
  [{ parse: {} }, /exactly one of "preset"/],
  [{ parse: { pattern: "\\d+" } }, /it has no field/],
  [{ parse: { pattern: ["(?P<a>.)", "(?P<a>"] } }, /"parse.pattern\[1\]".*missing closing \)/],
  [{ parse: { pattern: "%{IP:a}" } }, /use "grok" instead/],
  [{ parse: { grok: "%{TIMESTAMP_ISO:a}" } }, /did you mean "TIMESTAMP_ISO8601"/],
  [{ parse: { grok: "%{INT:a:itn}" } }, /the type "itn" is unknown/],
  [{ parse: { grok: "%{IP:a} (?!x+)" } }, /at character 9/],
  [{ parse: { grok: "%{A:a}", definitions: { A: "%{B}", B: "%{A}" } } }, /refers to itself/],
  [{ parse: { grok: "%{P29:a}", definitions: bomb } }, /expands to more than/],
  [{ parse: { columns: ["a"], delimiter: "\\t" } }, /a tab/],
  [{ parse: { preset: "logfmt", delimiter: ";" } }, /"columns" to be set with it/],
  [{ parse: { preset: "nginx", types: { byte: "integer" } } }, /did you mean "bytes"/],
  [{ parse: { preset: "json", types: { a: "int" } } }, /write "integer"/],
  [{ ...NGINX, includeWhen: [{ staus: 500 }] }, /did you mean "status"/],
  [{ excludeWhen: [{ level: "debug" }] }, /"parse" to be set/],
  [{ ...JSON_LINES, excludeWhen: [{}] }, /1 to 32 fields/],
  [{ ...JSON_LINES, excludeWhen: [{ a: { gte: 1 } }] }, /"gte"|"min"/],
  [{ ...JSON_LINES, excludeWhen: [{ a: { pattern: "(" } }] }, /missing closing/],
  [{ ...JSON_LINES, excludeWhen: [{ a: 2 ** 60 }] }, /too large to compare/],
  [{ ...JSON_LINES, jsonField: "a" }, /"parse.target"/],
  [{ dropFields: ["ip"] }, /"format": "json"/],
  [{ format: "json", fields: { a: [2 ** 60] } }, /as strings/],
  [route("a b"), /"routes\[0\].topic"/],
  [route("${nope}"), /"routes\[0\].topic" has the unknown variable/],
  [route("positions"), /positions/],
] as const) {
  test(`parseCollectConfig() rejects ${JSON.stringify(fields).slice(0, 100)}`, () => {
    const checks = listChecks({ allow: ["/**"], variables: new Map(), positionsTopic: "positions" });
    assert.throws(() => parseCollectConfig(listOf(fields), { checks }), expected);
  });
}

test("an agent without parse is sent neither the new fields nor new values of old ones", () => {
  const agent = { ip: "a", version: "0.2.0", knownFields: ["path", "topic", "schema", "fields"] };
  for (const fields of [NGINX, { docker: true }, { schema: "vector" }, { fields: { tags: ["a"] } }]) {
    assert.throws(() => checkKnownFields(listOf(fields), agent), /does not support: upgrade the agent first/);
    checkKnownFields(listOf(fields), { ...agent, knownFields: LIST_FIELDS });
  }
  checkKnownFields(listOf({ schema: "ecs", fields: { env: "a" } }), agent);
});

test("a number in a fleet file's static fields is still a string, unless it is nested", () => {
  const entry = { path: "/a", topic: "t", format: "json" };
  assert.deepEqual(coerceEntry({ ...entry, fields: { a: 2, b: [2] } }), {
    ...entry,
    fields: { a: "2", b: [2] },
  });
});
