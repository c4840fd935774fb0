// `a.log` has its own entry, and a later one matches its rotated files too.
import assert from "node:assert/strict";
import { test } from "node:test";
import { seedCount } from "../../support/seed-count.ts";
import { catchAllScenarioOf, linkedScenarioOf } from "./plan.ts";
import type { Scenario } from "./scenario.ts";
import {
  ackAll,
  append,
  assertHolds,
  copytruncate,
  knownFault,
  poll,
  rotate,
  shipped,
  stop,
} from "./scenario-test.ts";
import { report, shrink } from "./shrink.ts";
import { simulate } from "./simulation.ts";

const SEEDS = seedCount({ ci: 20, all: 50 });
const CATCH_ALL = { firstEntry: "a.log", glob: "*.log*", barriers: "periodic" } as const;
const OLDDIR = { naming: "subfolder", glob: "**/*.log*" } as const;
/** The catch-all ships `a.log.1` as a log of its own. */
const withOldFile = [append, rotate, append, poll];
const compress = { op: "compress" } as const;
const replay = { op: "replay withheld" } as const;
const slowPolls = [30_000, 35_000].map((ms) => ({ ...poll, ms }));

const SCENARIOS: Readonly<Record<string, Scenario>> = {
  "a copytruncate on a host with older rotated files": { ops: [...withOldFile, copytruncate] },
  "a copytruncate that a rename follows": { ops: [append, poll, copytruncate, rotate] },
  "a copytruncate into a subdirectory": { ...OLDDIR, ops: [...shipped, append, copytruncate] },
  "a backlog that is renamed into a subdirectory while no agent runs": {
    ...OLDDIR,
    ops: [append, poll, stop, rotate, append],
  },
  "a rotated file at the path of one that is gone": { ops: [append, rotate, poll, { op: "shred" }, rotate] },
  "a late write to an older rotated file": {
    ops: [append, rotate, poll, { op: "append to rotated" }, append],
  },
  "withheld lines in an archive": {
    format: "text",
    rules: { oneIn: 2 },
    ops: [{ ...append, lines: 3 }, poll, rotate, compress],
  },
  "the catch-all's own log that is renamed into a subdirectory before the first scan": {
    ...OLDDIR,
    ops: [
      { ...append, log: "b.log" },
      { ...rotate, log: "b.log" },
    ],
  },
  "withheld lines in a copy that no poll has seen": {
    format: "json",
    rules: { oneIn: 5 },
    ops: [append, poll, ackAll, copytruncate, replay],
  },
  "withheld lines in an archive that no poll has seen": {
    format: "json",
    rules: { oneIn: 5 },
    ops: [append, poll, ackAll, rotate, compress, replay],
  },
  "withheld lines in an older rotated file that is compressed and renumbered": {
    format: "text",
    rules: { oneIn: 2 },
    ops: [{ ...append, lines: 3 }, rotate, poll, compress, rotate],
  },
  "a late write to an older rotated file that is compressed and renumbered": {
    ops: [append, rotate, poll, { op: "append to rotated" }, compress, rotate],
  },
  "a log's first file, which is rotated unseen and then compressed": {
    ops: [poll, append, rotate, poll, compress],
  },
  "the archive of an open file, while the log's entry has no turn for a minute": {
    ops: [poll, append, rotate, poll, compress, { op: "change rules" }, ...slowPolls],
  },
  "--once after a copytruncate": { ending: "once", ops: [...withOldFile, stop, append, copytruncate] },
  "a final stop while a copy waits": {
    ending: "final",
    ops: [
      append,
      poll,
      { ...rotate, repeat: true },
      append,
      { op: "poll", during: [{ ...copytruncate, gap: true }] },
    ],
  },
};

for (const [name, scenario] of Object.entries(SCENARIOS))
  for (const mode of [{}, { inotify: {} }])
    test(`${name}, ${"inotify" in mode ? "watched" : "polled"}`, () =>
      assertHolds({ ...CATCH_ALL, ...mode, ...scenario, delivery: "at-least-once" }));

for (const delivery of ["at-least-once", "exactly-once"] as const)
  test(`${SEEDS} seeds pass, ${delivery} [slow]`, async () => {
    for (let seed = 1; seed <= SEEDS; seed += 1)
      for (const generate of [catchAllScenarioOf, linkedScenarioOf]) {
        const outcome = await simulate(generate(seed, delivery));
        if (outcome.violation !== undefined)
          assert.fail(`seed ${seed} of ${generate.name}\n${report(await shrink(outcome))}`);
      }
  });

knownFault(
  "not yet true: the watermark waits for a log that is rotated between the first scans of the two entries",
  "the watermark passes only lines that are accounted for",
  "Each entry leaves the file to the other, until the catch-all's next scan ships it.",
  {
    ...CATCH_ALL,
    glob: "**/*.log*",
    hasImage: true,
    barriers: "urgent",
    ops: [
      { op: "poll", afterCalls: 7, during: [rotate, { ...append, lines: 3, width: 0.54 }] },
      { op: "ack" },
    ],
  },
);

knownFault(
  "not yet true: a log that is renamed into an unwatched subdirectory before the first scan is no possible loss",
  "a possible loss is reported only if one was possible",
  "Its entry leaves the file to the catch-all, which ships it.",
  { ...CATCH_ALL, ...OLDDIR, inotify: {}, ops: [{ op: "create" }, rotate] },
);
