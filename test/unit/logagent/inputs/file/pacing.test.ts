// A real task on real files and inotify events. Its clock moves only when a test says so.
import assert from "node:assert/strict";
import {
  appendFileSync,
  copyFileSync,
  mkdirSync,
  renameSync,
  rmSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { dirname } from "node:path";
import { suite, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { TailTask } from "../../../../../logagent/inputs/file/input.ts";
import { CROWD_FILES_MIN } from "../../../../../logagent/inputs/file/reader/tailer.ts";
import { Scheduler } from "../../../../../logagent/inputs/file/scheduler.ts";
import { TailSource } from "../../../../../logagent/inputs/file/tail-source.ts";
import { SourceContext } from "../../../../../logagent/inputs/file/task/context.ts";
import { COPY_WARNING_MS } from "../../../../../logagent/inputs/file/task/pacing.ts";
import { FlushSchedule } from "../../../../../logagent/outputs/flush-schedule.ts";
import { eventually } from "../../../../support/process.ts";
import { SourceFixture } from "../../../../support/source-fixture.ts";

const NEVER = new AbortController().signal;
const STEP_MS = 25;

interface Options {
  readonly intervalMs?: number;
  readonly rotated?: string;
  readonly glob?: string;
  readonly name?: string;
  /** Other files, which get a line at each step before the test writes. */
  readonly neighbors?: readonly string[];
  readonly wideFilesMin?: number;
  readonly watchedFilesMax?: number;
  readonly before?: (parts: { fixture: SourceFixture; log: string }) => void;
}

/** Runs a task on `*.log`. When this resolves, `a.log` has been written steadily, and a flush time has just passed. */
async function steady(options: Options = {}) {
  const { intervalMs = 1_000, glob = "*.log", name = "a.log", neighbors = [] } = options;
  const { rotated, wideFilesMin, watchedFilesMax = 2_048, before } = options;
  const fixture = await SourceFixture.open();
  const { clock, sink } = fixture;
  clock.wallOffsetMs = Date.now();
  const log = fixture.path(name);
  for (const path of [log, ...neighbors.map((one) => fixture.path(one))]) {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, path === log ? "an older line\n".repeat(100) : "");
    backdate(dirname(path));
  }
  before?.({ fixture, log });
  const flush = new FlushSchedule(clock, intervalMs);
  const start = () =>
    new TailTask(
      fixture.entry({
        path: fixture.path(glob),
        ...(rotated && { rotated }),
      }),
      {
        ...fixture.deps,
        flush,
        ...(wideFilesMin && { wideFilesMin }),
      },
      new Scheduler({ ...fixture.deps, watchedFilesMax }),
    );
  const agent = {
    fixture,
    log,
    flush,
    task: start(),
    /** Lets time pass. Each step ends with the checkpoints on disk and the events handled. */
    async run(ms: number, eachStep?: () => void) {
      for (let passed = 0; passed < ms; passed += STEP_MS) {
        for (const one of neighbors) appendFileSync(fixture.path(one), `noise in ${one}\n`);
        eachStep?.();
        // Real pauses let inotify deliver its events, and a step may have none to wait for.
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
    async readsAtOnce(withinMs = 400) {
      // A read from the last flush time that is still under way would find the line.
      await agent.task.source.idle();
      const line = `probe ${clock.monotonicMs()}`;
      await agent.run(STEP_MS, () => appendFileSync(log, `${line}\n`));
      await agent.run(withinMs - STEP_MS);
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
  await eventually(() => assert.ok(agent.task.status.openFiles > 0));
  await agent.untilNextSecond(1_000);
  return agent;
}

function makeOldFolders({ fixture }: { readonly fixture: SourceFixture }): void {
  mkdirSync(fixture.path("old/logs"), { recursive: true });
  writeFileSync(fixture.path("old/logs/earlier"), "");
  for (const folder of ["old", "old/logs"]) backdate(fixture.path(folder));
}

/** The test's clock runs ahead of the kernel's, so the agent would take a directory from the setup for a recent change. */
function backdate(folder: string): void {
  utimesSync(folder, 1_000_000_000, 1_000_000_000);
}

function numbered(count: number, name: (index: number) => string): readonly string[] {
  return Array.from({ length: count }, (_, index) => name(index));
}

/** A source without inotify, whose `a.log` was opened two seconds ago. */
async function unwatched(
  fixture: SourceFixture,
  fields: { readonly container?: "cri" } = {},
  name = "a.log",
) {
  const { clock } = fixture;
  const log = fixture.path(name);
  mkdirSync(dirname(log), { recursive: true });
  writeFileSync(log, "");
  const entry = fixture.entry({ path: fixture.path(name.replace(/^\w+/, "*")), ...fields });
  const context = new SourceContext(entry, { ...fixture.deps, flush: new FlushSchedule(clock, 1_000) });
  fixture.owners.add(entry.path);
  const running = { context, source: new TailSource(context) };
  await fixture.step(running);
  appendFileSync(log, "2026-01-01T00:00:00Z stdout F one\n");
  await fixture.run(running, 2_000);
  clock.wallOffsetMs = Date.now() - clock.monotonicMs();
  return { ...running, log, [Symbol.asyncDispose]: () => fixture.stop(running) };
}

suite("a file task with a flush interval", () => {
  test("reads a steadily written file once in each interval", async (context) => {
    await using agent = await steady();
    const deliver = context.mock.method(agent.fixture.sink, "deliver");
    await agent.untilNextSecond(2_000);
    assert.equal(deliver.mock.callCount(), 3);
    assert.equal(await agent.readsAtOnce(), false);
  });

  test("reads each write at once with an interval of 0 [slow]", async () => {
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

  test("reads the first write to a silent file at once, next to a busy one [slow]", async () => {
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

  test("keeps reading a file at once after a copytruncate that gave no warning [slow]", async () => {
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

  test("reads numbered new logs at the same flush time, so that they share one write of their IDs", async () => {
    await using agent = await steady({ neighbors: ["busy.log"] });
    const names = numbered(4, (index) => `job-${index + 1}.log`);
    for (const name of names) {
      writeFileSync(agent.fixture.path(name), `${name}\n`);
      await agent.run(150);
    }
    assert.deepEqual(names.filter(agent.has), []);
    await agent.untilNextSecond(200);
    assert.deepEqual(
      agent.fixture.sink.lines().filter((line) => line.startsWith("job")),
      names,
    );
  });

  test("ships the waiting lines when it stops", async () => {
    await using agent = await steady();
    appendFileSync(agent.log, "last words\n");
    await agent.task.stop({ drain: true, signal: NEVER });
    assert.ok(agent.has("last words"));
  });

  test("reads a file at once after a truncation without a copy, also after a restart [slow]", async () => {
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
    test(`ships the lines between the truncation and a copy ${where}, and keeps reading at once [slow]`, async () => {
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

    test(`reads lazily again if no truncation follows a copy ${where} [slow]`, async () => {
      await using agent = await steady({ ...options, before: makeOldFolders });
      copyFileSync(agent.log, agent.fixture.path(copy));
      assert.equal(await agent.readsAtOnce(), true);
      await agent.untilNextSecond(1_000);
      agent.fixture.clock.advance(COPY_WARNING_MS);
      await agent.untilNextSecond(3_000);
      assert.equal(await agent.readsAtOnce(), false);
    });
  }

  test("ships the lines before a quick copytruncate, if the last one was also noticed too late [slow]", async () => {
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

suite("a file that may be truncated, next to busy files", () => {
  const cases: Record<string, Options> = {
    "an unmatched file": { neighbors: ["other.txt"] },
    "another log": { neighbors: ["b.log"] },
    "another log of an entry with many files": { neighbors: ["b.log"], wideFilesMin: 1 },
    "an unmatched file, with an interval of 0": { neighbors: ["other.txt"], intervalMs: 0 },
  };
  for (const [neighbor, options] of Object.entries(cases)) {
    test(`is read at once after a truncation, next to ${neighbor} [slow]`, async () => {
      await using agent = await steady(options);
      truncateSync(agent.log);
      await agent.untilNextSecond(1_000);
      for (const pauseMs of [0, 150, 2_500]) {
        await agent.run(pauseMs);
        assert.equal(await agent.readsAtOnce(100), true, `after a pause of ${pauseMs} ms`);
      }
    });
  }

  const jobCases = {
    "an unmatched file": ["other.txt"],
    "a crowd of logs": numbered(CROWD_FILES_MIN, (index) => `b${index}.log`),
  };
  for (const [neighbor, neighbors] of Object.entries(jobCases)) {
    test(`ships a short run of \`job > a.log\` next to ${neighbor} [slow]`, async () => {
      await using agent = await steady({ neighbors });
      await agent.run(7_000);
      writeFileSync(agent.log, "first run\n");
      await agent.run(200);
      writeFileSync(agent.log, "the second run\n");
      await agent.run(2_000);
      assert.ok(agent.has("first run"));
    });
  }

  const makeOldLogs: Options["before"] = ({ fixture }) => {
    for (const path of numbered(300, (index) => fixture.path(`0-${index}.log`))) {
      writeFileSync(path, "idle\n");
      backdate(path);
    }
  };
  const limitCases: Record<string, Options> = {
    "among 300 silent logs": { before: makeOldLogs },
    "among more silent logs than watches": { before: makeOldLogs, watchedFilesMax: 8 },
  };
  for (const [where, options] of Object.entries(limitCases)) {
    test(`ships a short run of \`job > a.log\` ${where} [slow]`, async () => {
      await using agent = await steady({ ...options, neighbors: ["b.log"] });
      await agent.run(7_000);
      writeFileSync(agent.log, "first run\n");
      await agent.run(200);
      writeFileSync(agent.log, "the second run\n");
      await agent.run(2_000);
      assert.ok(agent.has("first run"));
    });
  }

  for (const [where, options] of [
    ["", {}],
    [" in an entry with many files", { wideFilesMin: 1 }],
  ] as const)
    test(`is polled four times a second while it is silent, if no file gets a watch${where}`, async () => {
      await using agent = await steady({
        ...options,
        neighbors: numbered(4, (index) => `b${index}.log`),
        watchedFilesMax: 0,
      });
      await agent.run(7_000);
      for (const line of ["first run", "the second run"]) {
        writeFileSync(agent.log, `${line}\n`);
        await agent.run(300);
        assert.ok(agent.has(line), line);
      }
    });

  test("is not a container log that is written after a silence", async () => {
    await using fixture = await SourceFixture.open();
    await using running = await unwatched(fixture, { container: "cri" });
    await fixture.run(running, 6_000);
    running.context.flush.delivered(fixture.clock.monotonicMs());
    assert.equal(running.source.hint({ kind: "content", path: running.log }), false);
  });

  test("is polled four times a second in an entry with many files, if no event comes", async () => {
    await using fixture = await SourceFixture.open();
    fixture.clock.wallOffsetMs = Date.now();
    const log = fixture.path("a.log");
    writeFileSync(log, "before the truncation\n");
    const flush = new FlushSchedule(fixture.clock, 1_000);
    const context = new SourceContext(fixture.entry({ path: log }), {
      ...fixture.deps,
      flush,
      wideFilesMin: 1,
    });
    fixture.owners.add(log);
    const running = { context, source: new TailSource(context) };
    await fixture.run(running, 2_000);
    writeFileSync(log, "after\n");
    await fixture.run(running, 3_000);
    appendFileSync(log, "next\n");
    await fixture.run(running, 250);
    await fixture.stop(running);
    assert.equal(fixture.sink.lines().at(-1), "next");
  });
});

suite("the warning of a copy", () => {
  const makeManyFolders: Options["before"] = ({ fixture, log }) => {
    for (const name of numbered(70, (index) => `d${index}`)) mkdirSync(fixture.path(name));
    mkdirSync(`${dirname(log)}/old`);
    for (const folder of [dirname(log), `${dirname(log)}/old`]) backdate(folder);
  };
  const cases = {
    "after 70 other directories": { glob: "*/*.log", copy: "z/a.log.1" },
    "in a subdirectory, after 70 other directories": { glob: "*/*.log", copy: "z/old/a.log.1" },
    "if the glob ends in a literal name": { glob: "*/a.log", copy: "z/a.log.1" },
  };
  for (const [where, { glob, copy }] of Object.entries(cases)) {
    test(`comes ${where}`, async () => {
      await using agent = await steady({ glob, name: "z/a.log", before: makeManyFolders });
      assert.equal(await agent.readsAtOnce(), false);
      await agent.untilNextSecond();
      copyFileSync(agent.log, agent.fixture.path(copy));
      assert.equal(await agent.readsAtOnce(), true);
    });
  }

  test("does not come when a log next to it is rotated by rename [slow]", async () => {
    const before: Options["before"] = ({ fixture }) => {
      for (const name of ["b.log.1", "b.log.2"]) writeFileSync(fixture.path(name), "");
      backdate(fixture.path("."));
    };
    await using agent = await steady({ neighbors: ["b.log"], before });
    const other = agent.fixture.path("b.log");
    rmSync(`${other}.2`);
    renameSync(`${other}.1`, `${other}.2`);
    renameSync(other, `${other}.1`);
    writeFileSync(other, "");
    await agent.untilNextSecond(1_000);
    assert.equal(await agent.readsAtOnce(), false);
  });

  test("comes when a copy is moved in from a directory without a watch [slow]", async () => {
    await using agent = await steady({ before: makeOldFolders });
    const elsewhere = agent.fixture.path("old/logs/copy");
    copyFileSync(agent.log, elsewhere);
    assert.equal(await agent.readsAtOnce(), false);
    await agent.untilNextSecond();
    renameSync(elsewhere, `${agent.log}.1`);
    assert.equal(await agent.readsAtOnce(), true);
  });

  test("comes from a subdirectory soon after a silent log resumes", async () => {
    await using agent = await steady({ before: makeOldFolders });
    await agent.run(1_000);
    agent.fixture.clock.advance(60_000);
    await agent.run(1_000);
    await agent.untilNextSecond(2_000);
    assert.equal(await agent.readsAtOnce(), false);
    await agent.untilNextSecond();
    copyFileSync(agent.log, agent.fixture.path("old/a.log.1"));
    assert.equal(await agent.readsAtOnce(), true);
  });

  test("causes no full listing of a directory outside the scan queue", async (context) => {
    await using agent = await steady({ before: makeOldFolders });
    // A search lists directories too, but it runs in the queue.
    const { scans, clock } = agent.fixture;
    const run = scans.run.bind(scans);
    let scansRunning = 0;
    context.mock.method(scans, "run", async (...args: Parameters<typeof run>) => {
      scansRunning += 1;
      await run(...args).finally(() => (scansRunning -= 1));
    });
    const list = scans.folders.list.bind(scans.folders);
    const listedOutsideQueue: string[] = [];
    context.mock.method(scans.folders, "list", (folder: string) => {
      if (scansRunning === 0) listedOutsideQueue.push(folder);
      return list(folder);
    });
    appendFileSync(agent.log, "steady\n");
    clock.advance(10_000);
    await agent.untilNextSecond(1_000);
    assert.deepEqual(listedOutsideQueue, []);
  });

  test("costs no watch for the subdirectories of a container log", async () => {
    for (const [fields, folders] of [
      [{}, 3],
      [{ container: "cri" }, 2],
    ] as const) {
      await using fixture = await SourceFixture.open();
      await using running = await unwatched(fixture, fields, "pod/0.log");
      mkdirSync(fixture.path("pod/old"));
      await running.source.refreshCopyFolders();
      assert.equal(running.source.folders.flatMap((set) => [...set]).length, folders);
    }
  });

  test("makes the files due once for a burst of new names", async (context) => {
    await using fixture = await SourceFixture.open();
    await using running = await unwatched(fixture);
    const [file] = running.source.files;
    assert.ok(file);
    const pollAt = context.mock.method(file, "pollAt");
    for (const path of numbered(10, (index) => fixture.path(`${index}.tmp`))) {
      writeFileSync(path, "");
      running.source.hint({ kind: "name", path });
    }
    assert.equal(pollAt.mock.callCount(), 1);
  });

  test("scans when the log's own directory is deleted, but not for another directory", async () => {
    await using fixture = await SourceFixture.open();
    await using running = await unwatched(fixture);
    const isHurriedBy = (path: string) => {
      running.source.hint({ kind: "name", path, change: "deleted", isFolder: true });
      return running.context.timing.isHurried;
    };
    assert.deepEqual([fixture.path("other"), dirname(running.log)].map(isHurriedBy), [false, true]);
  });

  test("still comes for a log that was once renamed and renamed back", async () => {
    await using fixture = await SourceFixture.open();
    await using running = await unwatched(fixture);
    const { log, source } = running;
    renameSync(log, `${log}.tmp`);
    source.hint({ kind: "name", path: `${log}.tmp` });
    renameSync(`${log}.tmp`, log);
    await fixture.run(running, 2_000);
    fixture.clock.wallOffsetMs = Date.now() - fixture.clock.monotonicMs();
    copyFileSync(log, `${log}.1`);
    source.hint({ kind: "name", path: `${log}.1` });
    appendFileSync(log, "after the copy\n");
    await fixture.step(running, 250);
    assert.equal(fixture.sink.lines().at(-1), "after the copy");
  });

  test("does not list the watched directories again at each tick", async () => {
    await using fixture = await SourceFixture.open();
    makeOldFolders({ fixture });
    await using running = await unwatched(fixture);
    await running.source.refreshCopyFolders();
    assert.ok(running.source.folders.some((set) => set.has(fixture.path("old"))));
    assert.equal(running.source.folders, running.source.folders);
  });
});
