import assert from "node:assert/strict";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { LmdbBackend } from "../../../../store/backend/lmdb-backend.ts";
import { LmdbEnvironment, lockFileOf } from "../../../../store/backend/lmdb-environment.ts";
import { checkLmdbFile } from "../../../../store/backend/lmdb-file.ts";
import { META, readNumber } from "../../../../store/backend/lmdb-layout.ts";
import { checksumOf } from "../../../../store/backend/seal.ts";
import { forSeeds } from "../../../simulation/fuzz/seeds.ts";
import { temporaryFolder } from "../../../support/process.ts";
import { flipIn, PAGE_BYTES, writtenFile } from "../../../system/crash/backend-fixture.ts";
import { BackendHistory, contentHash } from "../../../system/crash/backend-history.ts";

const DAMAGED = { code: "EDAMAGED", message: /the records of bucket lease have checksum/ };

async function openFixture() {
  const folder = temporaryFolder("seal");
  const [path, copy] = [join(folder, "db"), join(folder, "copy")];
  const backend = await LmdbBackend.open(path);
  backend.put("lease", "id", Buffer.from("precious"));
  await backend.commit();
  return { path, copy, backend, [Symbol.asyncDispose]: () => backend.close() };
}

async function assertSealed(path: string): Promise<void> {
  const { sealedTxn, mismatch, strayPages } = await checkLmdbFile(path);
  assert.deepEqual([sealedTxn !== undefined, mismatch, strayPages], [true, undefined, 0]);
}

/** Writes like a release that predates seals. */
async function writeUnsealed(path: string): Promise<void> {
  const env = LmdbEnvironment.open(path, {});
  await env.bucket("lease").put("later", Buffer.from("unsealed"));
  await env.close();
}

test("each commit, copy, defragmentation and install leaves a valid seal [slow]", async (report) => {
  await forSeeds({ count: 3, expected: ["sealed"], report }, async (random, seed) => {
    await using fixture = await openFixture();
    const { backend, path, copy } = fixture;
    const history = new BackendHistory(seed);
    const commit = () => {
      history.write(backend);
      return backend.commit();
    };
    for (let round = 0; round < 12; round += 1) {
      const beside = random.next() < 0.3 ? backend.defragment() : undefined;
      await Promise.all([commit(), backend.copy(copy), commit().then(commit), beside]);
      await assertSealed(path);
      await assertSealed(copy);
      if (random.next() < 0.3) await backend.install(copy);
      else rmSync(copy);
    }
    return "sealed";
  });
});

test("a bit flip in an open file is detected by openCopy(), defragment() and the next open()", async () => {
  await using fixture = await openFixture();
  flipIn(fixture.path, "precious");
  await fixture.backend.copy(fixture.copy);
  await assert.rejects(fixture.backend.openCopy(fixture.copy), DAMAGED);
  await assert.rejects(fixture.backend.defragment(), DAMAGED);
  fixture.backend.put("key", "later", Buffer.from("write"));
  await fixture.backend.commit();
  await fixture.backend.close();
  await assert.rejects(LmdbBackend.open(fixture.path), DAMAGED);
});

test("LmdbBackend.install() rejects a damaged file and keeps the current one", async () => {
  await using fixture = await openFixture();
  await fixture.backend.copy(fixture.copy);
  flipIn(fixture.copy, "precious");
  await assert.rejects(fixture.backend.install(fixture.copy), DAMAGED);
  await assertSealed(fixture.path);
});

test("LmdbBackend installs and seals a copy written by a release that predates seals", async () => {
  await using fixture = await openFixture();
  await fixture.backend.close();
  // LMDB rounds a copy's transaction id up to an odd number, so test both parities.
  for (let writes = 1; writes <= 2; writes += 1) {
    await writeUnsealed(fixture.path);
    const env = LmdbEnvironment.open(fixture.path, {});
    await env.root.backup(fixture.copy, true);
    await env.close();
    await using receiver = await openFixture();
    await receiver.backend.install(fixture.copy);
    assert.equal(String(receiver.backend.get("lease", "later")), "unsealed");
    await assertSealed(receiver.path);
  }
});

test("LmdbBackend.open() rewrites a file that has leaked a free page, because LMDB could not copy it", async () => {
  const { bytes, hashes } = await writtenFile(3, 5);
  const [first, second] = [0, PAGE_BYTES].map((at) => readNumber(bytes, at + META.txn));
  const lastPageAt = (Number(first) > Number(second) ? 0 : PAGE_BYTES) + META.lastPage;
  bytes.writeUInt32LE(bytes.readUInt32LE(lastPageAt) + 1, lastPageAt);
  const path = join(temporaryFolder("stray"), "db");
  writeFileSync(path, bytes);
  const backend = await LmdbBackend.open(path);
  assert.deepEqual([backend.checked.strayPages, contentHash(backend)], [1, hashes.at(-1)]);
  await backend.close();
  await assertSealed(path);
});

test("LmdbBackend.open() writes nothing to a sealed file, and tolerates a damaged lock file", async () => {
  await using fixture = await openFixture();
  await fixture.backend.close();
  const before = readFileSync(fixture.path);
  writeFileSync(lockFileOf(fixture.path), Buffer.alloc(9_000, 0xa5));
  await (await LmdbBackend.open(fixture.path)).close();
  assert.ok(readFileSync(fixture.path).equals(before));
});

test("checksumOf() is stable, because a change would make every sealed file look damaged", () => {
  for (const [bytes, expected] of [
    [0, 0xa3df7565],
    [7, 0x180679f9],
    [1023, 0x933cb50e],
    [1024, 0x15df8bb2],
  ] as const)
    assert.equal(checksumOf("key\xff", Buffer.alloc(bytes, "value")) >>> 0, expected);
});
