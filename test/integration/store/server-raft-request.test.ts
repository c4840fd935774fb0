import assert from "node:assert/strict";
import { test } from "node:test";
import { BinaryWriter } from "../../../store/proto/binary-writer.ts";
import { encodeRaftRequest } from "../../../store/server/rpc/raft-request.ts";

test("encodeRaftRequest() writes the header and then the request, for IDs of every length", () => {
  for (let bits = 0n; bits < 64n; bits += 1n)
    for (const id of [1n << bits, (2n << bits) - 1n]) {
      const request = Buffer.alloc(Number(bits * bits) * 5, "r");
      const header = new BinaryWriter().uint32(802).fork().uint32(8).uint64(id).join();
      assert.deepEqual(
        encodeRaftRequest("clusterMemberAttrSet", id, request),
        header.uint32(10_410).bytes(request).finish(),
      );
    }
});

test("encodeRaftRequest() packs entries into shared slabs, whatever is written between them", () => {
  const held = new Set<ArrayBufferLike>();
  for (let id = 1n; id <= 100n; id += 1n) {
    held.add(encodeRaftRequest("put", id, Buffer.alloc(20)).buffer);
    new BinaryWriter().bytes(Buffer.allocUnsafe(4000)).finish();
  }
  assert.ok(held.size <= 2, `100 small entries hold ${held.size} slabs`);
});
