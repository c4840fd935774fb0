import assert from "node:assert/strict";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, suite, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { pino } from "pino";
import type { Disk } from "../../../../../base/fs/disk.ts";
import { nodeDisk } from "../../../../../base/fs/node-disk.ts";
import { readAccounts } from "../../../../../logagent/cli/audit/read-accounts.ts";
import { listInodes } from "../../../../../logagent/files/directory-cache.ts";
import {
  CHECKPOINT_RETENTION_MS,
  PRUNE_INTERVAL_MS,
  startPruning,
} from "../../../../../logagent/inputs/file/registry/pruner.ts";
import {
  type Checkpoint,
  type NewCheckpoint,
  NO_BYTES,
  stableKeyOf,
} from "../../../../../logagent/state/checkpoints/checkpoint.ts";
import { CheckpointStore } from "../../../../../logagent/state/checkpoints/checkpoint-store.ts";
import {
  ACKS_TAKE_MS,
  CHECKPOINT_INTERVAL_MS,
} from "../../../../../logagent/state/checkpoints/checkpoint-writer.ts";
import { ManualClock } from "../../../../support/fakes/manual-clock.ts";
import { CrashingDisk } from "../../../../support/faults/crashing-disk.ts";
import { seededRandom } from "../../../../support/simulation/seeded-random.ts";

let folder: string;
let clock: ManualClock;
let logged: { level: number; msg: string }[];

const current = () => join(folder, "checkpoints");
const previous = () => join(folder, "checkpoints.previous");

function open(options: { readonly seed?: number; readonly disk?: Disk } = {}): Promise<CheckpointStore> {
  return CheckpointStore.open({
    folder,
    disk: options.disk ?? nodeDisk,
    clock,
    random: seededRandom(options.seed ?? 1),
    logger: pino({ base: null }, { write: (line) => void logged.push(JSON.parse(line)) }),
  });
}

function fields(path: string, ino = 7n): NewCheckpoint {
  return {
    dev: 2n ** 63n,
    ino,
    birthtimeNs: 1_800_000_000_123_456_789n,
    path,
    entry: "/var/log/*.log",
    topic: "t",
    fingerprint: { length: 3, hash: "0123456789abcdef" },
    offset: 0,
    tail: NO_BYTES,
    seen: 3,
    seenAtMs: clock.wallMs(),
  };
}

/** Waits until no disk operation is pending. */
async function quiet(disk: CrashingDisk): Promise<void> {
  do await nextTurn();
  while (disk.pending > 0);
}

suite("checkpoints on disk", () => {
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), "logagent-checkpoints-"));
    clock = new ManualClock();
    logged = [];
  });
  afterEach(() => rmSync(folder, { recursive: true, force: true }));

  suite("CheckpointStore", () => {
    test("persisted() resolves when the ids are on disk, with one write for all that were created together", async () => {
      const store = await open();
      const checkpoints = Array.from({ length: 100 }, (_, i) =>
        store.create(fields(`/var/log/${i}`, BigInt(i))),
      );
      assert.equal(new Set(checkpoints.map((checkpoint) => checkpoint.id)).size, 100);
      for (const { id } of checkpoints) assert.match(id, /^[0-9a-z]{14}$/);
      assert.ok(!checkpoints.some((checkpoint) => store.isDurable(checkpoint)));
      await store.persisted();
      assert.ok(checkpoints.every((checkpoint) => store.isDurable(checkpoint)));
      assert.ok(!existsSync(previous()), "one write");
      const again = await open();
      assert.deepEqual(
        [...again.all()],
        checkpoints.map((checkpoint) => ({ ...checkpoint, isUnsure: true })),
      );
      assert.deepEqual(again.find(checkpoints[5] as Checkpoint), [{ ...checkpoints[5], isUnsure: true }]);
    });

    test("ofPath() follows checkpoints that are created, changed and removed", async () => {
      const store = await open();
      const first = store.create(fields("/var/log/a", 1n));
      assert.deepEqual([...store.ofPath("/var/log/a")], [first]);
      const second = store.create(fields("/var/log/a", 2n));
      assert.deepEqual([...store.ofPath("/var/log/a")], [first, second]);
      store.update(second, { path: "/var/log/b" });
      store.remove(first);
      assert.deepEqual([...store.ofPath("/var/log/a")], []);
      assert.deepEqual([...store.ofPath("/var/log/b")], [second]);
      await store.persisted();
    });

    test("touch() writes at most once per interval", async () => {
      const disk = new CrashingDisk();
      const store = await open({ disk });
      // The start of an interval.
      clock.advance(CHECKPOINT_INTERVAL_MS - (clock.monotonicMs() % CHECKPOINT_INTERVAL_MS) + ACKS_TAKE_MS);
      const checkpoint = store.create(fields("/var/log/a"));
      if (!store.isDurable(checkpoint)) await store.persisted();
      const inode = statSync(current()).ino;
      for (let offset = 1; offset < 50; offset++) {
        Object.assign(checkpoint, { offset });
        store.touch();
        clock.advance(CHECKPOINT_INTERVAL_MS / 50);
        await quiet(disk);
      }
      assert.equal(statSync(current()).ino, inode, "not written yet");
      clock.advance(CHECKPOINT_INTERVAL_MS);
      await quiet(disk);
      assert.equal([...(await open()).all()][0]?.offset, 49);
    });

    test("writes every change to a finished checkpoint, also one that needs no write of its own", async () => {
      const store = await open();
      const checkpoint = store.create({ ...fields("/var/log/a"), offset: 0, seen: 0 });
      store.update(checkpoint, { writes: "ended" });
      await store.persisted();
      store.update(checkpoint, { seenAtMs: 7 });
      store.markApplied("/var/log/*");
      await store.persisted();
      assert.equal([...(await open()).all()][0]?.seenAtMs, 7);
      store.renewIds();
      await store.persisted();
      assert.equal([...(await open()).all()][0]?.id, checkpoint.id);
    });

    test("a write encodes only the checkpoints that have changed, in a store of any size", async (context) => {
      const store = await open();
      const all = Array.from({ length: 600 }, (_, index) =>
        store.create({ ...fields(`/var/log/${index}`, BigInt(index)), offset: 0, seen: 0 }),
      );
      await store.persisted();
      const stringify = context.mock.method(JSON, "stringify");
      const last = all.at(-1) ?? assert.fail();
      store.update(last, { topic: "other" });
      await store.persisted();
      const encoded = stringify.mock.calls.flatMap(({ arguments: [value] }) => value?.id ?? []);
      assert.deepEqual(encoded, [last.id]);
      const topics = [...(await open()).all()].map(({ topic }) => topic);
      assert.deepEqual(topics, [...Array.from({ length: 599 }, () => "t"), "other"]);
    });

    test("writes the changes that exactly-once delivery and shipments make without telling the store", async () => {
      const store = await open();
      const shipped = store.create({ ...fields("/var/log/a"), offset: 0, seen: 0 });
      const behind = store.create({ ...fields("/var/log/b", 8n), offset: 0, seen: 3 });
      const writtenAfter = async (change: () => void) => {
        await store.persisted();
        change();
        store.markApplied("/var/log/*");
        await store.persisted();
        return [...(await open()).all()];
      };
      const [stamped] = await writtenAfter(() => Object.assign(shipped, { mirrored: { writer: 1 } }));
      assert.deepEqual(stamped?.mirrored, { writer: 1 });
      const committed = { identity: "host", serial: 1 };
      assert.deepEqual(
        (await writtenAfter(() => Object.assign(shipped, { committed })))[0]?.committed,
        committed,
      );
      const [, read] = await writtenAfter(() => Object.assign(behind.account, { read: 3 }));
      assert.equal(read?.account.read, 3);
    });

    test("renewIds() remembers the IDs that have shipped something, however many others follow", async () => {
      const store = await open();
      const checkpoint = store.create({ ...fields("/var/log/a"), offset: 0, seen: 0 });
      const { id } = checkpoint;
      Object.assign(checkpoint, { offset: 100, seen: 100, account: { ...checkpoint.account, acked: 100 } });
      for (let n = 0; n < 100; n++) store.renewIds();
      assert.notEqual(checkpoint.id, id);
      assert.deepEqual(checkpoint.formerIds, [{ id, stream: id, from: 0, to: 100 }]);
      assert.equal(store.everNamed(id), checkpoint);
    });

    test("close() writes pending changes", async () => {
      const store = await open();
      store.create(fields("/var/log/a"));
      store.markApplied("/var/log/*.log");
      await store.close();
      await store.close();
      const again = await open();
      assert.equal([...again.all()].length, 1);
      assert.ok(again.wasApplied("/var/log/*.log"));
      assert.ok(!again.wasApplied("/var/log/other"));
    });

    test("counts the retention from the last run, even a short one, and not from the end of a stop", async () => {
      const store = await open();
      const { prunedAtMs } = store;
      store.markApplied("/var/log/*.log");
      await store.close();
      clock.advance(3 * CHECKPOINT_RETENTION_MS);
      const shortRun = await open();
      assert.equal(shortRun.prunedAtMs, prunedAtMs);
      shortRun.markApplied("/var/log/other");
      await shortRun.close();
      clock.advance(CHECKPOINT_RETENTION_MS);
      assert.equal((await open()).prunedAtMs, prunedAtMs + 3 * CHECKPOINT_RETENTION_MS);
    });

    test("keeps the hidden paths of an entry across a restart, until it has none", async () => {
      const entry = "/var/log/*/*.log";
      const hidden = new Map([
        [
          "/var/log/private",
          {
            selections: [{ sinceMs: 7, path: entry, excludePaths: [] }],
            folder: { key: "12:34", mount: "/" },
          },
        ],
      ]);
      for (const paths of [hidden, new Map()]) {
        const store = await open();
        store.markApplied(entry);
        store.setHiddenPaths(entry, paths);
        await store.close();
        assert.deepEqual((await open()).hiddenPaths.get(entry) ?? new Map(), paths);
      }
      assert.doesNotMatch(readFileSync(current(), "utf8"), /hiddenPaths/);
    });

    test("open() uses the previous checkpoints when the newest are damaged", async () => {
      const store = await open();
      const checkpoint = store.create(fields("/var/log/a"));
      if (!store.isDurable(checkpoint)) await store.persisted();
      Object.assign(checkpoint, { offset: 5 });
      store.touch();
      await store.close();
      const whole = readFileSync(current());
      const damages: (() => void)[] = [
        () => truncateSync(current(), whole.byteLength - 3),
        () =>
          writeFileSync(
            current(),
            Buffer.concat([whole.subarray(0, 60), Buffer.from("X"), whole.subarray(61)]),
          ),
        () => writeFileSync(current(), ""),
        () => writeFileSync(current(), Buffer.alloc(whole.byteLength)),
      ];
      for (const damage of damages) {
        writeFileSync(current(), whole);
        damage();
        logged = [];
        const again = await open();
        assert.equal([...again.all()][0]?.offset, 0);
        assert.ok(!again.lostEverything);
        assert.deepEqual(
          logged.map(({ level, msg }) => [level, msg]),
          [
            [50, "checkpoints are damaged"],
            [40, "falling back to the previous checkpoints; some lines will be resent"],
          ],
        );
      }
    });

    test("open() uses the previous checkpoints after a crash between the renames", async () => {
      const store = await open();
      store.create(fields("/var/log/a"));
      await store.close();
      renameSync(current(), previous());
      assert.equal([...(await open()).all()].length, 1);
      assert.deepEqual(logged, []);
    });

    test("open() without usable checkpoints treats every entry as applied, so nothing is skipped", async () => {
      writeFileSync(current(), "rubbish");
      const store = await open();
      assert.ok(store.lostEverything);
      assert.ok(store.wasApplied("/var/log/*.log"));
      assert.equal(logged.at(-1)?.msg, "no checkpoints can be used; every file is read again");
      rmSync(current());
      assert.ok(!(await open()).wasApplied("/var/log/*.log"));
    });

    test("open() rejects a newer format version, naming both versions", async () => {
      writeFileSync(current(), '{"format":"logagent checkpoints","version":3,"crc32":0}\n');
      await assert.rejects(open(), {
        code: "ECHECKPOINT_VERSION",
        message: `Cannot read checkpoints ${current()}: format version 3, expected 2 or less`,
      });
    });

    test("a crash at any point of a write leaves old or new checkpoints", async () => {
      for (let operations = 0; operations < 10; operations++) {
        rmSync(folder, { recursive: true });
        const first = await open();
        const checkpoint = first.create(fields("/var/log/a"));
        await first.close();
        const disk = new CrashingDisk();
        const second = await open({ disk });
        const [same] = second.find(checkpoint);
        assert.ok(same);
        Object.assign(same, { offset: 9 });
        second.touch();
        disk.dieAfter(operations);
        void second.persisted();
        await quiet(disk);
        const offset = [...(await open()).all()][0]?.offset;
        assert.ok(offset === 0 || offset === 9, `${offset} after ${operations} operations`);
      }
    });

    test("a failed write is reported, blocks nothing, and is retried", async () => {
      let isFull = true;
      const disk = new CrashingDisk();
      const full: Disk = {
        open: (path, options) =>
          isFull && options.create
            ? Promise.reject(new Error("ENOSPC: no space left"))
            : disk.open(path, options),
        list: (path) => disk.list(path),
        makeFolder: (path) => disk.makeFolder(path),
        rename: (from, to) => disk.rename(from, to),
        remove: (path) => disk.remove(path),
        syncFolder: (path) => disk.syncFolder(path),
      };
      const store = await open({ disk: full });
      const checkpoint = store.create(fields("/var/log/a"));
      if (!store.isDurable(checkpoint)) await store.persisted();
      assert.notEqual(store.failure, undefined);
      assert.equal(store.failure, `Cannot write checkpoints ${current()}: ENOSPC: no space left`);
      assert.deepEqual(
        logged.map(({ level }) => level),
        [50],
      );
      isFull = false;
      clock.advance(CHECKPOINT_INTERVAL_MS);
      await quiet(disk);
      assert.equal(store.failure, undefined);
      assert.equal(store.failure, undefined);
      assert.equal([...(await open()).all()].length, 1);
    });

    test("recreates a folder that is removed while the agent runs", async () => {
      const disk = new CrashingDisk();
      const store = await open({ disk });
      rmSync(folder, { recursive: true });
      store.create(fields("/var/log/a"));
      await store.persisted();
      assert.notEqual(store.failure, undefined);
      clock.advance(CHECKPOINT_INTERVAL_MS);
      await quiet(disk);
      assert.equal(store.failure, undefined);
      assert.equal([...(await open()).all()].length, 1);
      await store.close();
    });

    test("after a kill and then a clean shutdown, only the files that were never reopened stay unsure", async () => {
      const killed = await open();
      await Promise.all(
        ["gone", "held"].map((name, ino) => {
          killed.create(fields(`/var/log/${name}`, BigInt(ino)));
          return killed.persisted();
        }),
      );
      const unsure = (store: CheckpointStore) =>
        [...store.all()].filter(({ isUnsure }) => isUnsure).map(({ path }) => path);
      const second = await open({ seed: 2 });
      assert.deepEqual(unsure(second), ["/var/log/gone", "/var/log/held"]);
      // The file input clears this flag when it opens a file.
      for (const checkpoint of second.all())
        Object.assign(checkpoint, { isUnsure: checkpoint.path === "/var/log/gone" });
      second.create(fields("/var/log/new", 9n));
      await second.close();
      for (let run = 0; run < 2; run += 1) {
        const { checkpoints } = await readAccounts(folder);
        assert.equal(checkpoints.isClosed, true);
        const next = await open();
        assert.deepEqual(unsure(next), ["/var/log/gone"]);
        await next.close();
      }
    });

    test("writes a new checkpoint immediately, because its file may be rotated while the agent is offline", async () => {
      const disk = new CrashingDisk();
      const store = await open({ disk });
      store.create(fields("/var/log/a"));
      await quiet(disk);
      // No time has passed, and nothing has called persisted().
      assert.deepEqual(
        [...(await open()).all()].map(({ path }) => path),
        ["/var/log/a"],
      );
      await store.close();
    });

    test("after a long downtime, keeps checkpoints until the entries have had time to find their files", async () => {
      let store = await open();
      const { id } = store.create(fields(join(folder, "moved.log")));
      await store.close();
      clock.advance(2 * CHECKPOINT_RETENTION_MS);
      store = await open();
      startPruning({
        checkpoints: store,
        folders: { list: listInodes },
        clock,
        logger: pino({ level: "silent" }),
      });
      store.touch();
      await store.persisted();
      assert.deepEqual(
        [...store.all()].map((checkpoint) => checkpoint.id),
        [id],
      );
      clock.advance(PRUNE_INTERVAL_MS);
      store.touch();
      await store.persisted();
      assert.deepEqual([...store.all()], []);
      await store.close();
    });

    for (const where of ["a subfolder", "an archive"]) {
      test(`reports no loss for unshipped bytes in ${where}, until that file is deleted`, async () => {
        const store = await open();
        startPruning({
          checkpoints: store,
          folders: { list: listInodes },
          clock,
          logger: pino({ level: "silent" }),
        });
        const prune = async () => {
          clock.advance(2 * CHECKPOINT_RETENTION_MS);
          store.touch();
          await store.persisted();
          return { kept: [...store.all()].length, lost: store.lossesWithoutTask.bytesLost };
        };
        const log = join(folder, "app.log");
        const rotated = join(folder, where === "a subfolder" ? "old/app.log.1" : "app.log.1.gz");
        mkdirSync(join(folder, "old"));
        writeFileSync(log, "line\n");
        const { dev, ino, birthtimeNs } = statSync(log, { bigint: true });
        const unshipped = { ...fields(log), dev, ino, birthtimeNs, offset: 0, seen: 5 };
        if (where === "a subfolder") {
          renameSync(log, rotated);
          store.create(unshipped);
        } else {
          writeFileSync(rotated, "compressed");
          unlinkSync(log);
          store.create({ ...unshipped, archiveKey: stableKeyOf(statSync(rotated, { bigint: true })) });
        }
        assert.deepEqual(await prune(), { kept: 1, lost: 0 });
        unlinkSync(rotated);
        assert.deepEqual(await prune(), { kept: 0, lost: 5 });
        await store.close();
      });
    }

    test("reports no loss for the unread end of a deleted file that was not owed", async () => {
      const store = await open();
      const [excused] = [3, 5].map((seen) =>
        store.create({ ...fields(join(folder, `${seen}.log`)), offset: 0, seen }),
      );
      startPruning({
        checkpoints: store,
        folders: { list: listInodes },
        isRestNotOwed: (one) => one === excused,
        clock,
        logger: pino({ level: "silent" }),
      });
      clock.advance(2 * CHECKPOINT_RETENTION_MS);
      store.touch();
      await store.persisted();
      assert.deepEqual([[...store.all()], store.lossesWithoutTask.bytesLost], [[], 5]);
      await store.close();
    });

    test("prunes a checkpoint only after its file has been gone for the retention period", async () => {
      const store = await open();
      startPruning({
        checkpoints: store,
        folders: { list: listInodes },
        clock,
        logger: pino({ level: "silent" }),
      });
      const stays = join(folder, "stays.log");
      const goes = join(folder, "goes.log");
      for (const path of [stays, goes]) {
        writeFileSync(path, "x");
        const { dev, ino, birthtimeNs } = statSync(path, { bigint: true });
        store.create({ ...fields(path), dev, ino, birthtimeNs });
      }
      await store.persisted();
      renameSync(stays, join(folder, "stays.log.1"));
      unlinkSync(goes);
      clock.advance(CHECKPOINT_RETENTION_MS / 2);
      await store.persisted();
      assert.equal([...store.all()].length, 2);
      clock.advance(CHECKPOINT_RETENTION_MS);
      store.touch();
      await store.persisted();
      assert.deepEqual(
        [...store.all()].map((checkpoint) => checkpoint.path),
        [stays],
      );
      await store.close();
    });
  });
});
