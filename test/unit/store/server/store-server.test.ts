import assert from "node:assert/strict";
import { suite, test } from "node:test";
import {
  AlarmRequest,
  AlarmRequest_AlarmAction,
  AlarmResponse,
  AlarmType,
  DefragmentRequest,
  DefragmentResponse,
  HashKVRequest,
  HashKVResponse,
  LeaseRevokeRequest,
  MoveLeaderRequest,
  MoveLeaderResponse,
  SnapshotRequest,
  SnapshotResponse,
  TxnRequest,
  TxnResponse,
} from "../../../../store/proto/gen/rpc.ts";
import { encodeRaftRequest } from "../../../../store/server/rpc/raft-request.ts";
import { eventually } from "../../../support/process.ts";
import { type FixtureMember, MembersFixture } from "./members-fixture.ts";

const TXN = [TxnRequest, TxnResponse] as const;
const ALARM = [AlarmRequest, AlarmResponse] as const;
const HASH_KV = [HashKVRequest, HashKVResponse] as const;
const SNAPSHOT = [SnapshotRequest, SnapshotResponse] as const;
const DEFRAGMENT = [DefragmentRequest, DefragmentResponse] as const;
const MOVE_LEADER = [MoveLeaderRequest, MoveLeaderResponse] as const;

function readTxn(key: string, serializable: boolean): object {
  const value = { key: Buffer.from(key), serializable };
  return { success: [{ request: { $case: "requestRange", value } }] };
}

suite("requests to a cluster", () => {
  test("without a leader a member serves serializable reads, its status and its hash, and nothing else [slow]", async () => {
    await using fixture = await MembersFixture.open();
    await (await fixture.leader()).put("k", "v");
    const [follower] = (await fixture.followers()) as [FixtureMember];
    await eventually(async () => assert.equal(await follower.get("k", { serializable: true }), "v"));
    fixture.partition(follower);
    await eventually(() => assert.equal(follower.replica.status.leader, 0n));
    assert.equal(await follower.get("k", { serializable: true }), "v");
    const { responses } = await follower.call("KV/Txn", TXN, readTxn("k", true));
    assert.equal(responses.length, 1);
    const { errors, leader } = await follower.status();
    assert.deepEqual([errors, leader], [["etcdserver: no leader"], 0n]);
    await follower.call("Maintenance/HashKV", HASH_KV, {});
    const timeout = { code: 14, details: "etcdserver: request timed out" };
    const required = { metadata: { hasleader: "true" } };
    const noLeader = { code: 14, details: "etcdserver: no leader" };
    await Promise.all([
      assert.rejects(follower.get("k"), timeout),
      assert.rejects(follower.call("KV/Txn", TXN, readTxn("k", false)), timeout),
      assert.rejects(follower.put("k"), timeout),
      assert.rejects(follower.get("k", {}, required), noLeader),
      assert.rejects(follower.get("k", { serializable: true }, required), noLeader),
      assert.rejects(follower.put("k", "", required), noLeader),
    ]);
  });

  test("a linearizable read on any member sees what was acknowledged before it [slow]", async () => {
    await using fixture = await MembersFixture.open();
    for (let round = 0; round < 60; round += 1) {
      const [writer, reader] = [fixture.members[round % 3], fixture.members[(round + 1 + (round >> 4)) % 3]];
      await writer?.put("k", `${round}`);
      assert.equal(await reader?.get("k"), `${round}`);
      if (round % 20 === 10) {
        const leader = await fixture.leader();
        const [next] = (await fixture.followers()) as [FixtureMember];
        await leader.call("Maintenance/MoveLeader", MOVE_LEADER, { targetID: next.id });
      }
    }
  });

  test("writes on a follower whose leader fails are applied at most once, or time out with etcd's error [slow]", async () => {
    await using fixture = await MembersFixture.open();
    const old = await fixture.leader();
    const [follower] = (await fixture.followers()) as [FixtureMember];
    const writes: Promise<string>[] = [];
    const outcome = (write: Promise<unknown>) =>
      write.then(
        () => "done",
        (error: { details: string }) => error.details,
      );
    const deleteOnce = (key: string) => {
      const compare = [
        { target: 0, result: 0, key: Buffer.from(key), targetUnion: { $case: "version", version: 0 } },
      ];
      const put = (name: string) => ({
        request: { $case: "requestPut", value: { key: Buffer.from(name), value: Buffer.from("x") } },
      });
      // A second application would create the second key.
      return { compare, success: [put(key)], failure: [put(`${key} twice`)] };
    };
    for (let index = 0; index < 40; index += 1) {
      writes.push(outcome(follower.call("KV/Txn", TXN, deleteOnce(`w${index}`))));
      if (index === 20) fixture.partition(old);
    }
    const ends = await Promise.all(writes);
    const leader = await fixture.leader();
    const allowed = ["done", "etcdserver: request timed out, possibly due to previous leader failure"];
    for (const [index, end] of ends.entries()) {
      assert.ok(allowed.includes(end), end);
      if (end === "done") assert.equal(await leader.get(`w${index}`), "x");
      assert.equal(await leader.get(`w${index} twice`), undefined);
    }
    assert.ok(ends.includes("done"));
  });

  test("maintenance: hashes match, alarms are replicated, and Snapshot and Defragment work on every member [slow]", async () => {
    await using fixture = await MembersFixture.open();
    const leader = await fixture.leader();
    for (let key = 0; key < 20; key += 1) await leader.put(`k${key}`);
    const revision = leader.replica.state.revision;
    const hashes = await Promise.all(
      fixture.members.map(async (member) => {
        await member.get("k0");
        const { hash, hashRevision } = await member.call("Maintenance/HashKV", HASH_KV, { revision });
        return `${hash} ${hashRevision}`;
      }),
    );
    assert.equal(new Set(hashes).size, 1, `${hashes}`);
    const [follower, other] = (await fixture.followers()) as [FixtureMember, FixtureMember];
    const alarm = { memberID: other.id, alarm: AlarmType.NOSPACE };
    await follower.call("Maintenance/Alarm", ALARM, { action: AlarmRequest_AlarmAction.ACTIVATE, ...alarm });
    for (const member of fixture.members) {
      await member.get("k0");
      assert.deepEqual((await member.status()).errors, [`memberID:${other.id} alarm:NOSPACE`]);
      await assert.rejects(member.put("k"), {
        code: 8,
        details: "etcdserver: mvcc: database space exceeded",
      });
    }
    await other.call("Maintenance/Alarm", ALARM, { action: AlarmRequest_AlarmAction.DEACTIVATE, ...alarm });
    for (const member of fixture.members) {
      await member.put("k");
      await member.call("Maintenance/Defragment", DEFRAGMENT);
      using snapshot = member.stream("Maintenance/Snapshot", SNAPSHOT);
      snapshot.send({});
      assert.ok(((await snapshot.next())?.blob.length ?? 0) > 0);
    }
  });

  test("MoveLeader works only on the leader, and only to a voter [slow]", async () => {
    await using fixture = await MembersFixture.open();
    const leader = await fixture.leader();
    const [follower, other] = (await fixture.followers()) as [FixtureMember, FixtureMember];
    const move = (member: FixtureMember, targetID: bigint) =>
      member.call("Maintenance/MoveLeader", MOVE_LEADER, { targetID });
    await assert.rejects(move(follower, other.id), { code: 9, details: "etcdserver: not leader" });
    await assert.rejects(move(leader, 99n), { code: 9, details: "etcdserver: bad leader transferee" });
    await move(leader, other.id);
    assert.equal(await fixture.leader(), other);
  });
});

test("every member serves writes and linearizable reads, and the cluster survives a partitioned leader", async () => {
  await using fixture = await MembersFixture.open();
  for (const { name } of fixture.members) {
    const member = fixture.members.find((one) => one.name === name);
    await member?.put(name, "here");
  }
  for (const reader of fixture.members) {
    for (const { name } of fixture.members) assert.equal(await reader.get(name), "here");
  }
  const old = await fixture.leader();
  fixture.partition(old);
  const leader = await fixture.leader();
  assert.notEqual(leader, old);
  await leader.put("after", "the change");
  assert.equal(await old.get("after", { serializable: true }), undefined);
  fixture.heal();
  assert.equal(await old.get("after"), "the change");
});

test("a proposal with leaderTerm is appended only by that leader in that term [slow]", async () => {
  await using fixture = await MembersFixture.open();
  const leader = await fixture.leader();
  const [follower] = await fixture.followers();
  const { signal } = new AbortController();
  const { term } = leader.replica.status;
  const propose = (member = leader, leaderTerm = term) => {
    const requestId = member.replica.nextRequestId();
    const request = LeaseRevokeRequest.encode({ ID: 9n }).finish();
    const data = encodeRaftRequest("leaseRevoke", requestId, request);
    return member.replica.propose(requestId, data, { signal, leaderTerm });
  };
  assert.equal((await propose()).kind, "refused");
  const before = leader.replica.status.lastIndex;
  await assert.rejects(propose(follower), { code: "NotLeader" });
  await assert.rejects(propose(leader, term - 1), { code: "NotLeader" });
  assert.equal(leader.replica.status.lastIndex, before);
  // During a transfer, an ordinary proposal would wait for the next leader.
  const moved = leader.replica.transferLeader(follower?.id ?? 0n, { signal });
  await assert.rejects(propose(), { code: "NotLeader" });
  await moved;
});
