import assert from "node:assert/strict";
import { test } from "node:test";
import {
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
} from "../../../../../store/proto/gen/rpc.ts";
import { eventually } from "../../../../support/process.ts";
import { type FixtureMember, MembersFixture } from "../members-fixture.ts";

const LONG_TIMEOUT = { timeoutMs: 30_000 };

test("a leader that cannot be dialled still serves its followers' puts and lease renewals [slow]", async () => {
  await using fixture = await MembersFixture.open();
  const leader = await fixture.leader();
  const [follower] = (await fixture.followers()) as [FixtureMember];
  const { ID } = await leader.call("Lease/LeaseGrant", [LeaseGrantRequest, LeaseGrantResponse], { TTL: 600 });
  leader.peerProxy.allow(() => false);
  await eventually(
    () => assert.match(follower.logged.join("\n"), /using a reverse connection/),
    LONG_TIMEOUT,
  );
  await eventually(async () => {
    // A busy machine may have caused an election.
    const present = await fixture.leader();
    if (present !== leader) await present.replica.transferLeader(leader.id, new AbortController());
    await follower.put("k", "v");
    using renewals = follower.stream("Lease/LeaseKeepAlive", [LeaseKeepAliveRequest, LeaseKeepAliveResponse]);
    renewals.send({ ID });
    assert.equal((await renewals.next())?.TTL, 600);
    assert.ok(leader.isLeader);
  }, LONG_TIMEOUT);
});

test("a follower that cannot be dialled catches up from a snapshot [slow]", async () => {
  await using fixture = await MembersFixture.open({ flags: ["--snapshot-count=20"] });
  const [follower] = (await fixture.followers()) as [FixtureMember];
  await follower.stop();
  const leader = await fixture.leader();
  await Promise.all(Array.from({ length: 150 }, (_, index) => leader.put(`k${index}`)));
  await leader.put("last", "one");
  // The log is not compacted until the state is flushed.
  await eventually(() => {
    for (const { replica } of fixture.running)
      assert.equal(replica.state.flushedIndex, leader.replica.state.appliedIndex);
  });
  follower.peerProxy.allow(() => false);
  await follower.start();
  await eventually(async () => assert.equal(await follower.get("last"), "one"), LONG_TIMEOUT);
  await eventually(() => assert.ok(follower.logged.includes("snapshot was installed")));
});
