import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { ReplicaLimits } from "../../../../store/replica/replica-limits.ts";
import { ClusterFixture } from "./cluster-fixture.ts";
import { put } from "./replica-fixture.ts";

/** Flushes immediately, and uses small WAL segments. */
const SMALL: Partial<ReplicaLimits> = { flushBytes: 1, segmentBytes: 2048 };
const VALUE_BYTES = 200;

/** Two members write without the third, then restart. Returns the number of snapshots that the third needs. */
async function snapshotsAfterRestart(limits: Partial<ReplicaLimits>): Promise<number> {
  await using fixture = await ClusterFixture.open({ limits: { ...SMALL, ...limits } });
  const leader = await fixture.elected();
  const [offline] = fixture.followers;
  assert.ok(offline !== undefined);
  await fixture.result(put(leader.replica, "with all"));
  await fixture.settled();
  offline.crash();
  for (let i = 0; i < 20; i += 1) await fixture.result(put(leader.replica, `${i}`.padEnd(VALUE_BYTES, ".")));
  await fixture.settled();
  const rest = fixture.running;
  await fixture.result(Promise.all(rest.map((member) => member.close())));
  for (const member of rest) {
    await member.start();
    assert.equal(member.state.values.length, 21);
  }
  await offline.start();
  await fixture.elected();
  assert.equal((await fixture.settled()).length, 21);
  return fixture.network.snapshots;
}

suite("openReplica() on a restarted leader", () => {
  test("retains flushed entries for lagging followers", async () => {
    assert.equal(await snapshotsAfterRestart({ keptEntries: 100 }), 0);
  });

  test("retains at most keptEntries and keptBytes [slow]", async () => {
    assert.equal(await snapshotsAfterRestart({ keptEntries: 10 }), 1);
    assert.equal(await snapshotsAfterRestart({ keptEntries: 100, keptBytes: 10 * VALUE_BYTES }), 1);
  });
});
