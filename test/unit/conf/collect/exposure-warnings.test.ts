import assert from "node:assert/strict";
import { test } from "node:test";
import { parseCollectConfig } from "../../../../conf/collect/parse-config.ts";

const warningsOf = (entry: object) =>
  parseCollectConfig(Buffer.from(JSON.stringify([{ path: "/a", topic: "t", ...entry }]))).warnings.join();

test("keepLine gets a warning if the line has a dropped field", () => {
  const parse = { preset: "json", keepLine: true, omitUnparsed: true };
  assert.match(warningsOf({ parse, dropFields: ["ssn"] }), /keepLine/);
  assert.equal(warningsOf({ parse, dropFields: ["offset"] }), "");
});

test("a grok field in @metadata gets a warning, because Logstash does not ship it", () => {
  assert.match(warningsOf({ parse: { grok: "%{WORD:[@metadata][a]}" } }), /"@metadata.a", which is shipped/);
});
