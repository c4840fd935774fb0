import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { Operation, Scenario } from "./scenario.ts";
import { ackAll, append, assertHolds, poll, rotate, shipped, start, stop } from "./scenario-test.ts";
import { report } from "./shrink.ts";
import { simulate } from "./simulation.ts";

const LINES = 20;
const deliver = { op: "deliver archive", lines: LINES } as const;
const partial = { ...deliver, isPartial: true } as const;
const finish = { op: "write back" } as const;
const compress = { op: "compress" } as const;
const crash = { op: "crash" } as const;
const down = { op: "brokers down" } as const;
const remove = { op: "delete archives" } as const;
const later = { op: "poll", ms: 70_000 } as const;
const settle = [poll, ackAll, poll, ackAll, poll];

/** Besides the invariants, asserts how many distinct lines arrive, and whether there is a loss record. */
async function assertShips(scenario: Scenario, { lines = LINES, hasLoss = false } = {}): Promise<void> {
  const modes = scenario.delivery ? [scenario.delivery] : (["at-least-once", "exactly-once"] as const);
  for (const delivery of modes) {
    const settings = { glob: "*.gz", archives: true, format: "text", barriers: "urgent", delivery } as const;
    const outcome = await simulate({ ...settings, ...scenario });
    const arrived = delivery === "exactly-once" ? outcome.values.length : new Set(outcome.values).size;
    assert.deepEqual(
      [outcome.violation, arrived, outcome.losses > 0],
      [undefined, lines, hasLoss],
      report(outcome),
    );
  }
}

suite("an archive that `archives` selects is shipped once", () => {
  const HISTORIES: Record<string, readonly Operation[]> = {
    "if it is older than its entry": [deliver],
    "if it arrives while the agent runs": [poll, deliver, ...settle, { op: "verify" }, later, stop, start],
    "if it arrives while no agent runs": [poll, stop, deliver],
    "if its transfer stalls": [poll, partial, ...settle, later, poll, finish],
    "after a crash during its transfer": [poll, partial, poll, poll, crash, finish],
    "after a crash in its middle": [deliver, poll, poll, { op: "ack", part: 0.5 }, poll, crash],
    "after a restart during an outage": [poll, down, deliver, poll, poll, stop, start, poll],
    "if it is deleted while it is read": [poll, down, deliver, poll, poll, remove, poll, later],
    "if it is deleted afterwards": [deliver, ...settle, stop, remove],
  };
  for (const [name, ops] of Object.entries(HISTORIES))
    test(name, async () => {
      await assertShips({ ops });
      await assertShips({ ops, glob: "*" });
      await assertShips({ ops, hasBirthTimes: false });
    });

  test("after a power cut at any write of its checkpoint", async () => {
    for (let afterDiskCalls = 1; afterDiskCalls < 20; afterDiskCalls += 2)
      await assertShips({ ops: [poll, deliver, { ...crash, powerFailure: true, afterDiskCalls }] });
  });

  test("after the data directory is lost", async () => {
    for (const outage of [[], [down, start, poll, poll]])
      await assertShips({
        delivery: "exactly-once",
        ops: [deliver, ...settle, { op: "lose data" }, ...outage],
      });
  });

  test("before a stop says that it has caught up, even if it has to wait for its turn", async () => {
    const ops = Array.from({ length: 70 }, (_, index) => ({ ...deliver, name: `part-${index}`, lines: 1 }));
    for (const ending of ["once", "final"] as const)
      await assertShips({ ending, ops }, { lines: ops.length });
  });
});

test("an archive that is deleted before it is complete gets a loss record", async () => {
  for (const meanwhile of [poll, stop])
    await assertShips({ ops: [poll, partial, ...settle, meanwhile, remove] }, { lines: 0, hasLoss: true });
});

test("`archives` does not ship a followed log again when it is compressed", async () => {
  for (const meanwhile of [[], [stop], [...settle, later, ...settle], [...settle, later, ...settle, stop]])
    await assertShips(
      { glob: "a.log*", ops: [...shipped, append, rotate, ...meanwhile, compress, start, ...settle, rotate] },
      { lines: 2 },
    );
});

test("a replay finds withheld lines in a selected archive, and in one that is not yet matched to its log", async () => {
  const ofLog = [{ ...append, lines: LINES }, poll, rotate, compress, poll, ackAll];
  for (const ops of [[deliver, ...settle], ofLog])
    await assertHolds({
      archives: true,
      format: "text",
      glob: "*",
      rules: { oneIn: 5 },
      ops: [...ops, { op: "replay withheld" }],
    });
});
