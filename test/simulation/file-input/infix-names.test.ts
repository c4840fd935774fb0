// `a.log` is rotated to `a.0.log`, as by log4rs. The glob `*.log` matches that name too, and it may be that of another program's log.
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { Operation } from "./scenario.ts";
import {
  ackAll,
  append,
  assertHolds,
  copytruncate,
  poll,
  rotate,
  shipped,
  start,
  stop,
} from "./scenario-test.ts";
import { simulate } from "./simulation.ts";

const infix = { naming: "infix", barriers: "periodic", inotify: {} } as const;

suite("an event does not make a log of `a.0.log`", () => {
  for (const [name, ops] of Object.entries<readonly Operation[]>({
    "if a copy is renumbered": [append, poll, copytruncate, rotate],
    "if a copy is renumbered, and an older file had a checkpoint under its name": [
      ...[stop, append, rotate, append, start, poll],
      ...[copytruncate, rotate],
    ],
    "if the task stops right after the copy": [
      ...[{ op: "brokers down" } as const, append, poll],
      ...[copytruncate, { op: "change topic" } as const],
    ],
  }))
    test(name, () => assertHolds({ ...infix, ops }, { isLossless: true }));

  test("if a file that was rotated during a stop is renumbered during the first scan", async () => {
    for (let afterCalls = 0; afterCalls < 60; afterCalls += 1) {
      const offline = [stop, append, rotate, append, rotate, append, rotate, append, start];
      const ops = [...shipped, ...offline, { op: "poll", afterCalls, during: [rotate, append] } as const];
      const { violation, transcript } = await simulate({ ...infix, ops: [...ops, poll, ackAll] });
      assert.equal(violation, undefined);
      const sent = transcript.flatMap(
        (line) => /^\s+sent .* line (\d) .* (as \S+)$/.exec(line)?.slice(1).join(" ") ?? [],
      );
      const expected = [1, 2, 3, 4, 5, 6].map((line) => `${line} as /a.log`);
      assert.deepEqual(sent, expected, `after ${afterCalls} calls`);
    }
  });
});

test("the copy of a log that the agent never saw is shipped, if earlier rotated files are named like it", () =>
  assertHolds({ ...infix, glob: "a.log", ops: [append, poll, rotate, append, copytruncate] }));

for (const ms of [1_000, 30_000])
  test(`an unseen rotated file that is written ${ms} ms after its rotation is a possible loss`, async () => {
    const late = [{ op: "wait", ms }, { op: "append to rotated" }] as const;
    const ops = [...shipped, stop, rotate, append, rotate, ...late];
    const { violation, losses } = await simulate({ ...infix, glob: "a.log", ops });
    assert.deepEqual({ violation, losses }, { violation: undefined, losses: 1 });
  });

suite("the first copy of a log that the agent has only seen empty", () => {
  for (const [when, before] of Object.entries({ "while the agent runs": [], "during a stop": [stop] })) {
    const ops = [{ op: "create" } as const, poll, poll, ...before, append, copytruncate];
    test(`is a possible loss ${when}`, async () => {
      const { violation, losses } = await simulate({ ...infix, glob: "a.log", ops });
      assert.deepEqual({ violation, losses }, { violation: undefined, losses: 1 });
    });
    test(`is shipped if it is compressed ${when}`, () =>
      assertHolds({ ...infix, glob: "a.log", ops: [...ops, { op: "compress" }] }, { isLossless: true }));
  }
});

suite("the random bytes of a shredded `a.0.log` are not shipped", () => {
  for (const [when, ops] of Object.entries({ "if it is open": [poll], "if it is new": [] }))
    test(when, () => assertHolds({ naming: "infix", ops: [append, rotate, ...ops, { op: "shred" }] }));
});

test("a worker's a.1.log that is replaced and renamed unseen is a possible loss", () => {
  const log = "a.1.log";
  const moves = [
    { op: "rename", log, to: "done-a" },
    { ...append, log },
    { op: "rename", log, to: "done-b" },
  ] as const;
  return assertHolds({ ...infix, ops: [{ ...append, log }, ...shipped, stop, ...moves] });
});

test("a worker's new log gets its checkpoint at a stop, although the log beside it was truncated", () => {
  const log = "a-2.log";
  const ops = [...shipped, { ...append, log }, copytruncate, stop, { op: "delete", log }] as const;
  return assertHolds({ ...infix, naming: "numbered", ops });
});

test("another program's file is not taken for the copy of an unseen log", async () => {
  for (const [to, name] of [
    ["a-5.log", "a-2.log"],
    ["a-20270101.log", "a-20270102.log"],
  ] as const) {
    const offline = [stop, { op: "rename", to }, append, { op: "append to foreign", name }, start] as const;
    await assertHolds({ ...infix, glob: "a.log", ops: [...shipped, ...offline, poll] });
  }
});

suite("a replay finds withheld lines in a copy that the task has not seen yet", () => {
  const sampled = { ...infix, format: "text", rules: { oneIn: 5 } } as const;
  const replay = { op: "replay withheld" } as const;
  for (const glob of ["*.log", "a.log"])
    for (const [name, last] of Object.entries({ "": [], ", and that has unread lines": [append] }))
      test(`under ${glob}${name}`, async () => {
        const ops = [{ ...append, lines: 4 }, poll, ackAll, ...last, copytruncate, replay];
        const { violation, replayed } = await simulate({ ...sampled, glob, ops });
        assert.equal(violation, undefined);
        assert.ok(replayed > 0);
      });
});

test("the watermark waits for a file that is rotated while the first scan matches the glob", async () => {
  for (let afterCalls = 0; afterCalls < 20; afterCalls += 1) {
    const ops = [append, { op: "poll", afterCalls, during: [rotate, append] } as const, ackAll];
    await assertHolds({ naming: "infix", barriers: "urgent", ops });
    await assertHolds({ naming: "numbered", glob: "*.log*", barriers: "urgent", ops });
  }
});

test("an `a.1.log` that is older than the entry is no loss if it is compressed during a stop", () => {
  const pause = { op: "wait", ms: 2_000 } as const;
  const installation = [
    stop,
    append,
    rotate,
    rotate,
    { op: "delete rotated" },
    pause,
    append,
    start,
  ] as const;
  // As logrotate does with `delaycompress`.
  const rotation = [pause, { op: "compress" }, rotate, pause, append] as const;
  const ops = [...installation, poll, ackAll, poll, poll, stop, ...rotation];
  return assertHolds({ ...infix, ops }, { isLossless: true });
});
