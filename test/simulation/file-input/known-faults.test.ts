// Open bugs: scenarios in which the agent still breaks an invariant. Each test is an expected failure. It fails when the bug is
// fixed, and the scenario then moves to regressions.test.ts.
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { Operation, Scenario } from "./scenario.ts";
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

const ack = { op: "ack" } as const;

/** `fault` says what the agent does wrong, and which evidence it could use. */
function knownFault(name: string, fault: string, ...scenarios: readonly Scenario[]): void {
  test(name, async () => {
    const runAll = async () => {
      for (const scenario of scenarios) await assertHolds(scenario);
    };
    await assert.rejects(runAll, assert.AssertionError, `This bug seems to be fixed: ${fault}`);
  });
}

suite("not yet true: a file that was rotated unseen is shipped or reported", () => {
  knownFault(
    "if it reuses a known inode number, without creation times",
    "It ignores a.log.1, although it lies between the known a.log.2 and the live file and matches no checkpoint's hashes.",
    {
      hasBirthTimes: false,
      ops: [append, poll, rotate, { op: "crash" }, { op: "compress" }, start, poll, rotate, append, rotate],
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

suite("not yet true: a copytruncate copy continues its file", () => {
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
    "if the file was renamed to another log before",
    "It searches only for copies of the first name, although it has seen the file at the second.",
    {
      ops: [...shipped, { op: "rename", to: "b.log" }, poll, { op: "copytruncate", log: "b.log" }],
    },
  );
  knownFault(
    "if the truncated file is rotated and compressed before the next poll",
    "It reports the bytes as lost and ships the copy under a new id, although the copy has the checkpoint's hashes.",
    { ops: [append, poll, { op: "change topic" }, copytruncate, rotate, { op: "compress", file: 1 }] },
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

suite("not yet true: repeated lines are shipped or reported", () => {
  knownFault(
    "after a copytruncate, if more lines follow before the next poll",
    "It only reports a possible loss, although the copy has a rotated name and it could ship that.",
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

suite("not yet true: bytes that were seen and are lost get a loss record with their range", () => {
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
});

suite("not yet true: there is no false alarm", () => {
  knownFault(
    "if a rotated file is renamed during the search for it",
    "It reports the file as gone, although a folder's mtime changed during the search.",
    ...Array.from({ length: 60 }, (_, afterCalls): Scenario => {
      const moveBack: Operation = { op: "poll", afterCalls, during: [{ op: "move back", log: "b.log" }] };
      return {
        naming: "subfolder",
        delivery: "at-least-once",
        ops: [append, poll, rotate, stop, start, moveBack],
      };
    }),
  );
});

suite("not yet true: known files keep their order", () => {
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

suite("not yet true: a file keeps its id", () => {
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
