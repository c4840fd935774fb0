import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { Operation, Settings } from "./scenario.ts";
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
import { report } from "./shrink.ts";
import { simulate } from "./simulation.ts";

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

  suite("ships the unfinished last line of a truncated file", () => {
    const unfinished = { op: "append", text: '{"status": "ok"}' } as const;
    const later = { op: "poll", ms: 3_000 } as const;
    const cases: Record<string, readonly Operation[]> = {
      "if it is the only line": [unfinished, poll],
      "after many lines": [{ op: "append", lines: 400 }, poll, ackAll, unfinished, poll, ackAll],
      "while the lines before it are in flight": [append, unfinished, poll],
      "after a restart": [append, unfinished, poll, ackAll, stop, start, poll],
    };
    const ends = { "": [], ", and then a crash": [poll, poll, { op: "crash" }] } as const;
    for (const [name, before] of Object.entries(cases))
      for (const [suffix, after] of Object.entries(ends))
        test(name + suffix, async () => {
          for (const delivery of ["at-least-once", "exactly-once"] as const) {
            const outcome = await simulate({ delivery, ops: [...before, later, truncate, append, ...after] });
            if (outcome.violation !== undefined) assert.fail(report(outcome));
            assert.equal(outcome.certainLosses, 0, outcome.transcript.join("\n"));
          }
        });

    test("but not if the log is overwritten so often that its next lines would be lost meanwhile", async () => {
      const run = [truncate, append, unfinished, { op: "poll", ms: 100 }, { op: "poll", ms: 100 }] as const;
      const { transcript } = await simulate({ ops: [...shipped, ...run, ...run, ...run, ...run, truncate] });
      assert.equal(transcript.filter((line) => /^ *sent .*line/.test(line)).length, 5, transcript.join("\n"));
    });

    test("or reports it, and the unread lines after it, wherever a crash interrupts that", async () => {
      for (let afterDiskCalls = 0; afterDiskCalls < 40; afterDiskCalls += 1)
        await assertHolds({
          delivery: "at-least-once",
          ops: [
            append,
            unfinished,
            poll,
            ackAll,
            later,
            append,
            truncate,
            poll,
            { op: "crash", afterDiskCalls },
          ],
        });
    });
  });

  test("ships the unfinished last line of a file in the disk buffer before the next file", () =>
    assertHolds({
      ops: [
        { op: "append", part: 0.78 },
        poll,
        rotate,
        { op: "compress" },
        poll,
        { op: "poll", ms: 30000 },
        { op: "poll", ms: 35000 },
        append,
      ],
    }));

  test("reports a worker's log that is written and deleted while no agent runs, if the workers started together", () =>
    assertHolds({
      pauseMs: 0,
      ops: [
        { op: "append", log: "app-1.log" },
        { op: "append", log: "app-2.log" },
        poll,
        ackAll,
        stop,
        { op: "append", log: "app-2.log" },
        { op: "delete", log: "app-2.log" },
      ],
    }));

  test("reports an empty file of the image that is written and replaced while no agent runs", () =>
    assertHolds({
      hasImage: true,
      ops: [
        { op: "truncate" },
        poll,
        { op: "poll", ms: 3000 },
        { op: "crash" },
        append,
        { op: "delete" },
        append,
      ],
    }));

  test("reports a worker's log that is written and deleted while no agent runs, if the next worker started later", () =>
    assertHolds({
      ops: [
        { op: "append", log: "app-1.log" },
        { op: "wait" },
        { op: "append", log: "app-2.log" },
        poll,
        ackAll,
        poll,
        stop,
        { op: "append", log: "app-1.log" },
        { op: "delete", log: "app-1.log" },
      ],
    }));

  test("ships a late write from the archive if it crashed between a search and the next checkpoint", () =>
    assertHolds({
      ops: [
        ...[append, poll, { op: "rotate", noCreate: true } as const, poll, poll, poll, poll],
        { op: "append to rotated" },
        append,
        ackAll,
        { op: "crash", afterDiskCalls: 29 },
        { op: "compress" },
      ],
    }));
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

  test("does not ship a truncated file again when the agent gets an earlier ID back", () =>
    assertHolds({
      delivery,
      ops: [
        longLine,
        poll,
        ackAll,
        { op: "truncate", refill: 1.5 },
        { op: "new agent id" },
        poll,
        ackAll,
        { op: "new agent id" },
      ],
    }));

  test("does not ship the copytruncate copy of a file that only its replacement has seen", () =>
    assertHolds({ delivery, ops: [poll, append, freeze, poll, ackAll, thaw, copytruncate, poll] }));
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

  test("if it gets a random name between two polls of an exactly-once agent that started in an outage", () =>
    assertHolds({
      delivery: "exactly-once",
      naming: "random",
      ops: [
        poll,
        ackAll,
        { op: "brokers down" },
        stop,
        start,
        { op: "poll", during: [{ op: "append", log: "a.log", lines: 2, width: 0.03 }] },
        poll,
        rotate,
        append,
        rotate,
      ],
    }));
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

  test("if the file is deleted right after it, beside a log with a numbered name", () =>
    assertHolds({
      delivery: "exactly-once",
      ops: [
        append,
        { op: "append to foreign", name: "a-1.log" },
        poll,
        { op: "ack" },
        { op: "ack" },
        { op: "ack" },
        { op: "ack" },
        copytruncate,
        { op: "delete" },
      ],
    }));

  test("if it overwrites a former file of the image", () =>
    assertHolds({
      naming: "cyclic",
      hasImage: true,
      ops: [copytruncate, poll, poll, rotate, rotate, rotate, longLine, poll, { op: "crash" }, copytruncate],
    }));

  test("beside the new archive of an older file that has only the same long banner", () =>
    assertHolds({
      ops: [
        longLine,
        { op: "rotate", repeat: true },
        { ...longLine, lines: 3 },
        poll,
        { op: "compress" },
        { op: "poll", ms: 1 },
        copytruncate,
      ],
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

  test("if an entry is removed while it holds a file that was matched under its rotated name and compressed", () =>
    assertHolds({
      glob: "*.log*",
      ops: [
        append,
        rotate,
        poll,
        { op: "compress" },
        { op: "remove entry" },
        { op: "poll", ms: 30000 },
        { op: "poll", ms: 35000 },
      ],
    }));

  test("if an entry is removed while it holds a deleted file whose archive it has found", () =>
    assertHolds(
      {
        ops: [
          append,
          poll,
          rotate,
          { op: "compress" },
          poll,
          { op: "remove entry" },
          { op: "poll", ms: 30000 },
          { op: "poll", ms: 35000 },
        ],
      },
      { isLossless: true },
    ));

  test("if the agent crashes right after it has closed a deleted file", () =>
    assertHolds({
      ops: [
        append,
        poll,
        rotate,
        { op: "append", log: "sub/c.log" },
        { op: "rotate", log: "sub/c.log" },
        ackAll,
        { op: "poll", during: [{ op: "delete rotated", file: 2 }] },
        { op: "compress" },
        poll,
        { op: "change topic" },
        { op: "crash" },
      ],
    }));
});

suite("with copies, unseen files and reused inode numbers, the agent", () => {
  test("ships an unseen rotated file that reuses a known inode number, without creation times", () =>
    assertHolds({
      hasBirthTimes: false,
      ops: [append, poll, rotate, { op: "crash" }, { op: "compress" }, start, poll, rotate, append, rotate],
    }));
  test("ships a shorter copy that was made after the file was rewritten", () =>
    assertHolds({
      ops: [longLine, longLine, poll, ackAll, { op: "truncate", keep: 0.6, refill: 0.9 }, copytruncate],
    }));
  test("resumes in the copy, not in an older file that starts with the same lines", () =>
    assertHolds({
      ops: [longLine, longLine, longLine, poll, repeat, longLine, poll, copytruncate],
    }));
  test("resumes in the copy of a file that is then rotated and compressed", () =>
    assertHolds({
      ops: [append, poll, { op: "change topic" }, copytruncate, rotate, { op: "compress", file: 1 }],
    }));
  test("ships repeated lines after a copytruncate, if more lines follow", () =>
    assertHolds({
      ops: [...shipped, repeat, append],
    }));
  test("reports an unreadable file that is rewritten and compressed while the entry is removed", () =>
    assertHolds({
      ops: [
        { op: "append", lines: 2 },
        failReads,
        poll,
        { op: "truncate", refill: 0.3 },
        rotate,
        rotate,
        { op: "remove entry" },
        { op: "compress", file: 1 },
      ],
    }));
  test("keeps a copy before its original's next stream, across a crash", () =>
    assertHolds({
      ops: [poll, append, copytruncate, poll, append, poll, rotate, poll, { op: "crash" }],
    }));
  test("keeps the order of known files after the clock was set back", () =>
    assertHolds({
      ops: [append, poll, clockBack, rotate, append, poll, stop, rotate],
    }));
  test("keeps the order of files from one kernel tick, across a restart", () =>
    assertHolds({
      pauseMs: 0,
      delivery: "at-least-once",
      ops: [poll, append, rotate, append, poll, rotate, stop],
    }));
  test("reports a random-named file that was rotated just before a stop, beside another log", () =>
    assertHolds({
      naming: "random",
      ops: [append, { op: "append", log: "b.log" }, { op: "poll", ms: 2_500 }, rotate, append, rotate, stop],
    }));
  test("reports a random-named file that follows a truncated one", () =>
    assertHolds({ naming: "random", ops: [append, poll, copytruncate, poll, rotate, append, rotate] }));
  test("reports the random-named copy of a file that was never seen", () =>
    assertHolds({
      naming: "random",
      ops: [append, poll, rotate, append, copytruncate, { op: "append", lines: 3 }],
    }));
  test("reports a random-named file without creation times", () =>
    assertHolds({
      naming: "random",
      hasBirthTimes: false,
      pauseMs: 0,
      ops: [append, poll, rotate, append, rotate],
    }));
  test("reports an unseen archive without creation times", () =>
    assertHolds({
      glob: "*.log*",
      hasBirthTimes: false,
      ops: [append, poll, rotate, append, rotate, { op: "compress" }],
    }));
  test("reports a former target of a dangling symlink", () =>
    assertHolds({
      glob: "current",
      ops: (["append", "poll", "rotate", "append", "rotate", "delete"] as const).map((op) => ({
        op,
        log: "current",
      })),
    }));
  test("raises no alarm for a symlink that is switched long after the last write", () =>
    assertHolds({
      glob: "current",
      ops: [
        { op: "append", log: "current" },
        poll,
        stop,
        { op: "wait", ms: 60_000 },
        { op: "rotate", log: "current" },
      ],
    }));
  test("raises no alarm for an empty rotated file that the glob matches, after a truncation", () =>
    assertHolds({
      glob: "*.log*",
      ops: [
        append,
        poll,
        { op: "truncate" },
        { op: "poll", ms: 2500 },
        { op: "crash" },
        append,
        start,
        poll,
        poll,
        poll,
        rotate,
        rotate,
      ],
    }));
  test("ships an unseen copy beside a symlink's target, in a subdirectory of the link's", () =>
    assertHolds({
      glob: "current",
      ops: [poll, { op: "append", log: "current" }, { op: "copytruncate", log: "current", ofTarget: true }],
    }));
  test("resumes in each copy of a symlink's target", () => {
    const write = { op: "append", log: "current" } as const;
    const round = [
      write,
      { op: "copytruncate", log: "current", ofTarget: true } as const,
      write,
      poll,
      poll,
      poll,
      ackAll,
    ];
    const create = { op: "create", log: "current", targetFolder: "app/logs" } as const;
    return assertHolds({ glob: "current", ops: [create, write, poll, ackAll, ...round, ...round, ...round] });
  });
  test("resumes in the copy of a file that was truncated and deleted while it was closed", () =>
    assertHolds({ ops: [append, poll, { op: "remove entry" }, copytruncate, { op: "delete" }] }));
  test("resumes in the copy of a file that was truncated and rotated while it was closed, without creation times", () =>
    assertHolds({ hasBirthTimes: false, ops: [...shipped, stop, copytruncate, rotate] }));
  test("ships a file that reuses the inode number of another log's compressed file", () =>
    assertHolds({
      glob: "**/*.log",
      hasBirthTimes: false,
      ops: [
        { op: "append", log: "sub/c.log" },
        append,
        poll,
        { op: "rotate", log: "sub/c.log" },
        { op: "change topic" },
        { op: "compress" },
        rotate,
        append,
        rotate,
      ],
    }));
  test("ships the copy of an empty log before the lines that followed it", () =>
    assertHolds({ ops: [{ op: "create" }, poll, append, copytruncate, append, rotate] }));
  test("ships an unseen copy before its unseen original", () =>
    assertHolds({ glob: "*.log*", ops: [poll, append, copytruncate, append, rotate] }));
  test("waits for an older copy that lacks a descriptor", () =>
    assertHolds({
      openFilesMax: 3,
      ops: [
        append,
        poll,
        append,
        copytruncate,
        append,
        { op: "create", log: "b.log" },
        { op: "create", log: "c.log" },
        rotate,
      ],
    }));
  test("reports a random-named copy of a log that was empty, and has new lines again", () =>
    assertHolds({ naming: "random", ops: [append, poll, copytruncate, poll, append, copytruncate, append] }));
  test("reports a random-named copy of a log that was recreated", () =>
    assertHolds({ naming: "random", ops: [append, poll, { op: "delete" }, append, copytruncate, append] }));
  test('with "from: end", ships a file that was truncated while it was unreadable', () =>
    assertHolds({
      from: "end",
      ops: [{ op: "append", lines: 4 }, failReads, poll, { op: "truncate", refill: 0.3 }],
    }));
  test("ships repeated lines in a wide task", () =>
    assertHolds({ isWide: true, ops: [append, poll, repeat] }));
  test("ships repeated lines that were written while no agent ran", () =>
    assertHolds({ ops: [append, poll, stop, repeat, append] }));
  test("ships repeated lines in a file that waits for a descriptor", () =>
    assertHolds({ openFilesMax: 1, ops: [append, { op: "append", log: "b.log" }, poll, repeat] }));
  test("writes loss records that the audit accepts for a waiting file that shrinks twice", () =>
    assertHolds({
      ops: [
        { op: "append", part: 0.5 },
        poll,
        rotate,
        { op: "append", lines: 4, width: 0.89 },
        poll,
        { op: "truncate", keep: 0.3 },
        poll,
        truncate,
      ],
    }));
  test("reports an unreadable file that shrinks and grows again", () =>
    assertHolds({
      ops: [append, failReads, poll, { op: "poll", during: [{ op: "truncate", keep: 0.66 }] }, append],
    }));
  test("does not ship the copy of an unreadable file twice", () =>
    assertHolds({ ops: [append, poll, poll, failReads, poll, copytruncate, append, rotate] }));
  test("ships a rotated file that was rewritten to the same size while it was unreadable", () =>
    assertHolds({
      naming: "dated",
      ops: [
        append,
        poll,
        { op: "truncate", refill: 1 },
        failReads,
        rotate,
        ackAll,
        { op: "poll", during: [{ op: "rename" }] },
        stop,
        append,
        rotate,
        { op: "heal reads" },
      ],
    }));
  test('with "from: end", ships what was written while a file was unreadable', () =>
    assertHolds({ from: "end", ops: [append, failReads, poll, append] }));
  test("ships a rotated file that was moved back, rewritten and rotated again", () =>
    assertHolds({
      ops: [
        ...shipped,
        { op: "rotate", noCreate: true },
        poll,
        { op: "poll", ms: 70_000 },
        poll,
        { op: "move back" },
        truncate,
        append,
        rotate,
      ],
    }));
  test("reports an unseen file after the clock was set back", () =>
    assertHolds({ ops: [append, clockBack, poll, rotate, append, { op: "rename" }] }));
  test("does not resume in an older file that has the same first lines", () =>
    assertHolds({
      ops: [
        append,
        { op: "rotate", repeat: true },
        poll,
        { op: "ack" },
        append,
        poll,
        longLine,
        { op: "remove entry" },
        { op: "append to rotated" },
        truncate,
      ],
    }));
  test("raises no alarm at a restart for a pause between two files that it has watched", () =>
    assertHolds({
      ops: [
        append,
        poll,
        { op: "rotate", noCreate: true },
        poll,
        { op: "poll", ms: 12_000 },
        append,
        poll,
        poll,
        stop,
        append,
      ],
    }));
  test("raises no alarm for a log that is created during the search", async () => {
    for (let afterCalls = 0; afterCalls < 20; afterCalls += 1)
      await assertHolds({
        pauseMs: 0,
        ops: [
          append,
          poll,
          { op: "wait" },
          { op: "rotate", noCreate: true },
          { op: "poll", ms: 1, afterCalls, during: [append] },
        ],
      });
  });
  test("reports a file that was renamed in the tick of its last write", () =>
    assertHolds({
      pauseMs: 0,
      ops: [
        append,
        poll,
        stop,
        { op: "rename", to: "first" },
        { op: "wait" },
        append,
        { op: "wait" },
        append,
        { op: "rename", to: "second" },
        { op: "wait" },
        append,
      ],
    }));
  test("ships repeated lines whose copy has a random name", () =>
    assertHolds({ naming: "random", ops: [append, poll, rotate, append, poll, repeat, append] }));
  test("ships or reports a dated log that is moved between the scan and the open", async () => {
    const log = "app-2027-01-05.log";
    for (let afterCalls = 0; afterCalls < 30; afterCalls += 1)
      await assertHolds({
        ops: [
          { op: "append", log },
          poll,
          { op: "rotate", log },
          { op: "append", log },
          { op: "poll", afterCalls, during: [{ op: "rename", log, to: "old/moved" }] },
        ],
      });
  });
  test("takes the first text in a preallocated file for growth, whenever it arrives", async () => {
    for (let afterCalls = 0; afterCalls < 30; afterCalls += 1)
      await assertHolds({
        ops: [
          { op: "create" },
          { op: "preallocate", blocks: 2 },
          { op: "poll", afterCalls, during: [append] },
        ],
      });
  });
});

suite("a log that gets the same lines after a copytruncate ships them again", () => {
  test("if it is truncated before the search", () =>
    assertHolds({ ops: [append, poll, repeat, poll, truncate] }));

  test("if it grows, and is truncated before the search", () =>
    assertHolds({ ops: [append, poll, append, repeat, poll, truncate] }));

  test("if its task ends before the search, and the copy has a random name", () =>
    assertHolds({
      naming: "random",
      ops: [append, poll, rotate, append, poll, repeat, { op: "change topic" }],
    }));

  test("if that happens in the kernel tick of the last poll", () =>
    assertHolds({ pauseMs: 0, ops: [append, { op: "poll", ms: 1 }, repeat] }));

  test("after the clock was set back", () =>
    assertHolds({ ops: [append, poll, remove, append, clockBack, poll, repeat] }));
});

suite("a file that was rotated unseen is shipped or reported", () => {
  const rename = { op: "rename" } as const;
  const compress = { op: "compress" } as const;

  test("if it is compressed after the clock was set back", () =>
    assertHolds({
      glob: "*.log*",
      ops: [
        append,
        poll,
        rotate,
        append,
        rotate,
        { ...rotate, noCreate: true },
        clockBack,
        { ...compress, file: 1 },
      ],
    }));

  test("if the file before it is compressed", () =>
    assertHolds({ ops: [append, poll, rotate, append, compress, rename] }));

  test("if a copy was made of the file before it", () =>
    assertHolds({ naming: "dated", ops: [append, poll, repeat, poll, rotate, append, rename] }));

  test("if it is a copy with a random name, and the log is deleted", () =>
    assertHolds({ naming: "random", ops: [append, poll, copytruncate, poll, append, copytruncate, remove] }));

  test("if it was empty when last seen, and an older compressed file is new to the agent", () =>
    assertHolds({
      delivery: "at-least-once",
      ops: [append, copytruncate, compress, poll, poll, { op: "crash", afterDiskCalls: 10 }, append, remove],
    }));
});

test("a deleted file does not take the copy of a truncated one with the same header", () => {
  const rotateAndRepeat = { ...rotate, repeat: true } as const;
  return assertHolds({
    ops: [
      ...[poll, append, rotateAndRepeat, rotateAndRepeat, { ...longLine, lines: 4 }, poll],
      ...[copytruncate, stop, { op: "delete rotated", file: 2 } as const],
    ],
  });
});

test('"from: end" skips no new line of a file that is rewritten while it is unreadable', () =>
  assertHolds({ from: "end", ops: [append, failReads, poll, { op: "truncate", refill: 0.3 }] }));

test("a file that was renamed to another log's path continues in a copy that is named after that log", () =>
  assertHolds({ ops: [...shipped, { op: "rename", to: "b.log" }, poll, { ...copytruncate, log: "b.log" }] }));

test("a path that stays empty while the agent runs without the entry raises no alarm", () =>
  assertHolds({
    ops: [
      ...shipped,
      { ...rotate, noCreate: true },
      poll,
      { op: "remove entry" },
      { op: "wait", ms: 60_000 },
      append,
    ],
  }));

test("a rotated file with the same first lines is not taken for the copy of a later, truncated log", () =>
  assertHolds({ ops: [{ ...append, lines: 4 }, { ...rotate, repeat: true }, poll, append, truncate] }));

test("a file that is compressed after the clock was set back keeps its id", () =>
  assertHolds({ ops: [append, poll, append, clockBack, rotate, { op: "crash" }, { op: "compress" }] }));

test("a file that is renamed while it is empty and unseen is reported, because it may still get lines", () =>
  assertHolds({ ops: [append, poll, rotate, { op: "rename" }, poll, { op: "append to rotated" }] }));

suite("an exactly-once agent with stale checkpoints", () => {
  const delivery = "exactly-once";

  test("ships a file that it found after it was fenced, and that is rotated before it resumes", () =>
    assertHolds({ delivery, ops: [{ op: "freeze" }, poll, ackAll, { op: "thaw" }, append, poll, rotate] }));

  test("does not ship a rewritten file again after its data directory is restored", () => {
    const rewrite = [{ ...truncate, refill: 1.5 }, poll, ackAll];
    return assertHolds({
      delivery,
      ops: [append, poll, ...rewrite, { op: "back up data" }, ...rewrite, { op: "restore data" }],
    });
  });
});

test("a file that was rotated unseen between two steps back of the clock is shipped", () =>
  assertHolds({ ops: [append, poll, clockBack, rotate, append, clockBack, { ...rotate, noCreate: true }] }));

test("a file that is renamed to an unknown name after a copytruncate is reported", () =>
  assertHolds({
    ops: [
      ...[{ op: "create" } as const, poll, { op: "rename", to: "first" } as const],
      ...[append, copytruncate, append, { op: "rename", to: "second" } as const],
    ],
  }));

suite("repeated lines are shipped or reported", () => {
  const runAgain = { ...truncate, repeat: true } as const;

  test("if the file had repeated its lines before the first poll, and is truncated before the search", () =>
    assertHolds({ ops: [{ ...append, lines: 4 }, repeat, poll, append, truncate] }));

  test("in a new file, without creation times", () =>
    assertHolds({
      hasBirthTimes: false,
      ops: [...shipped, stop, { ...rotate, repeat: true }, { op: "delete rotated" }],
    }));

  test("if a job overwrites its log", async () => {
    await assertHolds({ ops: [...shipped, runAgain] });
    await assertHolds({ isWide: true, ops: [...shipped, runAgain] });
    await assertHolds({ ops: [...shipped, stop, runAgain] });
    await assertHolds({ ops: [...shipped, runAgain, rotate] });
    await assertHolds({ ops: [...shipped, stop, runAgain, rotate] });
  });
});

test("an exactly-once entry resumes in the copy of a small file that was truncated and deleted while no agent ran", () =>
  assertHolds({
    delivery: "exactly-once",
    ops: [...shipped, stop, copytruncate, { op: "delete", staysOpen: true }, append],
  }));

test("another program's file and a rotated file that leave the same disk may both be reported", async () => {
  const before = [append, poll, remove];
  const settings = { glob: "a.log", pauseMs: 0 };
  await assertHolds({ ...settings, ops: [...before, { op: "append to foreign", name: "other.txt" }] });
  await assertHolds({ ...settings, ops: [...before, append, { op: "rename", to: "other.txt" }] });
});

test("a file that was rotated unseen is shipped although it reuses a shipped file's inode number, without creation times", () =>
  assertHolds({
    hasBirthTimes: false,
    ops: [
      ...[...shipped, rotate, poll, { op: "poll", ms: 70_000 } as const, poll, stop],
      ...[{ op: "delete rotated" } as const, append, rotate, append, rotate],
    ],
  }));

test("a file that was rotated unseen to a random name is reported although it is written afterwards", () =>
  assertHolds({
    naming: "random",
    ops: [append, poll, rotate, append, rotate, { op: "append to rotated" }],
  }));

test("an open file that is compressed during the search raises no alarm", async () => {
  const during = [{ op: "compress", file: 2 }] as const;
  for (let afterCalls = 0; afterCalls < 40; afterCalls += 1)
    await assertHolds({ ops: [append, poll, rotate, rotate, rotate, { op: "poll", afterCalls, during }] });
});

test("a file that follows a rotation, and is renamed in the tick of its only write, is reported", () =>
  assertHolds({
    pauseMs: 0,
    ops: [append, poll, rotate, { op: "wait", ms: 50 }, append, { op: "rename" }],
  }));

test("another log's rotation to a random name raises no alarm for a path that is empty", () =>
  assertHolds({
    naming: "random",
    ops: [{ ...append, log: "b.log" }, poll, { ...rotate, log: "b.log", noCreate: true }, append, rotate],
  }));

suite("a fenced agent that resumes does not ship a file again that its replacement committed under another id", () => {
  const ack = { op: "ack" } as const;
  // Both agents send the line of a.log, and only the replacement commits it.
  const replaced = [
    ...[{ ...append, log: "b.log" }, poll, append, ackAll, poll, ack],
    ...[{ op: "freeze" } as const, poll, ack, ack, ack],
  ];
  const changes = {
    "a copytruncate": [copytruncate],
    "more lines and a copytruncate": [append, copytruncate, append],
    "a copytruncate and a compression": [copytruncate, { op: "compress" } as const],
    "a rotation": [append, rotate, append],
    "a deletion": [append, remove],
  };
  for (const [name, change] of Object.entries(changes))
    test(`after ${name}`, () =>
      assertHolds({ delivery: "exactly-once", ops: [...replaced, ...change, { op: "thaw" }] }));
});

test("an archive that waits for its turn leaves a descriptor to decompress it", () =>
  assertHolds({
    glob: "a.log",
    openFilesMax: 1,
    ops: [poll, append, copytruncate, { op: "compress" }, append, poll, copytruncate, stop],
  }));

test("a finished file that is written again and compressed while no agent runs is shipped", () => {
  const idle = { op: "poll", ms: 2500 } as const;
  const late = [
    { op: "append to rotated", file: 1 },
    { op: "compress", file: 1 },
  ] as const;
  return assertHolds({ ops: [...shipped, rotate, idle, idle, idle, rotate, append, idle, stop, ...late] });
});

test("a file is reported if it replaces a deleted file during the last poll, and is then moved away", () =>
  assertHolds({
    ops: [
      append,
      poll,
      ackAll,
      {
        op: "poll",
        afterCalls: 13,
        during: [
          { op: "delete", log: "a.log" },
          { op: "create", log: "a.log" },
          { op: "append", log: "a.log", lines: 1, width: 0.7 },
        ],
      },
      stop,
      { op: "poll", during: [{ op: "link", log: "a.log", to: "linked" }] },
      { op: "delete" },
    ],
  }));

test("a file is reported if it is created and moved away between two polls, after a copytruncate and a deletion", () =>
  assertHolds({
    ops: [
      { op: "append", log: "b.log" },
      poll,
      poll,
      { op: "copytruncate", log: "b.log" },
      { op: "delete", log: "b.log" },
      { op: "append", log: "b.log" },
      { op: "rename", log: "b.log" },
    ],
  }));

test("a copytruncate loses no line if the log repeats its first line between two polls, and the copy is in another folder", () =>
  assertHolds({
    naming: "subfolder",
    ops: [
      { op: "poll", ms: 2500 },
      append,
      poll,
      { op: "copytruncate", repeat: true },
      append,
      { op: "change rules" },
    ],
  }));

test("an archive that follows a copy is reported, without creation times", () =>
  assertHolds({
    hasBirthTimes: false,
    barriers: "urgent",
    ops: [append, poll, { op: "change topic" }, copytruncate, append, copytruncate, { op: "compress" }],
  }));

test("an unseen target of a symlink is reported while the link dangles", () =>
  assertHolds({
    glob: "current",
    ops: [
      { op: "append", log: "current" },
      poll,
      { op: "delete", log: "current" },
      { op: "append", log: "current" },
      { op: "rotate", log: "current" },
      { op: "delete", log: "current" },
    ],
  }));

test("an unseen copy is reported although an older file of its log has a loss record", () =>
  assertHolds({
    glob: "current",
    naming: "random",
    ops: [
      { op: "append", log: "current" },
      poll,
      { op: "delete", log: "current" },
      { op: "create", log: "current" },
      poll,
      poll,
      poll,
      { op: "crash" },
      { op: "append", log: "current" },
      { op: "copytruncate", log: "current" },
    ],
  }));

test("a copytruncate loses no line if a symlink's target is deleted right after it", () =>
  assertHolds({
    glob: "current",
    ops: [
      { op: "append", log: "current" },
      poll,
      { op: "append", log: "current" },
      { op: "copytruncate", log: "current", ofTarget: true },
      { op: "delete", log: "current" },
    ],
  }));

test("the random-named rotated file of a log in a subdirectory raises no alarm for another log", () =>
  assertHolds({
    naming: "random",
    pauseMs: 0,
    ops: [
      append,
      poll,
      { op: "rotate" },
      { op: "append", log: "sub/c.log" },
      { op: "rotate", log: "sub/c.log" },
    ],
    glob: "**/*.log",
  }));

test("another program's new file is no possible loss of a log that was never seen at its path", () =>
  assertHolds({
    barriers: "urgent",
    ops: [
      poll,
      { op: "append", log: "app-1.log" },
      { op: "wait" },
      { op: "rotate", log: "app-1.log", noCreate: true },
      { op: "poll", ms: 1 },
      { op: "append to foreign" },
      { op: "append", log: "app-1.log" },
    ],
  }));

test("another log's moved file is no possible loss of a log that was deleted later", () =>
  assertHolds({
    barriers: "periodic",
    ops: [append, poll, { op: "append", log: "b.log" }, { op: "rename", log: "b.log" }, { op: "delete" }],
  }));

test("a matched rotated file that is compressed beside a copytruncate is no possible loss", () =>
  assertHolds({
    glob: "*.log*",
    naming: "dated",
    hasImage: true,
    barriers: "periodic",
    ops: [
      { op: "rotate" },
      poll,
      poll,
      { op: "rotate" },
      append,
      ackAll,
      poll,
      { op: "crash" },
      { op: "copytruncate" },
      { op: "compress", file: 2 },
    ],
  }));

test("no padding is reported as lost if a preallocated log is copied and truncated in the middle of a poll [slow]", async () => {
  for (let afterCalls = 0; afterCalls < 30; afterCalls += 1)
    await assertHolds({
      glob: "current",
      pollsDuringScan: 3,
      barriers: "periodic",
      ops: [
        { op: "append", log: "current", width: 0.85 },
        { op: "preallocate", log: "current" },
        { op: "poll", ms: 2500 },
        { op: "poll", afterCalls, during: [{ op: "copytruncate", log: "current", gap: false }] },
      ],
    });
});

test("a loss is still reported after a restart, if the data disk had room for only three seconds", () =>
  assertHolds({
    barriers: "periodic",
    ops: [
      { op: "fill data disk" },
      { op: "append" },
      { op: "stop" },
      { op: "start" },
      { op: "poll", ms: 50 },
      { op: "poll" },
      { op: "free data disk" },
      { op: "poll" },
      { op: "poll" },
      { op: "poll" },
      { op: "truncate" },
      { op: "fill data disk" },
      { op: "stop" },
      append,
    ],
    inotify: { isFlat: true },
  }));

suite("a file that is renamed while no task has the events is no possible loss of another, ended log", () => {
  test("that was rotated before its first scan", () =>
    assertHolds({
      glob: "app-*.log",
      barriers: "periodic",
      ops: [
        { op: "append", log: "app-job11x.log" },
        { op: "rotate", log: "app-job11x.log", noCreate: true },
        { op: "poll" },
        { op: "stop" },
        { op: "append", log: "app-job58x.log" },
        { op: "rename", log: "app-job58x.log" },
      ],
      inotify: { isFlat: true },
    }));

  test("that was compressed during a scan", () =>
    assertHolds({
      barriers: "periodic",
      ops: [
        { op: "poll" },
        { op: "append", log: "app-job9x.log" },
        {
          op: "poll",
          afterCalls: 14,
          during: [{ op: "rotate", log: "app-job9x.log", noCreate: true }, { op: "compress" }],
        },
        { op: "poll" },
        { op: "append", log: "app-job25x.log" },
        { op: "delete", log: "app-job25x.log" },
        { op: "poll" },
        { op: "append" },
        { op: "rename", to: "old/moved-0x" },
        { op: "change rules" },
      ],
      inotify: { queueMax: 4, isFlat: true },
    }));

  test("with a rotated name", () =>
    assertHolds({
      glob: "*.log*",
      tickMs: 0,
      barriers: "urgent",
      ops: [
        { op: "append", log: "b.log" },
        { op: "copytruncate", log: "b.log" },
        { op: "poll" },
        { op: "poll", ms: 2500 },
        { op: "compress" },
        { op: "crash" },
        { op: "append", log: "app-job29x.log" },
        { op: "rename", log: "app-job29x.log" },
      ],
      inotify: { wakes: "after the poll", isFlat: true },
    }));

  test("whose rotated name differs from the log's own only in its stem", () =>
    assertHolds(
      {
        naming: "random",
        ops: [
          ...[...shipped, stop, { ...rotate, noCreate: true }, { op: "wait", ms: 25 } as const],
          { ...append, log: "job.log" },
          { ...rotate, log: "job.log", noCreate: true },
        ],
      },
      { isLossless: true },
    ));

  test("with random rotated names", () =>
    assertHolds({
      naming: "random",
      tickMs: 0,
      barriers: "urgent",
      ops: [
        { op: "append", log: "b.log" },
        { op: "poll", during: [{ op: "copytruncate", log: "b.log", gap: true }] },
        { op: "poll" },
        { op: "poll" },
        { op: "append", log: "app-job69x.log" },
        {
          op: "poll",
          afterCalls: 25,
          during: [{ op: "rotate", log: "app-job69x.log", noCreate: true }, { op: "compress" }],
        },
        { op: "poll" },
        { op: "poll" },
        { op: "crash" },
        { op: "append", log: "app-job98x.log" },
        { op: "rotate", log: "app-job98x.log", noCreate: true },
      ],
      inotify: { wakes: "after the poll", queueMax: 10 },
    }));
});

suite("two rotations by hard link between two polls raise no alarm", () => {
  const byLink = { op: "rotate", by: "link" } as const;
  const ops = [...shipped, append, byLink, append, byLink, append];
  for (const naming of ["numbered", "dated", "cyclic"] satisfies Settings["naming"][])
    for (const glob of ["*.log", "*.log*"])
      test(`with ${naming} names and ${glob}`, () =>
        assertHolds({ naming, glob, ops }, { isLossless: true }));
});

suite("a rotation by `cp` and `rm` repeats no line, and raises no alarm", () => {
  // The next file is created in a later kernel tick than the copy.
  const byCopy = { op: "rotate", by: "copy", noCreate: true } as const;
  const next = [{ op: "wait", ms: 25 }, append] as const;
  const idle = [poll, ackAll, ...Array.from({ length: 4 }, () => ({ op: "poll", ms: 20_000 }) as const)];
  const large = [{ op: "append", lines: 450 }, poll, ackAll, poll] as const;
  const histories: Record<string, readonly Operation[]> = {
    "of a shipped log": [...large, byCopy, ...next, ...idle],
    "of a log with unread lines": [...large, append, byCopy, ...next, ...idle],
    "that leaves the path empty": [...large, append, byCopy, ...idle, append],
    "before a restart": [...large, byCopy, ...next, poll, ackAll, poll, stop, start, ...idle],
  };
  for (const mode of [{}, { inotify: {} }]) {
    const how = "inotify" in mode ? "watched" : "polled";
    for (const [name, ops] of Object.entries(histories))
      for (const glob of ["*.log", "*.log*"])
        test(`${name}, with ${glob}, ${how}`, () =>
          assertHolds({ glob, ops, ...mode }, { isLossless: true }));
    for (const [name, ops] of Object.entries({ small: shipped, empty: [{ op: "create" } as const, poll] }))
      test(`of a log that is ${name}, ${how}`, () =>
        assertHolds({ ops: [...ops, byCopy, ...next, ...idle], ...mode }, { isLossless: true }));
  }

  test("a replay finds the withheld lines in the copy, although some were unread at the rotation", () => {
    const lines = { op: "append", lines: 8 } as const;
    const ops = [lines, poll, ackAll, poll, lines, byCopy, ...next, ...idle, ...idle];
    return assertHolds({ format: "text", rules: { oneIn: 2 }, ops: [...ops, { op: "replay withheld" }] });
  });

  test("its unshipped lines come from the copy after a crash", () =>
    assertHolds({
      ops: [...shipped, { op: "brokers down" }, append, poll, byCopy, poll, poll, { op: "crash" }],
    }));

  test("a later file with the same lines is still shipped", () =>
    assertHolds({
      naming: "dated",
      ops: [
        ...shipped,
        { op: "wait", ms: 25 },
        { ...byCopy, noCreate: false, repeat: true },
        { op: "wait", ms: 25 },
        rotate,
      ],
    }));
});

suite("a renamed file is no possible loss of a log that was never seen at its path", () => {
  test("if that log's rotated file was at the path meanwhile", () =>
    assertHolds({
      barriers: "periodic",
      ops: [
        { op: "poll" },
        { op: "create" },
        { op: "remove entry" },
        { op: "append", log: "app-job22x.log" },
        { op: "poll", during: [{ op: "rename", log: "app-job22x.log", to: "done-22x" }] },
        { op: "rotate" },
      ],
      inotify: { wakes: "after the poll" },
    }));

  test("if it is older than that log", () =>
    assertHolds({
      barriers: "urgent",
      inotify: { wakes: "after the poll" },
      ops: [
        poll,
        poll,
        { op: "crash", afterDiskCalls: 23 },
        { op: "append", log: "app-job27x.log" },
        { op: "rename", log: "app-job27x.log" },
        { op: "create" },
        { op: "change rules" },
        rotate,
      ],
    }));
});

suite("rotation has deleted a file that no poll saw", () => {
  const deleteRotated = { op: "delete rotated" } as const;
  const overrun = [...shipped, rotate, deleteRotated, append, rotate, deleteRotated, append];
  const compress = { op: "compress" } as const;
  const races = {
    "is rotated again": { before: [rotate, compress, append], during: [rotate, append] },
    "gets its next file": { before: [{ ...rotate, noCreate: true }, compress], during: [append] },
  } as const;

  for (const [name, { before, during }] of Object.entries(races))
    test(`that is a possible loss, even if the log ${name} during the search`, async () => {
      for (let afterCalls = 0; afterCalls < 50; afterCalls += 4) {
        const outcome = await simulate({ ops: [...overrun, ...before, { op: "poll", afterCalls, during }] });
        assert.equal(outcome.violation, undefined, report(outcome));
        assert.notEqual(outcome.losses, 0, outcome.transcript.join("\n"));
      }
    });
});

test("the first line of an empty rotated file is shipped from its archive", () =>
  assertHolds({
    barriers: "periodic",
    inotify: {},
    ops: [
      { op: "create" },
      rotate,
      append,
      poll,
      poll,
      poll,
      poll,
      { op: "append to rotated" },
      { op: "compress" },
    ],
  }));

test("the archive of an older copy does not hide that an emptied log was written and deleted during a stop", () =>
  assertHolds({
    hasImage: true,
    barriers: "urgent",
    ops: [copytruncate, poll, stop, append, { op: "delete" }, { op: "compress", file: 1 }],
  }));

test("the renumbered copy of its successor does not stand for a log that was moved out of sight", () =>
  assertHolds({
    barriers: "urgent",
    inotify: { wakes: "after the poll", isFlat: true },
    ops: [poll, append, { op: "rename", to: "old/moved" }, append, copytruncate, rotate],
  }));

test("bytes that only a search has seen are a certain loss after a truncation", () =>
  assertHolds({
    glob: "**/*.log",
    flushIntervalMs: 1000,
    barriers: "periodic",
    inotify: { isFlat: true },
    ops: [
      { ...append, log: "sub/c.log" },
      poll,
      poll,
      { ...append, log: "sub/c.log" },
      append,
      { op: "poll", ms: 1 },
      { op: "truncate", log: "sub/c.log" },
    ],
  }));

suite("a log that is renamed within its glob, and is then rotated by copytruncate with compress", () => {
  const settle = [poll, { op: "poll", ms: 3000 }, ackAll, poll, ackAll] as const;
  const renamed = [append, ...settle, { op: "rename", to: "b.log" }, ...settle] as const;
  const write = { ...append, log: "b.log" } as const;
  const rotation = [{ ...copytruncate, log: "b.log" }, { op: "compress" }] as const;
  const days = (day: readonly Operation[]) => ({
    inotify: {},
    pauseMs: 25,
    ops: [...renamed, ...day, ...day, ...day, write],
  });

  test("raises no alarm after restarts", () =>
    assertHolds(days([write, ...settle, ...rotation, ...settle, stop, start, poll]), { isLossless: true }));

  test("raises no alarm if it is rotated during stops", () =>
    assertHolds(days([write, ...settle, stop, write, ...rotation, start, ...settle]), { isLossless: true }));

  test("gets no new loss record at each search for the same file", async () => {
    const twice = [write, ...rotation, write, ...rotation];
    const outcome = await simulate(days([write, ...settle, stop, ...twice, start, ...settle]));
    assert.equal(outcome.violation, undefined, report(outcome));
    assert.ok(outcome.losses <= 1, outcome.transcript.join("\n"));
  });
});

test("the files of a log keep their order if it is deleted, and the next one is copied over a copy that is still open", () =>
  assertHolds({
    naming: "reused",
    ops: [poll, append, copytruncate, append, poll, { op: "delete" }, append, copytruncate],
    inotify: {},
  }));

test("the bytes of a log that was empty before a stop are reported if it is truncated right after the first scan", async () => {
  const reopened: Operation[] = [
    { op: "create" },
    poll,
    ackAll,
    stop,
    append,
    copytruncate,
    append,
    start,
    poll,
  ];
  const outcome = await simulate({ ops: [...reopened, truncate, poll] });
  assert.equal(outcome.violation, undefined, report(outcome));
  assert.match(outcome.transcript.join("\n"), /"from":0,"to":21/);
});

test("a late write does not put a rotated file behind the next one", async () => {
  const late = { op: "append to rotated" } as const;
  const outcome = await simulate({
    ops: [{ op: "create" }, poll, rotate, poll, late, append, rotate, { ...late, file: 1 }, poll],
  });
  const sent = outcome.transcript.filter((line) => line.includes("sent ")).join("\n");
  assert.deepEqual(sent.match(/line \d+/g), ["line 1", "line 3", "line 2"]);
});

test("a program that writes only to dated names is not taken for a log that was deleted long before", () => {
  const later = [3_000, 30_000, 35_000, 600_000, 3_700_000].flatMap((ms) => [{ ...poll, ms }, ackAll]);
  const foreign = { op: "append to foreign", name: "a.log.20270101" } as const;
  return assertHolds({
    ops: [...shipped, { op: "delete" }, poll, ...later, foreign, poll, { ...poll, ms: 30_000 }],
  });
});

test("the rest of a secret is masked if its start is lost after the clock was set back, and inotify overflows", () =>
  assertHolds({
    format: "text",
    isContainer: true,
    rules: { redact: true },
    inotify: { queueMax: 4 },
    ops: [
      ...([poll, poll, { op: "jump clock", ms: -60_000 }, { op: "begin line" }, { op: "delete" }] as const),
      ...["x", "y", "z", "w"].map((name) => ({ op: "append to foreign", name }) as const),
      { op: "end line" },
      poll,
    ],
  }));

test("a log that is saved under another name with a date during a stop is a possible loss", () => {
  const wait = { op: "wait", ms: 100 } as const;
  const saved = { op: "rename", to: "incident-20270102" } as const;
  return assertHolds({
    naming: "dated",
    barriers: "periodic",
    ops: [...shipped, stop, rotate, wait, append, wait, saved, append, start, poll],
  });
});

test("an archive that the glob matches does not also stand for an earlier file that was deleted in the same stall", async () => {
  const round = [append, { op: "rotate", noCreate: true }, { op: "compress" }] as const;
  const outcome = await simulate({
    glob: "*.log*",
    inotify: {},
    ops: [poll, poll, ...round, { op: "delete archives" }, ...round, poll],
  });
  assert.deepEqual([outcome.violation, outcome.losses], [undefined, 1], report(outcome));
});

test("an open log that is renamed to an unusual name and compressed is no possible loss, also after a restart", async () => {
  const wait = { op: "wait", ms: 1_000 } as const;
  const archived = [append, wait, { op: "rename", to: "saved-1" }, wait, { op: "compress" }] as const;
  for (const mode of [{}, { inotify: {} }])
    await assertHolds(
      { ...mode, ops: [...shipped, ...archived, poll, ackAll, poll, ackAll, poll, stop] },
      { isLossless: true },
    );
});

test("the archive of a job's next run with the same lines does not pass for that of the known run", async () => {
  const wait = { op: "wait", ms: 1_000 } as const;
  const run = { op: "append", text: "backup ok\n" } as const;
  const archiveAs = (to: string) => [wait, { op: "rename", to }, wait, { op: "compress" }, wait] as const;
  const { violation, losses } = await simulate({
    ops: [
      run,
      poll,
      ackAll,
      poll,
      stop,
      ...archiveAs("saved-1"),
      run,
      ...archiveAs("saved-2"),
      { op: "create" },
    ],
  });
  assert.deepEqual({ violation, losses }, { violation: undefined, losses: 1 });
});

test("the kubelet's unseen archive precedes the next rotated file, although it has a later mtime", async () => {
  const wait = { op: "wait", ms: 1_000 } as const;
  // It compresses a rotated file just before the next rotation.
  const period = [append, wait, { op: "compress", newMtime: true }, rotate] as const;
  for (const mode of [{}, { inotify: {} }]) {
    const { violation, transcript } = await simulate({
      ...mode,
      naming: "dated",
      ops: [...shipped, stop, ...period, ...period, ...period, append],
    });
    assert.equal(violation, undefined);
    const sent = transcript.filter((line) => line.includes("sent ")).join("\n");
    assert.deepEqual(sent.match(/(?<=line )\d+/g), ["1", "2", "3", "4", "5"]);
  }
});

for (const rotation of [rotate, copytruncate])
  test(`a backlog keeps its order after ${rotation.op} if a stop gives it a new mtime, without creation times`, async () => {
    const wait = { op: "wait", ms: 1_000 } as const;
    const period = [wait, rotation, wait, append];
    const { violation, transcript } = await simulate({
      hasBirthTimes: false,
      ops: [
        ...[...shipped, stop, append, ...period, ...period],
        ...[{ op: "brokers down" } as const, start, poll, poll, stop],
        ...[...period, ...period, wait, { op: "compress", file: 2, newMtime: true } as const],
      ],
    });
    assert.equal(violation, undefined);
    const sent = transcript.filter((line) => line.includes("sent ")).join("\n");
    assert.deepEqual(sent.match(/(?<=line )\d+/g), ["1", "2", "3", "4", "5", "6"]);
  });

test("a copy that reuses the inode number of a deleted archive is shipped, without creation times", async () => {
  const wait = { op: "wait", ms: 1_000 } as const;
  const { violation, losses } = await simulate({
    hasBirthTimes: false,
    ops: [
      ...[...shipped, stop, append, wait, copytruncate, wait, { op: "compress" } as const],
      // The log stays empty, so that only the copy shows its next line. Another file takes the first copy's inode number.
      ...[{ op: "append to foreign" } as const, start, poll, poll, ackAll, poll, poll],
      ...[{ op: "delete archives" } as const, wait, append, wait, copytruncate],
    ],
  });
  assert.deepEqual({ violation, losses }, { violation: undefined, losses: 0 });
});

test("a known file's archive does not hide the next file, whose late write has moved its mtime", async () => {
  const wait = { op: "wait", ms: 1_000 } as const;
  const renameTo = (to: string) => [append, wait, { op: "rename", to }] as const;
  for (const next of ["saved-2", "kept-2"])
    await assertHolds({
      ops: [
        ...shipped,
        ...[...renameTo("saved-1"), wait, { op: "compress" } as const],
        ...[...renameTo(next), { op: "append to rotated" } as const, wait, { op: "compress" } as const],
        ...[{ op: "create" } as const, poll],
      ],
    });
});
