import assert from "node:assert/strict";
import { test } from "node:test";
import { missingLinesOf } from "../../../../logagent/inputs/missing-lines.ts";

const GONE = {
  file: "a",
  path: "/a.log",
  entry: "/a.log",
  topic: "t",
  from: 50,
  to: 100,
  reason: "gone while nobody held it",
  noticedAtMs: 1,
} as const;

test("the gap of a missing file closes when the file returns", () => {
  assert.equal(missingLinesOf(GONE, { presence: "missing" }).closesBy, "return");
});

test("the gap of a stream that resumes in a short copy, or a short disk buffer, is final", () => {
  for (const presence of ["present", "deleted"] as const)
    assert.equal(missingLinesOf(GONE, { presence }).closesBy, undefined);
});

test("a gap does not show the count of just its first loss", () => {
  const reason = "syslog: datagrams found no room in the buffer (538)";
  assert.match(missingLinesOf({ ...GONE, reason }, undefined).cause, /in the buffer\)$/);
});
