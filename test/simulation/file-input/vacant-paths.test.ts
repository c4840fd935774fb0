import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { DECOMPRESSED_MAX } from "../../../logagent/inputs/file/task/streams.ts";
import type { Operation } from "./scenario.ts";
import {
  ackAll,
  append,
  assertHolds,
  clockBack,
  poll,
  rotate,
  shipped,
  start,
  stop,
} from "./scenario-test.ts";
import { report } from "./shrink.ts";
import { simulate } from "./simulation.ts";

const noCreate = { op: "rotate", noCreate: true } as const;
const applied = [poll, poll, poll, poll];
const UNSEEN: Record<string, readonly Operation[]> = {
  "between two polls": [append, noCreate],
  "while no agent runs": [stop, append, noCreate],
  twice: [stop, append, noCreate, append, noCreate],
  "and an empty log after it": [stop, append, rotate, { op: "wait", ms: 100 }, noCreate],
  "and written after an empty log's rotation": [
    ...[stop, append, rotate, { op: "wait", ms: 100 } as const, noCreate],
    { op: "append to rotated", file: 1 },
  ],
  "and compressed": [stop, append, noCreate, { op: "compress" }],
  "after a crash has lost its checkpoint": [append, { op: "crash", afterDiskCalls: 1 }, noCreate],
};

suite("a log that is rotated unseen, and whose path stays empty, is shipped", () => {
  for (const [name, ops] of Object.entries(UNSEEN))
    test(name, async () => {
      for (const glob of ["*.log", "a.log"])
        for (const naming of ["numbered", "dated", "subfolder"] as const) {
          const outcome = await simulate({
            glob,
            naming,
            format: "text",
            barriers: "urgent",
            ops: [...applied, ...ops],
          });
          const lines = ops.filter(({ op }) => op.startsWith("append")).length;
          assert.deepEqual(
            [outcome.violation, outcome.values.length, outcome.losses],
            [undefined, lines, 0],
            report(outcome),
          );
        }
    });

  test("if its name has the number before the extension, and the glob is `a.log*`", async () => {
    const ops = [...applied, stop, append, noCreate, append, noCreate];
    const outcome = await simulate({ glob: "a.log*", naming: "infix", format: "text", ops });
    assert.deepEqual([outcome.violation, outcome.values.length], [undefined, 2], report(outcome));
  });

  test("if the agent has forgotten the deleted log before it, and a late write hides the rename", () =>
    assertHolds({
      barriers: "periodic",
      ops: [
        ...[...shipped, { op: "delete" } as const, poll],
        ...[3_000, 30_000, 35_000].map((ms) => ({ ...poll, ms })),
        ...[append, rotate, { op: "wait", ms: 25 } as const, rotate],
        { op: "append to rotated", file: 1 },
        { op: "delete" },
      ],
    }));

  test("in a wide task, whose next scan is no search", () =>
    assertHolds({
      isWide: true,
      barriers: "periodic",
      ops: [
        ...shipped,
        { op: "poll", ms: 30_000 },
        { ...append, log: "b.log" },
        { ...noCreate, log: "b.log" },
      ],
    }));

  test("during the first scan after a crash, without creation times", () =>
    assertHolds({
      hasBirthTimes: false,
      ops: [
        { op: "append", log: "b.log" },
        { op: "rotate", log: "b.log" },
        poll,
        poll,
        poll,
        { op: "delete", log: "b.log" },
        { op: "append", log: "b.log" },
        { op: "crash" },
        start,
        append,
        { op: "poll", afterCalls: 17, during: [{ op: "rotate", log: "b.log", noCreate: true }] },
      ],
    }));

  test("if the file before it was lost in a crash", () =>
    assertHolds({
      barriers: "urgent",
      ops: [
        append,
        poll,
        poll,
        { op: "crash", afterDiskCalls: 17 },
        rotate,
        start,
        { op: "shred" },
        poll,
        append,
        noCreate,
      ],
    }));
});

test("a program that never writes to the bare name is not shipped", async () => {
  for (const names of [
    ["x.log.20270115"],
    ["x.log.0", "x.log.1"],
    ["x.log.2", "x.log.1"],
    ["x.log.3.gz"],
    ["sub/x.log.1"],
  ]) {
    const writes = names.map((name): Operation => ({ op: "append to foreign", name }));
    await assertHolds({ ops: [...shipped, ...writes] }, { isLossless: true });
  }
});

test("a file that is created together with the rotated file of an empty path raises no alarm", () =>
  assertHolds(
    { pauseMs: 0, ops: [...applied, { op: "append to foreign" }, append, noCreate] },
    { isLossless: true },
  ));

test("the watermark waits for a rotated file whose path gets a new file during the search", async () => {
  for (let afterCalls = 0; afterCalls < 10; afterCalls += 1)
    await assertHolds({
      barriers: "urgent",
      ops: [poll, append, { op: "rotate", noCreate: true }, { op: "poll", afterCalls, during: [append] }],
    });
});

test("a job's log that is moved to the directory of `rotated` while no agent runs is shipped", async () => {
  const log = "app-2.log";
  for (const end of ["stop", "crash"] as const)
    for (const [mode, jumps] of [
      [{}, []],
      [{ inotify: {} }, []],
      [{}, [clockBack]],
    ] as const) {
      const { violation, losses, transcript } = await simulate({
        ...mode,
        rotated: "old/*",
        ops: [
          ...[{ op: "append", log: "app-1.log" } as const, poll, ackAll, poll, poll, { op: end }, ...jumps],
          ...([
            { op: "append", log },
            { op: "rename", log, to: `old/${log}` },
          ] as const),
        ],
      });
      assert.deepEqual({ violation, losses }, { violation: undefined, losses: 0 });
      assert.deepEqual(
        transcript.flatMap((line) => /^ +sent .* as (.+)$/.exec(line)?.[1] ?? []),
        ["/app-1.log", `/${log}`],
      );
    }
});

test("an unseen job's log in the directory of `rotated` is a possible loss, if its name or times leave a doubt", async () => {
  for (const [log, pauseMs] of [
    ["c9be.log", 20],
    ["app-2.log", 0],
  ] as const)
    for (const [before, mode] of [
      [[stop], {}],
      [[stop], { inotify: {} }],
      [[], {}],
    ] as const) {
      const { violation, losses, deliveries } = await simulate({
        ...mode,
        pauseMs,
        rotated: "done/*",
        ops: [
          ...[{ op: "append", log: "app-1.log" } as const, poll, ackAll, poll, poll, ...before],
          ...([
            { op: "wait", ms: 100 },
            { op: "append", log },
            { op: "rename", log, to: `done/${log}` },
          ] as const),
        ],
      });
      assert.deepEqual({ violation, losses, deliveries }, { violation: undefined, losses: 1, deliveries: 1 });
    }
});

test("a job's log that gets an end mark while no agent runs is reported once", async () => {
  const pause = { op: "wait", ms: 100 } as const;
  const ops: readonly Operation[] = [
    ...[...shipped, stop, pause, { ...append, log: "job.log" }, pause],
    ...[{ op: "rename", log: "job.log", to: "job.log.failed" } as const, pause, start, ...applied],
    ...[stop, start, ...applied],
  ];
  await assertHolds({ ops });
  assert.equal((await simulate({ ops })).losses, 1);
});

test("more unseen archives than an entry decompresses at once are shipped, also across a crash [slow]", async () => {
  const rotation = [append, { op: "wait", ms: 100 }, rotate, { op: "compress" }] as const;
  const unseen = Array.from({ length: DECOMPRESSED_MAX + 3 }, () => rotation).flat();
  const betweenScans = Array.from({ length: 8 }, () => [{ op: "poll", ms: 100 } as const, ackAll]).flat();
  const crash = { op: "crash", afterDiskCalls: 1 } as const;
  const ops = [...shipped, stop, ...unseen, start, poll, ...betweenScans, crash];
  await assertHolds({ naming: "dated", ops }, { isLossless: true });
});
