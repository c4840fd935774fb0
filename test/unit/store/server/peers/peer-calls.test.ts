import assert from "node:assert/strict";
import { test } from "node:test";
import { systemClock } from "../../../../../base/async/clock.ts";
import { HashKVRequest, HashKVResponse } from "../../../../../store/proto/gen/rpc.ts";
import { KvHashes } from "../../../../../store/server/corruption/kv-hashes.ts";
import {
  COMPACTION_HASH_CALL,
  fetchMembers,
  HASH_CALL,
  PeerCalls,
} from "../../../../../store/server/peers/peer-calls.ts";
import { TimeSlicer } from "../../../../../store/server/rpc/time-slicer.ts";
import { TestMember } from "../../peer/peer-fixture.ts";
import { CLUSTER, ClusterFixture, started } from "../cluster-fixture.ts";

const { signal } = new AbortController();

const refuses = {
  changes: { promote: () => assert.fail("nobody is promoted") },
  leases: {
    renew: () => assert.fail("nothing is renewed"),
    remainingSeconds: () => assert.fail("unexpected remainingSeconds()"),
  },
};

test("fetchMembers() returns the cluster id and members from the peer at a URL", async () => {
  const fixture = new ClusterFixture([started(1n), started(2n), started(3n, true)]);
  const calls = new PeerCalls();
  await using member = await TestMember.start(1n, { onCall: calls.handle });
  const query = () => fetchMembers(member.url, { timeoutMs: 5_000, signal });
  await assert.rejects(query(), { code: "Stopped" });
  calls.serve({
    replica: fixture.replica,
    ...refuses,
    hashes: {
      compute: () => assert.fail("nothing is hashed"),
      ofCompaction: () => assert.fail("unexpected ofCompaction()"),
    },
  });
  assert.deepEqual(await query(), { clusterId: CLUSTER, members: fixture.fixture.state.members });
});

test("PeerCalls.handle() hashes an applied revision without a read index, because the leader may be offline", async () => {
  const fixture = new ClusterFixture([started(1n), started(2n)]);
  fixture.fixture.put("a");
  const calls = new PeerCalls();
  const hashes = new KvHashes(fixture.fixture.state, new TimeSlicer(systemClock));
  calls.serve({ replica: fixture.replica, ...refuses, hashes });
  const query = async (method: string, revision: number) => {
    const body = HashKVRequest.encode({ revision }).finish();
    const { header: _, ...held } = HashKVResponse.decode(await calls.handle({ method, body }, { signal }));
    return held;
  };
  assert.deepEqual(await query(HASH_CALL, 2), fixture.fixture.hash(2));
  assert.equal(fixture.reads, 0);
  await assert.rejects(query(HASH_CALL, 3), { code: "FutureRev" });
  assert.equal(fixture.reads, 1);
  const compacted = fixture.fixture.hash(2);
  fixture.fixture.compact(2);
  await assert.rejects(query(COMPACTION_HASH_CALL, 2), { code: "EPEERCALL" });
  while (fixture.fixture.state.compactStep());
  assert.deepEqual(await query(COMPACTION_HASH_CALL, 2), compacted);
  assert.equal((await query(HASH_CALL, 2)).compactRevision, 2);
  assert.deepEqual(await hashes.at(2, { signal }), compacted);
});
