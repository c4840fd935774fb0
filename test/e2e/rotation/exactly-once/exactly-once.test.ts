import assert from "node:assert/strict";
import { test } from "node:test";
import { startFixture } from "./fixture.ts";
import type { Plan } from "./plan.ts";
import { runRound } from "./round.ts";

const BYTES_PER_SECOND = 100_000;
const moment = { afterMs: 300, isEarly: false };
const quiet = {
  rotateAfterMs: [2_500],
  cuts: [],
  killBrokerAfterMs: undefined,
  transactionTimeoutMs: 60_000,
};

/** Each fault occurs once here. `rounds.ts` runs hundreds of seeded rounds. */
const PLANS: readonly Plan[] = [
  {
    ...quiet,
    seed: 1,
    mode: "create, compress",
    // The second incarnation writes newer checkpoints than the stale folder has.
    agentFaults: [
      { kind: "lost folder", ...moment },
      { kind: "stale folder", ...moment },
    ],
    killBrokerAfterMs: 1_000,
  },
  {
    ...quiet,
    seed: 2,
    mode: "copytruncate",
    agentFaults: [
      { kind: "kill", ...moment },
      { kind: "zombie", successorHas: "a copy", dies: "nobody", ...moment },
    ],
    cuts: [{ kind: "mute", afterMs: 0, forMs: 800 }],
  },
];

test("a read_committed consumer sees each line once and in order, despite kills, a network cut, lost and stale folders and a zombie", async (t) => {
  await using fixture = await startFixture({ proxies: PLANS.length, transactionVersion: 2 });
  const options = { fixture, delivery: "exactly-once", bytesPerSecond: BYTES_PER_SECOND } as const;
  const rounds = await Promise.all(
    PLANS.map((plan, index) =>
      runRound({ ...options, plan, proxy: fixture.proxies[index] ?? assert.fail() }),
    ),
  );
  for (const { stats } of rounds) t.diagnostic(JSON.stringify(stats));
  assert.deepEqual(
    rounds.flatMap(({ violations }) => violations),
    [],
  );
  const faults = ["killsWhileShipping", "networkCuts", "lostFolders", "staleFolders", "zombies"];
  for (const name of ["lines", "commits", "rotations", "roundsWithBrokerKill", ...faults])
    assert.ok(
      rounds.some(({ stats }) => (stats[name] ?? 0) > 0),
      `there were no ${name}`,
    );
});
