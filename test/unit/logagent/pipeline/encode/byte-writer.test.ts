import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { ByteWriter, Text } from "../../../../../logagent/pipeline/encode/byte-writer.ts";

function written(write: (out: ByteWriter) => void): Buffer {
  const out = new ByteWriter();
  write(out);
  return out.written;
}

test("ByteWriter.escape() writes what JSON.stringify does after decoding, and copy() the same bytes", async () => {
  const byte = fc.oneof(
    fc.constantFrom(0x61, 0x22, 0x5c, 0x7f, 0x80, 0xa0, 0xe0, 0xed, 0xf0, 0xf4),
    fc.nat(255),
  );
  await fc.assert(
    fc.property(
      fc.array(byte, { maxLength: 300, size: "max" }),
      fc.nat(3),
      fc.nat(9),
      (bytes, front, back) => {
        const text = new Text();
        text.moveTo(
          Buffer.from([...Array(front).fill(0xe4), ...bytes, ...Array(back).fill(0x80)]),
          front,
          front + bytes.length,
        );
        assert.deepEqual(
          written((out) => out.escape(text, text.start, text.end)),
          Buffer.from(JSON.stringify(text.toString()).slice(1, -1)),
        );
        assert.deepEqual(
          written((out) => out.copy(text, text.start, text.end)),
          Buffer.from(bytes),
        );
      },
    ),
    { numRuns: 500 },
  );
});

test("ByteWriter.integer() writes every safe integer, with padding", async () => {
  await fc.assert(
    fc.property(
      fc.oneof(fc.maxSafeNat(), fc.nat(), fc.constantFrom(0, 1e9 - 1, 1e9, 1e15)),
      fc.nat(12),
      (value, digits) => {
        assert.equal(
          written((out) => out.integer(value, digits)).toString(),
          String(value).padStart(digits, "0"),
        );
      },
    ),
  );
});
