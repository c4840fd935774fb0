import assert from "node:assert/strict";
import { appendFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { KERNEL_TICK_MS } from "../../../../../logagent/files/times.ts";
import { compareAges, UNKNOWN_AGE } from "../../../../../logagent/inputs/file/stream/age.ts";
import { losses, openCase } from "./reported-bugs/tail-case.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

test("a log that is truncated when its name is reused, as PostgreSQL does, loses nothing", async () => {
  await using fixture = await openCase();
  let day = 0;
  fixture.clock.wallMs = () => Date.now() + day * DAY_MS;
  const running = fixture.start({ path: fixture.path("postgresql-*.log") });
  for (const name of ["Mon", "Tue", "Mon"]) {
    writeFileSync(fixture.path(`postgresql-${name}.log`), `${day}\n`);
    await fixture.run(running, 1_000);
    appendFileSync(fixture.path(`postgresql-${name}.log`), "more\n");
    await fixture.run(running, 1_000);
    fixture.clock.advance(DAY_MS);
    day += 1;
    await fixture.run(running, 1_000);
  }
  assert.deepEqual(fixture.sink.lines(), ["0", "more", "1", "more", "2", "more"]);
  assert.deepEqual(losses(fixture), []);
  await fixture.stop(running);
});

test("hourly names may be reused during a restart, once the agent has seen their files idle", async () => {
  await using fixture = await openCase();
  const entry = { path: fixture.path("db-*.log") };
  const write = async (hour: string, line: string) => {
    await sleep(2 * KERNEL_TICK_MS);
    writeFileSync(fixture.path(`db-${hour}.log`), `${line}\n`);
  };
  let hours = 0;
  fixture.clock.wallMs = () => Date.now() + hours * HOUR_MS;
  const first = fixture.start(entry);
  for (const hour of ["00", "01", "02"]) {
    await write(hour, hour);
    await fixture.run(first, 2_000);
    fixture.clock.advance(HOUR_MS);
    hours += 1;
  }
  await fixture.run(first, 2_000);
  await fixture.stop(first);
  await write("00", "next day");
  const second = fixture.start(entry);
  await fixture.run(second, 15_000);
  await fixture.stop(second);
  assert.deepEqual([fixture.sink.lines(), losses(fixture)], [["00", "01", "02", "next day"], []]);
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
      await using fixture = await openCase();
      const written: string[] = [];
      const writeNext = async () => {
        await sleep(2 * KERNEL_TICK_MS);
        const line = `file ${written.length}`;
        writeFileSync(fixture.path(names[written.length % names.length] ?? ""), `${line}\n`);
        written.push(line);
      };
      const entry = { path: fixture.path("*.log*") };
      const first = fixture.start(entry);
      for (let count = 0; count < before; count += 1) {
        await writeNext();
        await fixture.run(first, 2_000);
      }
      await fixture.stop(first);
      for (let count = 0; count < away; count += 1) await writeNext();
      const second = fixture.start(entry);
      await fixture.run(second, 15_000);
      await fixture.stop(second);
      assert.deepEqual(isLapped ? fixture.sink.lines().toSorted() : fixture.sink.lines(), written);
      assert.equal(losses(fixture).length, isLapped ? 1 : 0);
    });
  }
}

test("a counter after a date may be reused, so timestamps decide which file is older", () => {
  const age = (mark: string, writtenMs: number) => ({
    ...UNKNOWN_AGE,
    writtenMs,
    path: `/logs/${mark}-app.log.gz`,
  });
  assert.ok(compareAges(age("20261225-0354-21", 1), age("20261225-0354-01", 2)) < 0);
  assert.ok(compareAges(age("2026-12-24", 2), age("2026-12-25", 1)) < 0);
});
