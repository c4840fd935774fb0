import assert from "node:assert/strict";
import { test } from "node:test";
import { parseCollectConfig } from "../../../../conf/collect/parse-config.ts";

const warningsOf = (entry: object) =>
  parseCollectConfig(Buffer.from(JSON.stringify([{ path: "/a", topic: "t", ...entry }]))).warnings.join();

test("keepLine gets a warning if the line has a dropped field", () => {
  const parse = { preset: "json", keepLine: true, omitUnparsed: true };
  assert.match(warningsOf({ parse, dropFields: ["ssn"] }), /keepLine/);
  assert.equal(warningsOf({ parse, dropFields: ["offset"] }), "");
  assert.equal(warningsOf({ parse, dropFields: ["ssn", "line"] }), "");
  assert.match(warningsOf({ parse, dropFields: ["ssn", "message"] }), /keepLine/);
  for (const omitUnparsed of [undefined, false])
    assert.match(warningsOf({ parse: { ...parse, omitUnparsed }, dropFields: ["ssn"] }), /keepLine/);
});

test("a condition on the normalized level's name gets a warning, unless the lines have that key", () => {
  const entry = { parse: { preset: "json" }, schema: "ecs", normalize: true };
  for (const when of [{ "@level": "error" }, { "@level": ["warn", "error"] }, { "log.level": "error" }]) {
    assert.match(warningsOf({ ...entry, includeWhen: [when] }), /atLeast/);
    assert.equal(warningsOf({ ...entry, includeWhen: [when], levelField: Object.keys(when)[0] }), "");
  }
  assert.equal(
    warningsOf({ ...entry, includeWhen: [{ "@level": { atLeast: "warn" } }, { level: "a" }] }),
    "",
  );
});

test("a grok field in @metadata gets a warning, because Logstash does not ship it", () => {
  assert.match(warningsOf({ parse: { grok: "%{WORD:[@metadata][a]}" } }), /"@metadata.a", which is shipped/);
});
