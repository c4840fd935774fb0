import assert from "node:assert/strict";
import { test } from "node:test";
import {
  AlarmRequest,
  AlarmRequest_AlarmAction,
  AlarmResponse,
  AlarmType,
  DowngradeRequest,
  DowngradeResponse,
  HashRequest,
  HashResponse,
  LeaseGrantRequest,
  LeaseGrantResponse,
  PutRequest,
  PutResponse,
} from "../../../../../store/proto/gen/rpc.ts";
import { MemberFixture } from "../member-fixture.ts";
import { type FixtureMember, MembersFixture } from "../members-fixture.ts";

const VALIDATE = 0;
const ENABLE = 1;
const CANCEL = 2;

function downgrade(fixture: MemberFixture, action: number, version = ""): Promise<DowngradeResponse> {
  const types = [DowngradeRequest, DowngradeResponse] as const;
  return fixture.call("etcdserverpb.Maintenance/Downgrade", types, { action, version });
}

test("Downgrade rejects every target version, and accepts a cancel", async () => {
  await using fixture = await MemberFixture.open();
  for (const action of [VALIDATE, ENABLE]) {
    await assert.rejects(downgrade(fixture, action, "3.6"), {
      grpcCode: 3,
      message: "etcdserver: invalid downgrade target version",
    });
    for (const version of ["", "3", "3.6.x", "3.6.0 "]) {
      await assert.rejects(downgrade(fixture, action, version), {
        grpcCode: 3,
        message: "etcdserver: wrong downgrade target version format",
      });
    }
  }
  const { header, version } = await downgrade(fixture, CANCEL);
  assert.deepEqual([version, header?.revision], ["3.7", 1]);
  await assert.rejects(downgrade(fixture, 3), { grpcCode: 2, message: "etcdserver: unknown method" });
});

test("Hash is equal for equal requests, and differs after a lease grant", async () => {
  await using one = await MemberFixture.open();
  await using other = await MemberFixture.open();
  const hash = (fixture: MemberFixture) =>
    fixture.call("etcdserverpb.Maintenance/Hash", [HashRequest, HashResponse]);
  const put = { key: Buffer.from("k"), value: Buffer.from("v") };
  const grant = { ID: 7n, TTL: 600 };
  for (const fixture of [one, other])
    await fixture.call("etcdserverpb.KV/Put", [PutRequest, PutResponse], put);
  await one.call("etcdserverpb.Lease/LeaseGrant", [LeaseGrantRequest, LeaseGrantResponse], grant);
  const withLease = await hash(one);
  assert.equal(withLease.header?.revision, 2);
  assert.notEqual((await hash(other)).hash, withLease.hash);
  await other.call("etcdserverpb.Lease/LeaseGrant", [LeaseGrantRequest, LeaseGrantResponse], grant);
  assert.equal((await hash(other)).hash, withLease.hash);
});

test("a follower that is behind lists the cluster's alarms [slow]", async () => {
  await using fixture = await MembersFixture.open({ electionMs: 3_000 });
  const leader = await fixture.leader();
  const [follower] = (await fixture.followers()) as [FixtureMember];
  const call = (member: FixtureMember, action: AlarmRequest_AlarmAction) =>
    member.call("Maintenance/Alarm", [AlarmRequest, AlarmResponse], { action, alarm: AlarmType.NOSPACE });
  fixture.partition(follower);
  await call(leader, AlarmRequest_AlarmAction.ACTIVATE);
  const listed = call(follower, AlarmRequest_AlarmAction.GET);
  // It has received the first request once it answers this one.
  await follower.status();
  fixture.heal();
  assert.deepEqual((await listed).alarms, [{ memberID: 0n, alarm: AlarmType.NOSPACE }]);
});
