import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { seedCount } from "../../../support/seed-count.ts";
import { Violation } from "../../../support/simulation/violation.ts";
import { changeEvents } from "../faults.ts";
import { ackAll, append, assertHolds, copytruncate, poll, rotate, shipped } from "../scenario-test.ts";
import { report } from "../shrink.ts";
import { simulate } from "../simulation.ts";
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

  test("does not take a copy that the glob matched during an outage for another stream", () =>
    assertHolds({
      delivery: "exactly-once",
      glob: "*.log*",
      // So the copy is not open when it is compressed.
      openFilesMax: 1,
      ops: [
        ...shipped,
        { op: "brokers down" },
        ...[append, copytruncate],
        { op: "lose data" },
        poll,
        { op: "compress" },
        { op: "brokers up" },
      ],
    }));

  test("does not give a later stream's size to a position that continues in a deleted copy", () =>
    assertHolds({
      delivery: "exactly-once",
      ops: [
        // The topic gets the position of a stream that the backup doesn't know.
        ...shipped,
        { op: "back up data" },
        ...[copytruncate, append, poll, ackAll],
        // An offline run opens the copy of that stream, and sees a longer stream in the original file.
        { op: "brokers down" },
        ...[append, copytruncate, { ...append, lines: 20 }],
        { op: "restore data" },
        ...[poll, poll],
        // The copy is deleted, and the longer stream is rotated, before the merge.
        { op: "compress" },
        ...[poll, copytruncate, append, poll],
        { op: "brokers up" },
      ],
    }));

  test("keeps the order if a rotated file was still empty when it was opened", async () => {
    const late = { op: "append to rotated" } as const;
    // The late write to the first file makes the second one look older, until that gets its own line.
    const outcome = await simulate({ ops: [{ op: "create" }, poll, rotate, late, rotate, poll, late, poll] });
    assert.equal(outcome.violation, undefined, report(outcome));
    const sent = outcome.transcript.filter((line) => line.includes("sent ")).join("\n");
    assert.deepEqual(sent.match(/line \d+/g), ["line 1", "line 2"]);
  });

  test("is caught if it forgets which content a copy has [slow]", async (t) => {
    changeEvents(t.mock, (event) => (event.kind === "copyFound" ? { kind: "ended" } : event));
    for (let seed = 1; seed <= RACES; seed += 1)
      if ((await runRace(seed)).violation instanceof Violation) return;
    assert.fail("no race broke an invariant");
  });
});
