import assert from "node:assert/strict";
import { test } from "node:test";
import { CodedError } from "../../../../base/errors.ts";
import { EtcdLog } from "../../../../store/backup/etcd-log.ts";
import type { WalRecord } from "../../../../store/backup/etcd-wal.ts";
import { seededRandom } from "../../../support/simulation/seeded-random.ts";
import { entry, read, request, snapshot, state, walFiles } from "./etcd-wal-files.ts";
import { below, damage } from "./files-in-memory.ts";

/** The log position for a database that has applied up to entry 5 of term 2. */
function positionOf(...records: readonly WalRecord[]): ReturnType<EtcdLog["position"]> {
  const log = new EtcdLog({ index: 5, term: 2 });
  for (const record of records) log.replay(record);
  return log.position({ isAuthEnabled: false });
}

const LARGE = Array.from({ length: 12 }, (_, i) => entry(i + 1, 2, request(4, 2_000)));

test("EtcdLog keeps the unapplied entries, including uncommitted ones", () => {
  const { entries, hardState } = positionOf(entry(4, 2), entry(5, 2), entry(6, 2), entry(7, 2), state(2, 6));
  assert.deepEqual(
    entries,
    [6, 7].map((index) => ({ kind: "normal", index, term: 2, data: request(4) })),
  );
  assert.deepEqual(hardState, { term: 2, vote: 9n, commit: 6 });
});

test("EtcdLog drops entries that a later leader replaced with entries or a snapshot", () => {
  const ids = (...records: WalRecord[]) =>
    positionOf(...records).entries.map(({ index, term }) => [index, term]);
  assert.deepEqual(ids(entry(6, 2), entry(7, 2), entry(8, 2), entry(7, 3)), [
    [6, 2],
    [7, 3],
  ]);
  assert.deepEqual(ids(entry(5, 3), entry(6, 3), snapshot(5, 2)), []);
  assert.deepEqual(ids(entry(5, 2), entry(6, 3), snapshot(5, 2)), [[6, 3]]);
});

test("EtcdLog advances a stale hard state, and clears a vote from an earlier term", () => {
  assert.deepEqual(positionOf(state(2, 3), entry(6, 3)).hardState, { term: 3, vote: 0n, commit: 5 });
});

test("EtcdLog converts a login to an empty entry, so that no password reaches our log", () => {
  assert.equal(positionOf(entry(6, 2, request(1012))).entries[0]?.data.length, 0);
});

test("EtcdLog rejects entries that it cannot convert, and gaps", () => {
  const code = "EETCDLOG";
  assert.throws(() => positionOf(entry(6, 2, request(1100))), { code, message: /entry 6 .* changes users/ });
  assert.throws(() => positionOf(entry(6, 2, request(4), 1)), {
    code,
    message: /entry 6 .* is a membership change/,
  });
  assert.throws(() => positionOf(entry(9, 2)), { code, message: /entry 6 is missing from its WAL/ });
  assert.throws(() => positionOf(snapshot(80, 3), state(3, 80)), {
    code,
    message: /entry 6 is missing from its WAL/,
  });
});

test("EtcdLog rejects an unapplied client request if auth is enabled", () => {
  const log = new EtcdLog({ index: 5, term: 2 });
  log.replay(entry(6, 2, request(1301)));
  assert.equal(log.position({ isAuthEnabled: true }).entries.length, 1);
  log.replay(entry(7, 2));
  assert.throws(
    () => log.position({ isAuthEnabled: true }),
    /entry 7 .* only etcd can check its user's permissions/,
  );
});

test("EtcdWalReader reads across files, and detects a missing one", async () => {
  const [one, two, three] = walFiles(LARGE.slice(0, 4), LARGE.slice(4, 8), LARGE.slice(8)).map(
    ({ bytes }) => bytes,
  ) as [Buffer, Buffer, Buffer];
  assert.deepEqual((await read(one, two, three)).records, LARGE);
  assert.deepEqual((await read(two, three)).records, LARGE.slice(4));
  await assert.rejects(read(one, three), /the record at byte 0 does not match its CRC/);
});

test("EtcdWalReader skips a torn last record, and rejects a hole before later records", async () => {
  const { bytes, starts } = walFiles(LARGE)[0] ?? assert.fail();
  const [middle, last] = [starts[6], starts[12]] as [number, number];
  assert.deepEqual(await read(Buffer.from(bytes).fill(0, last + 600)), {
    records: LARGE.slice(0, -1),
    tornAt: last,
  });
  for (const from of [middle, middle + 100]) {
    await assert.rejects(
      read(Buffer.from(bytes).fill(0, from, from + 1_200)),
      /more data follows, expected zeros/,
    );
  }
});

test("EtcdWalReader returns all data or EDAMAGED after a bit flip, and a prefix or EDAMAGED after other damage [slow]", async () => {
  const { bytes } = walFiles(LARGE)[0] ?? assert.fail();
  const data = ({ data }: WalRecord) => data;
  for (let seed = 1; seed <= 2_000; seed += 1) {
    const random = seededRandom(seed);
    const isFlip = seed % 2 === 0;
    const corrupted = isFlip ? Buffer.from(bytes) : damage(bytes, random);
    const at = below(random, 25_000);
    if (isFlip) corrupted.writeUInt8(corrupted.readUInt8(at) ^ (1 << below(random, 8)), at);
    try {
      const { records } = await read(corrupted);
      assert.deepEqual(records.map(data), LARGE.slice(0, isFlip ? undefined : records.length).map(data));
    } catch (error) {
      assert.ok(error instanceof CodedError && error.code === "EDAMAGED", `seed ${seed}: ${error}`);
    }
  }
});

test("EtcdWalReader does not mistake an inflated record length for a torn write", async () => {
  const { bytes, starts } = walFiles(LARGE)[0] ?? assert.fail();
  bytes.writeUInt32LE(10_000, starts[10]);
  await assert.rejects(read(bytes), { code: "EDAMAGED" });
});
