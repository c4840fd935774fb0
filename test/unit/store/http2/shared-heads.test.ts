import assert from "node:assert/strict";
import { test } from "node:test";
import { sharedBlock, sharedField } from "../../../../store/http2/hpack-decoder.ts";

function headOf(path: string, more: Record<string, string> = {}) {
  const headers = { ":method": "POST", ":scheme": "http", ":path": path, ...more };
  const head = sharedBlock(Object.entries(headers).map(([name, value]) => sharedField(name, value)));
  return head.kind === "request" ? head : assert.fail(head.kind);
}

test("sharedBlock() shares common headers, and never a token", () => {
  assert.equal(headOf("/a", { hasleader: "true" }), headOf("/a", { hasleader: "true" }));
  assert.equal(headOf("/a").headers.size, 0);
  assert.notEqual(headOf("/a", { token: "t" }), headOf("/a", { token: "t" }));
});

test("sharedBlock() evicts old headers, and never returns the wrong ones", () => {
  const first = headOf("/first");
  for (let i = 0; i < 1000; i += 1) assert.equal(headOf(`/${i}`).path, `/${i}`);
  assert.notEqual(headOf("/first"), first);
});
