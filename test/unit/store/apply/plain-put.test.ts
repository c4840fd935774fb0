import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeEntry, findPlainPut } from "../../../../store/apply/plain-put.ts";
import { requestCostBytes } from "../../../../store/apply/quota.ts";
import { InternalRaftRequest } from "../../../../store/proto/gen/internal.ts";
import { PutRequest } from "../../../../store/proto/gen/rpc.ts";
import { encodeRaftRequest } from "../../../../store/server/rpc/raft-request.ts";

function putOf(fields: Partial<PutRequest>): Buffer {
  return PutRequest.encode(
    PutRequest.fromPartial({ key: Buffer.from("key"), value: Buffer.from("value"), ...fields }),
  ).finish();
}

/** Returns true if the entry took the plain put fast path. */
function assertDecodedAlike(entry: Buffer): boolean {
  let expected: InternalRaftRequest;
  try {
    expected = InternalRaftRequest.decode(entry);
  } catch {
    assert.throws(() => decodeEntry(entry), { code: "PROTO_MALFORMED" });
    return false;
  }
  const { header, request } = decodeEntry(entry);
  assert.deepEqual(header, expected.header);
  if (request?.$case !== "plainPut") return false;
  const { bytes, keyStart, keyEnd, valueStart } = request;
  const value = PutRequest.fromPartial({
    key: bytes.subarray(keyStart, keyEnd),
    value: bytes.subarray(valueStart),
  });
  assert.deepEqual({ $case: "put", value }, expected.request);
  assert.equal(requestCostBytes(request), requestCostBytes({ $case: "put", value }));
  return true;
}

test("decodeEntry() finds key and value at each varint length boundary", () => {
  const lengths = [0, 1, 127, 128, 8000, 16_383, 16_384];
  for (const key of lengths)
    for (const value of lengths) {
      const put = putOf({ key: Buffer.alloc(key, "k"), value: Buffer.alloc(value, "v") });
      assert.equal(
        assertDecodedAlike(encodeRaftRequest("put", 7n, put)),
        key > 0 && value > 0 && put.length < 16_384,
      );
    }
});

test("decodeEntry() agrees with the generated decoder on corrupted and truncated entries", () => {
  const entry = encodeRaftRequest("put", 300n, putOf({}));
  for (let at = 0; at < entry.length; at += 1) {
    assertDecodedAlike(entry.subarray(0, at));
    for (let byte = 0; byte < 256; byte += 1) assertDecodedAlike(Buffer.from(entry.with(at, byte)));
  }
});

test("findPlainPut() leaves a put with any other field to the generated decoder", () => {
  for (const more of [{ lease: 1n }, { prevKv: true }, { ignoreValue: true }, { ignoreLease: true }])
    assert.equal(findPlainPut(putOf(more)), undefined);
  assert.equal(findPlainPut(Buffer.concat([putOf({}), putOf({})])), undefined);
});
