import assert from "node:assert/strict";
import { test } from "node:test";
import { CodedError } from "../../../../base/errors.ts";
import type { BackendPair } from "../../../../store/backend/backend.ts";
import { decodeMeta, encodeMeta, PAGE_KIND } from "../../../../store/backup/bolt-format.ts";
import { boltPages } from "../../../../store/backup/bolt-writer.ts";
import { seededRandom } from "../../../support/simulation/seeded-random.ts";
import { below, boltFile, damage, pair, readAll } from "./files-in-memory.ts";

const PAGE = 4096;

function numbered(count: number, sizes: (i: number) => { key: number; value: number }): BackendPair[] {
  return Array.from({ length: count }, (_, i) => {
    const { key, value } = sizes(i);
    return pair(String(i).padStart(6, "0").padEnd(key, "k"), Buffer.alloc(value, i));
  });
}

/** Three leaves at pages 3 to 5, their branch at 6, and the list of buckets at 7. */
const small = () => boltFile({ key: numbered(9, () => ({ key: 6, value: 1200 })) });

test("openBolt() reads what boltPages() wrote, with values of any size [slow]", async () => {
  for (let seed = 1; seed <= 25; seed += 1) {
    const random = seededRandom(seed);
    const size = () => below(random, [1, 40, 300, 5_000, 40_000][below(random, 5)] as number);
    const bucket = () => numbered(below(random, 200), () => ({ key: below(random, 1_500), value: size() }));
    const buckets = { one: bucket(), empty: [], another: bucket() };
    assert.deepEqual(await readAll(boltFile(buckets)), buckets, `seed ${seed}`);
  }
});

test("boltPages() makes no branch with one child, on which bbolt would fail at a deletion [slow]", async () => {
  for (let count = 1; count <= 130; count += 1) {
    const buckets = { key: numbered(count, () => ({ key: 1_000, value: 900 })) };
    const file = boltFile(buckets);
    for (let at = 3 * PAGE; at < file.length; at += PAGE * (1 + file.readUInt32LE(at + 12))) {
      if (file.readUInt16LE(at + 8) === PAGE_KIND.branch)
        assert.ok(file.readUInt16LE(at + 10) >= 2, `${count} keys`);
    }
    assert.deepEqual(await readAll(file), buckets);
  }
});

test("boltPages() consumes pairs lazily, one page at a time", () => {
  let taken = 0;
  function* pairs(): Generator<BackendPair> {
    for (; ; taken += 1) yield pair(String(taken).padStart(9, "0"), Buffer.alloc(1_000));
  }
  const pages = boltPages([{ name: "key", pairs }], { root: 0, totalBytes: 0 });
  assert.equal(pages.take(1_000).toArray().length, 1_000);
  assert.ok(taken <= 3_000, `${taken} pairs`);
});

test("openBolt() uses the newer meta page, or the intact one", async () => {
  const expected = await readAll(small());
  for (const torn of [0, 1]) {
    assert.deepEqual(await readAll(small().fill(7, torn * PAGE + 40, torn * PAGE + 50)), expected);
  }
  const file = small();
  const meta = decodeMeta(file);
  assert.ok(typeof meta === "object");
  encodeMeta({ ...meta, root: 3, freelist: 2, transaction: 2 }).copy(file);
  await assert.rejects(readAll(file), /in the list of buckets is a value/);
});

test("openBolt() names the damage and its page", async () => {
  const cases: readonly [RegExp, (file: Buffer) => unknown][] = [
    [/page 0 has magic number 0x0, expected 0xed0cdaed/, (file) => file.fill(0, 0, 2 * PAGE)],
    [/page 4 has ID 0 in its header/, (file) => file.fill(0, 4 * PAGE, 5 * PAGE)],
    [/page 4 has kind 0x10, expected a leaf or a branch/, (file) => file.writeUInt16LE(0x10, 4 * PAGE + 8)],
    [/page 4 has element 0 at byte 64, expected it at 48/, (file) => file.writeUInt16LE(2, 4 * PAGE + 10)],
    [/page 4 spans 1001 pages, expected 4 at most/, (file) => file.writeUInt32LE(1000, 4 * PAGE + 12)],
    [/page 4 has the key of element 0 out of order/, (file) => file.write("000000", 4 * PAGE + 64)],
    [/refers to page 99, expected 2 to 7/, (file) => file.writeUInt32LE(99, 6 * PAGE + 24)],
    [/page 6 has a key that belongs to the next page/, (file) => file.writeUInt32LE(6, 6 * PAGE + 24)],
    [/bucket "key" holds a bucket/, (file) => file.writeUInt32LE(1, 4 * PAGE + 16)],
  ];
  for (const [message, corrupt] of cases) {
    const file = small();
    corrupt(file);
    await assert.rejects(readAll(file), { code: "EDAMAGED", message });
  }
  await assert.rejects(
    readAll(small().subarray(0, 20_000)),
    /the-file: it is truncated at 20000 bytes, expected 32768/,
  );
  await assert.rejects(readAll(Buffer.alloc(0)), /it has only 0 bytes/);
});

test("openBolt() terminates on a branch that is its own only child", async () => {
  const file = small().fill(0, 6 * PAGE + 10, 7 * PAGE);
  file.writeUInt16LE(1, 6 * PAGE + 10);
  for (const [i, field] of [16, 1, 6, 0, 0x30].entries()) file.writeUInt32LE(field, 6 * PAGE + 16 + 4 * i);
  await assert.rejects(readAll(file), /page 6 is at depth 65/);
});

test("openBolt() returns ascending keys or throws EDAMAGED on random corruption [slow]", async () => {
  const file = boltFile({
    key: numbered(60, (i) => ({ key: 500, value: i % 20 === 0 ? 6_000 : 300 })),
    meta: numbered(4, () => ({ key: 8, value: 8 })),
  });
  let refused = 0;
  for (let seed = 1; seed <= 2_000; seed += 1) {
    try {
      for (const pairs of Object.values(await readAll(damage(file, seededRandom(seed))))) {
        const keys = pairs.map(({ key }) => key);
        assert.ok(keys.slice(1).every((key, i) => Buffer.compare(keys[i] as Uint8Array, key) < 0));
      }
    } catch (error) {
      assert.ok(error instanceof CodedError && error.code === "EDAMAGED", `seed ${seed}: ${error}`);
      refused += 1;
    }
  }
  assert.ok(refused > 1_000, `${refused} were refused`);
});
