// Rotation by `cp a.log a.log.1; : > a.log`, which writes each copy into the file of the last one.
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { seedCount } from "../../support/seed-count.ts";
import { invariantOf } from "../../support/simulation/violation.ts";
import { overwrittenScenarioOf, scriptedScenarioOf } from "./plan.ts";
import type { Operation } from "./scenario.ts";
import { ackAll, append, assertHolds, copytruncate, poll, shipped, start, stop } from "./scenario-test.ts";
import { report, shrink } from "./shrink.ts";
import { simulate } from "./simulation.ts";

const SEEDS = seedCount({ ci: 20, all: 100 });
/** The seeds that meet a fault of known-faults.test.ts, with the invariant that they must break. */
const KNOWN_FAULTS: Readonly<Record<string, Readonly<Record<number, string>>>> = {
  "at-least-once": { 29: "the files of a log arrive in order" },
  "exactly-once": { 44: "seen bytes are shipped or in a loss record" },
};

const hour = { op: "poll", ms: 3_600_000 } as const;
const settle = [poll, ackAll, { op: "poll", ms: 3_000 } as const, ackAll, poll, ackAll, poll];
const night: Operation[] = [...shipped, hour, poll, ...shipped, copytruncate, ...settle];

for (const watching of [{}, { inotify: {} }])
  for (const glob of ["*.log", "*.log*"])
    suite(`a copy over the last one, with ${glob}${watching.inotify ? " and inotify" : ""}`, () => {
      const settings = { ...watching, glob, naming: "reused" } as const;

      test("is no loss, night after night", () =>
        assertHolds({ ...settings, ops: [...night, ...night, ...night] }, { isLossless: true }));

      test("is no loss if the first copy is older than the entry", () =>
        assertHolds(
          { ...settings, ops: [stop, append, copytruncate, append, start, ...night, ...night] },
          { isLossless: true },
        ));

      test("is shipped or reported if the first copy is older than the entry, and the log is then deleted", () =>
        assertHolds({
          ...settings,
          barriers: "periodic",
          ops: [
            ...[stop, append, copytruncate, start, ...settle],
            ...[append, copytruncate, append, copytruncate, { op: "delete" } as const],
          ],
        }));

      for (const [when, pause] of [
        ["while the agent runs", poll],
        ["while no agent runs", stop],
      ] as const)
        test(`is shipped after an outage of two nights, if it is made ${when}`, () =>
          assertHolds({
            ...settings,
            ops: [
              ...[
                ...night,
                { op: "brokers down" } as const,
                append,
                poll,
                copytruncate,
                append,
                poll,
                poll,
                hour,
              ],
              ...[append, poll, pause, append, copytruncate, append, start, poll, poll],
            ],
          }));
    });

for (const watching of [{}, { inotify: {} }])
  suite(`an archive over the last one${watching.inotify ? ", with inotify" : ""}`, () => {
    const settings = { ...watching, naming: "reused" } as const;
    const script = [copytruncate, { op: "compress", overwrites: true }] as const;
    const firstNight = [...shipped, ...script, ...settle];

    for (const [when, pause] of [
      ["while the agent runs", poll],
      ["while no agent runs", stop],
      ["in an outage", { op: "brokers down" }],
    ] as const)
      test(`is no loss, night after night, if it is made ${when}`, () => {
        const resume = [start, poll, poll, { op: "brokers up" } as const, ...settle];
        const night = [hour, ...shipped, pause, append, ...script, ...resume];
        return assertHolds({ ...settings, ops: [...firstNight, ...night, ...night] }, { isLossless: true });
      });

    test("is shipped or reported if the first archive is older than the entry", () =>
      assertHolds({ ...settings, ops: [append, ...script, ...settle, append, ...script] }));

    test("is shipped or reported if the agent has only seen the log empty", () =>
      assertHolds({ ...settings, barriers: "periodic", ops: [...firstNight, stop, append, ...script] }));
  });

for (const watching of [{}, { inotify: {} }])
  test(`a log resumes in the copy of each weekday${watching.inotify ? ", with inotify" : ""}`, () => {
    const night = [hour, ...shipped, stop, append, copytruncate, start, ...settle];
    const ops = Array.from({ length: 4 }, () => night).flat();
    return assertHolds({ ...watching, naming: "weekday", ops }, { isLossless: true });
  });

suite("a copy with an unrecognized name, with inotify", () => {
  const settings = { naming: "random", inotify: {} } as const;
  const silence = [{ op: "poll", ms: 20_000 } as const, ...settle];
  const night = [...shipped, ...silence, copytruncate, ...settle, ...silence];

  test("is no loss if the log was fully shipped", () =>
    assertHolds({ ...settings, ops: [...night, ...night] }, { isLossless: true }));

  test("is a possible loss if it has lines that the agent has missed", async () => {
    for (const missed of [[append], [...shipped, append], [append, copytruncate, append]])
      await assertHolds({ ...settings, barriers: "periodic", ops: [...night, ...missed, copytruncate] });
  });
});

test("an unseen file's archive is noticed if it reuses the inode number of a known one, without creation times", () => {
  const second = { op: "wait", ms: 1_000 } as const;
  const rotate = [second, { op: "rotate" }, second] as const;
  return assertHolds({
    hasBirthTimes: false,
    ops: [
      ...[...shipped, stop, append, ...rotate, { op: "compress" } as const, append],
      ...[start, poll, poll, ackAll, poll, stop],
      ...[...rotate, append, ...rotate, append],
      ...([{ op: "delete archives" }, { op: "compress" }] as const),
    ],
  });
});

for (const delivery of ["at-least-once", "exactly-once"] as const)
  test(`${SEEDS} seeds with such archives keep the invariants, ${delivery} [slow]`, async () => {
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      const outcome = await simulate(overwrittenScenarioOf(seed, delivery));
      if (outcome.violation !== undefined)
        assert.fail(`seed ${seed} --overwritten\n${report(await shrink(outcome))}`);
    }
  });

for (const delivery of ["at-least-once", "exactly-once"] as const)
  test(`${SEEDS} seeds with such copies keep the invariants, ${delivery} [slow]`, async () => {
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      const outcome = await simulate(scriptedScenarioOf(seed, delivery));
      const known = KNOWN_FAULTS[delivery]?.[seed];
      if (known !== undefined) assert.equal(invariantOf(outcome.violation), known, `seed ${seed}`);
      else if (outcome.violation !== undefined)
        assert.fail(`seed ${seed} --scripted\n${report(await shrink(outcome))}`);
    }
  });
