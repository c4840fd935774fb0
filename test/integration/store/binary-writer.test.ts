import assert from "node:assert/strict";
import { test } from "node:test";
import { BinaryWriter as ReferenceWriter } from "@bufbuild/protobuf/wire";
import { BinaryWriter } from "../../../store/proto/binary-writer.ts";

function nested(Writer: typeof BinaryWriter | typeof ReferenceWriter, length: number): Uint8Array {
  const outer = new Writer().uint32(10).fork().uint32(18).fork().bytes(Buffer.alloc(length, length));
  if (length % 97 === 0) outer.raw(new Writer().uint32(length).finish());
  return outer.join().uint32(length).join().finish();
}

test("BinaryWriter never overwrites finished messages: at a slab's end, next to large ones, or with two writers open", () => {
  const lengths = Array.from({ length: 5000 }, (_, i) => (i % 100 === 0 ? i * 17 : i % 293));
  const messages = lengths.map((length) => nested(BinaryWriter, length));
  for (const [i, length] of lengths.entries())
    assert.deepEqual(messages[i], Buffer.from(nested(ReferenceWriter, length)));
});

test("BinaryWriter does not let a small message retain a large one's buffer", () => {
  const large = nested(BinaryWriter, 1_000_000);
  assert.ok(large.buffer !== nested(BinaryWriter, 1).buffer);
});
