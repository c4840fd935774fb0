import assert from "node:assert/strict";
import { join } from "node:path";
import { suite, test } from "node:test";
import { runAtOnce } from "../../../../../base/async/steps.ts";
import {
  AlarmRequest,
  AlarmResponse,
  AlarmType,
  PutRequest,
  PutResponse,
} from "../../../../../store/proto/gen/rpc.ts";
import { StoreMetrics } from "../../../../../store/server/metrics/store-metrics.ts";
import { temporaryFolder } from "../../../../support/process.ts";
import { MemberFixture } from "../member-fixture.ts";
import { MEMBER_ID } from "../single-member.ts";

async function filled(keys: number): Promise<MemberFixture> {
  const fixture = await MemberFixture.open();
  for (let i = 0; i < keys; i += 1) {
    await fixture.call("etcdserverpb.KV/Put", [PutRequest, PutResponse], { key: Buffer.from(`k${i}`) });
  }
  return fixture;
}

suite("MemberServices.countKeys()", () => {
  test("returns undefined during a snapshot install, and the snapshot's count afterwards [slow]", async () => {
    await using sender = await filled(40);
    await using fixture = await filled(3);
    assert.equal(await fixture.services.countKeys(), 3);
    const path = join(temporaryFolder("snapshot"), "db");
    await sender.member.replica.state.flush();
    await sender.member.backend.copy(path);
    const gate = Promise.withResolvers<void>();
    const installing = fixture.member.replica.state.install(path, async (steps) => {
      await gate.promise;
      return runAtOnce(steps);
    });
    assert.equal(await fixture.services.countKeys(), undefined);
    gate.resolve();
    await installing;
    assert.equal(await fixture.services.countKeys(), 40);
  });

  test("returns undefined under a CORRUPT alarm", async () => {
    await using fixture = await filled(3);
    const alarm = { action: 1, memberID: MEMBER_ID, alarm: AlarmType.CORRUPT };
    await fixture.call("etcdserverpb.Maintenance/Alarm", [AlarmRequest, AlarmResponse], alarm);
    assert.equal(await fixture.services.countKeys(), undefined);
  });
});

test("StoreMetrics omits a gauge only from the scrapes in which it is unavailable", async () => {
  await using fixture = await filled(1);
  const metrics = new StoreMetrics();
  const counts = [7, undefined, 8];
  metrics.observe({
    ...fixture.member,
    pendingProposals: () => 0,
    countKeys: async () => counts.shift(),
    countAbandonedRollouts: async () => 0,
  });
  for (const expected of [["7"], [], ["8"]]) {
    const text = await metrics.registry.metrics();
    const found = [...text.matchAll(/^etcd_debugging_mvcc_keys_total (.*)$/gm)].map(([, value]) => value);
    assert.deepEqual(found, expected);
    assert.match(text, /^etcd_server_has_leader 1$/m);
  }
});
