import assert from "node:assert/strict";
import { test } from "node:test";
import { LeaseRevokeRequest } from "../../../../store/proto/gen/rpc.ts";
import { encodeRaftRequest } from "../../../../store/server/rpc/raft-request.ts";
import { MembersFixture } from "./members-fixture.ts";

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

test("a proposal with leaderTerm is appended only by that leader in that term", async () => {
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
