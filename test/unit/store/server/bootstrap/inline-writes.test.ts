import assert from "node:assert/strict";
import { test } from "node:test";
import type { Disk, DiskFile } from "../../../../../base/fs/disk.ts";
import { withInlineWrites } from "../../../../../store/server/bootstrap/inline-writes.ts";
import { ManualClock } from "../../../../support/fakes/manual-clock.ts";

async function diskFixture({ isAlone } = { isAlone: true }) {
  const clock = new ManualClock();
  const calls: string[] = [];
  const disk = { writeMs: 0, syncMs: 0, bytesMax: 1e6 };
  const inner: Partial<DiskFile> = {
    write: async ([bytes], at) => void calls.push(`pool ${bytes?.length} at ${at}`),
    writeNow: ({ length }, at) => {
      calls.push(`now ${length} at ${at}`);
      clock.advance(disk.writeMs);
      return Math.min(length, disk.bytesMax);
    },
    sync: async () => clock.advance(disk.syncMs),
  };
  const opener: Partial<Disk> = { open: async () => inner as DiskFile };
  const file = await withInlineWrites(opener as Disk, { clock, isAlone: () => isAlone }).open("log", {
    create: true,
  });
  return { clock, calls, disk, file };
}

test("withInlineWrites() sends large writes, and the remainder of a short write, to the thread pool", async () => {
  const { calls, disk, file } = await diskFixture();
  await file.write([Buffer.alloc(4097)], 0);
  disk.bytesMax = 12;
  await file.write([Buffer.alloc(512)], 100);
  assert.deepEqual(calls, ["pool 4097 at 0", "now 512 at 100", "pool 500 at 112"]);
});

for (const slow of ["writeMs", "syncMs"] as const) {
  test(`withInlineWrites() uses the thread pool for a while after a high ${slow}`, async () => {
    const { clock, calls, disk, file } = await diskFixture();
    disk[slow] = 100;
    await file.write([Buffer.alloc(1)], 0);
    await file.sync();
    await file.write([Buffer.alloc(1)], 1);
    clock.advance(1000);
    await file.write([Buffer.alloc(1)], 2);
    assert.deepEqual(calls, ["now 1 at 0", "pool 1 at 1", "now 1 at 2"]);
  });
}

test("withInlineWrites() always uses the thread pool if the member has peers", async () => {
  const { calls, file } = await diskFixture({ isAlone: false });
  await file.write([Buffer.alloc(1)], 0);
  assert.deepEqual(calls, ["pool 1 at 0"]);
});
