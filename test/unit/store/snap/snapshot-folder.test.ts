import assert from "node:assert/strict";
import { mkdtemp, readdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { suite, test } from "node:test";
import { errorCode } from "../../../../base/errors.ts";
import { nodeDisk } from "../../../../base/fs/node-disk.ts";
import { readSnapshotMeta } from "../../../../store/apply/applied-index.ts";
import { LmdbBackend } from "../../../../store/backend/lmdb-backend.ts";
import { readLogId, writeLogId } from "../../../../store/backend/log-id.ts";
import { recoverSnapshot } from "../../../../store/snap/recover-snapshot.ts";
import { MemBackend, MemFile } from "../../../support/fakes/mem-backend.ts";
import { MemoryDisk } from "../../../support/fakes/memory-disk.ts";
import { seededRandom } from "../../../support/simulation/seeded-random.ts";
import {
  CONF,
  collect,
  foreignSnapshot,
  inChunks,
  openFolder,
  SNAP,
  snapPath,
  stateOf,
  writeState,
} from "./snap-fixture.ts";

const { signal } = new AbortController();
const SENT = { index: 100, term: 2 };
const NAME = "0000000000000064-0000000000000002.db";

async function fixture() {
  const disk = new MemoryDisk();
  const backend = new MemBackend({ disk });
  await writeState(backend, { index: 5, term: 1 }, "own");
  const snapshots = await openFolder(disk, backend);
  const sent = await foreignSnapshot(new MemoryDisk(), SENT, "sent");
  return { disk, backend, snapshots, sent };
}

suite("SnapshotFolder", () => {
  test("create() copies the committed state and returns its metadata, and remove() deletes the copy", async () => {
    const { disk, backend, snapshots } = await fixture();
    const made = await snapshots.create({ signal });
    assert.deepEqual(made.meta, { index: 5, term: 1, confState: CONF });
    await writeState(backend, { index: 6, term: 1 }, "later");
    const content = await collect(made.open());
    assert.equal(content.length, made.bytes);
    assert.deepEqual(await collect(made.open()), content, "it may be read again");
    await made.remove();
    await made.remove();
    assert.deepEqual(await disk.list(SNAP), []);
  });

  test("create() waits while there are two copies", async () => {
    const { snapshots } = await fixture();
    const [first] = [await snapshots.create({ signal }), await snapshots.create({ signal })];
    const third = snapshots.create({ signal });
    const aborted = new AbortController();
    const fourth = snapshots.create({ signal: aborted.signal });
    aborted.abort(new Error("stopped"));
    await assert.rejects(fourth, /stopped/);
    assert.equal(
      await Promise.race([third, new Promise((resolve) => setImmediate(resolve, "waits"))]),
      "waits",
    );
    await first?.remove();
    assert.equal((await third).meta.index, 5);
  });

  test("create() leaves no file and frees its slot on failure", async () => {
    for (const operation of ["open", "write", "read"] as const) {
      const { disk, snapshots } = await fixture();
      for (let i = 0; i < 4; i += 1) {
        disk.failNth(operation, operation === "open" ? 2 : 1, "ENOSPC");
        await assert.rejects(snapshots.create({ signal }), /ENOSPC/);
      }
      assert.deepEqual(await disk.list(SNAP), []);
      await (await snapshots.create({ signal })).remove();
    }
  });

  test("receive() durably stores the snapshot under its name, without the sender's log id", async () => {
    const { disk, backend, snapshots, sent } = await fixture();
    const path = await snapshots.receive(sent.meta, inChunks(sent.content));
    assert.equal(path, snapPath(NAME));
    assert.equal(snapshots.find(SENT), path);
    assert.equal(snapshots.find({ index: 100, term: 3 }), undefined);
    disk.crash({ random: seededRandom(3) });
    const again = await openFolder(disk, backend);
    assert.equal(again.find(SENT), path);
    const copy = await backend.openCopy(path);
    assert.equal(stateOf(copy), "sent");
    assert.equal(readLogId(copy), undefined);
    await copy.close();
  });

  test("receive() rejects and deletes content that does not match the metadata", async () => {
    const { disk, snapshots, sent } = await fixture();
    const { meta, content } = sent;
    for (const other of [
      { ...meta, index: 101 },
      { ...meta, term: 3 },
      { ...meta, confState: { ...CONF, learners: [] } },
    ]) {
      await assert.rejects(snapshots.receive(other, inChunks(content)), (error: Error) => {
        assert.equal(errorCode(error), "ESNAPSHOT");
        assert.match(
          error.message,
          /: it contains entry 100 of term 2 with members 1 f+0 .+, expected entry 10/,
        );
        return true;
      });
    }
    const cut = content.subarray(0, content.length - 10);
    await assert.rejects(snapshots.receive(meta, inChunks(cut)), (error) => errorCode(error) === "EFORMAT");
    assert.deepEqual(await disk.list(SNAP), []);
  });

  test("receive() leaves no file and frees its slot if the body or the disk fails", async () => {
    const { disk, snapshots, sent } = await fixture();
    for (let i = 0; i < 3; i += 1) {
      const broken = async function* () {
        yield sent.content.slice(0, 100);
        throw new Error("the connection broke");
      };
      await assert.rejects(snapshots.receive(sent.meta, broken()), /the connection broke/);
    }
    for (const operation of ["open", "write", "sync", "rename", "syncFolder"] as const) {
      disk.failNth(operation, 1, "ENOSPC");
      await assert.rejects(snapshots.receive(sent.meta, inChunks(sent.content)), /ENOSPC/, operation);
    }
    await snapshots.receive(sent.meta, inChunks(sent.content));
    assert.deepEqual(await disk.list(SNAP), [NAME]);
  });

  test("receive() rejects a third snapshot until removeUpTo() frees a slot", async () => {
    const { disk, snapshots, sent } = await fixture();
    const later = await foreignSnapshot(new MemoryDisk(), { index: 200, term: 2 }, "later");
    await snapshots.receive(sent.meta, inChunks(sent.content));
    await snapshots.receive(later.meta, inChunks(later.content));
    const third = await foreignSnapshot(new MemoryDisk(), { index: 300, term: 2 }, "third");
    await assert.rejects(
      snapshots.receive(third.meta, inChunks(third.content)),
      /2 snapshots are already pending, the limit is 2$/,
    );
    await snapshots.removeUpTo(150);
    assert.equal(snapshots.find(SENT), undefined);
    await snapshots.receive(third.meta, inChunks(third.content));
    assert.equal((await disk.list(SNAP)).length, 2);
  });

  test("discard() frees a slot, but spares a snapshot that is being received again", async () => {
    const { disk, snapshots, sent } = await fixture();
    await snapshots.receive(sent.meta, inChunks(sent.content));
    await snapshots.discard(SENT);
    assert.deepEqual([snapshots.find(SENT), await disk.list(SNAP)], [undefined, []]);
    await snapshots.discard(SENT);

    await snapshots.receive(sent.meta, inChunks(sent.content));
    const again = snapshots.receive(sent.meta, inChunks(sent.content));
    await snapshots.discard(SENT);
    await assert.rejects(
      snapshots.receive(sent.meta, inChunks(sent.content)),
      /it is already being received from another member$/,
    );
    await again;
    assert.notEqual(snapshots.find(SENT), undefined);
    assert.deepEqual(await disk.list(SNAP), [NAME]);
  });

  test("open() removes temporary files, and keeps received snapshots", async () => {
    const { disk, backend, snapshots, sent } = await fixture();
    await snapshots.receive(sent.meta, inChunks(sent.content));
    for (const name of [
      "1.send",
      "2.send-lock",
      `${NAME.slice(0, -2)}4.part`,
      `${NAME.slice(0, -2)}4.part-lock`,
    ]) {
      await (await disk.open(snapPath(name), { create: true })).close();
    }
    const again = await openFolder(disk, backend);
    assert.deepEqual(await disk.list(SNAP), [NAME]);
    assert.ok(again.find(SENT));
  });
});

suite("recoverSnapshot()", () => {
  test("recoverSnapshot() installs the snapshot that the WAL starts from, and removes the rest", async () => {
    const { disk, backend, snapshots, sent } = await fixture();
    writeLogId(backend, 77n);
    await backend.commit();
    const other = await foreignSnapshot(new MemoryDisk(), { index: 90, term: 2 }, "stale");
    await snapshots.receive(other.meta, inChunks(other.content));
    await snapshots.receive(sent.meta, inChunks(sent.content));
    const walStart = { after: SENT, logId: 77n };
    await recoverSnapshot({ snapshots, walStart, backend, readMeta: readSnapshotMeta });
    assert.equal(stateOf(backend), "sent");
    assert.equal(readLogId(backend), 77n);
    assert.deepEqual(await disk.list(SNAP), []);
  });

  test("recoverSnapshot() installs nothing if the backend is up to date or there is no WAL", async () => {
    for (const walStart of [undefined, { after: { index: 5, term: 1 }, logId: 77n }]) {
      const { disk, backend, snapshots, sent } = await fixture();
      await snapshots.receive(sent.meta, inChunks(sent.content));
      await recoverSnapshot({ snapshots, walStart, backend, readMeta: readSnapshotMeta });
      assert.equal(stateOf(backend), "own");
      assert.deepEqual(await disk.list(SNAP), []);
    }
  });

  test("recoverSnapshot() names the missing snapshot", async () => {
    const { backend, snapshots } = await fixture();
    const walStart = { after: SENT, logId: 77n };
    await assert.rejects(recoverSnapshot({ snapshots, walStart, backend, readMeta: readSnapshotMeta }), {
      code: "ESNAPSHOT",
      message:
        "Cannot open the store: the WAL starts after entry 100 of term 2, the backend has applied entry 5, and " +
        "there is no snapshot up to that entry",
    });
  });

  test("recoverSnapshot() does not touch a backend that belongs to another WAL", async () => {
    const { backend, snapshots, sent } = await fixture();
    writeLogId(backend, 78n);
    await snapshots.receive(sent.meta, inChunks(sent.content));
    const walStart = { after: SENT, logId: 77n };
    await recoverSnapshot({ snapshots, walStart, backend, readMeta: readSnapshotMeta });
    assert.equal(stateOf(backend), "own");
  });
});

test("SnapshotFolder transfers an LMDB file from one member to another", async () => {
  const root = await mkdtemp(join(tmpdir(), "snap-"));
  try {
    const leader = await LmdbBackend.open(join(root, "leader-db"));
    writeLogId(leader, 5n);
    for (let i = 0; i < 3000; i += 1) leader.put("lease", Buffer.from(`k${i}`), Buffer.alloc(300, i & 255));
    await writeState(leader, SENT, "sent");
    const made = await (await openFolder(nodeDisk, leader, join(root, "leader-snap"))).create({ signal });
    const follower = await LmdbBackend.open(join(root, "db"));
    await writeState(follower, { index: 5, term: 1 }, "own");
    const snapshots = await openFolder(nodeDisk, follower, join(root, "snap"));
    const path = await snapshots.receive(made.meta, made.open());
    assert.deepEqual(await readdir(join(root, "snap")), [NAME]);
    await follower.install(path);
    assert.equal(stateOf(follower), "sent");
    assert.equal(readLogId(follower), undefined);
    assert.deepEqual(readSnapshotMeta(follower), made.meta);
    assert.equal([...follower.range("lease", Buffer.alloc(0), undefined, 0)].length, 3000);
    assert.deepEqual(await readdir(join(root, "snap")), []);
    await made.remove();
    assert.deepEqual(await readdir(join(root, "leader-snap")), []);
    await Promise.all([leader.close(), follower.close()]);
  } finally {
    await rm(root, { recursive: true });
  }
});

test("MemFile serializes to the same bytes, whatever the order of its writes", async () => {
  const contents = await Promise.all(
    [
      ["a", "b"],
      ["b", "a"],
    ].map(async (keys) => {
      const disk = new MemoryDisk();
      await disk.makeFolder("/x");
      const backend = new MemBackend({ file: new MemFile(), disk });
      for (const key of keys) backend.put("key", Buffer.from(key), Buffer.from(key));
      await backend.commit();
      await backend.copy("/x/copy");
      return disk.bytes("/x/copy");
    }),
  );
  assert.deepEqual(contents[0], contents[1]);
});
