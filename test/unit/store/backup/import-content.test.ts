import assert from "node:assert/strict";
import { test } from "node:test";
import { CodedError } from "../../../../base/errors.ts";
import { openStateMachine } from "../../../../store/apply/state-machine.ts";
import { type Backend, type BackendPair, BUCKETS } from "../../../../store/backend/backend.ts";
import { openBolt } from "../../../../store/backup/bolt-reader.ts";
import { etcdBuckets } from "../../../../store/backup/etcd-buckets.ts";
import { type ImportOptions, importContent } from "../../../../store/backup/import-content.ts";
import { encodeLease, encodeLeaseKey } from "../../../../store/lease/lease-record.ts";
import { encodeRevisionKey } from "../../../../store/mvcc/revision.ts";
import { KeyValue } from "../../../../store/proto/gen/kv.ts";
import { MemBackend } from "../../../support/fakes/mem-backend.ts";
import { seededRandom } from "../../../support/simulation/seeded-random.ts";
import { type Buckets, boltFile, contentOf, damage, fileOf, pair } from "./files-in-memory.ts";

const revisionKey = (revision: number) => encodeRevisionKey(revision, 0, false);

function put(revision: number, key: string, lease = 0n): BackendPair {
  const record = {
    key: Buffer.from(key),
    createRevision: revision,
    modRevision: revision,
    version: 1,
    lease,
  };
  return pair(revisionKey(revision), KeyValue.encode({ ...record, value: Buffer.alloc(100, "v") }).finish());
}

const lease = (id: bigint) =>
  pair(encodeLeaseKey(id), encodeLease({ id, ttlSeconds: 60, remainingSeconds: 0 }));
const stateOf = (backend: Backend) =>
  openStateMachine({ backend, quotaBytes: 0, minLeaseTtlSeconds: 2 }).state;

async function imported(buckets: Buckets, options: Partial<ImportOptions> = {}): Promise<Backend> {
  const backend = new MemBackend();
  await importContent(await contentOf({ key: [], meta: [], ...buckets }), backend, {
    bumpRevision: 0,
    ...options,
  });
  return backend;
}

test("importContent() and etcdBuckets() pass ordinary buckets through unchanged", async () => {
  const special = ["key", "meta", "lease", "alarm", "members", "members_removed"];
  const plain = BUCKETS.filter((name) => !special.includes(name));
  const given = Object.fromEntries(
    plain.map((name) => [name, [pair("a", `\n${String.fromCharCode(name.length)}${name}`), pair("b")]]),
  );
  const exported = etcdBuckets(await imported(given), "3.7.0");
  assert.ok(plain.length > 0);
  for (const name of plain) {
    assert.deepEqual([...(exported.find((bucket) => bucket.name === name)?.pairs() ?? [])], given[name]);
  }
});

test("importContent() sets format version 3 if there are users or roles, so that a release without auth refuses it", async () => {
  const isMarked = async (buckets: Buckets) =>
    (await imported(buckets)).get("meta", "formatVersion")?.at(-1) === 3;
  assert.deepEqual(
    await Promise.all([{}, { authUsers: [pair("root")] }, { authRoles: [pair("root")] }].map(isMarked)),
    [false, true, true],
  );
});

test("importContent() rejects a damaged authEnabled, which would disable auth", () =>
  assert.rejects(imported({ auth: [pair("authEnabled", "\x03")] }), {
    code: "EDAMAGED",
    message: /authEnabled/,
  }));

test("importContent() refuses a newer etcd's file, and a bbolt file of another program", async () => {
  await assert.rejects(
    imported({ meta: [pair("storageVersion", "3.8.0")] }),
    /"3.8.0", expected 3.7 or older/,
  );
  const foreign = importContent(await contentOf({ logs: [] }), new MemBackend(), { bumpRevision: 0 });
  await assert.rejects(foreign, /it has the buckets \[logs\]/);
});

// etcd#17780: the revision decreased after a tombstone was compacted.
test("importContent() keeps the revision of a file whose newest record was compacted away", async () => {
  const file = { key: [put(2, "a")], meta: [pair("finishedCompactRev", revisionKey(9))] };
  assert.equal(stateOf(await imported(file)).revision, 9);
  assert.equal(stateOf(await imported(file, { bumpRevision: 100 })).revision, 109);
});

test("importContent() creates a missing lease for a live key, but not for a superseded record", async () => {
  const backend = await imported({ key: [put(2, "a", 5n), put(3, "b", 6n), put(4, "b")] });
  assert.equal(stateOf(backend).revision, 4);
  assert.notEqual(backend.get("lease", encodeLeaseKey(5n)), undefined);
  assert.equal(backend.get("lease", encodeLeaseKey(6n)), undefined);
});

// etcd panics on such records (etcd#13456, etcd#21879).
test("importContent() names the damaged record", async () => {
  const cases: readonly [Buckets, RegExp][] = [
    [{ key: [pair("short")] }, /key 73686f7274 is not a valid revision/],
    [{ key: [pair(revisionKey(2), "\0\0")] }, /of bucket "key" is corrupt/],
    [{ key: [{ ...put(7, "a"), key: revisionKey(2) }] }, /revision 2 contains a different revision, 7/],
    [{ lease: [{ ...lease(1n), key: encodeLeaseKey(2n) }] }, /contains a different lease ID, 1/],
    [{ meta: [pair("scheduledCompactRev", "x")] }, /is not a valid revision/],
  ];
  for (const [buckets, message] of cases)
    await assert.rejects(imported(buckets), { code: "EDAMAGED", message });
});

test("importContent() either rejects a randomly damaged file or produces a state that opens [slow]", async () => {
  const file = boltFile({
    key: Array.from({ length: 80 }, (_, i) => put(i + 2, `k${i % 9}`, BigInt(i % 3))),
    lease: [lease(1n), lease(2n)],
    meta: [pair("finishedCompactRev", revisionKey(2)), pair("scheduledCompactRev", revisionKey(5))],
  });
  for (let seed = 1; seed <= 1_000; seed += 1) {
    const backend = new MemBackend();
    try {
      await importContent(await openBolt(fileOf(damage(file, seededRandom(seed)))), backend, {
        bumpRevision: 0,
      });
    } catch (error) {
      assert.ok(
        error instanceof CodedError && /^E(DAMAGED|SNAPSHOT)$/.test(error.code),
        `seed ${seed}: ${error}`,
      );
      continue;
    }
    assert.doesNotThrow(() => stateOf(backend), `seed ${seed}`);
  }
});
