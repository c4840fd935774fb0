import assert from "node:assert/strict";
import { test } from "node:test";
import { TEST_SEED } from "../../support/seed.ts";
import { seededRandom } from "../../support/simulation/seeded-random.ts";
import { AgentWorkload } from "./agent-workload.ts";
import { ClusterFixture } from "./cluster-fixture.ts";
import type { FaultName } from "./faults.ts";
import { runRound } from "./round.ts";
import { Workload } from "./workload.ts";

/** One round for each kind of fault. `rounds.ts` runs hundreds. */
const ROUNDS: readonly FaultName[] = [
  "leader killed",
  "follower killed",
  "leader paused",
  "leader cut from both",
  "leader is not heard",
  "leader does not hear",
  "leader's disk full",
  "follower's disk full",
  "leader's disk slow",
];

test("three members under load keep all invariants through kills, pauses, partitions, and full or slow disks", async (t) => {
  const seed = TEST_SEED;
  t.diagnostic(`seed ${seed}`);
  const random = seededRandom(seed);
  await using fixture = await ClusterFixture.start();
  await using workload = await Workload.start(fixture.endpoints, random);
  const { history } = workload;
  await using agent = await AgentWorkload.start(fixture.endpoints, (invariant, text) =>
    history.violate(invariant, text),
  );
  fixture.onUnexpectedEnd((text) => history.violate("alive", text));
  for (const fault of ROUNDS) {
    const { recoveredMs } = await runRound({ fixture, workload, agent, fault, name: fault, random });
    t.diagnostic(`${fault}: writes again after ${Math.round(recoveredMs)} ms`);
    assert.deepEqual(history.violations, []);
  }
  await agent.stop();
  await workload.stop();
  const { writes, reads, unknown } = history.counts;
  t.diagnostic(`${writes} writes acknowledged, ${unknown} of unknown outcome, ${reads} reads`);
  assert.deepEqual(history.violations, []);
  assert.ok(writes > 200 && reads > 100, "the clients were at work");
});
