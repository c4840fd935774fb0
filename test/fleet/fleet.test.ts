import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { CheckpointStore } from "../../logagent/checkpoint/checkpoint-store.ts";
import { runFleet } from "./run-fleet.ts";

const SEEDS = 300;

suite("a simulated fleet", () => {
  test(`keeps its laws for ${SEEDS} seeds`, async () => {
    let lines = 0;
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      const { failure, story, linesShipped } = await runFleet(seed);
      assert.equal(failure, undefined, [`seed ${seed}: ${failure}`, ...story].join("\n"));
      lines += linesShipped;
    }
    assert.ok(lines > 3 * SEEDS, `${lines} lines`);
  });

  test("lives the same story again from the same seed", async () => {
    assert.deepEqual(await runFleet(7), await runFleet(7));
  });

  test("finds a clone that keeps its file ids", async (t) => {
    t.mock.method(CheckpointStore.prototype, "renewIds", () => undefined);
    assert.match(await firstFailure(), /a pos has one owner/);
  });
});

async function firstFailure(): Promise<string> {
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const { failure } = await runFleet(seed);
    if (failure !== undefined) return failure;
  }
  return "none";
}
