import assert from "node:assert/strict";
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, suite, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { pino } from "pino";
import type { Disk } from "../../../../../base/fs/disk.ts";
import { nodeDisk } from "../../../../../base/fs/node-disk.ts";
import { audit } from "../../../../../logagent/cli/audit/audit.ts";
import { readAccounts } from "../../../../../logagent/cli/audit/read-accounts.ts";
import { listInodes } from "../../../../../logagent/files/directory-cache.ts";
import { commit } from "../../../../../logagent/inputs/file/registry/commit.ts";
import {
  CHECKPOINT_RETENTION_MS,
  PRUNE_INTERVAL_MS,
  startPruning,
} from "../../../../../logagent/inputs/file/registry/pruner.ts";
import { type Checkpoint, NO_BYTES } from "../../../../../logagent/state/checkpoints/checkpoint.ts";
import { decodeCheckpoints } from "../../../../../logagent/state/checkpoints/checkpoint-codec.ts";
import { CheckpointStore } from "../../../../../logagent/state/checkpoints/checkpoint-store.ts";
import { decodeLosses, encodeLoss } from "../../../../../logagent/state/losses/loss-codec.ts";
import {
  LOSSES_NEWEST_MAX,
  LOSSES_PENDING_MAX,
  LossJournal,
} from "../../../../../logagent/state/losses/loss-journal.ts";
import { ManualClock } from "../../../../support/fakes/manual-clock.ts";
import { CrashingDisk } from "../../../../support/faults/crashing-disk.ts";
import { seededRandom } from "../../../../support/simulation/seeded-random.ts";

let folder: string;
let logged: { level: number; msg: string }[];
const clock = new ManualClock();

const current = () => join(folder, "losses.jsonl");
const previous = () => join(folder, "losses.previous.jsonl");
const logger = () => pino({ base: null }, { write: (line) => void logged.push(JSON.parse(line)) });

function open(disk: Disk = nodeDisk): Promise<CheckpointStore> {
  return CheckpointStore.open({
    folder,
    disk,
    clock,
    random: seededRandom(1),
    logger: logger(),
  });
}

function createCheckpoint(store: CheckpointStore, seen: number): Checkpoint {
  return store.create({
    dev: 1n,
    ino: 7n,
    birthtimeNs: 1_800_000_000_123_456_789n,
    path: "/var/log/a.log",
    entry: "/var/log/*.log",
    topic: "t",
    fingerprint: { length: 4096, hash: "0123456789abcdef" },
    offset: 0,
    tail: NO_BYTES,
    seen,
    seenAtMs: clock.wallMs(),
  });
}

const auditedHere = async () =>
  audit(await readAccounts(folder), { locations: new Map(), hasAgent: true }).problems;
const losses = (path = current()) => decodeLosses(readFileSync(path), path).losses;

suite("the loss journal on disk", () => {
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), "logagent-losses-"));
    logged = [];
  });
  afterEach(() => rmSync(folder, { recursive: true, force: true }));

  suite("LossJournal", () => {
    test("open() warns that the last record is missing, and the audit balances again after the next one", async () => {
      const store = await open();
      const checkpoint = createCheckpoint(store, 100);
      store.recordLoss(checkpoint, { from: 40, to: 100, reason: "rewritten in place" });
      await store.close();
      rmSync(current());
      assert.match(
        (await auditedHere()).join(),
        /the checkpoints refer to loss record 1, which is missing from the loss journal/,
      );
      const again = await open();
      assert.deepEqual(
        logged.map(({ level, msg }) => [level, msg]),
        [[40, "the last loss record is missing from the loss journal; using the totals in the checkpoints"]],
      );
      const [found] = again.all();
      assert.ok(found !== undefined);
      commit(again, { checkpoint: found }, { kind: "observed", size: 60 });
      again.recordLoss(found, { from: 40, to: 60, reason: "rewritten in place" });
      await again.close();
      assert.deepEqual(await auditedHere(), []);
      logged = [];
      await (await open()).close();
      assert.deepEqual(logged, []);
    });

    test("open() names the file that it cannot read", async () => {
      mkdirSync(current());
      await assert.rejects(open(), {
        code: "EUNREADABLE",
        message: `Cannot read loss records ${current()}: it is a directory, expected a file`,
      });
      await assert.rejects(readAccounts(folder), { code: "ENOACCOUNTS" });
      rmSync(current(), { recursive: true });
      const newest = join(folder, "checkpoints");
      mkdirSync(newest);
      const expected = {
        code: "EUNREADABLE",
        message: `Cannot read checkpoints ${newest}: it is a directory, expected a file`,
      };
      await assert.rejects(open(), expected);
      await assert.rejects(readAccounts(folder), expected);
    });

    test("a loss is on disk before the checkpoint that skips it, wherever the process crashes [slow]", async () => {
      let died = 0;
      for (let operations = 0; operations < 30; operations += 1) {
        rmSync(folder, { recursive: true });
        const disk = new CrashingDisk();
        const store = await open(disk);
        const checkpoint = createCheckpoint(store, 100);
        await store.persisted();
        store.recordLoss(checkpoint, { from: 40, to: 100, reason: "rewritten in place" });
        disk.dieAfter(operations);
        const written = store.persisted().then(() => true);
        const settled = async () => {
          do await nextTurn();
          while (disk.pending > 0);
          return false;
        };
        if (!(await Promise.race([written, settled()]))) died += 1;
        const again = await open();
        const { account, seen } = [...again.all()][0] as Checkpoint;
        assert.equal(account.seen, account.acked + account.lost + seen);
        if (account.lost === 0) continue;
        assert.deepEqual([account.lost, seen], [60, 40]);
        assert.deepEqual([losses()[0]?.from, losses()[0]?.to, losses()[0]?.number], [40, 100, 1]);
        disk.dieAfter(0);
      }
      assert.ok(died > 3, `${died}`);
    });

    test("a later run continues from the last loss that its checkpoint refers to", async () => {
      const store = await open();
      const created = createCheckpoint(store, 100);
      store.recordLoss(created, { from: 90, to: 100, reason: "shortened before it was read" });
      await store.close();
      const checkpoint = readFileSync(join(folder, "checkpoints"));
      const second = await open();
      const same = [...second.all()][0] as Checkpoint;
      second.recordLoss(same, { from: 80, to: 90, reason: "shortened before it was read" });
      await second.close();
      // Simulate a crash before the second run wrote its checkpoints.
      writeFileSync(join(folder, "checkpoints"), checkpoint);
      const third = await open();
      third.recordLoss([...third.all()][0] as Checkpoint, {
        from: 70,
        to: 90,
        reason: "rewritten in place",
      });
      await third.close();
      assert.deepEqual(
        losses().map(({ number, after, totals }) => [number, after, totals.bytes]),
        [
          [1, 0, 10],
          [2, 1, 20],
          [3, 1, 30],
        ],
      );
      const path = join(folder, "checkpoints");
      assert.equal(decodeCheckpoints(readFileSync(path), path).losses, 3);
      assert.equal((await open()).newestLosses[0]?.from, 70);
      assert.equal((await open()).recentBytesLost, 30);
    });

    test("recentBytesLost covers the last 24 hours, across restarts", async () => {
      const store = await open();
      const checkpoint = createCheckpoint(store, 100);
      for (let to = 100; to > 20; to -= 10)
        store.recordLoss(checkpoint, { from: to - 10, to, reason: "rewritten in place" });
      await store.close();
      await clock.advance(23 * 3_600_000);
      await using again = await open();
      again.recordLoss([...again.all()][0] as Checkpoint, { from: 15, to: 20, reason: "rewritten in place" });
      assert.equal(again.recentBytesLost, 85);
      await clock.advance(2 * 3_600_000);
      assert.equal(again.recentBytesLost, 5);
    });

    test("a full journal is rotated, and numbers and totals continue", async () => {
      const store = await open();
      const checkpoint = createCheckpoint(store, 10_000);
      await store.persisted();
      const content = { files: [], entries: new Map(), losses: 0, isClosed: true };
      const removed = { ...checkpoint.account, seen: 0, files: 0 };
      const options = { folder, disk: nodeDisk, logger: logger(), bytesMax: 1_500 };
      const journal = await LossJournal.open(options, { ...content, removed });
      for (let seen = 9_999; seen > 9_980; seen -= 1) {
        journal.append(checkpoint, { from: seen, to: seen + 1, reason: "shortened before it was read" }, 0);
        await journal.flush();
      }
      assert.ok(readFileSync(current()).length <= 1_500);
      assert.ok(readFileSync(previous()).length <= 1_500);
      const all = [...losses(previous()), ...losses()];
      assert.deepEqual(
        all.map(({ totals }) => totals.bytes),
        all.map(({ number }) => number),
      );
      assert.equal(all.at(-1)?.number, 19);
      for (let n = 0; n < LOSSES_NEWEST_MAX; n += 1)
        journal.append(checkpoint, { from: 0, to: "unknown", reason: "rewritten in place" }, 0);
      assert.equal(journal.newest.length, LOSSES_NEWEST_MAX);
    });

    test("a record appended during a flush is written by the next one", async () => {
      const checkpoint = createCheckpoint(await open(), 10_000);
      const removed = { ...checkpoint.account, seen: 0, files: 0 };
      const nothing = { files: [], entries: new Map(), losses: 0, isClosed: true, removed };
      const journal = await LossJournal.open({ folder, disk: nodeDisk, logger: logger() }, nothing);
      const append = () =>
        journal.append(checkpoint, { from: 0, to: "unknown", reason: "gone while nobody held it" }, 0);
      append();
      const flushed = journal.flush();
      append();
      await flushed;
      await journal.flush();
      assert.deepEqual(
        losses().map(({ number }) => number),
        [1, 2],
      );
    });

    test("records that cannot be written are buffered up to a limit, and aggregated beyond it", async () => {
      let isFull = true;
      const disk: Disk = {
        ...nodeDisk,
        open: (path, options) =>
          isFull && options.create
            ? Promise.reject(new Error("no space left"))
            : nodeDisk.open(path, options),
      };
      const checkpoint = createCheckpoint(await open(), 10_000);
      const removed = { ...checkpoint.account, seen: 0, files: 0 };
      const nothing = { files: [], entries: new Map(), losses: 0, isClosed: true, removed };
      const journal = await LossJournal.open({ folder, disk, logger: logger() }, nothing);
      for (let i = 1; i <= LOSSES_PENDING_MAX + 5; i += 1) {
        journal.append(checkpoint, { from: 10_000 - i, to: 10_001 - i, reason: "rewritten in place" }, 0);
      }
      await assert.rejects(journal.flush(), /no space left/);
      isFull = false;
      await journal.flush();
      const all = losses();
      assert.equal(all.length, LOSSES_PENDING_MAX);
      assert.deepEqual(all.at(-1)?.others, { bytes: 5, unknown: 0, records: 5 });
      assert.deepEqual(all.at(-1)?.totals, { bytes: LOSSES_PENDING_MAX + 5, unknown: 0 });
    });

    test("truncates a torn last line, reports a damaged line, and rejects a newer version", async () => {
      const store = await open();
      const checkpoint = createCheckpoint(store, 100);
      store.recordLoss(checkpoint, { from: 90, to: 100, reason: "rewritten in place" });
      await store.close();
      const [first] = losses();
      assert.ok(first !== undefined);
      writeFileSync(current(), Buffer.concat([Buffer.from("nonsense\n"), readFileSync(current())]));
      appendFileSync(current(), '{"version":1,"num');
      const second = await open();
      assert.ok(logged.some(({ msg }) => msg === "loss records are damaged"));
      second.recordLoss([...second.all()][0] as Checkpoint, {
        from: 90,
        to: "unknown",
        reason: "rewritten in place",
      });
      await second.close();
      assert.deepEqual(
        losses().map(({ number }) => number),
        [1, 2],
      );
      assert.equal(decodeLosses(readFileSync(current()), current()).damaged.length, 1);
      assert.deepEqual(decodeLosses(encodeLoss(first), "x").losses, [first]);
      appendFileSync(current(), '{"version":2}\n');
      await assert.rejects(open(), {
        code: "ELOSSES_VERSION",
        message: `Cannot read losses ${current()}: format version 2, expected 1 or less`,
      });
      assert.ok(!existsSync(previous()));
    });

    test("blocks written out of order before a power loss are not damage, even if complete lines follow", async () => {
      const store = await open();
      const checkpoint = createCheckpoint(store, 100);
      store.recordLoss(checkpoint, { from: 90, to: 100, reason: "rewritten in place" });
      await store.close();
      const whole = readFileSync(current());
      const [first] = losses();
      assert.ok(first !== undefined);
      // A later write had two lines. The first never reached the disk, and no checkpoint refers to either.
      const later = encodeLoss({ ...first, number: 3, after: 1 });
      appendFileSync(current(), Buffer.concat([Buffer.from("\0".repeat(200)), Buffer.from("\n"), later]));
      const { damaged, losses: read } = await readAccounts(folder);
      assert.deepEqual(damaged, []);
      assert.deepEqual([...read.keys()], [1, 3]);
      const second = await open();
      await second.close();
      assert.deepEqual(readFileSync(current()), whole);
      assert.ok(!logged.some(({ msg }) => msg === "loss records are damaged"));
    });

    test("pruning a file with unshipped bytes writes a loss record", async () => {
      const store = await open();
      startPruning({
        checkpoints: store,
        folders: { list: listInodes },
        clock,
        logger: pino({ level: "silent" }),
      });
      createCheckpoint(store, 100);
      await store.persisted();
      clock.advance(CHECKPOINT_RETENTION_MS + PRUNE_INTERVAL_MS);
      store.touch();
      await store.persisted();
      assert.deepEqual([...store.all()], []);
      await store.close();
      assert.deepEqual(
        losses().map(({ from, to, reason }) => [from, to, reason]),
        [
          [0, 100, "gone while nobody held it"],
          [100, "unknown", "gone while nobody held it"],
        ],
      );
      const path = join(folder, "checkpoints");
      const { removed } = decodeCheckpoints(readFileSync(path), path);
      assert.deepEqual([removed.files, removed.seen, removed.lost, removed.lossesUnknown], [1, 100, 100, 1]);
    });

    test("reads version 1 checkpoints as if each file had been read from its start", async () => {
      const { crc32 } = await import("node:zlib");
      const checkpoint = {
        id: "a",
        path: "/a",
        dev: "1",
        ino: "2",
        birthtimeNs: "3",
        offset: 7,
        seen: 9,
      };
      const body = `{"/a":5}\n${JSON.stringify(checkpoint)}\n`;
      const header = { format: "logagent checkpoints", version: 1, crc32: crc32(body), isClosed: true };
      const content = decodeCheckpoints(Buffer.from(`${JSON.stringify(header)}\n${body}`), "x");
      const { seen, acked, lost } = content.files[0]?.account ?? {};
      assert.deepEqual([seen, acked, lost, content.losses, content.entries.get("/a")], [9, 7, 0, 0, 5]);
    });
  });
});
