import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { Random } from "../../../base/random.ts";
import { openStateMachine } from "../../../store/apply/state-machine.ts";
import { checkPages } from "../../../store/backend/lmdb-check.ts";
import { openBolt } from "../../../store/backup/bolt-reader.ts";
import { etcdMemberPair, readEtcdMembership } from "../../../store/backup/etcd-members.ts";
import { importContent } from "../../../store/backup/import-content.ts";
import { snapshotStatus } from "../../../store/backup/snapshot-status.ts";
import { encodeLease, encodeLeaseKey } from "../../../store/lease/lease-record.ts";
import { encodeRevisionKey } from "../../../store/mvcc/revision.ts";
import { Role, User } from "../../../store/proto/gen/auth.ts";
import { KeyValue } from "../../../store/proto/gen/kv.ts";
import { AlarmMember } from "../../../store/proto/gen/rpc.ts";
import { MemBackend } from "../../support/fakes/mem-backend.ts";
import { temporaryFolder } from "../../support/process.ts";
import { PAGE_BYTES, writtenFile } from "../../system/crash/backend-fixture.ts";
import { type Buckets, boltFile, fileOf, pair } from "../../unit/store/backup/files-in-memory.ts";
import { fuzz, mutated, overwritten, readOrRefused } from "./fuzz.ts";
import { below, pick } from "./seeds.ts";

const REFUSALS = /^E(DAMAGED|SNAPSHOT)$/;
const revisionKey = (main: number, isDeletion = false) => encodeRevisionKey(main, 0, isDeletion);

function record(main: number) {
  const key = Buffer.from(`k${main % 5}`);
  if (main % 7 === 0)
    return pair(revisionKey(main, true), KeyValue.encode(KeyValue.create({ key })).finish());
  const value = Buffer.alloc(main === 9 ? 5_000 : 200, "v");
  const kv = { key, value, createRevision: main, modRevision: main, version: 1, lease: BigInt(main % 2) };
  return pair(revisionKey(main), KeyValue.encode(kv).finish());
}

const name = Buffer.from("root");
const BUCKETS: Buckets = {
  alarm: [pair(AlarmMember.encode({ memberID: 1n, alarm: 1 }).finish())],
  auth: [pair("authEnabled", "\x01"), pair("authRevision", "\0\0\0\0\0\0\0\x05")],
  authRoles: [pair(name, Role.encode(Role.fromPartial({ name, keyPermission: [{ key: name }] })).finish())],
  authUsers: [pair(name, User.encode(User.fromPartial({ name, password: name, roles: ["root"] })).finish())],
  key: Array.from({ length: 30 }, (_, i) => record(i + 2)),
  lease: [pair(encodeLeaseKey(1n), encodeLease({ id: 1n, ttlSeconds: 60, remainingSeconds: 0 }))],
  members: [etcdMemberPair({ id: 10n, name: "a", peerUrls: ["p"], clientUrls: [], isLearner: false })],
  meta: [
    pair("finishedCompactRev", revisionKey(2)),
    pair("scheduledCompactRev", revisionKey(5)),
    pair("storageVersion", "3.7.0"),
  ],
};
const BOLT = boltFile(BUCKETS);

/** Mutates a file, mostly in its page headers. */
function damagedPages(file: Buffer, random: Random): Buffer {
  if (random.next() < 0.2) return mutated(file, random);
  const page = () => below(random, file.length / PAGE_BYTES) * PAGE_BYTES;
  return overwritten(file, random, () => page() + below(random, pick(random, [32, 200, PAGE_BYTES])));
}

/** Imports a file as a restore or a takeover does. The store must be able to open whatever is accepted. */
async function restore(bytes: Buffer): Promise<void> {
  const file = fileOf(bytes);
  let readBytes = 0;
  const read = (position: number, length: number) => {
    readBytes += length;
    assert.ok(readBytes < 20 * BOLT.length, "the reader does not run in a circle");
    return file.read(position, length);
  };
  const content = await openBolt({ ...file, read });
  await readEtcdMembership(content);
  const backend = new MemBackend();
  await importContent(content, backend, { bumpRevision: 0 });
  assert.doesNotThrow(() => openStateMachine({ backend, quotaBytes: 0, minLeaseTtlSeconds: 2 }));
}

test("a bbolt file with damaged pages imports to a state that opens, or is rejected", (report) =>
  fuzz({ count: 600, expected: ["read", "refused"], report }, (random) =>
    readOrRefused(REFUSALS, () => restore(damagedPages(BOLT, random))),
  ));

test("a bbolt file with intact pages and a damaged record imports to a state that opens, or is rejected", (report) =>
  fuzz({ count: 600, expected: ["read", "refused"], report }, (random) => {
    const [bucket, pairs] = pick(random, Object.entries(BUCKETS));
    const chosen = pick(random, pairs);
    const part = pick(random, ["key", "value", "value"] as const);
    const head = mutated(Buffer.from(chosen[part].subarray(0, 24)), random);
    const changed = { ...chosen, [part]: Buffer.concat([head, chosen[part].subarray(24)]) };
    const file = boltFile({
      ...BUCKETS,
      [bucket]: pairs.map((other) => (other === chosen ? changed : other)),
    });
    return readOrRefused(REFUSALS, () => restore(file));
  }));

test("checkPages() reads a damaged backend file at most once, and succeeds or throws EDAMAGED", async (report) => {
  const written = await writtenFile(4, 6);
  await fuzz({ count: 2_000, expected: ["read", "refused"], report }, (random) => {
    const bytes = damagedPages(written.bytes, random);
    let readBytes = 0;
    const read = (target: Buffer, position: number) => {
      readBytes += target.length;
      assert.ok(readBytes <= bytes.length + PAGE_BYTES && position + target.length <= bytes.length);
      bytes.copy(target, 0, position);
    };
    return readOrRefused(/^EDAMAGED$/, () => [...checkPages({ path: "db", bytes: bytes.length, read })]);
  });
});

test("snapshotStatus() rejects a stale SHA-256, reads or rejects rehashed damage, and leaves no scratch file", (report) => {
  const scratchFolder = temporaryFolder("scratch");
  const path = join(temporaryFolder("snapshot"), "db");
  const hashOf = (bytes: Buffer) => createHash("sha256").update(bytes).digest();
  return fuzz({ count: 200, expected: ["read", "refused"], report }, async (random, seed) => {
    const bytes = damagedPages(BOLT, random);
    const isHashOld = seed % 4 === 0;
    writeFileSync(path, Buffer.concat([bytes, hashOf(isHashOld ? BOLT : bytes)]));
    const status = () => snapshotStatus(path, { scratchFolder, signal: new AbortController().signal });
    const outcome = await readOrRefused(REFUSALS, status);
    if (isHashOld && bytes.length === BOLT.length && !bytes.equals(BOLT)) assert.equal(outcome, "refused");
    assert.deepEqual(readdirSync(scratchFolder), []);
    return outcome;
  });
});
