import assert from "node:assert/strict";
import { copyFileSync, rmSync, symlinkSync } from "node:fs";
import { dirname } from "node:path";
import { suite, test } from "node:test";
import { Scenario } from "./scenario.ts";

const LONG_LINE = "a first line, long enough to tell this log from all the others around it";

/** The active name, and the name of its nth rotated file. */
const NAMES: readonly (readonly [string, (n: number) => string])[] = [
  ["latest.log", (n) => `2026-12-25-${n}.log.gz`],
  ["access.log", (n) => `access-2026-12-25T1${n}-00-00.000-${n === 2 ? "time" : "size"}.log.gz`],
  ["u.log", (n) => `u.00${n}`],
  ["u.log", (n) => `2026-12-2${n}/u.log`],
  ["u.log", (n) => `u-2026-12-25T1${n}Z.txt`],
  ["app.log", (n) => `app.${["30-Nov", "01-Dec", "02-Dec"][n - 1]}.log.gz`],
  ["app.log", (n) => `app.log.${["30Nov", "01Dec", "02Dec"][n - 1]}2026`],
  ["app2.log", (n) => `app22026122${n}.log`],
];

suite("rotated files that are named like a known one are shipped after a stop", () => {
  for (const [live, nameOf] of NAMES) {
    test(`${live} as ${nameOf(1)}`, async () => {
      await using scenario = await Scenario.open();
      await scenario.write(live, LONG_LINE);
      await scenario.start(live);
      await scenario.whileDown(async () => {
        for (const n of [1, 2, 3]) {
          await scenario.move(live, nameOf(n));
          await scenario.write(live);
        }
      });
      await scenario.assertShipped();
      assert.deepEqual(scenario.notes, []);
    });
  }
});

for (const [own, other, notes] of [
  ["7.bak", "8.bak", 1],
  ["1.bak", "2.bak", 0],
  ["old/worker-1.log", "old/worker-2.log", 0],
] as const) {
  test(`${other} is not shipped just because worker-1.log was rotated to ${own}`, async () => {
    await using scenario = await Scenario.open();
    await scenario.write("worker-1.log");
    await scenario.start("worker-1.log");
    await scenario.whileDown(async () => {
      await scenario.writeForeign("worker-2.log");
      await scenario.move("worker-1.log", own);
      await scenario.move("worker-2.log", other);
      await scenario.write("worker-1.log");
    });
    await scenario.assertShipped();
    assert.equal(scenario.notes.length, notes);
  });
}

/** The glob, the active name for a day, and where that file is moved when the day is over. */
const DAYS: readonly (readonly [string, (day: number) => string, (live: string) => string])[] = [
  ["**/*.log", (day) => `2026-12-${day + 10}/e.log`, (live) => `${live}.gz`],
  ["*/e.log", (day) => `2026-12-${day + 10}/e.log`, (live) => `${live}.gz`],
  ["**/*.log", (day) => `2026/12/${day}/e.log`, (live) => live],
  ["*.log", (day) => `e-2026-12-${day + 10}.log`, (live) => `old/${live}.gz`],
  ["*.log", (day) => `e-2026-12-${day + 10}.log`, (live) => `old/${live}`],
  ["*.current", (day) => `gc.log.${day}.current`, (live) => live.replace(".current", "")],
  ["gc.log*", (day) => `gc.log.${day}.current`, (live) => live.replace(".current", "")],
  ["*.log", (day) => `e-${day + 10}-12-2026.log`, (live) => `${live}.gz`],
  ["*.log", (day) => `e-12-${day}-2026.log`, (live) => `${live}.gz`],
];

suite("the days that pass while the agent is stopped are shipped in order", () => {
  for (const [pattern, liveOf, archivedOf] of DAYS) {
    test(`${pattern} with ${archivedOf(liveOf(8))}`, async () => {
      await using scenario = await Scenario.open();
      await scenario.write(liveOf(8));
      await scenario.start(pattern);
      await scenario.whileDown(async () => {
        await scenario.write(liveOf(8));
        for (const day of [9, 10, 11]) {
          await scenario.write(liveOf(day));
          await scenario.move(liveOf(day - 1), archivedOf(liveOf(day - 1)));
        }
      });
      await scenario.assertShipped();
    });
  }
});

suite("a link that is switched daily while the agent is stopped loses no day", () => {
  for (const [link, pattern, fileOf] of [
    ["latest", "latest/dag.log", (day: number) => `2026-12-${day}/dag.log`],
    ["latest", "latest/*.log", (day: number) => `2026-12-${day}/dag.log`],
    ["access.log", "access.log", (day: number) => `2026/12/${day}/access.log`],
    ["access.log", "access.log", (day: number) => `2026/12/${day}/access-202612${day}.log`],
  ] as const) {
    test(`${pattern} to ${fileOf(20)}`, async () => {
      await using scenario = await Scenario.open();
      const beginDay = async (day: number) => {
        await scenario.write(fileOf(day));
        if (link !== "latest")
          for (const other of [
            fileOf(day).replace(".log", "-admin.log"),
            `${dirname(fileOf(day))}/access-8080.log`,
          ])
            await scenario.writeForeign(other);
        rmSync(scenario.fixture.path(link), { force: true });
        symlinkSync(link === "latest" ? dirname(fileOf(day)) : fileOf(day), scenario.fixture.path(link));
      };
      await beginDay(20);
      await scenario.start(pattern);
      await scenario.whileDown(async () => {
        for (const day of [21, 22, 23]) await beginDay(day);
      });
      await scenario.assertShipped();
    });
  }
});

test("a writer that appends a counter to the name, and compresses each full file, keeps its order and its paths", async () => {
  await using scenario = await Scenario.open();
  const nameOf = (part: number) => `app-2026-12-20.log${part === 0 ? "" : `.${part}`}`;
  const begin = async (part: number) => {
    await scenario.write(nameOf(part - 1));
    await scenario.write(nameOf(part));
    await scenario.move(nameOf(part - 1), `${nameOf(part - 1)}.gz`);
  };
  await scenario.write(nameOf(0));
  await scenario.start("*.log*");
  await begin(1);
  await scenario.settle();
  await scenario.whileDown(async () => {
    for (const part of [2, 3]) await begin(part);
  });
  await scenario.assertShipped();
  assert.equal(scenario.fixture.sink.arrived.at(-1)?.path, scenario.fixture.path(nameOf(3)));
});

suite("a learned name template does not match unrelated files", () => {
  for (const [pattern, live, own, unrelated] of [
    ["app.log", "app.log", "2026-12-21/app.log", "2026-12-22-loadtest/app.log"],
    ["latest.log", "latest.log", "2026-12-25-1.log.gz", "2026-12-25-8080.log"],
    ["worker1.log", "worker1.log", "old/2026-12-25-w1.log", "old/2026-12-25-w2.log"],
    ["*.log", "job-1.log", "done/job-1.log", "done/job-77.log"],
  ] as const) {
    test(`${unrelated} beside ${own}`, async () => {
      await using scenario = await Scenario.open();
      await scenario.write(live, LONG_LINE);
      await scenario.start(pattern);
      await scenario.whileDown(async () => {
        await scenario.writeForeign(unrelated);
        await scenario.move(live, own);
        await scenario.write(live);
      });
      await scenario.assertShipped();
    });
  }
});

test("a shipped day that is copied beside the moved ones is not shipped again", async () => {
  await using scenario = await Scenario.open();
  for (const day of [18, 19]) await scenario.write(`e-2026-12-${day}.log`);
  await scenario.start("*.log");
  await scenario.whileDown(async () => {
    await scenario.move("e-2026-12-18.log", "old/e-2026-12-18.log");
    copyFileSync(scenario.fixture.path("e-2026-12-19.log"), scenario.fixture.path("old/copy"));
    await scenario.move("old/copy", "old/e-2026-12-19.log");
    rmSync(scenario.fixture.path("e-2026-12-19.log"));
    await scenario.write("e-2026-12-20.log");
  });
  // The file was deleted while no agent ran, and a copy does not prove that it had no more.
  await scenario.assertShipped({ lossRecords: 1 });
});
