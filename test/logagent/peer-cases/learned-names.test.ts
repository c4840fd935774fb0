import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { Story } from "./story.ts";

/** The live name, and the name of its nth generation. */
const NAMES: readonly (readonly [string, (n: number) => string])[] = [
  ["latest.log", (n) => `2026-12-25-${n}.log.gz`],
  ["access.log", (n) => `access-2026-12-25T1${n}-00-00.000-${n === 2 ? "time" : "size"}.log.gz`],
  ["u.log", (n) => `u.00${n}`],
  ["u.log", (n) => `2026-12-2${n}/u.log`],
  ["u.log", (n) => `u-2026-12-25T1${n}Z.txt`],
  ["app2.log", (n) => `app22026122${n}.log`],
];

suite("generations that are named like the known one are shipped after a stop", () => {
  for (const [live, nameOf] of NAMES) {
    test(`${live} as ${nameOf(1)}`, async () => {
      await using story = await Story.open();
      await story.write(live, "a first line, long enough to tell this log from all the others around it");
      await story.start(live);
      await story.whileDown(async () => {
        for (const n of [1, 2, 3]) {
          await story.move(live, nameOf(n));
          await story.write(live);
        }
      });
      await story.assertShipped();
      assert.deepEqual(story.notes, []);
    });
  }
});

for (const [own, other, notes] of [
  ["1.bak", "2.bak", 1],
  ["old/worker-1.log", "old/worker-2.log", 0],
] as const) {
  test(`${other} is not shipped because worker-1.log went to ${own}`, async () => {
    await using story = await Story.open();
    await story.write("worker-1.log");
    await story.start("worker-1.log");
    await story.whileDown(async () => {
      await story.writeForeign("worker-2.log");
      await story.move("worker-1.log", own);
      await story.move("worker-2.log", other);
      await story.write("worker-1.log");
    });
    await story.assertShipped();
    assert.equal(story.notes.length, notes);
  });
}

/** The pattern, the live name of a day, and where that file is put when its day is over. */
const DAYS: readonly (readonly [string, (day: number) => string, (live: string) => string])[] = [
  ["**/*.log", (day) => `2026-12-${day + 10}/e.log`, (live) => `${live}.gz`],
  ["*/e.log", (day) => `2026-12-${day + 10}/e.log`, (live) => `${live}.gz`],
  ["**/*.log", (day) => `2026/12/${day}/e.log`, (live) => live],
  ["*.log", (day) => `e-2026-12-${day + 10}.log`, (live) => `old/${live}.gz`],
  ["*.log", (day) => `e-2026-12-${day + 10}.log`, (live) => `old/${live}`],
  ["*.log", (day) => `e-${day + 10}-12-2026.log`, (live) => `${live}.gz`],
  ["*.log", (day) => `e-12-${day}-2026.log`, (live) => `${live}.gz`],
];

suite("the days of a stop are shipped in order", () => {
  for (const [pattern, liveOf, archivedOf] of DAYS) {
    test(`${pattern} with ${archivedOf(liveOf(8))}`, async () => {
      await using story = await Story.open();
      await story.write(liveOf(8));
      await story.start(pattern);
      await story.whileDown(async () => {
        await story.write(liveOf(8));
        for (const day of [9, 10, 11]) {
          await story.write(liveOf(day));
          await story.move(liveOf(day - 1), archivedOf(liveOf(day - 1)));
        }
      });
      await story.assertShipped();
    });
  }
});
