import assert from "node:assert/strict";
import { appendFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { KERNEL_TICK_MS } from "../../logagent/inputs/file/disk/kernel-tick.ts";
import { compareAges, UNKNOWN_AGE } from "../../logagent/inputs/file/lanes/age.ts";
import { losses, openCase } from "./peer-cases/tail-case.ts";

const DAY_MS = 24 * 3_600_000;

test("a log that begins again when its name comes round, as PostgreSQL's, has lost nothing", async () => {
  await using bed = await openCase();
  let day = 0;
  bed.clock.wallMs = () => Date.now() + day * DAY_MS;
  const running = bed.start({ path: bed.path("postgresql-*.log") });
  for (const name of ["Mon", "Tue", "Mon"]) {
    writeFileSync(bed.path(`postgresql-${name}.log`), `${day}\n`);
    await bed.run(running, 1_000);
    appendFileSync(bed.path(`postgresql-${name}.log`), "more\n");
    await bed.run(running, 1_000);
    bed.clock.advance(DAY_MS);
    day += 1;
    await bed.run(running, 1_000);
  }
  assert.deepEqual(bed.sink.lines(), ["0", "more", "1", "more", "2", "more"]);
  assert.deepEqual(losses(bed), []);
  await bed.stop(running);
});

test("hours in a name may come round in a pause, once the agent has seen their files idle", async () => {
  await using bed = await openCase();
  const entry = { path: bed.path("db-*.log") };
  const write = async (hour: string, line: string) => {
    await sleep(2 * KERNEL_TICK_MS);
    writeFileSync(bed.path(`db-${hour}.log`), `${line}\n`);
  };
  const first = bed.start(entry);
  for (const hour of ["00", "01", "02"]) {
    await write(hour, hour);
    await bed.run(first, 2_000);
    bed.clock.advance(DAY_MS / 24);
  }
  await bed.stop(first);
  await write("00", "next day");
  const second = bed.start(entry);
  await bed.run(second, 15_000);
  await bed.stop(second);
  assert.deepEqual([bed.sink.lines(), losses(bed)], [["00", "01", "02", "next day"], []]);
});

const RINGS = [
  ["db-Sat.log", "db-Sun.log", "db-Mon.log", "db-Tue.log"],
  ["web.log", "web.log.1", "web.log.2", "web.log.3"],
];

for (const names of RINGS) {
  for (const [before, away] of [
    [1, 2],
    [3, 3],
    [4, 2],
    [6, 3],
    [4, 4],
  ] as const) {
    const isLapped = away === names.length;
    test(`${names[1]}: ${away} rotations in a pause after ${before} files ${isLapped ? "leave a loss record" : "keep the order, and lose nothing"}`, async () => {
      await using bed = await openCase();
      const written: string[] = [];
      const writeNext = async () => {
        await sleep(2 * KERNEL_TICK_MS);
        const line = `file ${written.length}`;
        writeFileSync(bed.path(names[written.length % names.length] ?? ""), `${line}\n`);
        written.push(line);
      };
      const entry = { path: bed.path("*.log*") };
      const first = bed.start(entry);
      for (let count = 0; count < before; count += 1) {
        await writeNext();
        await bed.run(first, 2_000);
      }
      await bed.stop(first);
      for (let count = 0; count < away; count += 1) await writeNext();
      const second = bed.start(entry);
      await bed.run(second, 15_000);
      await bed.stop(second);
      assert.deepEqual(isLapped ? bed.sink.lines().toSorted() : bed.sink.lines(), written);
      assert.equal(losses(bed).length, isLapped ? 1 : 0);
    });
  }
}

test("a counter behind a date may come round, so the times tell the older file", () => {
  const age = (mark: string, writtenMs: number) => ({
    ...UNKNOWN_AGE,
    writtenMs,
    path: `/logs/${mark}-app.log.gz`,
  });
  assert.ok(compareAges(age("20261225-0354-21", 1), age("20261225-0354-01", 2)) < 0);
  assert.ok(compareAges(age("2026-12-24", 2), age("2026-12-25", 1)) < 0);
});
