import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { cpSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { before, test } from "node:test";
import { runAtOnce } from "../../../base/async/steps.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import { nodeDisk } from "../../../base/fs/node-disk.ts";
import { openMember } from "../../../store/server/bootstrap/open-member.ts";
import { etcdctl } from "../../support/etcd/etcd.ts";
import { runBin, temporaryFolder } from "../../support/process.ts";
import { singleMemberOptions } from "../../unit/store/server/single-member.ts";
import {
  clientOf,
  fill,
  type MemberSlot,
  NEVER,
  newSlot,
  newSlots,
  type State,
  stateAt,
  succeeded,
} from "./backup-fixture.ts";

const QUICK = ["--heartbeat-interval=20", "--election-timeout=200"];
/** Delays etcd's backend commits, so that recent writes exist only in its WAL. */
const LAZY = ["--backend-batch-interval=1h"];

/** An etcd that was killed with five puts in its WAL but not in its backend. Tests work on copies. */
let killed: MemberSlot;
let expected: State;

before(async () => {
  killed = await newSlot();
  await using etcd = await killed.start("etcd", QUICK);
  await fill(killed);
  await etcd.stop();
  await killAhead(killed, async () => {
    await putFive(killed);
    expected = await stateAt(killed);
  });
  // Drop the preallocated zeros (64 MB per file), because the tests copy this folder often.
  rmSync(path.join(killed.dataFolder, "member/wal/0.tmp"), { force: true });
  const wal = walOf(killed.dataFolder);
  writeFileSync(wal, readFileSync(wal).subarray(0, 1024 * 1024));
});

/** Runs `write` on etcd, kills it and restores the old backend, so that the writes exist only in the WAL. */
async function killAhead(at: MemberSlot, write: () => Promise<unknown>): Promise<void> {
  const database = path.join(at.dataFolder, "member/snap/db");
  const before = readFileSync(database);
  await using etcd = await at.start("etcd", QUICK);
  await write();
  await etcd.kill();
  writeFileSync(database, before);
}

async function putFive(at: MemberSlot): Promise<void> {
  using client = clientOf(at);
  for (let i = 0; i < 5; i += 1) await client.put(`late/${i}`, "v", NEVER);
}

function walOf(dataFolder: string): string {
  return path.join(dataFolder, "member/wal/0000000000000000-0000000000000000.wal");
}

function copyOf(dataFolder: string): string {
  const copy = temporaryFolder("copy");
  cpSync(dataFolder, copy, { recursive: true, filter: (name) => !name.endsWith("owner.json") });
  return copy;
}

function hashesIn(folder: string): string[] {
  const files = readdirSync(folder, { recursive: true, withFileTypes: true }).filter((entry) =>
    entry.isFile(),
  );
  const hashOf = (file: string) => createHash("sha1").update(readFileSync(file)).digest("hex");
  return files.map(({ parentPath, name }) => `${name} ${hashOf(path.join(parentPath, name))}`).sort();
}

/** Opens the data folder in this process and returns its HashKV. */
async function openedHash(dataFolder: string, disk: Disk = nodeDisk): Promise<number> {
  await using member = await openMember({ ...singleMemberOptions(dataFolder), disk });
  return runAtOnce(member.replica.state.hashKv(0)).hash;
}

async function refusedUntouched(dataFolder: string, message: RegExp): Promise<void> {
  const files = hashesIn(dataFolder);
  await assert.rejects(openedHash(dataFolder), { message });
  assert.deepEqual(hashesIn(dataFolder), files);
}

test("logstore takes over etcd's data folder once, including WAL-only writes, and preserves etcd's files", async () => {
  const dataFolder = copyOf(killed.dataFolder);
  const here = [`--data-dir=${dataFolder}`];
  const files = hashesIn(path.join(dataFolder, "member"));
  await using first = await killed.start("logstore", here);
  assert.match(first.output(), /"entriesFromLog":[1-9].*converted etcd data directory/);
  assert.deepEqual(await stateAt(killed), expected);
  await putFive(killed);
  await first.kill();
  await using second = await killed.start("logstore", here);
  assert.doesNotMatch(second.output(), /converted etcd data directory/);
  assert.equal((await stateAt(killed)).revision, expected.revision + 5);
  assert.deepEqual(hashesIn(path.join(dataFolder, "member.etcd")), files);
});

test("a crash before any step of the take-over loses nothing", async () => {
  const dataFolder = copyOf(killed.dataFolder);
  const files = hashesIn(path.join(dataFolder, "member"));
  const crashes: string[] = [];
  const crashing =
    <Args extends unknown[], Result>(step: (...args: Args) => Result) =>
    (...args: Args): Result => {
      if (readdirSync(dataFolder).includes("member.part")) crashes.push(copyOf(dataFolder));
      return step(...args);
    };
  const { open, rename, remove, makeFolder } = nodeDisk;
  await openedHash(dataFolder, {
    ...nodeDisk,
    open: crashing(open),
    rename: crashing(rename),
    remove: crashing(remove),
    makeFolder: crashing(makeFolder),
  });
  assert.ok(
    crashes.some((folder) => !readdirSync(folder).includes("member")),
    "one is between the two renames",
  );
  for (const folder of crashes) {
    assert.equal(await openedHash(folder), expected.hash);
    assert.deepEqual(readdirSync(folder).sort(), ["member", "member.etcd"]);
    assert.deepEqual(hashesIn(path.join(folder, "member.etcd")), files);
  }
});

test("a folder that cannot be taken over is rejected with advice and left unchanged", async () => {
  const cases: readonly [RegExp, (folder: string) => void][] = [
    [
      /If etcd ran with --wal-dir/,
      (folder) => renameSync(path.join(folder, "member/wal"), path.join(folder, "w")),
    ],
    [
      /member\.etcd already exists from an earlier conversion/,
      (folder) => mkdirSync(path.join(folder, "member.etcd")),
    ],
    [
      /\.wal: the record at byte \d+ does not match its CRC\. Start etcd/,
      (folder) => writeFileSync(walOf(folder), readFileSync(walOf(folder)).fill("x", 100_000, 100_010)),
    ],
    [
      /snap\/db: it is corrupt or not an etcd database/,
      (folder) => writeFileSync(path.join(folder, "member/snap/db"), "x".repeat(9_000)),
    ],
    [/WAL segment/, (folder) => writeFileSync(path.join(folder, "member/db"), "")],
    [
      /it contains an incomplete restore/,
      (folder) => renameSync(path.join(folder, "member"), path.join(folder, "member.part")),
    ],
  ];
  for (const [message, corrupt] of cases) {
    const folder = copyOf(killed.dataFolder);
    corrupt(folder);
    await refusedUntouched(folder, message);
  }
});

test("the take-over fails while etcd runs, and for a WAL-only auth change until etcd has stopped cleanly", async () => {
  const at = await newSlot();
  await using etcd = await at.start("etcd", QUICK);
  await putFive(at);
  const beside = await runBin("logstore", at.serverFlags);
  assert.match(beside.stderr, /etcd is still using it/);
  assert.equal(beside.code, 1);
  await etcd.stop();
  await killAhead(at, async () =>
    succeeded(await etcdctl(["role", "add", "reader"], { endpoint: at.endpoint })),
  );
  await assert.rejects(openedHash(at.dataFolder), /changes users, roles .* stop it with SIGTERM/);
  await using advised = await at.start("etcd", QUICK);
  const { hash } = await stateAt(at);
  await advised.stop();
  assert.equal(await openedHash(at.dataFolder), hash);
});

test("three etcd members that stopped at different log indexes continue as a logstore cluster", async () => {
  const members = await newSlots(3);
  const [one, two] = members as [MemberSlot, MemberSlot];
  await using running = new AsyncDisposableStack();
  const etcds = await Promise.all(members.map((member) => member.start("etcd", LAZY)));
  for (const etcd of etcds) running.use(etcd);
  await fill(one);
  await etcds[2]?.stop();
  await stateAt(one);
  await putFive(one);
  const state = await stateAt(two);
  using client = clientOf(one);
  const list = await client.memberList(NEVER);
  await Promise.all(etcds.map((etcd) => etcd.kill()));
  for (const store of await Promise.all(members.map((member) => member.start("logstore"))))
    running.use(store);
  for (const member of members) assert.deepEqual(await stateAt(member), state);
  const { header, members: listed } = await client.memberList(NEVER);
  assert.deepEqual([header.clusterId, listed], [list.header.clusterId, list.members]);
});
