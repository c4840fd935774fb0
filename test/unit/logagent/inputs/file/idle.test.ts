import assert from "node:assert/strict";
import {
  appendFileSync,
  linkSync,
  mkdirSync,
  renameSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { type TestContext, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { MountTable } from "../../../../../logagent/files/mounts.ts";
import { startTailTask } from "../../../../../logagent/inputs/file/input.ts";
import { IDLE_TICK_MS } from "../../../../../logagent/inputs/file/scheduler.ts";
import { TailSource } from "../../../../../logagent/inputs/file/tail-source.ts";
import { FlushSchedule } from "../../../../../logagent/outputs/flush-schedule.ts";
import { SourceFixture } from "../../../../support/source-fixture.ts";

interface Setup {
  readonly glob?: string;
  readonly type?: string;
  readonly before?: (fixture: SourceFixture) => void;
}

/** A real task on real inotify events, which has shipped `app/a.log`. An idle tick has just passed. */
async function shipped(context: TestContext, { glob = "app/*.log", type = "ext4", before }: Setup = {}) {
  const fixture = await SourceFixture.open({
    mounts: new MountTable({ read: () => `1 0 0:1 / / rw - ${type} disk rw` }),
  });
  const { clock } = fixture;
  clock.wallOffsetMs = Date.now();
  mkdirSync(fixture.path("app"));
  writeFileSync(fixture.path("app/a.log"), "first\n");
  before?.(fixture);
  utimesSync(fixture.path("app"), 1_000_000_000, 1_000_000_000);
  const { mock } = context.mock.method(TailSource.prototype, "poll");
  const task = startTailTask(fixture.entry({ path: fixture.path(glob) }), {
    ...fixture.deps,
    flush: new FlushSchedule(clock, 1_000),
  });
  context.after(async () => {
    await task.stop({ drain: false, signal: new AbortController().signal });
    await fixture[Symbol.asyncDispose]();
  });
  /** Lets time pass, and returns the number of ticks. */
  const run = async (ms: number) => {
    mock.resetCalls();
    for (let passed = 0; passed < ms; passed += 250) {
      await pause(1);
      clock.advance(250);
      await pause(1);
      await Promise.all(mock.calls.map(({ result }) => result));
      await (mock.calls[0]?.this as TailSource | undefined)?.idle();
      await fixture.checkpoints.persisted();
      await pause(1);
    }
    return mock.callCount();
  };
  await run(2 * IDLE_TICK_MS);
  return { fixture, run, task };
}

for (const glob of ["app/*.log", "app/a.log", "*/a.log"])
  test(`an idle task for ${glob} sleeps, and a write wakes it`, async (context) => {
    const { fixture, run, task } = await shipped(context, { glob });
    assert.equal(task.status.mode, "watched");
    assert.ok((await run(2 * IDLE_TICK_MS)) <= 4);
    appendFileSync(fixture.path("app/a.log"), "next\n");
    await run(2_000);
    assert.deepEqual(fixture.sink.lines(), ["first", "next"]);
  });

test("a new file wakes an idle task, next to another program's file", async (context) => {
  const { fixture, run } = await shipped(context);
  writeFileSync(fixture.path("app/other.txt"), "noise\n");
  writeFileSync(fixture.path("app/b.log"), "new\n");
  await run(2_000);
  assert.deepEqual(fixture.sink.lines(), ["first", "new"]);
});

test("an idle task follows a directory that is replaced", async (context) => {
  const { fixture, run } = await shipped(context);
  renameSync(fixture.path("app"), fixture.path("old"));
  mkdirSync(fixture.path("app"));
  writeFileSync(fixture.path("app/b.log"), "new\n");
  await run(2_000);
  assert.deepEqual(fixture.sink.lines(), ["first", "new"]);
});

test("an idle task follows a switched symlink to its directory, which no event reports", async (context) => {
  const before = (at: SourceFixture) => symlinkSync(at.path("app"), at.path("current"));
  const { fixture, run } = await shipped(context, { glob: "current/*.log", before });
  mkdirSync(fixture.path("v2"));
  writeFileSync(fixture.path("v2/b.log"), "new\n");
  symlinkSync(fixture.path("v2"), fixture.path("next"));
  renameSync(fixture.path("next"), fixture.path("current"));
  await run(2_500);
  assert.deepEqual(fixture.sink.lines(), ["first", "new"]);
});

const UNCOVERED: Record<string, Setup> = {
  "a file system without reliable events": { type: "overlay" },
  "a symlink": { glob: "link.log", before: (at) => symlinkSync(at.path("app/a.log"), at.path("link.log")) },
  "a second hard link": { before: (at) => linkSync(at.path("app/a.log"), at.path("link")) },
  "a missing directory": { glob: "{app,missing}/*.log" },
  "an unfinished line": { before: (at) => appendFileSync(at.path("app/a.log"), "half") },
};

for (const [name, setup] of Object.entries(UNCOVERED))
  test(`a task with ${name} polls every second`, async (context) => {
    const { run, task } = await shipped(context, setup);
    assert.equal(task.status.mode, name === "an unfinished line" ? "watched" : "polled");
    assert.ok((await run(4_000)) >= 3);
  });
