import { suite, test } from "node:test";
import type { Settings } from "./scenario.ts";
import {
  ackAll,
  append,
  assertHolds,
  clockBack,
  copytruncate,
  failReads,
  longLine,
  poll,
  repeat,
  rotate,
  shipped,
  start,
  stop,
  truncate,
} from "./scenario-test.ts";

const remove = { op: "delete" } as const;

suite("the file input", () => {
  for (const naming of ["numbered", "dated", "cyclic", "subfolder"] satisfies Settings["naming"][])
    test(`catches up on two rotations to ${naming} names, and a compression`, () =>
      assertHolds({
        naming,
        ops: [...shipped, stop, append, rotate, append, rotate, append, { op: "compress", file: 1 }],
      }));

  test("resumes in a copytruncate copy, in a large folder", () =>
    assertHolds({ otherFiles: 600, ops: [...shipped, append, copytruncate, append] }));

  test("keeps an unreadable file open, and ships it although it is deleted", () =>
    assertHolds({ ops: [append, { op: "fail reads" }, ...Array.from({ length: 7 }, () => poll), remove] }));

  test("ships each of two files with the same lines", () =>
    assertHolds({ ops: [...shipped, { op: "rotate", repeat: true }] }));

  test("ships no other program's file that reuses a log's inode number, without creation times", async () => {
    const foreign = { op: "append to foreign", name: "a.log.6380" } as const;
    for (const before of [[{ op: "create" } as const, poll], shipped])
      await assertHolds({ hasBirthTimes: false, ops: [...before, stop, remove, foreign] });
  });
});

suite("an exactly-once entry", () => {
  const delivery = "exactly-once";
  const [freeze, thaw] = [{ op: "freeze" }, { op: "thaw" }] as const;

  test("counts a loss once, although the deletion of its position was not committed", () =>
    assertHolds({
      delivery,
      ops: [...shipped, append, poll, stop, remove, start, poll, poll, poll, { op: "crash" }],
    }));

  test("does not ship a deleted file again that its replacement has shipped", () =>
    assertHolds({
      delivery,
      ops: [append, poll, freeze, poll, ackAll, remove, poll, { op: "poll", ms: 70_000 }, ackAll, thaw],
    }));

  test("reports the rest of a deleted file that only the fenced agent has open", () =>
    assertHolds({ delivery, ops: [poll, ackAll, append, poll, remove, freeze, poll, ackAll, thaw] }));

  test("takes no checkpoint from a stale data directory that the topic has dropped", () =>
    assertHolds({
      delivery,
      ops: [
        append,
        poll,
        poll,
        { op: "back up data" },
        ackAll,
        truncate,
        append,
        poll,
        ackAll,
        poll,
        ackAll,
        { op: "restore data" },
      ],
    }));

  test("resumes a deleted file at its newest position after it was fenced", () =>
    assertHolds({ delivery, ops: [...shipped, append, freeze, poll, ackAll, append, remove, thaw] }));
});

suite("a file that was rotated unseen is shipped or reported", () => {
  const twoRotations = [...shipped, rotate, append, rotate];
  const twoSwitches = twoRotations.map((op) =>
    op.op === "append" || op.op === "rotate" ? { ...op, log: "current" as const } : op,
  );

  test("if it has a random name", () => assertHolds({ naming: "random", ops: twoRotations }));

  test("if it was the target of a symlink", () => assertHolds({ glob: "current", ops: twoSwitches }));

  test("if it is compressed, without creation times", () =>
    assertHolds({ hasBirthTimes: false, ops: [...twoRotations, { op: "compress" }] }));

  test("if it was empty and is deleted behind a copy, without creation times", () =>
    assertHolds({ hasBirthTimes: false, ops: [append, poll, copytruncate, poll, append, { op: "delete" }] }));

  test("if a symlink was switched again between the scan and the open", async () => {
    const log = "current";
    const during = [
      { op: "rotate", log },
      { op: "append", log },
    ] as const;
    for (let afterCalls = 0; afterCalls < 30; afterCalls += 1)
      await assertHolds({
        glob: log,
        ops: [
          { op: "append", log },
          poll,
          { op: "delete", log },
          { op: "append", log },
          { op: "poll", afterCalls, during },
        ],
      });
  });

  test("if it was a copy, made after the clock was set back", () =>
    assertHolds({
      pollsDuringScan: 3,
      ops: [append, poll, clockBack, copytruncate, poll, append, copytruncate],
    }));

  test("if it was renamed in the tick of its last write, and no file followed", () =>
    assertHolds({
      naming: "random",
      pauseMs: 0,
      ops: [append, poll, rotate, append, { op: "rotate", noCreate: true }],
    }));

  test("if it was the target of a symlink, and the times are weak evidence", async () => {
    await assertHolds({ glob: "current", hasBirthTimes: false, ops: twoSwitches });
    await assertHolds({ glob: "current", ops: [...twoSwitches, clockBack] });
  });

  test("after the clock was set back", () =>
    assertHolds({ ops: [...shipped, clockBack, rotate, append, rotate] }));
});

suite("a copytruncate copy continues its file", () => {
  test("if the file is then rotated", () => assertHolds({ ops: [...shipped, copytruncate, rotate] }));

  test("if the file is then deleted while it is open", () =>
    assertHolds({ ops: [...shipped, copytruncate, { op: "delete" }] }));

  test("in order, if the file is then written and rotated", () =>
    assertHolds({ ops: [append, poll, append, copytruncate, append, rotate] }));

  test("if the copy can't be read at first", () =>
    assertHolds({ ops: [...shipped, copytruncate, { op: "fail reads", file: 0 }] }));

  test("in order, in a large folder", () =>
    assertHolds({
      otherFiles: 600,
      ops: [{ op: "create" }, poll, poll, append, copytruncate, append, { op: "poll", ms: 250 }],
    }));
});

suite("repeated lines are shipped or reported", () => {
  test("after a copytruncate of an unseen file to a random name", () =>
    assertHolds({ naming: "random", ops: [append, poll, rotate, append, repeat] }));

  test("after a copytruncate", () => assertHolds({ ops: [...shipped, repeat] }));
});

suite("bytes that were seen and are lost get a loss record with their range", () => {
  test("if they were seen while reads failed", () =>
    assertHolds({ ops: [...shipped, failReads, append, poll, truncate] }));

  test("if an unreadable file grows after a copytruncate and is then shortened", () =>
    assertHolds({
      hasBirthTimes: false,
      ops: [append, poll, copytruncate, failReads, longLine, poll, { op: "truncate", keep: 0.45 }],
    }));

  test("if an unread file is shortened and grows again", () =>
    assertHolds({
      ops: [
        ...shipped,
        { op: "brokers down" },
        append,
        poll,
        longLine,
        poll,
        { op: "truncate", keep: 0.87 },
        append,
      ],
    }));
});

suite("there is no false alarm", () => {
  test("if a file is copied after the clock was set back", () =>
    assertHolds({ glob: "*.log*", ops: [append, poll, stop, clockBack, copytruncate] }));

  test("if an unreadable file has grown, without creation times", () =>
    assertHolds({
      hasBirthTimes: false,
      delivery: "exactly-once",
      ops: [append, failReads, poll, append, poll, ackAll, { op: "lose data" }],
    }));

  test("if an unreadable file is reopened, without creation times", () =>
    assertHolds({ hasBirthTimes: false, ops: [append, failReads, poll, { op: "change topic" }] }));
});
