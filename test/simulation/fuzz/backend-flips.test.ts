import assert from "node:assert/strict";
import { test } from "node:test";
import type { Random } from "../../../base/random.ts";
import { temporaryFolder } from "../../support/process.ts";
import { openBytes, PAGE_BYTES, writtenFile } from "../../system/crash/backend-fixture.ts";
import { below, forSeeds } from "./seeds.ts";

const { bytes, hashes } = await writtenFile(1, 30);
const pageAt = (random: Random) => below(random, bytes.length / PAGE_BYTES) * PAGE_BYTES;

/** Few bits of a file are LMDB metadata, so most positions target the meta pages and the ends of other pages. */
const POSITIONS: Readonly<Record<string, (random: Random) => number>> = {
  anywhere: (random) => below(random, bytes.length),
  "in a meta page": (random) => below(random, 2) * PAGE_BYTES + below(random, 168),
  "at the beginning of a page": (random) => pageAt(random) + below(random, 40),
  "at the end of a page": (random) => pageAt(random) + PAGE_BYTES - 1 - below(random, 200),
};

for (const [where, position] of Object.entries(POSITIONS)) {
  test(`LmdbBackend.open() reports a flipped bit ${where}, unless it is harmless`, async (report) => {
    const folder = temporaryFolder("flips");
    await forSeeds({ count: 50, expected: ["named", "harmless"], report }, async (random) => {
      const flipped = Buffer.from(bytes);
      const at = position(random);
      flipped.writeUInt8(bytes.readUInt8(at) ^ (1 << below(random, 8)), at);
      const hash = await openBytes(flipped, folder);
      if (hash === undefined) return "named";
      if (hash === hashes.at(-1)) return "harmless";
      // One bit can make the last commit look older than the previous one. Startup then replays the WAL or reports the
      // gap.
      assert.deepEqual([hash, at % PAGE_BYTES], [hashes.at(-2), 152]);
      return "one commit behind";
    });
  });
}

test("LmdbBackend.open() reports a truncated file or a zeroed page (etcd#18096, bbolt#446)", async (report) => {
  const folder = temporaryFolder("holes");
  await forSeeds({ count: 30, expected: ["named"], report }, async (random, seed) => {
    const at = pageAt(random);
    const damaged =
      seed % 2 === 0 ? bytes.subarray(0, at + 1) : Buffer.from(bytes).fill(0, at, at + PAGE_BYTES);
    const hash = await openBytes(damaged, folder);
    if (hash === undefined) return "named";
    assert.equal(hash, hashes.at(-1));
    return "harmless";
  });
});
