import assert from "node:assert/strict";
import { appendFileSync, copyFileSync, mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { SCAN_MS, ScanSchedule } from "../../../../../logagent/inputs/file/discovery/scan-schedule.ts";
import { SourceFixture } from "../../../../support/source-fixture.ts";

/** A task with the logs of two containers, after its first search. */
async function containers(glob = "*/0.log") {
  const fixture = await SourceFixture.open();
  fixture.clock.wallOffsetMs = Date.now() - 60_000;
  const write = (name: string, text: string) => {
    mkdirSync(fixture.path(`${name}/..`), { recursive: true });
    writeFileSync(fixture.path(name), text);
    return fixture.path(name);
  };
  write("a/0.log", "a\n");
  write("b/0.log", "b\n");
  const running = fixture.start({ path: fixture.path(glob) });
  await fixture.step(running);
  await fixture.step(running, SCAN_MS);
  return {
    fixture,
    running,
    write,
    /** Runs the next scan, and returns whether it has searched. */
    async searches() {
      const before = running.context.timing.nextSearchMs;
      await fixture.step(running, SCAN_MS);
      return running.context.timing.nextSearchMs !== before;
    },
    async [Symbol.asyncDispose]() {
      await fixture.stop(running);
      await fixture[Symbol.asyncDispose]();
    },
  };
}

suite("a scan that finds a change", () => {
  test("ships a new container's log without a search", async () => {
    await using task = await containers();
    task.write("c/0.log", "c\n");
    assert.equal(await task.searches(), false);
    assert.deepEqual(task.fixture.sink.lines(), ["a", "b", "c"]);
  });

  test("ships the rest of a deleted container's log without a search, and later forgets it", async () => {
    await using task = await containers();
    const { fixture, running } = task;
    appendFileSync(fixture.path("a/0.log"), "last\n");
    rmSync(fixture.path("a"), { recursive: true });
    assert.equal(await task.searches(), false);
    await fixture.run(running, 80_000);
    assert.deepEqual(fixture.sink.lines(), ["a", "b", "last"]);
    assert.deepEqual(
      [...fixture.checkpoints.all()].map(({ path }) => path),
      [fixture.path("b/0.log")],
    );
    assert.equal(running.context.totals.lossesUnknown, 0);
  });

  test("searches if a new log was rotated before the scan", async () => {
    await using task = await containers();
    renameSync(task.write("c/0.log", "older\n"), task.fixture.path("c/0.log.20261230-010203"));
    task.write("c/0.log", "newer\n");
    assert.equal(await task.searches(), true);
    await task.fixture.run(task.running, 4_000);
    assert.deepEqual(task.fixture.sink.lines(), ["a", "b", "older", "newer"]);
  });

  test("searches if a new match is named like a rotated file of a known log", async () => {
    await using task = await containers("*/0.log*");
    copyFileSync(task.fixture.path("a/0.log"), task.fixture.path("a/0.log.1"));
    assert.equal(await task.searches(), true);
    assert.deepEqual(task.fixture.sink.lines(), ["a", "b"]);
  });

  test("searches if a deleted log has left another file", async () => {
    await using task = await containers();
    task.write("a/0.log.1", "unseen\n");
    rmSync(task.fixture.path("a/0.log"));
    assert.equal(await task.searches(), true);
  });
});

test("a scan that mostly waited for a CPU is followed by a shorter pause", () => {
  const pauseMs = (cpuMs: number) => {
    const schedule = new ScanSchedule();
    schedule.scanned({ beganAtMs: 0, endedAtMs: 2_000, cpuMs, isStale: false });
    return schedule.nextMs - 2_000;
  };
  assert.deepEqual([2_000, 1_000, 100].map(pauseMs), [8_000, 4_000, 2_000]);
});

test("a slow periodic search delays the next search, but not the next scan", () => {
  const schedule = new ScanSchedule();
  const span = { beganAtMs: 0, endedAtMs: 5_000 };
  schedule.nextSearchMs = 10_000;
  schedule.searchedPeriodically(span);
  schedule.scanned({ ...span, isStale: false });
  assert.deepEqual([schedule.nextMs, schedule.nextSearchMs], [5_000 + SCAN_MS, 25_000]);
});

test("a hinted scan replaces a periodic one that would follow at once, but no scan waits longer than usual", () => {
  const timing = new ScanSchedule();
  const scanAt = (atMs: number) => {
    timing.scanned({ beganAtMs: atMs, endedAtMs: atMs, isStale: false });
    return timing.nextMs;
  };
  timing.hinted();
  assert.deepEqual([scanAt(950), scanAt(1_500), scanAt(2_000)], [1_500, 2_000, 3_000]);
});
