import assert from "node:assert/strict";
import { chmod, copyFile, cp, readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { suite, test } from "node:test";
import { type Backend, BUCKETS } from "../../../../store/backend/backend.ts";
import { LmdbBackend } from "../../../../store/backend/lmdb-backend.ts";
import { temporaryFolder } from "../../../support/process.ts";
import { seededRandom } from "../../../support/simulation/seeded-random.ts";

const MIB = 1024 * 1024;
const PLENTY = 1024 * MIB;
const PAIRS = 6_000;

function keyOf(index: number): Buffer {
  const key = Buffer.alloc(4);
  key.writeUInt32BE(index);
  return key;
}

function contentOf(backend: Backend): string[] {
  return BUCKETS.flatMap((bucket) =>
    [...backend.range(bucket, Buffer.from([0]), undefined, 0)].map(
      ({ key, value }) =>
        `${bucket} ${Buffer.from(key).toString("hex")} ${Buffer.from(value).toString("latin1")}`,
    ),
  ).sort();
}

/** A backend with every other pair deleted, so that each page is half empty and none is free. */
async function fragmented() {
  const folder = temporaryFolder("defragment");
  const path = join(folder, "db");
  /** Called before the new file is created, and before each MiB is written to it. */
  const disk = { freeBytes: async () => PLENTY };
  const backend = await LmdbBackend.open(path, () => disk.freeBytes());
  for (let i = 0; i < 2 * PAIRS; i += 1) backend.put("key", keyOf(i), Buffer.alloc(500, `${i}`));
  backend.put("lease", keyOf(0), Buffer.alloc(MIB, "large"));
  backend.put("alarm", keyOf(1), Buffer.alloc(0));
  await backend.commit();
  for (let i = 0; i < PAIRS; i += 1) backend.delete("key", keyOf(2 * i));
  await backend.commit();
  const files = async () => (await readdir(folder)).sort();
  return { folder, path, backend, disk, files, [Symbol.asyncDispose]: () => backend.close() };
}

async function contentAt(path: string): Promise<string[]> {
  const backend = await LmdbBackend.open(path);
  try {
    return contentOf(backend);
  } finally {
    await backend.close();
  }
}

suite("LmdbBackend.defragment()", () => {
  test("reclaims free pages and the space in half-empty ones, and keeps content and file mode [slow]", async () => {
    await using fixture = await fragmented();
    const { backend, path } = fixture;
    await chmod(path, 0o640);
    const [content, before] = [contentOf(backend), backend.size()];
    await backend.defragment();
    const after = backend.size();
    assert.ok(after.totalBytes < 0.7 * before.inUseBytes, `${before.inUseBytes} became ${after.totalBytes}`);
    const { size, mode } = await stat(path);
    assert.deepEqual([size, mode & 0o777], [after.totalBytes, 0o640]);
    assert.deepEqual(contentOf(backend), content);
    assert.deepEqual(await fixture.files(), ["db", "db-lock"]);
    await backend.close();
    assert.deepEqual(await contentAt(path), content);
  });

  test("preserves the writes and deletions of concurrent commits [slow]", async () => {
    await using fixture = await fragmented();
    const { backend } = fixture;
    const model = new Map(contentOf(backend).map((line) => [line.split(" ", 2).join(" "), line]));
    const random = seededRandom(16);
    const below = (limit: number) => Math.floor(random.next() * limit);
    let round = 0;
    const write = () => {
      round += 1;
      for (let i = 0; i < 40; i += 1) {
        const bucket = below(4) === 0 ? "lease" : "key";
        const key = keyOf(below(3) === 0 ? 2 * PAIRS + 40 * round + i : below(2 * PAIRS));
        const name = `${bucket} ${key.toString("hex")}`;
        if (below(2) === 0) {
          backend.delete(bucket, key);
          model.delete(name);
        } else {
          const value = `round ${round}`.padEnd(below(20) === 0 ? 9_000 : 50);
          backend.put(bucket, key, Buffer.from(value));
          model.set(name, `${name} ${value}`);
        }
      }
      return backend.commit();
    };
    // Commits land between the steps, regardless of scheduling.
    for (let run = 0; run < 3; run += 1) {
      const first = round;
      let isDone = false;
      const done = backend.defragment().finally(() => {
        isDone = true;
      });
      while (!isDone) await write();
      await done;
      assert.ok(round > first);
      assert.deepEqual(contentOf(backend), [...model.values()].sort());
    }
    await backend.close();
    assert.deepEqual(await contentAt(fixture.path), [...model.values()].sort());
  });

  test("finishes even if writers add data faster than it copies [slow]", async () => {
    await using fixture = await fragmented();
    const { backend } = fixture;
    let added = 0;
    fixture.disk.freeBytes = async () => {
      for (let i = 0; i < 3; i += 1) backend.put("key", keyOf(1_000_000 + added++), Buffer.alloc(MIB / 2));
      // Not awaited: in the final phase, commits wait for the copy.
      void backend.commit();
      return PLENTY;
    };
    await backend.defragment();
    await backend.commit();
    assert.equal([...backend.range("key", keyOf(1_000_000), undefined, 0)].length, added);
  });

  test("fails and leaves the backend intact if the disk is full or fills up (etcd#18810) [slow]", async () => {
    await using fixture = await fragmented();
    const { backend } = fixture;
    for (const checksWithSpace of [0, 1, 3, 5]) {
      let checks = 0;
      fixture.disk.freeBytes = async () => (checks++ < checksWithSpace ? PLENTY : MIB);
      const content = contentOf(backend);
      await assert.rejects(backend.defragment(), {
        code: "ENOSPC",
        message: /^Cannot defragment backend \S+db: no space left on device/,
      });
      assert.deepEqual(contentOf(backend), content);
      assert.deepEqual(await fixture.files(), ["db", "db-lock"]);
      backend.put("key", keyOf(checksWithSpace), Buffer.from("after"));
      await backend.commit();
    }
    fixture.disk.freeBytes = async () => PLENTY;
    await backend.defragment();
  });

  test("leaves a usable folder after a crash at any step, and never reuses a stale db.defrag (etcd#11613) [slow]", async () => {
    await using fixture = await fragmented();
    const { backend } = fixture;
    const content = contentOf(backend);
    const images: string[] = [];
    fixture.disk.freeBytes = async () => {
      images.push(temporaryFolder("crashed"));
      await cp(fixture.folder, images.at(-1) ?? "", { recursive: true });
      return PLENTY;
    };
    await backend.defragment();
    assert.ok(images.length > 3, `${images.length} moments`);
    for (const image of images) {
      assert.deepEqual(await contentAt(join(image, "db")), content);
      assert.deepEqual((await readdir(image)).sort(), ["db", "db-lock"]);
    }
    fixture.disk.freeBytes = async () => PLENTY;
    await copyFile(fixture.path, `${fixture.path}.defrag`);
    backend.delete("key", keyOf(1));
    await backend.commit();
    await backend.defragment();
    assert.equal(backend.get("key", keyOf(1)), undefined);
  });

  test("lets a copy of the old file finish [slow]", async () => {
    await using fixture = await fragmented();
    const { backend } = fixture;
    const copies: Promise<string>[] = [];
    let isDone = false;
    const done = backend.defragment().finally(() => {
      isDone = true;
    });
    while (!isDone) {
      const path = join(temporaryFolder("copy"), "db");
      copies.push(backend.copy(path).then(() => path));
      await copies.at(-1);
    }
    await done;
    assert.deepEqual(await contentAt((await copies.at(-1)) ?? ""), contentOf(backend));
  });

  test("queues a call that arrives while another is running", async () => {
    await using fixture = await fragmented();
    const { backend } = fixture;
    let later: Promise<unknown> | undefined;
    let checks = 0;
    fixture.disk.freeBytes = async () => {
      if (++checks !== 5) return PLENTY;
      for (let i = 0; i < 2 * PAIRS; i += 1) backend.delete("key", keyOf(i));
      backend.delete("lease", keyOf(0));
      await backend.commit();
      later = Promise.all([backend.defragment(), backend.defragment()]);
      return PLENTY;
    };
    await backend.defragment();
    await later;
    assert.ok(backend.size().totalBytes < MIB / 4, `${backend.size().totalBytes} bytes`);
  });

  test("is cancelled by install() and close()", async () => {
    await using fixture = await fragmented();
    const { backend } = fixture;
    const content = contentOf(backend);
    const snapshot = join(temporaryFolder("snapshot"), "db");
    await backend.copy(snapshot);
    backend.put("key", keyOf(0), Buffer.from("not in the snapshot"));
    await backend.commit();
    const ends = [
      [() => backend.install(snapshot), /the database is being replaced by a snapshot$/],
      [() => backend.close(), /the member is stopping$/],
    ] as const;
    for (const [end, message] of ends) {
      let checks = 0;
      let ended: Promise<void> | undefined;
      fixture.disk.freeBytes = async () => {
        if (++checks === 4) ended = end();
        return PLENTY;
      };
      await assert.rejects(backend.defragment(), { code: "ECANCELED", message });
      await ended;
      assert.deepEqual(await fixture.files(), ["db", "db-lock"]);
    }
    assert.deepEqual(await contentAt(fixture.path), content);
  });
});
