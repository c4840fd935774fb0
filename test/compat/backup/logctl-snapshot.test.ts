import assert from "node:assert/strict";
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import path from "node:path";
import { before, test } from "node:test";
import { extractFixture } from "../../integration/upgrade/fixture.ts";
import { assertStoreState } from "../../integration/upgrade/store-state.ts";
import { eventually } from "../../support/process.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";
import {
  clientOf,
  fill,
  type MemberSlot,
  NEVER,
  newFile,
  newSlot,
  newSlots,
  type State,
  snapshot,
  stateAt,
} from "./backup-fixture.ts";

const file = newFile();
let saved: State;
let origin: MemberSlot;

before(async () => {
  origin = await newSlot();
  const leftOver = path.join(origin.dataFolder, "member", "snapshot-a1B2c3");
  mkdirSync(leftOver, { recursive: true });
  await using _store = await origin.start("logstore");
  await fill(origin);
  saved = await stateAt(origin);
  await snapshot("save", file, `--endpoints=${origin.endpoint}`);
});

async function refused(args: readonly string[], code: number, message: RegExp): Promise<void> {
  const result = await logctl(["snapshot", ...args]);
  assert.match(result.stderr, message);
  assert.equal(result.code, code);
}

function copyOf(from: string, change: (bytes: Buffer) => Buffer): string {
  const copy = newFile();
  writeFileSync(copy, change(readFileSync(from)));
  return copy;
}

test("snapshot save leaves one private file, and no copy in the store's folder, not even that of a crash", () => {
  assert.deepEqual(readdirSync(path.dirname(file)), ["backup.db"]);
  assert.equal(statSync(file).mode & 0o777, 0o600);
  assert.deepEqual(
    readdirSync(path.join(origin.dataFolder, "member")).filter((name) => name.startsWith("snapshot")),
    [],
  );
});

test("snapshot save that fails keeps the older file of that name", async () => {
  const older = copyOf(file, (bytes) => bytes);
  const stopped = `--endpoints=${origin.endpoint}`;
  await refused(["save", older, stopped, "--command-timeout=300ms"], 1, /context deadline exceeded/);
  await refused(["save", older, `${stopped},${origin.endpoint}`], 1, /to one selected node, not multiple/);
  await refused(["save", path.join(older, "below"), stopped], 1, /could not open .*below\.part/);
  assert.deepEqual(readdirSync(path.dirname(older)), ["backup.db"]);
  assert.ok(readFileSync(older).equals(readFileSync(file)));
});

test("snapshot restore refuses wrong flags before it writes anything", async () => {
  const { flags, dataFolder } = await newSlot();
  const restore = ["restore", file, ...flags];
  await refused(["restore"], 2, /requires exactly one argument/);
  await refused([...restore, "--bump-revision=5"], 2, /--mark-compacted required/);
  await refused([...restore, "--mark-compacted"], 2, /--mark-compacted required/);
  await refused([...restore, "--bump-revision=-5", "--mark-compacted"], 2, /expected 0 or more/);
  await refused([...restore, "--name=other"], 1, /couldn't find local name "other"/);
  await refused([...restore, "--initial-advertise-peer-urls=http://127.0.0.1:1"], 1, /but missing from/);
  assert.equal(existsSync(dataFolder), false);
  await refused([...restore, `--data-dir=${origin.dataFolder}`], 1, /not empty or could not be read/);
});

test("snapshot status and restore name a damaged file, and the folder stays empty for the next try", async () => {
  const { flags, dataFolder } = await newSlot();
  const flipped = copyOf(file, (bytes) =>
    bytes.fill("x", bytes.indexOf("largelarge"), bytes.indexOf("largelarge") + 1),
  );
  const cut = copyOf(file, (bytes) => bytes.subarray(0, 100_000));
  const bare = copyOf(file, (bytes) => bytes.subarray(0, -32));
  await refused(["status", flipped], 1, /backup\.db: it is corrupt: expected sha256 \w{64}, got \w{64}/);
  await refused(["status", cut], 1, /it is truncated at 100000 bytes/);
  await refused(["status", newFile()], 1, /no such file/);
  await refused(["status", dataFolder.replace(/data$/, "")], 1, /Cannot read/);
  await refused(["restore", flipped, ...flags], 1, /expected sha256/);
  await refused(["restore", bare, ...flags], 1, /snapshot missing hash but --skip-hash-check=false/);
  await refused(["restore", cut, ...flags, "--skip-hash-check"], 1, /it is truncated/);
  assert.deepEqual(readdirSync(dataFolder), []);
  await snapshot("restore", bare, ...flags, "--skip-hash-check");
});

test("three members restored from one file are a new cluster", async () => {
  const members = await newSlots(3);
  for (const { flags } of members) await snapshot("restore", file, ...flags, "--initial-cluster-token=new");
  await using running = new AsyncDisposableStack();
  for (const store of await Promise.all(members.map((member) => member.start("logstore"))))
    running.use(store);
  for (const member of members) assert.deepEqual(await stateAt(member), saved);
  using client = clientOf(members[0] as MemberSlot);
  assert.deepEqual((await client.memberList(NEVER)).members.map(({ name }) => name).sort(), [
    "m0",
    "m1",
    "m2",
  ]);
  await client.put("after", "1", NEVER);
  assert.equal((await stateAt(members[2] as MemberSlot)).revision, saved.revision + 1);
});

test("a member that was started without the backup gets the state from the restored ones", async () => {
  const members = await newSlots(3);
  for (const { flags } of members.slice(1)) await snapshot("restore", file, ...flags);
  await using running = new AsyncDisposableStack();
  for (const store of await Promise.all(members.map((member) => member.start("logstore"))))
    running.use(store);
  await eventually(async () => assert.deepEqual(await stateAt(members[0] as MemberSlot), saved));
});

test("snapshot restore takes the file that the released store gave to etcdctl", async () => {
  const target = await newSlot();
  const released = path.join(extractFixture("70310e8", "snapshot"), "backup.db");
  const { revision, totalKey } = JSON.parse(await snapshot("status", released, "-w", "json"));
  assert.deepEqual([revision, totalKey], [14, 305]);
  const cut = copyOf(released, (bytes) => bytes.subarray(0, 65_536));
  await refused(["restore", cut, ...target.flags, "--skip-hash-check"], 1, /it is truncated at 65536 bytes/);
  await snapshot("restore", released, ...target.flags);
  await using _store = await target.start("logstore");
  await assertStoreState("70310e8", target.endpoint);
});
