import assert from "node:assert/strict";
import { test } from "node:test";
import { untilAlignedMs } from "../../../../store/client/align.ts";
import { LeaseKeeper } from "../../../../store/client/lease-keeper.ts";
import { SettlingClock } from "../../../support/fakes/settling-clock.ts";
import { seededRandom } from "../../../support/simulation/seeded-random.ts";

test("untilAlignedMs() waits for the first whole second at or after the minimum delay", () => {
  const clock = { wallMs: () => 5_300 };
  assert.deepEqual(
    [0, 700, 701].map((ms) => untilAlignedMs(clock, ms)),
    [700, 700, 1_700],
  );
});

test("LeaseKeeper renews a fleet lease on whole seconds, with at least a third of the TTL left", async () => {
  const clock = new SettlingClock();
  await clock.advance(300);
  const header = { clusterId: 1n, memberId: 1n, revision: 1, raftTerm: 1 };
  const timesMs: number[] = [];
  const respond = async () => {
    timesMs.push(clock.monotonicMs());
    await clock.sleep(5, {});
    return { header, id: 1n, ttlSeconds: 30 };
  };
  await using _keeper = LeaseKeeper.start({
    client: { leaseGrant: respond, leaseKeepAlive: respond, leaseRevoke: async () => ({ header }) },
    ttlSeconds: 30,
    isFleetLease: true,
    clock,
    random: seededRandom(1),
  });
  await clock.advance(300_000);
  const renewalsMs = timesMs.slice(1);
  const gapsMs = renewalsMs.slice(1).map((atMs, i) => atMs - (renewalsMs[i] ?? 0));
  assert.ok(renewalsMs.every((atMs) => atMs % 1_000 === 0));
  assert.deepEqual(new Set(gapsMs), new Set([20_000]));
});
