// Scenarios in which the agent breaks an invariant. When one passes, move it to regressions.test.ts.
import { suite, test } from "node:test";
import type { Operation, Scenario } from "./scenario.ts";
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
  truncate,
} from "./scenario-test.ts";

const clockBack = { op: "jump clock", ms: -3_600_000 } as const;
const ack = { op: "ack" } as const;
const failReads = { op: "fail reads" } as const;
const repeat = { op: "copytruncate", repeat: true } as const;
const longLine = { op: "append", width: 0.9 } as const;

/** `fault` says what the agent does wrong, and which evidence it could use. */
function knownFault(name: string, fault: string, scenario: Scenario): void {
  test(name, { todo: fault }, () => assertHolds(scenario));
}

suite("a file that was rotated unseen is shipped or reported", () => {
  const twoRotations = [...shipped, rotate, append, rotate];
  knownFault(
    "if it has a random name",
    "It ignores the file, although its btime lies between those of the known file and the live one.",
    {
      naming: "random",
      ops: twoRotations,
    },
  );
  knownFault(
    "if it was the target of a symlink",
    "It ignores the skipped target, although its btime lies between those of the old target and the new one.",
    {
      glob: "current",
      ops: twoRotations.map((op) =>
        op.op === "append" || op.op === "rotate" ? { ...op, log: "current" } : op,
      ),
    },
  );
  knownFault(
    "if it is compressed, without creation times",
    "It finds a.log.1.gz ambiguous, but writes no loss record.",
    {
      hasBirthTimes: false,
      ops: [...twoRotations, { op: "compress" }],
    },
  );
  knownFault(
    "if it reuses a known inode number, without creation times",
    "It ignores a.log.1, although it lies between the known a.log.2 and the live file and matches no checkpoint's hashes.",
    {
      hasBirthTimes: false,
      ops: [append, poll, rotate, { op: "crash" }, { op: "compress" }, start, poll, rotate, append, rotate],
    },
  );
  knownFault(
    "if it was empty and is deleted behind a copy, without creation times",
    "It drops the empty file's checkpoint silently, although it had closed the file and could report a possible loss.",
    {
      hasBirthTimes: false,
      ops: [append, poll, copytruncate, poll, append, { op: "delete" }],
    },
  );
  knownFault(
    "after the clock was set back",
    "It ignores a.log.1 as too old, although the name is new and lies between the known a.log.2 and the live file.",
    {
      ops: [...shipped, clockBack, rotate, append, rotate],
    },
  );
  knownFault(
    "if it is a known file that was moved back and rewritten",
    "It takes the new content for a redaction and skips it, although the file's ctime shows a later rename.",
    {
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
    },
  );
  knownFault(
    "if its lines were written just before it was shredded",
    "It assumes that an idle rotated file has not grown, although it sees the overwrite and could report a possible loss.",
    {
      ops: [
        ...shipped,
        rotate,
        poll,
        { op: "poll", ms: 70_000 },
        poll,
        { op: "append to rotated" },
        { op: "shred" },
      ],
    },
  );
});

suite("a copytruncate copy continues its file", () => {
  const fault =
    "It misses the copy if the truncated file has left its path, although the copy has the checkpoint's hashes.";
  knownFault("if the file is then rotated", fault, { ops: [...shipped, copytruncate, rotate] });
  knownFault("if the file is then deleted while it is open", fault, {
    ops: [...shipped, copytruncate, { op: "delete" }],
  });
  knownFault("in order, if the file is then written and rotated", fault, {
    ops: [append, poll, append, copytruncate, append, rotate],
  });
  knownFault(
    "only if it has the file's bytes",
    "It skips a copy that is shorter than what it has shipped, although only the first 1 KiB is known to match.",
    {
      ops: [longLine, longLine, poll, ackAll, { op: "truncate", keep: 0.6, refill: 0.9 }, copytruncate],
    },
  );
  knownFault(
    "if an older file starts with the same lines",
    "It resumes in the shorter, older file, although only the copy has the hash of the furthest bytes.",
    {
      ops: [longLine, longLine, longLine, poll, repeat, longLine, poll, copytruncate],
    },
  );
  knownFault(
    "if the copy can't be read at first",
    "It ships the copy under a new id, although it could compare the hashes once reads succeed.",
    {
      ops: [...shipped, copytruncate, { op: "fail reads", file: 0 }],
    },
  );
  knownFault(
    "if the file was renamed to another log before",
    "It searches only for copies of the first name, although it has seen the file at the second.",
    {
      ops: [...shipped, { op: "rename", to: "b.log" }, poll, { op: "copytruncate", log: "b.log" }],
    },
  );
  knownFault(
    "in order, in a large folder",
    "It ships an empty file's new content before it searches a large folder, although the folder's mtime shows a new name.",
    {
      otherFiles: 600,
      ops: [{ op: "create" }, poll, poll, append, copytruncate, append, { op: "poll", ms: 250 }],
    },
  );
  knownFault(
    "after a fenced agent resumes",
    "It keeps its own id next to the committed one and ships the copy under it, although both have the same inode and fingerprint.",
    {
      delivery: "exactly-once",
      ops: [
        { op: "append", log: "b.log" },
        poll,
        append,
        ackAll,
        poll,
        ack,
        { op: "freeze" },
        poll,
        ack,
        ack,
        ack,
        copytruncate,
        { op: "thaw" },
      ],
    },
  );
});

suite("repeated lines are shipped or reported", () => {
  knownFault(
    "after a copytruncate",
    "It takes the file for unchanged, although its mtime has advanced at the same size and a copy has appeared.",
    {
      ops: [...shipped, repeat],
    },
  );
  knownFault(
    "after a copytruncate, if more lines follow before the next poll",
    "It takes the copy for a backup and stays silent, although the copy has a rotated name and it could ship that or report it.",
    {
      ops: [...shipped, repeat, append],
    },
  );
  knownFault(
    "in a new file, without creation times",
    "It takes the new file for the old one after a remount, although its mtime has changed at the same size.",
    {
      hasBirthTimes: false,
      ops: [...shipped, stop, { op: "rotate", repeat: true }, { op: "delete rotated" }],
    },
  );
});

suite("bytes that were seen and are lost get a loss record with their range", () => {
  knownFault(
    "if they were seen while reads failed",
    "It reports only a possible loss, although fstat has shown it the size.",
    {
      ops: [...shipped, failReads, append, poll, truncate],
    },
  );
  knownFault(
    "if an unreadable file is rewritten, rotated and compressed while the entry is removed",
    "It forgets the size of a file that it has never read, and reports nothing.",
    {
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
    },
  );
  knownFault(
    "if an unreadable file grows after a copytruncate and is then shortened",
    "It resumes in the copy and reports nothing, although it has seen the file larger than it is now.",
    {
      hasBirthTimes: false,
      ops: [append, poll, copytruncate, failReads, longLine, poll, { op: "truncate", keep: 0.45 }],
    },
  );
  knownFault(
    "if an unread file is shortened and grows again",
    "It starts the range at the new size, although no hash confirms the unread bytes below that.",
    {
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
    },
  );
});

suite("there is no false alarm", () => {
  knownFault(
    "if an unreadable file is reopened, without creation times",
    "It reports the file as replaced, although inode, size and mtime are unchanged.",
    {
      hasBirthTimes: false,
      ops: [append, failReads, poll, { op: "change topic" }],
    },
  );
  knownFault(
    "if a file is copied after the clock was set back",
    "It reports the bytes as lost and then ships them from the copy, although the copy has the checkpoint's hashes.",
    {
      glob: "*.log*",
      ops: [append, poll, stop, clockBack, copytruncate],
    },
  );
  test("if a rotated file is renamed during the search for it", {
    todo: "It reports the file as gone, although a folder's mtime changed during the search.",
  }, async () => {
    for (let afterCalls = 0; afterCalls < 60; afterCalls += 1) {
      const moveBack: Operation = { op: "poll", afterCalls, during: [{ op: "move back", log: "b.log" }] };
      await assertHolds({
        naming: "subfolder",
        delivery: "at-least-once",
        ops: [append, poll, rotate, stop, start, moveBack],
      });
    }
  });
});

suite("known files keep their order", () => {
  knownFault(
    "across a crash, if one is a copy of the other's file",
    "It sorts by btime, although the copy holds older lines than the file that it was made from.",
    {
      ops: [poll, append, copytruncate, poll, append, poll, rotate, poll, { op: "crash" }],
    },
  );
  knownFault(
    "after the clock was set back",
    "It sorts by btime, although it has seen the older file at the path before the newer one existed.",
    {
      ops: [append, poll, clockBack, rotate, append, poll, stop, rotate],
    },
  );
  knownFault(
    "across a restart, if they were created in one kernel tick",
    "It sorts by times and names, although it knew their order before the restart.",
    {
      pauseMs: 0,
      delivery: "at-least-once",
      ops: [poll, append, rotate, append, poll, rotate, stop],
    },
  );
});

suite("a file keeps its id", () => {
  knownFault(
    "if a copy overwrites a former file of the image",
    "It takes the copy for a copy-up of the image's empty file, although it has another checkpoint's hashes.",
    {
      naming: "cyclic",
      hasImage: true,
      ops: [copytruncate, poll, poll, rotate, rotate, rotate, longLine, poll, { op: "crash" }, copytruncate],
    },
  );
  knownFault(
    "if it is copied up and then renamed",
    "It does not recognize the file, although it has the checkpoint's hashes.",
    {
      hasImage: true,
      ops: [poll, ackAll, poll, stop, { op: "copy up" }, { op: "rename", to: "b.log" }],
    },
  );
});
