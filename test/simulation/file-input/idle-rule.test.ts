import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { Overwrites } from "../../../logagent/inputs/file/registry/overwrites.ts";
import { Streams } from "../../../logagent/inputs/file/task/streams.ts";
import type { Checkpoint } from "../../../logagent/state/checkpoints/checkpoint.ts";
import { seedCount } from "../../support/seed-count.ts";
import { invariantOf } from "../../support/simulation/violation.ts";
import { idleScenarioOf, jobScenarioOf } from "./plan.ts";
import type { Operation, Scenario } from "./scenario.ts";
import {
  ackAll,
  append,
  assertHolds,
  copytruncate,
  poll,
  rotate,
  shipped,
  stop,
  truncate,
} from "./scenario-test.ts";
import { report, shrink } from "./shrink.ts";
import { simulate } from "./simulation.ts";

const SEEDS = seedCount({ ci: 30, all: 100 });
const HOUR_MS = 3_600_000;
const hour = { op: "poll", ms: HOUR_MS } as const;
const idle = [...shipped, hour];
const remove = { op: "delete" } as const;
const wait = (ms: number) => ({ op: "wait", ms }) as const;
const times = (count: number, ...ops: Operation[]) => Array.from({ length: count }, () => ops).flat();

const WITHIN: Record<string, Scenario> = {
  "while the agent runs": { ops: idle },
  "right after a start": { ops: [...shipped, stop, wait(HOUR_MS), { op: "start" }, poll, poll] },
  "during a restart of 58 s": { ops: [...idle, stop, wait(57_000)] },
  "after a crash": {
    ops: [...idle, ...times(12, { op: "poll", ms: 10_000 }), { op: "crash" }, wait(15_000)],
  },
  "above the limit of open files": {
    openFilesMax: 1,
    ops: [...shipped, { ...append, log: "b.log" }, ...times(8, poll, ackAll), hour, poll],
  },
};

const OUTSIDE: Record<string, readonly Operation[]> = {
  "was idle for just under an hour": [...shipped, { op: "poll", ms: HOUR_MS - 5_000 }, stop],
  "was unobserved for a minute": [...idle, stop, wait(60_000)],
  "was unobserved for a minute after a crash": [...idle, poll, poll, { op: "crash" }, wait(60_000)],
  "was not fully shipped": [{ op: "brokers down" }, append, poll, hour, stop],
  "has been seen to grow again": [...idle, ...shipped, stop],
};

for (const [verb, end] of [
  ["deleted", [remove]],
  ["overwritten", [truncate, append]],
] as const) {
  suite(`a log that is ${verb}`, () => {
    for (const [name, scenario] of Object.entries(WITHIN))
      test(`after an idle hour is no loss ${name}`, () =>
        assertHolds({ ...scenario, ops: [...scenario.ops, ...end] }, { isLossless: true }));

    for (const [name, before] of Object.entries(OUTSIDE))
      test(`gets a loss record if it ${name}, and the oracle insists on that`, async (t) => {
        const ops = [...before, append, ...end];
        await assertHolds({ ops });
        t.mock.method(Streams.prototype, "writeOff", function (this: Streams, checkpoint: Checkpoint) {
          this.dispatch(checkpoint, { kind: "searchEnded", sentTo: checkpoint.offset, wasIdle: true });
        });
        const { violation, exceptionsUsed } = await simulate({ ops });
        assert.match(invariantOf(violation), /seen bytes are shipped/);
        assert.deepEqual(exceptionsUsed, []);
      });
  });
}

suite("a watched log that a job overwrites", () => {
  const before = [...shipped, poll];

  test("is no loss within the hour", () =>
    assertHolds({ inotify: {}, ops: [...before, truncate, poll, append] }, { isLossless: true }));

  for (const [name, pause] of Object.entries({ "at once": poll, "after an idle hour": hour }))
    test(`is shipped again if the job prints the same line ${name}`, async () => {
      const run = [pause, { ...truncate, repeat: true }, poll, poll, ackAll, poll];
      const scenario = { inotify: {}, ops: [...before, ...run, ...run] };
      await assertHolds(scenario, { isLossless: true });
      assert.equal((await simulate(scenario)).deliveries, 3);
    });

  const quiet = times(4, { op: "poll", ms: 1_000 });
  const inOutage = {
    "": [],
    ", with a restart": [stop, { op: "start" }],
    ", with a crash": [{ op: "crash" }, { op: "start" }],
  } as const;
  for (const [name, between] of Object.entries(inOutage))
    for (const [kind, run] of Object.entries({
      "new lines": [truncate, poll, append],
      "the same line": [{ ...truncate, repeat: true }],
      "an unfinished last line": [truncate, poll, append, { ...append, text: "ok" }],
    }))
      test(`loses no run of ${kind} while the sink acknowledges nothing${name}`, () => {
        const runs = times(3, ...run, ...quiet);
        const ops = [...before, { op: "brokers down" } as const, ...runs, ...between, ...quiet, ...runs];
        return assertHolds({ inotify: {}, ops: [...ops, truncate, ...quiet] }, { isLossless: true });
      });

  test("loses no first run in a file that was created during the outage", () => {
    const rotated = [{ op: "brokers down" } as const, append, poll, rotate, poll, append, ...quiet];
    const ops = [...before, ...rotated, truncate, poll, append, ...quiet];
    return assertHolds({ inotify: {}, ops }, { isLossless: true });
  });

  test("ships its saved runs without a poll's delay for each", async () => {
    const outage = [{ op: "brokers down" } as const, ...times(20, truncate, poll, append, ...quiet)];
    const ops = [...before, ...outage, { op: "brokers up" } as const, ...times(8, poll), stop];
    const { transcript } = await simulate({ inotify: {}, ops });
    const untilStop = transcript.slice(0, transcript.indexOf(JSON.stringify(stop)));
    assert.equal(untilStop.filter((line) => /^\s*sent /.test(line)).length, 21, transcript.join("\n"));
  });

  test("gets a loss record if it was written first, and the oracle insists on that", async (t) => {
    const scenario = { inotify: {}, ops: [...before, append, truncate] };
    await assertHolds(scenario);
    t.mock.method(Overwrites.prototype, "followsSingleOpen", () => true);
    assert.match(invariantOf((await simulate(scenario)).violation), /unseen bytes are shipped/);
  });
});

suite("the idle rule", () => {
  test("does not cover a running agent that stalls for a minute", () =>
    assertHolds({ ops: [...idle, wait(60_000), append, truncate] }));

  test("does not cover a preallocated log, or a clock that was set back", async () => {
    for (const before of [
      [...shipped, { op: "preallocate", blocks: 2 }, poll, hour, stop],
      [...idle, stop, wait(120_000), { op: "jump clock", ms: -HOUR_MS }],
    ] as const)
      assert.equal((await simulate({ ops: [...before, remove] })).losses, 1);
  });

  test("has the same limits for a numbered log, whose writer may not have moved on to the next number", async () => {
    const worker = { log: "app-1.log" };
    const idleWorker = [{ ...append, ...worker }, { op: "create", log: "app-2.log" } as const, poll];
    const overwrite = [
      { ...truncate, ...worker },
      { ...append, ...worker },
    ];
    for (const before of [
      [ackAll, poll, hour, stop, wait(60_000)],
      [hour, { op: "crash" }],
    ] as const)
      await assertHolds({ ops: [...idleWorker, ...before, { ...append, ...worker }, ...overwrite] });
    await assertHolds({ ops: [...idleWorker, ackAll, poll, hour, stop, ...overwrite] }, { isLossless: true });
  });

  test("takes what from: end has skipped as shipped", () =>
    assertHolds({ from: "end", ops: [append, hour, append, truncate] }, { isLossless: true }));

  test("still ships the last lines from a copy or an archive", async () => {
    for (const pause of [poll, stop])
      for (const rotation of [
        [copytruncate],
        [copytruncate, { op: "compress" }],
        [rotate, { op: "compress" }],
      ] as const)
        await assertHolds({ ops: [...idle, pause, append, ...rotation] }, { isLossless: true });
  });

  test("still reports a later file that was rotated to an unknown name", () =>
    assertHolds({ naming: "random", ops: [...idle, stop, remove, append, rotate, append] }));

  for (const delivery of ["at-least-once", "exactly-once"] as const)
    test(`keeps the invariants for ${SEEDS} seeds, ${delivery} [slow]`, async () => {
      const used = [];
      for (let seed = 1; seed <= SEEDS; seed += 1) {
        const outcome = await simulate(idleScenarioOf(seed, delivery));
        if (outcome.violation !== undefined) assert.fail(`seed ${seed}\n${report(await shrink(outcome))}`);
        used.push(...outcome.exceptionsUsed);
      }
      assert.ok(used.includes("lines written to an idle log just before it is deleted or overwritten"));
    });
});

for (const delivery of ["at-least-once", "exactly-once"] as const)
  test(`jobs that overwrite their logs during outages keep the invariants for ${SEEDS} seeds, ${delivery} [slow]`, async () => {
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      const outcome = await simulate(jobScenarioOf(seed, delivery));
      if (outcome.violation !== undefined) assert.fail(`seed ${seed}\n${report(await shrink(outcome))}`);
    }
  });
