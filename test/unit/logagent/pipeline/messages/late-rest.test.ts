import assert from "node:assert/strict";
import { test } from "node:test";
import { BEFORE_BYTES_MAX } from "../../../../../logagent/pipeline/messages/message.ts";
import { MessageRules } from "../../../../../logagent/pipeline/messages/message-rules.ts";
import { entryOf } from "../rules/pipeline-fixture.ts";

const START = Buffer.from("password=op");
const REST = "SECRET=1 a=b";

function shipped(fields: Record<string, unknown>, before: Buffer | "lost"): string[] {
  const rules = new MessageRules(entryOf(fields), { ip: "10.0.0.1", host: "h", path: "journal", fields: {} });
  const message = {
    source: "s",
    offset: 1,
    attributes: {},
    mark: undefined,
    before,
    bytes: Buffer.from(REST),
  };
  return rules.apply(message, "2030-01-02T03:04:05Z").records.map(({ value }) => String(value));
}

test("the late rest of a line exposes no removed field", () => {
  for (const preset of ["json", "logfmt"])
    for (const before of [START, "lost"] as const) {
      const [value = ""] = shipped({ parse: { preset }, dropFields: ["password"] }, before);
      assert.ok(value.includes("***") && !value.includes("SECRET"), value);
    }
});

test("filters test the late rest of a line with its start", () => {
  assert.deepEqual(shipped({ exclude: ["password"] }, START), []);
  assert.deepEqual(shipped({ exclude: ["^SECRET"] }, START), [REST]);
  assert.deepEqual(shipped({ include: ["password"] }, START), [REST]);
  assert.deepEqual(shipped({ include: ["other"] }, START), []);
});

test("the late rest of a line is masked if a filter needs its missing start", () => {
  for (const before of ["lost", Buffer.alloc(BEFORE_BYTES_MAX, "x")] as const) {
    assert.deepEqual(shipped({ exclude: ["password"] }, before), ["***"]);
    assert.deepEqual(shipped({ include: ["password"] }, before), ["***"]);
    assert.deepEqual(shipped({ include: ["SECRET"] }, before), [REST]);
    assert.deepEqual(shipped({ exclude: ["SECRET"] }, before), []);
  }
});
