import assert from "node:assert/strict";
import {
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import type { Disk } from "../../../../base/fs/disk.ts";
import { nodeDisk } from "../../../../base/fs/node-disk.ts";
import { systemRandom } from "../../../../base/random.ts";
import { setUpWalDir } from "../../../../store/wal/wal-dir.ts";
import { temporaryFolder } from "../../../support/process.ts";

const logsIn = (folder: string) => readdirSync(folder).filter((name) => !name.includes(".owner"));

function fixture() {
  const root = realpathSync(temporaryFolder("wal-dir"));
  const path = join(root, "member", "wal");
  mkdirSync(path, { recursive: true });
  writeFileSync(join(path, "segment"), "first");
  const setUp = (walDir: string | undefined, disk: Disk = nodeDisk) =>
    setUpWalDir(path, { walDir: walDir && join(root, walDir), disk, random: systemRandom });
  return { root, path, setUp, segment: join(path, "segment") };
}

test("setUpWalDir() moves a log between disks, deletes none outside the data folder, and leaves it in place without the flag", async () => {
  const { root, path, setUp, segment } = fixture();
  await setUp("a");
  const first = realpathSync(path);
  assert.equal(dirname(first), join(root, "a"));
  for (const walDir of ["a", undefined]) await setUp(walDir);
  assert.equal(realpathSync(path), first);
  await setUp("b");
  assert.deepEqual(
    [readdirSync(first), readdirSync(join(root, "member")), readFileSync(segment, "utf8")],
    [["segment"], ["wal"], "first"],
  );
});

test("setUpWalDir() removes no folder that an operator has linked the log to", async () => {
  const { root, path, setUp, segment } = fixture();
  const own = join(root, "logstore-db");
  renameSync(path, own);
  symlinkSync(own, path);
  mkdirSync(join(own, "backups"));
  await setUp("a");
  assert.deepEqual(
    [readdirSync(own).sort(), readFileSync(segment, "utf8")],
    [["backups", "segment"], "first"],
  );
});

test("setUpWalDir() gives a new member a new folder, whatever is in --wal-dir", async () => {
  const { root, path, setUp } = fixture();
  await setUp("a");
  rmSync(path);
  await setUp("a");
  assert.deepEqual([readdirSync(path), logsIn(join(root, "a")).length], [[], 2]);
});

test("setUpWalDir() fails if the log's disk is missing", async () => {
  const { root, setUp } = fixture();
  await setUp("a");
  rmSync(join(root, "a"), { recursive: true });
  for (const walDir of ["a", "b", undefined])
    await assert.rejects(setUp(walDir), /which does not exist. Mount that disk/);
});

test("setUpWalDir() refuses to move a log into itself", async () => {
  const { setUp, segment } = fixture();
  await assert.rejects(setUp("member/wal/below"), /it is inside the current WAL directory/);
  assert.equal(readFileSync(segment, "utf8"), "first");
});

test("setUpWalDir() keeps the log if interrupted at any step, even if the member then runs without the flag", async () => {
  let hasFinished = false;
  for (let steps = 0; !hasFinished; steps += 1) {
    const { root, setUp, segment } = fixture();
    let left = steps;
    const step = () => (left-- === 0 ? Promise.reject(new Error("stopped")) : Promise.resolve());
    const dying: Disk = {
      ...nodeDisk,
      rename: (from, to) => step().then(() => nodeDisk.rename(from, to)),
      syncFolder: (folder) => step().then(() => nodeDisk.syncFolder(folder)),
    };
    await setUp("a", dying).catch((error: Error) => assert.equal(error.message, "stopped"));
    hasFinished = left >= 0;
    await setUp(undefined);
    writeFileSync(segment, ", second", { flag: "a" });
    await setUp("a");
    assert.deepEqual(
      [readFileSync(segment, "utf8"), readdirSync(join(root, "member")), logsIn(join(root, "a")).length],
      ["first, second", ["wal"], 1],
      `stopped at step ${steps}`,
    );
  }
});

test("setUpWalDir() prevents a copied data folder from using or moving the original's log", async () => {
  const { root, path, setUp } = fixture();
  await setUp("a");
  cpSync(dirname(path), join(root, "copy"), { recursive: true, verbatimSymlinks: true });
  const setUpCopy = (walDir?: string) =>
    setUpWalDir(join(root, "copy", "wal"), {
      walDir: walDir && join(root, walDir),
      disk: nodeDisk,
      random: systemRandom,
    });
  for (const walDir of ["a", "b", undefined])
    await assert.rejects(setUpCopy(walDir), /belongs to another data directory/);
  await setUp("a");

  rmSync(`${realpathSync(path)}.owner`);
  await setUpCopy("a");
  await assert.rejects(setUp("a"), /belongs to another data directory/);
});

test("setUpWalDir() finds the log when both folders have new paths", async () => {
  const { root, setUp } = fixture();
  await setUp("a");
  renameSync(join(root, "a"), join(root, "b"));
  renameSync(join(root, "member"), join(root, "moved"));
  await setUpWalDir(join(root, "moved", "wal"), {
    walDir: join(root, "b"),
    disk: nodeDisk,
    random: systemRandom,
  });
  assert.equal(readFileSync(join(root, "moved", "wal", "segment"), "utf8"), "first");
});
