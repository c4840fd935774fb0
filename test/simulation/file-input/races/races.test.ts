import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { seedCount } from "../../../support/seed-count.ts";
import { Violation } from "../../../support/simulation/violation.ts";
import { changeEvents } from "../faults.ts";
import { runRace } from "./run-race.ts";

const RACES = seedCount({ ci: 75, all: 150 });

suite("an agent that races logrotate", () => {
  test(`ships each line once and in order in ${RACES} races [slow]`, async () => {
    let lines = 0;
    for (let seed = 1; seed <= RACES; seed += 1) {
      const outcome = await runRace(seed);
      if (outcome.violation !== undefined)
        assert.fail(`${outcome.violation}\nagain: npm run soak -- races --seed ${seed}`);
      lines += outcome.lines;
    }
    // Worth something only if something happened.
    assert.ok(lines > 20 * RACES, `${lines} lines`);
  });

  test("finds the compressed file of an empty log behind another one that is empty", async () => {
    assert.equal((await runRace(43729)).violation, undefined);
  });

  test("does not take a copy that the glob matched during an outage for another stream", async () => {
    assert.equal((await runRace(138)).violation, undefined);
  });

  test("does not give a later stream's size to a position that continues in a deleted copy", async () => {
    assert.equal((await runRace(14025)).violation, undefined);
  });

  test("keeps the order if a compressor finishes while its archive is being compared", async () => {
    assert.equal((await runRace(1910)).violation, undefined);
  });

  test("keeps the order if a rotated file was still empty when it was opened", async () => {
    assert.equal((await runRace(3844)).violation, undefined);
  });

  test("is caught if it forgets which content a copy has [slow]", async (t) => {
    changeEvents(t.mock, (event) => (event.kind === "copyFound" ? { kind: "ended" } : event));
    for (let seed = 1; seed <= RACES; seed += 1)
      if ((await runRace(seed)).violation instanceof Violation) return;
    assert.fail("no race broke an invariant");
  });
});
