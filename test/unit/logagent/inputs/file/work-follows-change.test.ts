// A watched task on real files and inotify events, which ticks only when a test says so.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { copyFileSync, mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { suite, type TestContext, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { KERNEL_TICK_MS } from "../../../../../logagent/files/times.ts";
import { Watcher } from "../../../../../logagent/inputs/file/discovery/watcher.ts";
import { TailTask } from "../../../../../logagent/inputs/file/input.ts";
import { SourceFixture } from "../../../../support/source-fixture.ts";

const JOBS = 20;

/** Each job's log has its name as its only line. `others` don't match the glob. */
async function jobs(context: TestContext, glob: string, others: readonly string[] = []) {
  const fixture = await SourceFixture.open();
  const { clock } = fixture;
  const write = (name: string) => {
    mkdirSync(dirname(fixture.path(name)), { recursive: true });
    writeFileSync(fixture.path(name), `${name}\n`);
  };
  for (let job = 1; job <= JOBS; job += 1) write(glob.replace("*", `job-${job}`).replace(/\*$/, ""));
  for (const name of others) write(name);
  await pause(3 * KERNEL_TICK_MS);
  const watcher = new Watcher(fixture.deps);
  await watcher.open();
  const scheduler = { watcher, add: () => undefined, remove: () => undefined, requestTick: () => undefined };
  const task = new TailTask(fixture.entry({ path: fixture.path(glob) }), fixture.deps, scheduler);
  const tick = async () => {
    watcher.drain();
    clock.advance(100);
    clock.wallOffsetMs = Date.now() - clock.monotonicMs();
    await task.tick();
    await task.source.idle();
  };
  for (let ticks = 0; ticks < 12; ticks += 1) await tick();
  assert.ok(task.source.isWatched);
  context.after(async () => {
    await task.stop({ drain: false, signal: new AbortController().signal });
    watcher.close();
    await fixture[Symbol.asyncDispose]();
  });
  const list = context.mock.method(fixture.scans.folders, "list");
  const { timing } = task.source.streams.context;
  return {
    fixture,
    watcher,
    task,
    write,
    /** What the scan after a change has cost. */
    async costOf(change: () => void) {
      const { nextSearchMs, scans } = timing;
      list.mock.resetCalls();
      change();
      await tick();
      if (timing.nextSearchMs !== nextSearchMs) return "search";
      if (timing.scans > scans && !timing.isPartial) return "full scan";
      return list.mock.callCount() > 0 ? "listing" : "none";
    },
  };
}

suite("a new or deleted log among many in one directory", () => {
  for (const others of [[], ["README", "other.txt.gz"]])
    test(`costs no listing after the first, beside ${others.length} old files that don't match`, async (context) => {
      const { fixture, write, costOf } = await jobs(context, "*.log", others);
      assert.equal(await costOf(() => write("job-21.log")), "listing");
      assert.equal(await costOf(() => write("job-22.log")), "none");
      assert.equal(await costOf(() => rmSync(fixture.path("job-3.log"))), "none");
      assert.deepEqual(fixture.sink.lines().slice(JOBS), ["job-21.log", "job-22.log"]);
    });

  for (const isListed of [false, true]) {
    const when = isListed ? "after the listing" : "before the listing";
    for (const suspect of ["unrelated", "old/unrelated"])
      test(`starts a search if ${suspect} has appeared ${when}`, async (context) => {
        const { write, costOf } = await jobs(context, "*.log");
        if (isListed) await costOf(() => write("job-21.log"));
        const cost = await costOf(() => {
          write(suspect);
          write("job-22.log");
        });
        assert.equal(cost, "search");
      });
  }

  test("starts a search if an old file is named after the log", async (context) => {
    const { fixture, write, costOf } = await jobs(context, "*.log", ["job-22.log.1", "job-3.log.1"]);
    await costOf(() => write("job-21.log"));
    assert.equal(await costOf(() => write("job-22.log")), "search");
    // Writing over a file adds no name.
    const cost = await costOf(() => {
      copyFileSync(fixture.path("job-3.log"), fixture.path("job-3.log.1"));
      rmSync(fixture.path("job-3.log"));
    });
    assert.equal(cost, "search");
  });

  test("is not shipped if it is a copy of a log that has appeared after the listing", async (context) => {
    const { fixture, write, costOf } = await jobs(context, "*.log*");
    await costOf(() => write("job-21.log"));
    await costOf(() => write("job-22.log"));
    const cost = await costOf(() => copyFileSync(fixture.path("job-22.log"), fixture.path("job-22.log.1")));
    assert.equal(cost, "search");
    assert.deepEqual(fixture.sink.lines().slice(JOBS), ["job-21.log", "job-22.log"]);
  });
});

suite("a new log in a directory that is too large to be read for its copies", () => {
  const fillers = Array.from({ length: 100 }, (_, index) => `${"x".repeat(200)}-${index}`);
  const cases = [
    { name: "is read without a search" },
    { name: "is read without a search beside a subdirectory", others: ["archive/old"] },
    { name: "waits for its copy", copy: "job-21.log.1" },
    { name: "waits for its copy in a subdirectory", others: ["archive/old"], copy: "archive/job-21.log.1" },
  ];
  for (const { name, others = [], copy } of cases)
    for (const isOpenFirst of [true, false])
      for (const isBusy of [true, false]) {
        const moment = isOpenFirst ? "after it is opened" : "between the scan's stat and its open";
        test(`${name}, if it is written ${moment}${isBusy ? " while another job starts" : ""}`, async (context) => {
          const { fixture, task, write, costOf } = await jobs(context, "*.log", [...fillers, ...others]);
          const log = fixture.path("job-21.log");
          const firstWrite = () => {
            execFileSync("sleep", ["0.03"]);
            write("job-21.log");
            if (isBusy) writeFileSync(fixture.path("other.log"), "");
            if (copy === undefined) return;
            copyFileSync(log, fixture.path(copy));
            writeFileSync(log, "after the copy\n");
          };
          if (!isOpenFirst)
            context.mock.method(fixture.registry.descriptors, "review", firstWrite, { times: 1 });
          await costOf(() => writeFileSync(log, ""));
          assert.equal(task.source.openFiles, JOBS + 1, "it may be deleted at any time");
          const costs = isOpenFirst ? [await costOf(firstWrite)] : [];
          while (costs.length < 30) costs.push(await costOf(() => undefined));
          // Beside a subdirectory, each new name starts a search.
          if (copy === undefined && !(isBusy && others.length > 0))
            assert.deepEqual(
              costs.filter((cost) => cost !== "none" && cost !== "listing"),
              [],
            );
          const lines = copy === undefined ? ["job-21.log"] : ["job-21.log", "after the copy"];
          assert.deepEqual(fixture.sink.lines().slice(JOBS), lines);
        });
      }
});

suite("a new or deleted directory among many", () => {
  test("changes its watch without a visit to the others", async (context) => {
    const { fixture, watcher, task, write, costOf } = await jobs(context, "*/out.log");
    await costOf(() => write("job-21/out.log"));
    const [folders = assert.fail()] = task.source.folders;
    const visits = context.mock.method(folders, Symbol.iterator);
    const isWatched = (name: string) => watcher.covers(task, [fixture.path(name)], fixture.scans.mounts);
    assert.equal(await costOf(() => write("job-22/out.log")), "listing");
    assert.equal(await costOf(() => rmSync(fixture.path("job-3"), { recursive: true })), "listing");
    assert.deepEqual(["job-2", "job-3", "job-22"].map(isWatched), [true, false, true]);
    assert.equal(task.source.folders[0], folders);
    assert.equal(visits.mock.callCount(), 0);
  });

  test("ends the watches below a directory that has left the glob", async (context) => {
    const { fixture, watcher, task, costOf } = await jobs(context, "*/logs/out.log");
    const isWatched = () => watcher.covers(task, [fixture.path("empty/logs")], fixture.scans.mounts);
    await costOf(() => mkdirSync(fixture.path("empty/logs"), { recursive: true }));
    assert.equal(isWatched(), true);
    assert.equal(await costOf(() => renameSync(fixture.path("empty"), `${fixture.folder}/empty`)), "none");
    assert.equal(isWatched(), false);
  });
});
