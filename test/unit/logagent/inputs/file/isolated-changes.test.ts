import assert from "node:assert/strict";
import {
  appendFileSync,
  copyFileSync,
  mkdirSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { suite, test } from "node:test";
import {
  CHANGED_NAMES_MAX,
  SCAN_MS,
  ScanSchedule,
} from "../../../../../logagent/inputs/file/discovery/scan-schedule.ts";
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
    /** Reports a name, and returns whether the scan that follows has covered nothing else. */
    async scansOnly(name: string) {
      running.source.hint({ kind: "name", path: fixture.path(name) });
      await fixture.step(running, 250);
      return running.context.timing.isPartial;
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

test("partial scans don't postpone the full scan, and a name that is reported during a scan gets the next one", () => {
  const timing = new ScanSchedule();
  const scanAt = (atMs: number, during?: () => void) => {
    timing.isPartial = timing.begin(atMs) !== undefined;
    during?.();
    timing.scanned({ beganAtMs: atMs, endedAtMs: atMs, isStale: false });
    return [timing.isPartial, timing.nextMs];
  };
  assert.deepEqual(scanAt(0), [false, 1_000]);
  timing.hinted("/a");
  assert.deepEqual(
    scanAt(300, () => timing.hinted("/b")),
    [true, 400],
  );
  assert.deepEqual(scanAt(400), [true, 1_000]);
  timing.hinted("/c");
  assert.deepEqual(scanAt(1_000), [false, 2_000]);
  for (let name = 0; name <= CHANGED_NAMES_MAX; name += 1) timing.hinted(`/${name}`);
  assert.deepEqual(scanAt(1_100), [false, 2_000]);
});

test("a large tree with few logs is not scanned in full for a deleted log [slow]", async () => {
  await using task = await containers("**/*.log");
  for (let i = 0; i < 1_000; i += 1) mkdirSync(task.fixture.path(`old/${i}`), { recursive: true });
  task.write("a/other.log", "1\n");
  await task.fixture.run(task.running, 3 * SCAN_MS);
  rmSync(task.fixture.path("a"), { recursive: true });
  assert.ok(await task.scansOnly("a"));
});

for (const glob of ["*/0.log", "*/*.log*", "**/*.log"])
  suite(`a reported name in ${glob}`, () => {
    test("is scanned alone, and the full scan finds the names that no event has reported", async () => {
      await using task = await containers(glob);
      task.write("c/0.log", "c\n");
      task.write("cc/0.log", "unreported\n");
      assert.equal(await task.scansOnly("c"), true);
      assert.deepEqual(task.fixture.sink.lines(), ["a", "b", "c"]);
      assert.deepEqual(
        [...task.running.source.files].map(({ stream }) => stream.isActive),
        [true, true, true],
      );
      await task.searches();
      assert.equal(task.fixture.sink.lines().at(-1), "unreported");
    });

    test("that was deleted has its last lines shipped at once", async () => {
      await using task = await containers(glob);
      appendFileSync(task.fixture.path("a/0.log"), "last\n");
      rmSync(task.fixture.path("a"), { recursive: true });
      assert.equal(await task.scansOnly("a"), true);
      assert.deepEqual(task.fixture.sink.lines(), ["a", "b", "last"]);
    });

    test("gets a full scan if it is a known file, or the successor of one", async () => {
      await using task = await containers(glob);
      const { fixture } = task;
      renameSync(fixture.path("a"), fixture.path("moved"));
      assert.equal(await task.scansOnly("moved"), false);
      renameSync(fixture.path("b/0.log"), fixture.path("b/0.log.1"));
      task.write("b/0.log", "new\n");
      assert.equal(await task.scansOnly("b/0.log"), false);
      await fixture.run(task.running, 4_000);
      assert.deepEqual(fixture.sink.lines(), ["a", "b", "new"]);
    });
  });

test("a new log keeps its own name if the event of a symlink to it comes first", async () => {
  await using task = await containers("*/*.log");
  const log = task.write("a/app.1.log", "first\n");
  symlinkSync("app.1.log", task.fixture.path("a/current.log"));
  await task.scansOnly("a/current.log");
  const paths = [...task.fixture.checkpoints.all()].map(({ path }) => path);
  assert.deepEqual(paths.slice(2), [log]);
});

test("a new log keeps its own name if a symlink moves to it between a scan's listing and its stats", async (t) => {
  await using task = await containers("*/*.log");
  const { fixture } = task;
  const link = fixture.path("a/current.log");
  symlinkSync("0.log", link);
  await fixture.step(task.running, SCAN_MS);
  const ownerSeenBy = fixture.owners.ownerSeenBy.bind(fixture.owners);
  let log: string | undefined;
  t.mock.method(fixture.owners, "ownerSeenBy", (entry: string, path: string) => {
    if (log === undefined && path === link) {
      log = task.write("a/app.1.log", "first\n");
      rmSync(link);
      symlinkSync("app.1.log", link);
    }
    return ownerSeenBy(entry, path);
  });
  await fixture.step(task.running, SCAN_MS);
  await fixture.step(task.running, SCAN_MS);
  const paths = [...fixture.checkpoints.all()].map(({ path }) => path);
  assert.deepEqual(paths.slice(2), [log]);
});
