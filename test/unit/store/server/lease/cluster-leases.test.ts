import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import {
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
  LeaseLeasesRequest,
  LeaseLeasesResponse,
  LeaseRevokeRequest,
  LeaseRevokeResponse,
  LeaseTimeToLiveRequest,
  LeaseTimeToLiveResponse,
  PutRequest,
  PutResponse,
} from "../../../../../store/proto/gen/rpc.ts";
import { eventually } from "../../../../support/process.ts";
import { type FixtureMember, MembersFixture } from "../members-fixture.ts";

const RENEW_EVERY_MS = 100;
const EXPIRY = { timeoutMs: 60_000 } as const;
const GRANT = [LeaseGrantRequest, LeaseGrantResponse] as const;
const REVOKE = [LeaseRevokeRequest, LeaseRevokeResponse] as const;
const KEEP_ALIVE = [LeaseKeepAliveRequest, LeaseKeepAliveResponse] as const;
const TIME_TO_LIVE = [LeaseTimeToLiveRequest, LeaseTimeToLiveResponse] as const;
const LEASES = [LeaseLeasesRequest, LeaseLeasesResponse] as const;

const grant = (member: FixtureMember, ID: bigint, TTL: number) =>
  member.call("Lease/LeaseGrant", GRANT, { ID, TTL });
const timeToLive = (member: FixtureMember, ID: bigint, keys = false) =>
  member.call("Lease/LeaseTimeToLive", TIME_TO_LIVE, { ID, keys });

/** Renews once, and returns the TTL of the response. */
async function renew(member: FixtureMember, ID: bigint): Promise<number | undefined> {
  using stream = member.stream("Lease/LeaseKeepAlive", KEEP_ALIVE);
  stream.send({ ID });
  return (await stream.next())?.TTL;
}

async function putUnder(member: FixtureMember, key: string, lease: bigint): Promise<void> {
  await member.call("KV/Put", [PutRequest, PutResponse], { key: Buffer.from(key), lease });
}

suite("leases", () => {
  test("every member serves LeaseGrant, LeaseKeepAlive, LeaseTimeToLive and LeaseRevoke [slow]", async () => {
    await using fixture = await MembersFixture.open();
    for (const [index, member] of fixture.members.entries()) {
      const id = BigInt(index + 1);
      await grant(member, id, 100);
      await putUnder(member, `k${id}`, id);
      for (const other of fixture.members) {
        const renewedAtMs = performance.now();
        assert.equal(await renew(other, id), 100, `${other.name} renews`);
        const { TTL, grantedTTL, keys, header } = await timeToLive(other, id, true);
        const passedSeconds = Math.ceil((performance.now() - renewedAtMs) / 1_000);
        assert.ok(TTL >= 100 - passedSeconds && TTL <= 100, `${TTL} after ${passedSeconds} s`);
        assert.deepEqual(
          [grantedTTL, keys.map(String), header?.memberId],
          [100, [`k${id}`].map((key) => String(Buffer.from(key))), other.id],
        );
        const { leases } = await other.call("Lease/LeaseLeases", LEASES);
        assert.ok(leases.some(({ ID }) => ID === id));
      }
      const next = fixture.members[(index + 1) % fixture.members.length] as FixtureMember;
      await next.call("Lease/LeaseRevoke", REVOKE, { ID: id });
      for (const other of fixture.members) {
        assert.equal(await renew(other, id), 0, `${other.name}: gone`);
        const { TTL, grantedTTL } = await timeToLive(other, id);
        assert.deepEqual([TTL, grantedTTL], [-1, 0]);
        assert.equal(await other.get(`k${id}`), undefined);
      }
    }
  });

  test("a renewal during an election waits for the next leader [slow]", async () => {
    await using fixture = await MembersFixture.open();
    const [follower] = (await fixture.followers()) as [FixtureMember];
    await grant(follower, 7n, 10);
    fixture.partition(await fixture.leader());
    using stream = follower.stream("Lease/LeaseKeepAlive", KEEP_ALIVE);
    for (let round = 0; round < 10; round += 1) {
      stream.send({ ID: 7n });
      assert.equal((await stream.next())?.TTL, 10);
      await sleep(RENEW_EVERY_MS);
    }
  });

  test("a renewal without a leader fails with etcd's error, never with TTL 0 [slow]", async () => {
    await using fixture = await MembersFixture.open();
    const leader = await fixture.leader();
    await grant(leader, 7n, 100);
    const [left, right] = (await fixture.followers()) as [FixtureMember, FixtureMember];
    await Promise.all([left.stop(), right.stop()]);
    const alone = leader;
    await eventually(() => assert.equal(alone.replica.status.leader, 0n));
    using stream = alone.stream("Lease/LeaseKeepAlive", KEEP_ALIVE);
    stream.send({ ID: 7n });
    const noLeader = { code: 14, details: "etcdserver: no leader" };
    await Promise.all([
      assert.rejects(timeToLive(alone, 7n), noLeader),
      stream.ended.then((status) => assert.deepEqual(status, noLeader)),
    ]);
    assert.equal(await stream.next(), undefined);
  });

  test("renewed leases survive leader changes, and the others expire after their TTL [slow]", async () => {
    await using fixture = await MembersFixture.open();
    const first = await fixture.leader();
    await grant(first, 1n, 6);
    await putUnder(first, "kept", 1n);
    let renewals = 0;
    const stop = new AbortController();
    // One client per member, because a renewal on a partitioned member blocks for longer than the TTL.
    const renewing = fixture.members.map(async (member) => {
      while (!stop.signal.aborted) {
        const ttl = await renew(member, 1n);
        // Undefined means that the member ended the stream because it has no leader.
        if (ttl !== undefined) {
          assert.equal(ttl, 6);
          renewals += 1;
        }
        await sleep(RENEW_EVERY_MS);
      }
    });
    for (let change = 0; change < 3; change += 1) {
      const leader = await fixture.leader();
      await grant(leader, BigInt(100 + change), 3);
      await putUnder(leader, `left${change}`, BigInt(100 + change));
      fixture.partition(leader);
      const next = await fixture.leader();
      assert.notEqual(next, leader);
      await eventually(async () => assert.equal(await next.get(`left${change}`), undefined), EXPIRY);
      assert.equal(await next.get("kept"), "");
      fixture.heal();
    }
    stop.abort();
    await Promise.all(renewing);
    assert.ok(renewals > 0);
    const leader = await fixture.leader();
    assert.equal(await leader.get("kept"), "");
    await eventually(async () => assert.equal(await leader.get("kept"), undefined), EXPIRY);
  });
});
