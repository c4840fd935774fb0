// Regression tests for an agent with inotify.
import assert from "node:assert/strict";
import { test } from "node:test";
import { supportedScenarioOf, watchedScenarioOf } from "./plan.ts";
import { ackAll, append, assertHolds, copytruncate, poll, rotate, shipped, stop } from "./scenario-test.ts";
import { simulate } from "./simulation.ts";

test("a seed replays", async () => {
  const scenario = watchedScenarioOf(3, "at-least-once");
  assert.deepEqual((await simulate(scenario)).transcript, (await simulate(scenario)).transcript);
});

test("the supported seeds that need rename events pass [slow]", async () => {
  const seeds = { "at-least-once": [7200527, 7201447], "exactly-once": [7201077, 7202752] };
  for (const delivery of ["at-least-once", "exactly-once"] as const)
    for (const seed of seeds[delivery])
      await assertHolds({ ...supportedScenarioOf(seed, delivery), inotify: {} });
});

test("short-lived files get one loss record a minute, and each gets a gap", async () => {
  const job = (log: string) => [{ ...append, log }, { op: "delete", log }, poll, poll, poll] as const;
  const ops = [poll, ...job("x.log"), ...job("y.log"), { op: "poll", ms: 60_000 }, ...job("z.log")] as const;
  const { violation, losses } = await simulate({ inotify: {}, barriers: "urgent", ops });
  assert.deepEqual({ violation, losses }, { violation: undefined, losses: 2 });
});

test("a file that appears just before a stop is found under another name", () =>
  assertHolds(
    {
      inotify: {},
      barriers: "urgent",
      ops: [append, poll, rotate, append, stop, { op: "rename" }, { op: "append to rotated" }],
    },
    { isLossless: true },
  ));

test("a job's rotated file is not taken for an earlier job's", () =>
  assertHolds({
    naming: "random",
    barriers: "urgent",
    ops: [
      { op: "append", log: "app-job75x.log" },
      { op: "rotate", log: "app-job75x.log", noCreate: true },
      poll,
      stop,
      { op: "append", log: "app-job82x.log" },
      { op: "poll", during: [{ op: "rotate", log: "app-job82x.log", noCreate: true }, { op: "compress" }] },
    ],
    inotify: { wakes: "at once" },
  }));

test("an overflow between the halves of a rename is no loss", () =>
  assertHolds({
    glob: "*.log*",
    barriers: "periodic",
    ops: [
      { op: "append", log: "b.log" },
      { op: "rotate", log: "b.log" },
    ],
    inotify: { wakes: "after the poll", queueMax: 2 },
  }));

test("a log that is renamed and shredded unseen is not shipped", () =>
  assertHolds({
    barriers: "urgent",
    ops: [append, rotate, append, { op: "shred" }],
    inotify: { wakes: "after the poll", isFlat: true },
  }));

test("a file that is rotated unseen to a matching name stays with its log", () =>
  assertHolds({
    glob: "*.log*",
    format: "multiline",
    rules: { oneIn: 5 },
    barriers: "urgent",
    ops: [
      { op: "append", log: "b.log" },
      { op: "rotate", log: "b.log" },
      { op: "rotate", log: "b.log" },
      poll,
      { op: "delete", log: "b.log" },
      { op: "create", log: "b.log" },
      poll,
      { op: "compress", file: 2 },
      { op: "rotate", log: "b.log" },
    ],
    inotify: { isFlat: true },
  }));

test("a new entry with from: end begins with its first scan", () =>
  assertHolds({
    inotify: {},
    from: "end",
    barriers: "urgent",
    ops: [append, { op: "rename" }, poll, { op: "append to rotated" }],
  }));

test("an empty log that is rotated unseen into a directory without a watch is no loss", () =>
  assertHolds(
    { inotify: {}, naming: "subfolder", ops: [poll, { op: "create" }, { ...rotate, noCreate: true }] },
    { isLossless: true },
  ));

test("a log that is moved to a directory without a watch is no loss of a neighbor that rotates", () =>
  assertHolds({
    barriers: "periodic",
    ops: [
      append,
      poll,
      { op: "append", log: "app-job13x.log" },
      { op: "rename", log: "app-job13x.log", to: "old/done-13x" },
      { op: "poll", during: [rotate, append, rotate, append, rotate, append] },
    ],
    inotify: { wakes: "after the poll", queueMax: 5 },
  }));

test("a log that is moved to a new directory is no loss of an earlier job", () =>
  assertHolds({
    naming: "random",
    barriers: "periodic",
    ops: [
      { op: "append", log: "app-job39x.log" },
      { op: "poll", afterCalls: 15, during: [{ op: "rotate", log: "app-job39x.log", noCreate: true }] },
      { op: "append", log: "app-job74x.log" },
      { op: "poll", during: [{ op: "rename", log: "app-job74x.log", to: "old/done-74x" }] },
    ],
    inotify: { wakes: "at once", isFlat: true },
  }));

test("a moved log that a stopping task has reported is no loss of an earlier job", () =>
  assertHolds({
    naming: "random",
    barriers: "periodic",
    ops: [
      { op: "append", log: "app-job39x.log" },
      { op: "poll", afterCalls: 15, during: [{ op: "rotate", log: "app-job39x.log", noCreate: true }] },
      { op: "append", log: "app-job74x.log" },
      { op: "rename", log: "app-job74x.log", to: "old/done-74x" },
      { op: "change rules" },
    ],
    inotify: { wakes: "at once", isFlat: true },
  }));

test("an event that is still queued when the config changes is accounted for", () =>
  assertHolds({
    barriers: "periodic",
    ops: [poll, append, { op: "change rules" }, { op: "delete" }],
    inotify: { wakes: "after the poll" },
  }));

test("a rename before the first search does not hide a log that was rotated while its entry was removed", () =>
  assertHolds({
    barriers: "urgent",
    ops: [
      { op: "poll" },
      { op: "remove entry" },
      { op: "append", log: "app-job34x.log" },
      {
        op: "poll",
        during: [{ op: "rotate", log: "app-job34x.log", noCreate: true }, { op: "compress" }],
      },
      { op: "poll", ms: 30000 },
      { op: "append", log: "b.log" },
      { op: "start" },
      { op: "rotate", log: "b.log" },
    ],
    inotify: { isFlat: true },
  }));

test("a new file that a stopping task notes does not hide a log that was rotated while no agent ran", () =>
  assertHolds({
    barriers: "periodic",
    ops: [
      { op: "poll" },
      { op: "stop" },
      { op: "append", log: "app-job23x.log" },
      { op: "rotate", log: "app-job23x.log", noCreate: true },
      { op: "poll", ms: 30000 },
      { op: "start" },
      { op: "create" },
      { op: "change rules" },
    ],
    inotify: { isFlat: true },
  }));

test("a task whose entry moves to another sink finds a log that was rotated before it was opened", () =>
  assertHolds({
    removesBy: "sink",
    inotify: {},
    barriers: "urgent",
    ops: [{ op: "append" }, { op: "rotate" }, { op: "change rules" }],
  }));

test("a task whose entry is removed finds the archive of an unopened log", () =>
  assertHolds({
    barriers: "periodic",
    ops: [
      { op: "poll" },
      { op: "append", log: "app-job20x.log" },
      {
        op: "poll",
        during: [{ op: "rotate", log: "app-job20x.log", noCreate: true }, { op: "compress" }],
      },
      { op: "change rules" },
    ],
    inotify: { wakes: "at once" },
  }));

test("a task that loses its session still finds an unopened rotated container log", () =>
  assertHolds({
    delivery: "exactly-once",
    glob: "**/*.log",
    format: "multiline",
    isContainer: true,
    naming: "subfolder",
    barriers: "periodic",
    ops: [
      { op: "brokers down" },
      { op: "change rules", rules: { parse: true, oneIn: 5, redact: true } },
      { op: "append", log: "app-job13x.log" },
      { op: "poll", during: [{ op: "delete", log: "app-job13x.log" }] },
      { op: "append", log: "sub/c.log", lines: 3 },
      { op: "lose session" },
      { op: "rotate", log: "sub/c.log" },
    ],
    inotify: { wakes: "at once" },
  }));

test("an overflow during two rotations of an unopened log is no loss, even if the task stops at once", () =>
  assertHolds({
    delivery: "exactly-once",
    barriers: "periodic",
    ops: [
      { op: "brokers down" },
      { op: "crash" },
      { op: "start" },
      { op: "poll" },
      { op: "append" },
      { op: "rotate" },
      { op: "rotate" },
    ],
    inotify: { queueMax: 7, isFlat: true },
  }));

test("the last search of a removed entry does not hide older rotated files from the next task", () =>
  assertHolds({
    naming: "subfolder",
    barriers: "periodic",
    ops: [
      poll,
      { op: "remove entry" },
      { op: "append", log: "app-job39x.log" },
      { op: "rotate", log: "app-job39x.log", noCreate: true },
      { op: "poll", ms: 35_000 },
      { op: "change rules" },
      append,
      rotate,
      { op: "change rules" },
    ],
    inotify: { wakes: "after the poll", queueMax: 9, isFlat: true },
  }));

test("shipping the copy of a deleted log does not close the gap for what followed the truncation", () =>
  assertHolds({
    isWide: true,
    pollsDuringScan: 1,
    flushIntervalMs: 1000,
    barriers: "periodic",
    ops: [
      append,
      poll,
      rotate,
      append,
      { op: "poll", afterCalls: 27, during: [{ op: "copytruncate", log: "a.log", gap: false }] },
      append,
      { op: "delete" },
    ],
    inotify: { isFlat: true },
  }));

test("another program's file is no suspect if the events are complete", () =>
  assertHolds({
    otherFiles: 450,
    tickMs: 0,
    barriers: "urgent",
    ops: [
      { op: "poll", ms: 1 },
      { op: "append", log: "b.log" },
      { op: "rotate", log: "b.log" },
    ],
    inotify: { isFlat: true },
  }));

test("a job's file that was moved before an overflow is no suspect for another log", () =>
  assertHolds({
    barriers: "periodic",
    ops: [
      { op: "append", log: "b.log" },
      { op: "poll" },
      { op: "append", log: "app-job28x.log" },
      { op: "rename", log: "app-job28x.log" },
      { op: "rotate", log: "b.log" },
      { op: "rotate", log: "b.log" },
    ],
    inotify: { wakes: "after the poll", queueMax: 9 },
  }));

test("the gap of a removed entry closes if the entry comes back to a truncated file, and changes again", () =>
  assertHolds({
    delivery: "exactly-once",
    barriers: "periodic",
    ops: [
      { op: "append", log: "app-1.log" },
      { op: "poll", ms: 50 },
      { op: "ack all" },
      { op: "brokers down" },
      { op: "crash" },
      { op: "start" },
      { op: "truncate", log: "app-1.log", refill: 1.5 },
      { op: "remove entry" },
      { op: "brokers up" },
      { op: "start" },
      { op: "poll" },
      { op: "change rules" },
    ],
    inotify: { wakes: "after the poll" },
  }));

test("a new log that is rotated twice during the first scan arrives in order", () =>
  assertHolds({
    glob: "**/*.log",
    barriers: "periodic",
    ops: [
      { op: "append", log: "sub/c.log" },
      {
        op: "poll",
        afterCalls: 15,
        during: [
          { op: "rotate", log: "sub/c.log" },
          { op: "append", log: "sub/c.log", lines: 2, width: 0.33 },
          { op: "rotate", log: "sub/c.log" },
          { op: "append", log: "sub/c.log", lines: 3, width: 0 },
        ],
      },
    ],
    inotify: { wakes: "at once" },
  }));

const shippedLongAgo = (...logs: readonly string[]) =>
  [
    ...logs.flatMap((log) => [{ ...append, log }, poll]),
    ackAll,
    poll,
    { op: "poll", ms: 20_000 },
    ackAll,
    poll,
  ] as const;
const renamedTwice = (log: string) =>
  ["x1.txt", "x2.txt"].flatMap((to) => [{ op: "rename", log, to } as const, { ...append, log }]);

test("a new watch doesn't vouch for the time before the start, even if the clock was set back", () =>
  assertHolds({
    inotify: { isFlat: true },
    barriers: "urgent",
    ops: [...shippedLongAgo("a.log"), stop, ...renamedTwice("a.log"), { op: "jump clock", ms: -3_600_000 }],
  }));

test("an unopened file is reported if its log is named like a rotated or a temporary file", async () => {
  const logsByGlob = { "*.log": ["app-2027-01-01.log", "app.log"], "sed*": ["sedaccess"] } as const;
  for (const [glob, logs] of Object.entries(logsByGlob)) {
    const ops = [...shippedLongAgo(...logs), ...renamedTwice(logs[0]), poll];
    const { losses } = await simulate({ inotify: { isFlat: true }, barriers: "urgent", glob, ops });
    assert.equal(losses, 1, glob);
  }
});

test("a new log that the scan has found is not postponed for its rotation", () =>
  assertHolds({
    glob: "**/*.log",
    format: "text",
    isContainer: true,
    rules: { filter: "excludeWhen", redact: true },
    hasImage: true,
    barriers: "periodic",
    ops: [
      { op: "append", lines: 4 },
      { op: "poll" },
      { op: "append", log: "sub/c.log" },
      { op: "poll", during: [{ op: "rotate", log: "sub/c.log" }] },
      { op: "change topic" },
      { op: "rename", log: "sub/c.log" },
      { op: "poll", during: [{ op: "compress", file: 1, zstd: false }] },
    ],
    inotify: { wakes: "after the poll" },
  }));

for (const [name, between, losses] of [
  ["is a possible loss if no scan has entered it", [], 1],
  ["is no loss after a scan", [poll], 0],
] as const)
  test(`a job's directory that is deleted ${name}`, async () => {
    const log = "job/out.log";
    const ops = [
      poll,
      { ...append, log },
      ...between,
      { op: "delete", log, withFolder: true },
      poll,
    ] as const;
    const outcome = await simulate({ glob: "*/*.log", inotify: {}, barriers: "urgent", ops });
    assert.deepEqual([outcome.violation, outcome.losses], [undefined, losses]);
  });

test("a copy that the glob matches is no loss if it is compressed at once", () =>
  assertHolds(
    {
      glob: "**",
      naming: "subfolder",
      inotify: {},
      barriers: "periodic",
      ops: [...shipped, poll, append, copytruncate, { op: "compress" }, append, poll],
    },
    { isLossless: true },
  ));

test("a symlink's next target is no missed file if the link returns during the search", async () => {
  const log = "current";
  const next = [{ op: "create", log, targetFolder: "." } as const, { ...append, log }];
  for (let afterCalls = 0; afterCalls < 12; afterCalls += 1) {
    const roll = [{ op: "delete symlink", log } as const, { op: "poll", afterCalls, during: next } as const];
    const ops = [...next, poll, ackAll, poll, ...roll];
    await assertHolds({ glob: log, inotify: {}, ops }, { isLossless: true });
  }
});

test("a new, empty log is not lost at a stop because an archive has just appeared beside it", () =>
  assertHolds(
    {
      inotify: {},
      barriers: "periodic",
      ops: [
        ...[...shipped, { ...rotate, noCreate: true }, poll],
        ...[{ op: "create" } as const, { op: "deliver archive", name: "a.log.2" } as const],
        ...[stop, { op: "start" } as const, append, poll],
      ],
    },
    { isLossless: true },
  ));

for (const naming of ["numbered", "subfolder"] as const)
  test(`a ${naming} copy of the next file does not stand for a log that has left the watched directories`, () =>
    assertHolds({
      naming,
      barriers: "urgent",
      inotify: { wakes: "after the poll", isFlat: true },
      ops: [
        ...[{ op: "create" } as const, poll, rotate, { op: "rename", to: "old/moved-72x" } as const],
        ...[append, { op: "append to rotated" } as const, copytruncate],
      ],
    }));

test("a new rotated file is no possible loss if an overflow hides that it took the name of the last one", () =>
  assertHolds(
    { inotify: { queueMax: 4 }, ops: [append, poll, rotate, { ...rotate, noCreate: true }] },
    { isLossless: true },
  ));

test("an earlier copy of a log does not stand for the log when that leaves the watched directories", () =>
  assertHolds({
    barriers: "periodic",
    inotify: { wakes: "after the poll" },
    ops: [poll, append, copytruncate, append, { op: "rename", to: "old/moved-90x" }],
  }));

test("a file from before the first scan does not stand for one that was rotated and deleted during it", async () => {
  const during = [rotate, append, rotate, append, rotate, append];
  for (const afterCalls of [15, 25])
    await assertHolds({
      naming: "subfolder",
      barriers: "periodic",
      pauseMs: 25,
      inotify: { wakes: "after the poll" },
      ops: [
        ...[poll, stop, append, { op: "start" } as const, { op: "poll", afterCalls, during } as const],
        ...[copytruncate, { op: "delete rotated", file: 2 } as const],
      ],
    });
});

const touch = { op: "touch" } as const;
const quiet = [...shipped, { op: "poll", ms: 6_000 }, poll] as const;

test("a touch of a watched log is no loss, also before a stop", async () => {
  for (const next of [{ op: "poll", ms: 20_000 }, stop] as const)
    await assertHolds(
      { inotify: {}, barriers: "periodic", ops: [...quiet, touch, next] },
      { isLossless: true },
    );
});

test("a touch does not hide that a log was overwritten with the same lines", async () => {
  const rewrite = { op: "truncate", repeat: true } as const;
  for (const steps of [
    [touch, rewrite],
    [rewrite, touch],
    [rewrite, poll, touch],
  ])
    await assertHolds({ inotify: {}, pauseMs: 0, barriers: "periodic", ops: [...quiet, ...steps] });
});

for (const [naming, glob, step] of [
  ["numbered", "a.log", rotate],
  ["dated", "*.log", rotate],
  ["infix", "*.log", copytruncate],
] as const)
  test(`a ${step.op} to ${naming} names during a stop is no possible loss`, async () => {
    for (let afterCalls = 0; afterCalls < 6; afterCalls += 1) {
      const ops = [...shipped, append, step, append, { ...stop, afterCalls, during: [step, append] }];
      await assertHolds({ naming, glob, inotify: {}, barriers: "periodic", ops }, { isLossless: true });
    }
  });

test("the events order the files that are created and renamed in one kernel tick, also for the next run", async () => {
  // By their names alone, these would be logrotate's files, whose highest number is the oldest.
  const jobs = [1, 2, 3, 4].flatMap((job) => [append, { op: "rename", to: `result-${job}.txt` } as const]);
  const { violation, transcript } = await simulate({
    pauseMs: 0,
    inotify: {},
    ops: [poll, { op: "wait", ms: 25 }, { op: "brokers down" }, ...jobs, poll, poll, stop],
  });
  assert.equal(violation, undefined);
  const sent = transcript.filter((line) => line.includes("sent ")).join("\n");
  assert.deepEqual(sent.match(/line \d+/g), ["line 1", "line 2", "line 3", "line 4"]);
});
