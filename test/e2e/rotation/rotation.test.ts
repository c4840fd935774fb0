import assert from "node:assert/strict";
import { test } from "node:test";
import { TEST_SEED } from "../../support/seed.ts";
import { seededRandom } from "../../support/simulation/seeded-random.ts";
import type { ModeName } from "./modes.ts";
import { RotationFixture } from "./rotation-fixture.ts";
import { runRound } from "./round.ts";

/** The three most different modes. `rounds.ts` runs hundreds of rounds in all modes. */
const ROUNDS: readonly ModeName[] = ["create", "create, compress", "copytruncate"];
const BYTES_PER_SECOND = 5_000_000;

test("rotated logs arrive once and in order, or are reported as lost, while the agent is killed and the broker stopped", async (t) => {
  const seed = TEST_SEED;
  t.diagnostic(`seed ${seed}`);
  const random = seededRandom(seed);
  await using fixture = await RotationFixture.start();
  for (const mode of ROUNDS) {
    const { violations, ...stats } = await runRound({
      fixture,
      mode,
      random,
      bytesPerSecond: BYTES_PER_SECOND,
    });
    t.diagnostic(`${mode}: ${JSON.stringify(stats)}`);
    assert.deepEqual(violations, []);
    assert.ok(
      stats.lines > 1_000 && stats.rotations > 0 && stats.lives > 2,
      "the round had lines, rotations and kills",
    );
  }
});
