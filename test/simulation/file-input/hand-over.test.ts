import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { handOverScenarioOf } from "./plan.ts";
import type { Operation, Scenario } from "./scenario.ts";
import { ackAll, append, assertHolds, poll, rotate, shipped, start, stop } from "./scenario-test.ts";
import { report } from "./shrink.ts";
import { simulate } from "./simulation.ts";

const SEEDS = 12;
const standBy = { op: "stand by" } as const;
const remove = { op: "delete" } as const;
const shortPod = [
  { op: "append", log: "b.log" },
  standBy,
  { op: "append", log: "b.log" },
  { op: "delete", log: "b.log" },
] as const;
const settle = [poll, ackAll, poll, poll, poll, poll, poll];
const minute = [{ op: "poll", ms: 70_000 }, poll, { op: "poll", ms: 20_000 }, poll, poll] as const;

/** Every line arrives, and there is no loss record. The oracle has checked for duplicates. */
async function assertNothingLost(scenario: Scenario): Promise<readonly string[]> {
  const outcome = await simulate(scenario);
  const written = scenario.ops.filter(({ op }) => op === "append").length;
  const { violation, losses, values, exceptionsUsed } = outcome;
  assert.deepEqual(
    [violation, losses, exceptionsUsed, new Set(values).size],
    [undefined, 0, [], written],
    report(outcome),
  );
  return values;
}

const HISTORIES: Record<string, readonly Operation[]> = {
  "a log that comes and goes between the two agents": [stop, ...shortPod],
  "a log that comes and goes before the first scan": [stop, start, ...shortPod],
  "the end of a deleted log": [stop, append, remove],
  "a shipped log that is deleted between the two agents": [stop, remove],
  "a log that is deleted just before the stop": [append, remove, poll, ackAll, stop],
  "a deleted log that the old agent has forgotten": [remove, ...settle, standBy, ...minute, stop],
  "a deleted log that the old agent has forgotten while the standby stalled": [
    remove,
    ...settle,
    ...minute,
    stop,
  ],
  "two rotated files that are deleted": [
    stop,
    append,
    rotate,
    append,
    standBy,
    rotate,
    append,
    { op: "delete rotated" },
    { op: "delete rotated" },
  ],
  "an unseen file that is compressed": [stop, rotate, append, standBy, rotate, { op: "compress" }],
  "an unseen file whose archive the old agent has shipped": [
    rotate,
    append,
    standBy,
    rotate,
    { op: "compress" },
    ...settle,
    ...settle,
    stop,
  ],
  "an unseen file with an unknown name": [stop, rotate, append, standBy, { op: "rename" }, append],
  "a deleted log in the disk buffer": [{ op: "brokers down" }, append, remove, poll, poll, stop],
};

for (const delivery of ["at-least-once", "exactly-once"] as const)
  suite(`a hand-over, ${delivery}`, () => {
    for (const [name, ops] of Object.entries(HISTORIES))
      test(`ships once: ${name}`, async () => {
        for (const mode of [{}, { inotify: {} }]) {
          const values = await assertNothingLost({
            delivery,
            ...mode,
            barriers: "periodic",
            ops: [...shipped, poll, ackAll, standBy, ...ops],
          });
          assert.equal(new Set(values).size, values.length);
        }
      });

    test("holds the watermark for a new log that is deleted during the first scan", async () => {
      const [write, , , removal] = shortPod;
      for (let afterCalls = 0; afterCalls < 14; afterCalls += 2) {
        const ops = [
          ...shipped,
          ...settle,
          standBy,
          stop,
          write,
          standBy,
          { op: "wait", ms: 5_000 } as const,
          start,
          { op: "poll" as const, during: [removal], afterCalls },
        ];
        await assertNothingLost({ delivery, barriers: "urgent", ops });
      }
    });

    test("closes only the gaps of the files that it delivers", async () => {
      const gapsAfter = async (...ops: readonly Operation[]) =>
        (
          await simulate({
            delivery,
            inotify: {},
            barriers: "periodic",
            ops: [...shipped, ...settle, standBy, ...ops],
          })
        ).gaps;
      const unheld = shortPod.slice(2);
      assert.equal(await gapsAfter(...shortPod, poll, poll, stop), 0);
      assert.equal(await gapsAfter(...unheld, ...shortPod, poll, poll, stop), 1);
      assert.equal(await gapsAfter(...unheld, ...shortPod.slice(0, 2), stop, ...unheld), 1);
      assert.equal(await gapsAfter(stop, ...shortPod, start, stop), 1);
    });

    test("keeps a log that is deleted between two tasks of a changed entry", async () => {
      const ops = [...shipped, ...settle, { op: "change topic", inPlace: true } as const, append, remove];
      await assertNothingLost({ delivery, ops });
    });

    test("keeps a log that is deleted at any call of the first scan", async () => {
      for (let afterCalls = 0; afterCalls < 30; afterCalls += 2)
        await assertNothingLost({
          delivery,
          ops: [
            ...shipped,
            poll,
            ackAll,
            standBy,
            stop,
            append,
            start,
            { op: "poll", during: [remove], afterCalls },
          ],
        });
    });

    test(`loses nothing in ${SEEDS} histories that stop or kill the old agent`, async () => {
      for (let seed = 1; seed <= SEEDS; seed += 1)
        await assertNothingLost(handOverScenarioOf(seed, delivery, { killsNewAgent: false }));
    });

    test(`keeps the usual guarantees in ${SEEDS} histories that kill either agent`, async () => {
      for (let seed = 1; seed <= SEEDS; seed += 1) await assertHolds(handOverScenarioOf(seed, delivery));
    });
  });

suite("an exactly-once entry keeps a log that is deleted just as it gets a session", () => {
  const [down, up] = [{ op: "brokers down" }, { op: "brokers up" }] as const;
  const cases: Record<string, readonly Operation[]> = {
    "after it has lost one": [{ op: "lose session" }, append, remove],
    "after a start without Kafka": [down, stop, start, poll, poll, append, poll, up, remove],
    "after a start without its data directory": [
      { ...append, log: "b.log" },
      down,
      { op: "lose data" },
      poll,
      up,
      { ...remove, log: "b.log" },
    ],
  };
  for (const [name, ops] of Object.entries(cases))
    test(name, async () => {
      await assertNothingLost({ delivery: "exactly-once", ops: [...shipped, ...settle, ...ops] });
    });
});

test("a held file that is rotated keeps its id if its position has an earlier inode", async () => {
  const ops: readonly Operation[] = [
    ...[{ ...append, log: "b.log" }, ...settle],
    ...([{ op: "brokers down" }, stop, { op: "copy up" }, append, { op: "lose data" }] as const),
    ...([start, poll, poll, { op: "brokers up" }, rotate] as const),
  ];
  await assertHolds({ hasImage: true, delivery: "exactly-once", ops });
});
