import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { runAtOnce } from "../../../../base/async/steps.ts";
import { openStateMachine } from "../../../../store/apply/state-machine.ts";
import { LmdbBackend } from "../../../../store/backend/lmdb-backend.ts";
import { InternalRaftRequest } from "../../../../store/proto/gen/internal.ts";
import {
  AlarmRequest_AlarmAction as ACTION,
  AlarmType as ALARM,
  AlarmResponse,
  LeaseGrantResponse,
  PutRequest,
  RangeRequest,
  TxnRequest,
  TxnResponse,
} from "../../../../store/proto/gen/rpc.ts";
import type { Entry } from "../../../../store/raft/types.ts";
import { MemBackend } from "../../../support/fakes/mem-backend.ts";
import { noConfigure } from "../membership/configurer.ts";
import { fromRecord } from "../mvcc/model.ts";
import { bytes, refusal, responseOf, StateFixture } from "./state-fixture.ts";

const EVERYTHING = RangeRequest.create({ key: bytes("\0"), rangeEnd: bytes("\0") });

function putEntry(index: number, key: string, id = 0n): Entry {
  const request = {
    $case: "put" as const,
    value: PutRequest.create({ key: bytes(key), value: bytes(`${index}`) }),
  };
  const header = { ID: id, username: "", authRevision: 0 };
  return { term: 1, index, kind: "normal", data: InternalRaftRequest.encode({ header, request }).finish() };
}

it("StateMachine starts at revision 1, and the first put makes 2", () => {
  const fixture = new StateFixture();
  assert.equal(fixture.state.revision, 1);
  assert.equal(fixture.state.appliedIndex, 0);
  assert.equal(fixture.state.compactRevision, -1);
  fixture.put("a", "1");
  assert.equal(fixture.state.revision, 2);
  const [kv] = fixture.range("a").kvs;
  assert.deepEqual(kv, {
    key: "a",
    value: "1",
    createRevision: 2,
    modRevision: 2,
    version: 1,
    lease: 0n,
  });
});

it("StateMachine.apply() returns the request id and the revision after the entry", () => {
  const { state } = new StateFixture();
  const { requestId, outcome } = runAtOnce(state.apply(putEntry(1, "a", 77n), noConfigure));
  assert.equal(requestId, 77n);
  assert.deepEqual(outcome, { kind: "done", revision: 2, response: Buffer.alloc(0) });
});

it("StateMachine.apply() skips an entry that is already applied, and rejects a gap", () => {
  const { state } = new StateFixture();
  runAtOnce(state.apply(putEntry(1, "a"), noConfigure));
  runAtOnce(state.apply(putEntry(1, "a"), noConfigure));
  assert.equal(state.revision, 2);
  assert.throws(() => runAtOnce(state.apply(putEntry(3, "a"), noConfigure)), /entry 3 follows 1/);
});

it("StateMachine.apply() advances the applied index for empty entries", async () => {
  const fixture = new StateFixture();
  runAtOnce(fixture.state.apply({ term: 4, index: 1, kind: "normal", data: Buffer.alloc(0) }, noConfigure));
  runAtOnce(fixture.state.apply({ term: 4, index: 2, kind: "normal", data: Buffer.alloc(0) }, noConfigure));
  assert.deepEqual(
    [fixture.state.appliedIndex, fixture.state.appliedTerm, fixture.state.revision],
    [2, 4, 1],
  );
  await fixture.state.flush();
  const reopened = openStateMachine({
    backend: new MemBackend({ file: fixture.file }),
    quotaBytes: 0,
    minLeaseTtlSeconds: 2,
  });
  assert.deepEqual([reopened.state.appliedIndex, reopened.state.appliedTerm], [2, 4]);
});

it("StateMachine.apply() fails on a request from a newer version", () => {
  const { state } = new StateFixture();
  const data = InternalRaftRequest.encode({
    header: { ID: 1n, username: "", authRevision: 0 },
    request: undefined,
  }).finish();
  assert.throws(() => runAtOnce(state.apply({ term: 1, index: 1, kind: "normal", data }, noConfigure)), {
    code: "EUNKNOWNENTRY",
    message: /^Cannot apply entry 1: unknown request type/,
  });
  assert.equal(state.appliedIndex, 0);
});

it("StateMachine.flush() advances flushedIndex to the index at its start, and concurrent calls share the next flush", async () => {
  let release: () => void = () => undefined;
  let commits = 0;
  const backend = new MemBackend({
    beforeCommit: () => {
      commits += 1;
      return new Promise((resolve) => {
        release = resolve;
      });
    },
  });
  const { state } = openStateMachine({ backend, quotaBytes: 0, minLeaseTtlSeconds: 2 });
  const turn = () => new Promise((resolve) => setImmediate(resolve));
  runAtOnce(state.apply(putEntry(1, "a"), noConfigure));
  const first = state.flush();
  runAtOnce(state.apply(putEntry(2, "a"), noConfigure));
  const second = state.flush();
  assert.equal(state.flush(), second);
  await turn();
  assert.deepEqual([commits, state.flushedIndex], [1, 0]);
  release();
  await first;
  assert.equal(state.flushedIndex, 1);
  await turn();
  release();
  await second;
  assert.deepEqual([commits, state.flushedIndex], [2, 2]);
});

it("StateMachine rejects unknown leases, and deletes a revoked lease's keys in one revision", () => {
  const fixture = new StateFixture();
  const value = PutRequest.create({ key: bytes("a"), lease: 9n });
  assert.equal(refusal(fixture.apply({ $case: "put", value })), "LeaseNotFound");
  const granted = LeaseGrantResponse.decode(responseOf(fixture.grant(9n, 1)));
  assert.deepEqual([granted.ID, granted.TTL], [9n, 2]);
  assert.equal(refusal(fixture.grant(9n, 1)), "LeaseExist");
  assert.equal(refusal(fixture.grant(8n, 9_000_000_001)), "LeaseTTLTooLarge");
  for (const key of ["c", "a", "b", "d"]) fixture.put(key, "", { lease: 9n });
  fixture.put("d");
  const { revision } = fixture.state;
  const seen: number[] = [];
  const spec = {
    key: bytes("\0"),
    rangeEnd: bytes("\0"),
    startRevision: 0,
    prevKv: false,
    noPut: false,
    noDelete: false,
  };
  fixture.opened.watchHub.watch(spec, {
    offer: (output) => {
      if (output.kind === "events")
        for (const batch of output.batches) seen.push(batch.revision, batch.events.length);
      return true;
    },
  });
  assert.equal(fixture.revoke(9n).kind, "done");
  assert.equal(fixture.state.revision, revision + 1);
  assert.deepEqual(seen, [revision + 1, 3]);
  assert.deepEqual(
    fixture.range("\0", "\0").kvs.map(({ key }) => key),
    ["d"],
  );
  assert.equal(refusal(fixture.revoke(9n)), "LeaseNotFound");
});

it("StateMachine keeps alarms across a restart, and NOSPACE rejects requests that could add data", async () => {
  const fixture = new StateFixture();
  fixture.put("a", "1");
  const alarm = (action: number, memberID: bigint, type: number) =>
    AlarmResponse.decode(
      responseOf(
        fixture.apply({ $case: "alarm", value: { action: action as 0, memberID, alarm: type as 0 } }),
      ),
    ).alarms;
  assert.deepEqual(alarm(ACTION.GET, 0n, ALARM.NONE), []);
  assert.deepEqual(alarm(ACTION.ACTIVATE, 5n, ALARM.NONE), []);
  assert.deepEqual(alarm(ACTION.DEACTIVATE, 5n, ALARM.NOSPACE), []);
  assert.deepEqual(alarm(ACTION.ACTIVATE, 5n, ALARM.NOSPACE), [{ memberID: 5n, alarm: ALARM.NOSPACE }]);
  await fixture.state.flush();
  fixture.crashAndReplay();
  assert.deepEqual(fixture.state.alarms, [{ memberID: 5n, alarm: ALARM.NOSPACE }]);
  assert.throws(() => fixture.put("b", "1"), {
    code: "NoSpace",
    message: "etcdserver: mvcc: database space exceeded",
  });
  assert.equal(refusal(fixture.grant(1n)), "NoSpace");
  const put = { request: { $case: "requestPut" as const, value: { key: bytes("b") } } };
  assert.throws(() => fixture.txn({ success: [put] }), { code: "NoSpace" });
  assert.equal(fixture.txn({}).succeeded, true);
  assert.equal(fixture.delete("a").deleted, 1);
  assert.equal(fixture.compact(fixture.state.revision).kind, "done");
  assert.deepEqual(alarm(ACTION.GET, 0n, ALARM.NONE).length, 1);
  assert.deepEqual(alarm(ACTION.DEACTIVATE, 5n, ALARM.NOSPACE).length, 1);
  assert.deepEqual(fixture.state.alarms, []);
  fixture.put("b", "1");
});

it("StateMachine rejects everything but alarm requests under a CORRUPT alarm", () => {
  const fixture = new StateFixture();
  fixture.put("a");
  const alarm = (action: 1 | 2) =>
    fixture.apply({ $case: "alarm", value: { action, memberID: 5n, alarm: ALARM.CORRUPT } });
  alarm(ACTION.ACTIVATE);
  for (const run of [
    () => fixture.put("a"),
    () => fixture.delete("a"),
    () => fixture.range("a"),
    () => fixture.txn({}),
  ]) {
    assert.throws(run, { code: "Corrupt", message: "etcdserver: corrupt cluster" });
  }
  assert.equal(refusal(fixture.compact(1)), "Corrupt");
  alarm(ACTION.DEACTIVATE);
  fixture.put("a");
});

it("StateMachine.fitsQuota() checks a request's cost plus the bytes in use against the quota", async () => {
  const put = (valueBytes: number) => ({
    $case: "put" as const,
    value: PutRequest.create({ key: bytes("k"), value: Buffer.alloc(valueBytes) }),
  });
  const fixture = new StateFixture({ quotaBytes: 10_000 });
  assert.equal(fixture.state.fitsQuota(put(9000)), true);
  assert.equal(fixture.state.fitsQuota(put(10_000)), false);
  fixture.put("a", "x".repeat(9000));
  assert.equal(fixture.state.fitsQuota(put(900)), false);
  assert.equal(fixture.state.fitsQuota({ $case: "leaseRevoke", value: { ID: 1n } }), true);
  assert.equal(fixture.state.fitsQuota({ $case: "leaseGrant", value: { ID: 1n, TTL: 5 } }), true);
  await fixture.state.flush();
  assert.equal(fixture.state.fitsQuota(put(900)), false);
  assert.equal(fixture.state.size().quotaBytes, 10_000);
  fixture.delete("a");
  fixture.compact(fixture.state.revision);
  while (fixture.state.compactStep());
  await fixture.state.flush();
  assert.equal(fixture.state.fitsQuota(put(900)), true);
  const unlimited = new StateFixture({ quotaBytes: -1 });
  assert.equal(unlimited.state.fitsQuota(put(1e9)), true);
  const byDefault = new StateFixture({ quotaBytes: 0 });
  assert.equal(byDefault.state.size().quotaBytes, 2 * 1024 ** 3);
});

it("StateMachine rejects a compaction at a compacted or future revision", () => {
  const fixture = new StateFixture();
  for (let i = 0; i < 5; i++) fixture.put("a");
  assert.equal(refusal(fixture.compact(7)), "FutureRev");
  assert.equal(fixture.compact(4).kind, "done");
  assert.equal(refusal(fixture.compact(4)), "Compacted");
  assert.equal(refusal(fixture.compact(3)), "Compacted");
  assert.throws(() => fixture.range("a", "", { revision: 3 }), {
    code: "Compacted",
    message: "etcdserver: mvcc: required revision has been compacted",
  });
  assert.throws(() => fixture.range("a", "", { revision: 7 }), {
    code: "FutureRev",
    message: "etcdserver: mvcc: required revision is a future revision",
  });
  assert.equal(fixture.range("a", "", { revision: 4 }).kvs[0]?.version, 3);
});

it("StateMachine.range() reads many keys in steps at one revision, and compaction waits for it [slow]", () => {
  const fixture = new StateFixture();
  const keys = Array.from({ length: 6000 }, (_, i) => `k${String(i).padStart(5, "0")}`);
  for (const key of keys) fixture.put(key, "first");
  const { revision } = fixture.state;
  const reading = fixture.state.range(EVERYTHING);
  assert.equal(reading.next().done, false);
  for (const key of keys.slice(0, 4000)) fixture.put(key, "second");
  fixture.delete("k03", "k05");
  fixture.compact(fixture.state.revision);
  for (let i = 0; i < 5; i++) assert.equal(fixture.state.compactStep(), true);
  let steps = 1;
  let next = reading.next();
  for (; next.done !== true; next = reading.next()) steps += 1;
  assert.ok(steps >= 10, `${steps} steps`);
  assert.equal(next.value.revision, revision);
  assert.deepEqual(
    next.value.kvs.map(fromRecord).map(({ key, value }) => [key, value]),
    keys.map((key) => [key, "first"]),
  );
  while (fixture.state.compactStep());
  assert.throws(() => fixture.range("k", "", { revision }), { code: "Compacted" });
  assert.equal(fixture.range("\0", "\0").count, 4000);
});

it("StateMachine.compactStep() resumes when the read that blocked it is abandoned", () => {
  const fixture = new StateFixture();
  for (let i = 0; i < 6000; i++) fixture.put(`k${i}`);
  const reading = fixture.state.range(EVERYTHING);
  reading.next();
  fixture.put("k1");
  fixture.compact(fixture.state.revision);
  assert.equal(fixture.state.compactStep(), true);
  reading.return({ revision: 0, kvs: [], more: false, count: 0 });
  let steps = 0;
  while (fixture.state.compactStep() && steps < 1000) steps += 1;
  assert.ok(steps < 1000, `${steps} steps`);
});

it("StateMachine.readTxn() reads every range at one revision, despite a compaction in between", () => {
  const fixture = new StateFixture();
  for (let i = 0; i < 6000; i++) fixture.put(`k${i}`);
  const { revision } = fixture.state;
  const range = { request: { $case: "requestRange" as const, value: EVERYTHING } };
  const reading = fixture.state.readTxn(TxnRequest.create({ success: [range, range] }));
  assert.equal(reading.next().done, false);
  fixture.put("k1", "later");
  fixture.compact(fixture.state.revision);
  for (let i = 0; i < 50; i++) fixture.state.compactStep();
  const result = runAtOnce(reading);
  assert.equal(result.revision, revision);
  for (const { response } of TxnResponse.decode(result.response).responses) {
    assert.equal(response?.$case === "responseRange" && response.value.kvs.length, 6000);
    assert.ok(
      response?.$case === "responseRange" && response.value.kvs.every((kv) => kv.modRevision <= revision),
    );
  }
  while (fixture.state.compactStep());
});

it("StateMachine keeps a key that one revision deletes and recreates, across a compaction at that revision and a restart", async () => {
  const fixture = new StateFixture();
  const key = bytes("a");
  fixture.put("a", "old");
  fixture.txn({
    success: [
      { request: { $case: "requestDeleteRange", value: { key, rangeEnd: bytes("\0") } } },
      { request: { $case: "requestPut", value: { key, value: bytes("new") } } },
    ],
  });
  fixture.compact(fixture.state.revision);
  while (fixture.state.compactStep());
  const values = () => fixture.range("a").kvs.map(({ value, version }) => [String(value), version]);
  assert.deepEqual(values(), [["new", 1]]);
  await fixture.state.flush();
  const { state } = openStateMachine({ backend: fixture.backend, quotaBytes: 0, minLeaseTtlSeconds: 2 });
  const { kvs } = runAtOnce(state.range(RangeRequest.create({ key })));
  assert.deepEqual(
    kvs.map((kv) => String(fromRecord(kv).value)),
    ["new"],
  );
});

it("StateMachine.hashKv() of a negative revision hashes no records, even after a compaction", () => {
  const fixture = new StateFixture();
  const { hash } = fixture.hash();
  fixture.put("a", "1");
  fixture.compact(fixture.state.revision);
  for (const hashRevision of [-1, -9])
    assert.deepEqual(runAtOnce(fixture.state.hashKv(hashRevision)), {
      hash,
      hashRevision,
      compactRevision: 2,
    });
});

it("StateMachine.hashKv() runs in steps, and compaction waits for it", () => {
  const fixture = new StateFixture();
  for (let i = 0; i < 1500; i++) fixture.put(`k${i % 10}`, `${i}`);
  const expected = fixture.hash();
  const hashing = fixture.state.hashKv(0);
  assert.equal(hashing.next().done, false);
  fixture.compact(fixture.state.revision);
  for (let i = 0; i < 50; i++) fixture.state.compactStep();
  assert.deepEqual(runAtOnce(hashing), expected);
  while (fixture.state.compactStep());
});

it("StateMachine.compactStep() deletes superseded records, and resumes after a restart", async () => {
  const fixture = new StateFixture();
  for (let i = 0; i < 3000; i++) fixture.put(`k${i % 10}`, `${i}`);
  fixture.compact(fixture.state.revision);
  for (let i = 0; i < 3; i++) fixture.state.compactStep();
  await fixture.state.flush();
  fixture.crashAndReplay();
  const records = () => [...fixture.backend.range("key", Buffer.alloc(0), undefined, 0)].length;
  assert.ok(records() > 10 && records() < 3000, `${records()} records half way`);
  assert.equal(fixture.state.compactRevision, 3001);
  while (fixture.state.compactStep());
  assert.equal(records(), 10);
  assert.equal(fixture.state.compactStep(), false);
});

it("StateMachine keeps its revision across a crash when compaction leaves only a tombstone", async () => {
  const fixture = new StateFixture();
  fixture.put("a");
  fixture.delete("a");
  fixture.put("b");
  fixture.delete("b");
  fixture.compact(5);
  while (fixture.state.compactStep());
  await fixture.state.flush();
  fixture.crashAndReplay();
  assert.equal(fixture.state.revision, 5);
  fixture.put("c");
  assert.equal(fixture.state.revision, 6);
});

it("StateMachine restores keys, leases and the applied index from an LMDB file", async () => {
  const folder = await mkdtemp(join(tmpdir(), "state-"));
  try {
    const path = join(folder, "db");
    const open = async () => {
      const backend = await LmdbBackend.open(path);
      return { backend, ...openStateMachine({ backend, quotaBytes: 0, minLeaseTtlSeconds: 2 }) };
    };
    const fixture = new StateFixture();
    fixture.grant(3n, 30);
    for (let i = 0; i < 2000; i++) fixture.put(`k${i % 300}`, `${i}`, i % 7 === 0 ? { lease: 3n } : {});
    fixture.delete("k1", "k2");
    fixture.compact(1500);
    const first = await open();
    for (const entry of fixture.log) {
      runAtOnce(first.state.apply(entry, noConfigure));
      if (entry.index % 500 === 0) await first.state.flush();
    }
    for (let i = 0; i < 2; i++) first.state.compactStep();
    await first.state.flush();
    await first.backend.close();
    const second = await open();
    assert.equal(second.state.appliedIndex, fixture.log.length);
    assert.equal(second.state.revision, fixture.state.revision);
    assert.deepEqual(runAtOnce(second.state.hashKv(0)), fixture.hash());
    while (second.state.compactStep()) await second.state.flush();
    assert.deepEqual(runAtOnce(second.state.hashKv(0)), fixture.hash());
    const { kvs } = runAtOnce(second.state.range(EVERYTHING));
    assert.deepEqual(kvs.map(fromRecord), fixture.range("\0", "\0").kvs);
    assert.deepEqual(
      [...(second.lessor.lookup(3n)?.keys ?? [])].sort(),
      [...(fixture.opened.lessor.lookup(3n)?.keys ?? [])].sort(),
    );
    assert.ok(second.state.size().inUseBytes > 0);
    await second.backend.close();
  } finally {
    await rm(folder, { recursive: true });
  }
});
