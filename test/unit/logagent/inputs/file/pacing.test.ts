// A real task on real files and inotify events. Its clock moves only when a test says so.
import assert from "node:assert/strict";
import { appendFileSync, copyFileSync, mkdirSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { startTailTask } from "../../../../../logagent/inputs/file/input.ts";
import { COPY_WARNING_MS } from "../../../../../logagent/inputs/file/task/pacing.ts";
import { FlushSchedule } from "../../../../../logagent/outputs/flush-schedule.ts";
import { eventually } from "../../../../support/process.ts";
import { SourceFixture } from "../../../../support/source-fixture.ts";

const NEVER = new AbortController().signal;
const STEP_MS = 25;

interface Options {
  readonly intervalMs?: number;
  readonly rotated?: string;
  readonly wideFilesMin?: number;
  readonly before?: (parts: { fixture: SourceFixture; log: string }) => void;
}

/** Runs a task on `*.log`. When this resolves, `a.log` has been written steadily, and a flush time has just passed. */
async function steady({ intervalMs = 1_000, rotated, wideFilesMin, before }: Options = {}) {
  const fixture = await SourceFixture.open();
  const { clock, sink } = fixture;
  clock.wallOffsetMs = Date.now();
  const log = fixture.path("a.log");
  writeFileSync(log, "an older line\n".repeat(100));
  before?.({ fixture, log });
  const flush = new FlushSchedule(clock, intervalMs);
  const start = () =>
    startTailTask(fixture.entry({ path: fixture.path("*.log"), ...(rotated && { rotated }) }), {
      ...fixture.deps,
      flush,
      ...(wideFilesMin && { wideFilesMin }),
    });
  const agent = {
    fixture,
    log,
    flush,
    task: start(),
    /** Lets time pass. Each step ends with the checkpoints on disk and the events handled. */
    async run(ms: number, eachStep?: () => void) {
      for (let passed = 0; passed < ms; passed += STEP_MS) {
        eachStep?.();
        await pause(1);
        clock.advance(STEP_MS);
        clock.wallOffsetMs = Date.now() - clock.monotonicMs();
        await pause(1);
        await fixture.checkpoints.persisted();
      }
    },
    /** Writes steadily until just after the next multiple of a second. */
    untilNextSecond: (ms = 0) =>
      agent.run(ms + 1_000 + 2 * STEP_MS - (clock.monotonicMs() % 1_000), () =>
        appendFileSync(log, "steady\n"),
      ),
    has: (line: string) => sink.lines().includes(line),
    /** Whether a line that is written now is read long before the next flush time. */
    async readsAtOnce() {
      const line = `probe ${clock.monotonicMs()}`;
      appendFileSync(log, `${line}\n`);
      await agent.run(400);
      return agent.has(line);
    },
    async restart() {
      await agent.task.stop({ drain: true, signal: NEVER });
      await fixture.checkpoints.close();
      await fixture.openCheckpoints();
      agent.task = start();
    },
    async [Symbol.asyncDispose]() {
      await agent.task.stop({ drain: false, signal: NEVER });
      await fixture[Symbol.asyncDispose]();
    },
  };
  await eventually(() => assert.equal(agent.task.status.openFiles, 1));
  await agent.untilNextSecond(1_000);
  return agent;
}

function makeOldFolders({ fixture }: { readonly fixture: SourceFixture }): void {
  mkdirSync(fixture.path("old/logs"), { recursive: true });
  writeFileSync(fixture.path("old/logs/earlier"), "");
}

suite("a file task with a flush interval", () => {
  test("reads a steadily written file once in each interval", async (context) => {
    await using agent = await steady();
    const deliver = context.mock.method(agent.fixture.sink, "deliver");
    await agent.untilNextSecond(2_000);
    assert.equal(deliver.mock.callCount(), 3);
    assert.equal(await agent.readsAtOnce(), false);
  });

  test("reads each write at once with an interval of 0", async () => {
    await using agent = await steady({ intervalMs: 0 });
    assert.equal(await agent.readsAtOnce(), true);
  });

  test("still reads once a second with a longer interval", async () => {
    await using agent = await steady({ intervalMs: 10_000 });
    appendFileSync(agent.log, "next\n");
    await agent.untilNextSecond();
    assert.ok(agent.has("next"));
  });

  test("reads the first line after an idle time at once", async () => {
    await using agent = await steady();
    await agent.run(3_000);
    assert.equal(await agent.readsAtOnce(), true);
  });

  test("reads a job's log at once when the job runs again, although the sink is busy", async () => {
    await using agent = await steady();
    const deliver = () => agent.flush.delivered(agent.fixture.clock.monotonicMs());
    await agent.run(11_000, deliver);
    truncateSync(agent.log);
    await agent.run(100, deliver);
    assert.equal(await agent.readsAtOnce(), true);
  });

  test("reads the first write to a silent file at once, next to a busy one", async () => {
    await using agent = await steady();
    const job = agent.fixture.path("job.log");
    writeFileSync(job, "");
    await agent.untilNextSecond(1_000);
    agent.fixture.clock.advance(COPY_WARNING_MS);
    await agent.untilNextSecond(3_000);
    appendFileSync(job, "job output\n");
    await agent.run(300, () => appendFileSync(agent.log, "steady\n"));
    assert.ok(agent.has("job output"));
  });

  test("keeps reading a file at once after a copytruncate that gave no warning", async () => {
    await using agent = await steady({ before: ({ log }) => writeFileSync(`${log}.1`, "") });
    copyFileSync(agent.log, `${agent.log}.1`);
    truncateSync(agent.log);
    await agent.untilNextSecond(1_000);
    assert.equal(agent.task.status.copyTruncations, 1);
    agent.fixture.clock.advance(COPY_WARNING_MS);
    await agent.untilNextSecond(3_000);
    assert.equal(await agent.readsAtOnce(), true);
  });

  test("ships a file that is created and deleted between two flush times, next to a busy one", async () => {
    await using agent = await steady();
    writeFileSync(agent.fixture.path("job.log"), "short-lived\n");
    await agent.run(250, () => appendFileSync(agent.log, "steady\n"));
    rmSync(agent.fixture.path("job.log"));
    await agent.run(400);
    assert.ok(agent.has("short-lived"));
  });

  test("ships the waiting lines when it stops", async () => {
    await using agent = await steady();
    appendFileSync(agent.log, "last words\n");
    await agent.task.stop({ drain: true, signal: NEVER });
    assert.ok(agent.has("last words"));
  });

  test("reads a file at once after a truncation without a copy, also after a restart", async () => {
    await using agent = await steady();
    truncateSync(agent.log);
    await agent.untilNextSecond(1_000);
    assert.equal(await agent.readsAtOnce(), true);
    await agent.restart();
    await agent.untilNextSecond(1_000);
    assert.equal(await agent.readsAtOnce(), true);
  });

  const copies = {
    "next to the log": { copy: "a.log.1" },
    "in a subdirectory": { copy: "old/a.log.1" },
    "where `rotated` says": { copy: "old/logs/a.log.1", rotated: "old/logs/*" },
    "in an entry with many files": { copy: "a.log.1", wideFilesMin: 1 },
  };
  for (const [where, { copy, ...options }] of Object.entries(copies)) {
    test(`ships the lines between the truncation and a copy ${where}, and keeps reading at once`, async () => {
      await using agent = await steady({ ...options, before: makeOldFolders });
      assert.equal(await agent.readsAtOnce(), false);
      await agent.untilNextSecond();
      copyFileSync(agent.log, agent.fixture.path(copy));
      assert.equal(await agent.readsAtOnce(), true);
      truncateSync(agent.log);
      await agent.untilNextSecond(1_000);
      agent.fixture.clock.advance(COPY_WARNING_MS);
      await agent.untilNextSecond(3_000);
      assert.equal(await agent.readsAtOnce(), true);
    });

    test(`reads lazily again if no truncation follows a copy ${where}`, async () => {
      await using agent = await steady({ ...options, before: makeOldFolders });
      copyFileSync(agent.log, agent.fixture.path(copy));
      assert.equal(await agent.readsAtOnce(), true);
      await agent.untilNextSecond(1_000);
      agent.fixture.clock.advance(COPY_WARNING_MS);
      await agent.untilNextSecond(3_000);
      assert.equal(await agent.readsAtOnce(), false);
    });
  }

  test("ships the lines before a quick copytruncate, if the last one was also noticed too late", async () => {
    await using agent = await steady();
    copyFileSync(agent.log, `${agent.log}.1`);
    truncateSync(agent.log);
    await agent.untilNextSecond(1_000);
    agent.fixture.clock.advance(COPY_WARNING_MS);
    await agent.untilNextSecond(3_000);
    await agent.run(50, () => appendFileSync(agent.log, "steady\n"));
    copyFileSync(agent.log, `${agent.log}.2`);
    appendFileSync(agent.log, "after the copy\n");
    await agent.run(75);
    truncateSync(agent.log);
    await agent.untilNextSecond(1_000);
    assert.ok(agent.has("after the copy"));
  });
});
