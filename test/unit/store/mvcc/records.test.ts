import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeRecord } from "../../../../store/mvcc/records.ts";
import { encodeRevisionKey, revisionKeyText } from "../../../../store/mvcc/revision.ts";
import { KeyValue } from "../../../../store/proto/gen/kv.ts";

const BOUNDARIES = Array.from({ length: 53 }, (_, bits) => [2 ** bits, 2 ** (bits + 1) - 1]).flat();

test("encodeRecord() matches the generated encoder", () => {
  for (const [i, modRevision] of BOUNDARIES.entries())
    for (const lease of [0n, -5n]) {
      const key = Buffer.alloc(1 + 2 * i, 255 - i);
      const record = {
        key,
        createRevision: Math.ceil(modRevision / 3),
        modRevision,
        version: 1 + i * i,
        value: Buffer.alloc(2 * i * i, i),
        lease,
      };
      assert.deepEqual(
        encodeRecord({ ...record, key: key.toString("latin1") }),
        KeyValue.encode(record).finish(),
      );
    }
});

test("revisionKeyText() is encodeRevisionKey() as text", () => {
  for (const main of BOUNDARIES) {
    const sub = main % 0xfffffffb;
    assert.equal(revisionKeyText(main, sub), encodeRevisionKey(main, sub, false).toString("latin1"));
  }
});
