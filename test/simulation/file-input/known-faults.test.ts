// Open bugs: scenarios in which the agent still breaks an invariant. Each test is an expected failure. It fails when the bug is
// fixed, and the scenario then moves to regressions.test.ts. A `faultOfPolling` must pass if the agent has inotify.
import { suite } from "node:test";
import type { Operation, Scenario } from "./scenario.ts";
import {
  ackAll,
  append,
  copytruncate,
  faultOfPolling,
  knownFault,
  longLine,
  poll,
  rotate,
  shipped,
  start,
  stop,
} from "./scenario-test.ts";

const second = { op: "wait", ms: 1_000 } as const;

suite("not yet true: a file that was rotated unseen is shipped or reported", () => {
  knownFault(
    "if it was empty at a stop and is deleted, and the next file's copy is compressed",
    "unseen bytes are shipped or reported as a possible loss",
    "It takes the archive for the deleted file's. A late write to a renamed file gives an archive the same times.",
    {
      ops: [{ op: "create" }, poll, stop, append, { op: "delete" }, append, copytruncate, { op: "compress" }],
    },
  );

  faultOfPolling(
    "if it is renamed to an unusual name, gets a late write, and is compressed",
    "unseen bytes are shipped or reported as a possible loss",
    "The archive's mtime is from after the rename, so the file seems never to have been at the path.",
    {
      ops: [
        ...[...shipped, append, second, { op: "rename", to: "saved-1" } as const, second],
        ...[append, second, { op: "rename", to: "saved-2" } as const],
        ...[{ op: "append to rotated" } as const, second, { op: "compress" } as const],
        ...[{ op: "create" } as const, poll],
      ],
    },
  );

  faultOfPolling(
    "if the log before it was a hard link of another log",
    "unseen bytes are shipped or reported as a possible loss",
    "The checkpoint has only the other log's path, so this path seems to have had no file.",
    {
      naming: "random",
      ops: [
        ...[
          { op: "create", log: "b.log" } as const,
          { op: "link", log: "b.log", to: "a.log" } as const,
          poll,
          rotate,
        ],
        ...[rotate, append, rotate, append].map((op) => ({ ...op, log: "b.log" })),
      ],
    },
  );
  knownFault(
    "if its lines were written just before it was shredded",
    "unseen bytes are shipped or reported as a possible loss",
    "It assumes that an idle rotated file has not grown. A possible loss would be a false alarm for each file that logrotate shreds.",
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
  knownFault(
    "if it is moved away after a crash, and the clock has gone back",
    "unseen bytes are shipped or reported as a possible loss",
    "The file has no checkpoint yet, and the times that would show it are wrong.",
    {
      pauseMs: 0,
      ops: [
        append,
        start,
        poll,
        append,
        { op: "jump clock", ms: -1076083 },
        {
          op: "poll",
          ms: 2500,
          afterCalls: 7,
          during: [
            { op: "rotate", log: "a.log" },
            { op: "append", log: "a.log", lines: 3, width: 0.62 },
          ],
        },
        { op: "crash", afterDiskCalls: 7 },
        append,
        { op: "rename", to: "old/moved-94x" },
      ],
    },
  );
  faultOfPolling(
    "if the clock goes back before three rotations, and forward right after them",
    "unseen bytes are shipped or reported as a possible loss",
    "It reports no possible loss, although the folder has files with the log's rotated names.",
    {
      ops: [
        { op: "append", log: "b.log" },
        poll,
        { op: "jump clock", ms: -2891734 },
        {
          op: "poll",
          afterCalls: 4,
          during: [
            { op: "rotate", log: "b.log" },
            { op: "append", log: "b.log", lines: 3, width: 0.6 },
            { op: "rotate", log: "b.log" },
            { op: "append", log: "b.log", lines: 1, width: 0.54 },
            { op: "rotate", log: "b.log" },
            { op: "append", log: "b.log", lines: 2, width: 0.25 },
          ],
        },
        { op: "jump clock", ms: 3765005 },
      ],
    },
  );
  knownFault(
    "if it was empty when it gave up its descriptor, and gets a late write, without creation times",
    "unseen bytes are shipped or reported as a possible loss",
    "It reports no possible loss, although the file has the log's rotated name.",
    {
      format: "multiline",
      hasBirthTimes: false,
      openFilesMax: 3,
      ops: [
        { op: "append", log: "app-2027-01-01.log" },
        poll,
        { op: "copytruncate", log: "app-2027-01-01.log" },
        poll,
        { op: "rotate", log: "app-2027-01-01.log" },
        { op: "append", log: "app-2027-01-01.log" },
        { op: "append", log: "app-2027-01-04.log" },
        { op: "copytruncate", log: "app-2027-01-04.log" },
        poll,
        poll,
        poll,
        poll,
        poll,
        { op: "append to rotated", file: 2 },
      ],
    },
  );
  faultOfPolling(
    "if it is moved away in the kernel tick of its creation, and gets its first line later",
    "unseen bytes are shipped or reported as a possible loss",
    "It looks like another program's new file. Only inotify's rename events show that it was at the path.",
    {
      pauseMs: 0,
      ops: [
        { op: "append", log: "app-1.log" },
        { op: "start" },
        poll,
        { op: "rotate", log: "app-1.log" },
        { op: "rename", log: "app-1.log" },
        poll,
        { op: "append to rotated" },
      ],
    },
  );
  faultOfPolling(
    "if it is created, moved away and written to between two polls, and its path stays empty",
    "unseen bytes are shipped or reported as a possible loss",
    "The write hides the rename, so it looks like another program's new file. Only inotify's rename events show that it was at the path.",
    {
      ops: [
        { op: "append", log: "app-2027-01-02.log" },
        poll,
        { op: "delete", log: "app-2027-01-02.log" },
        { op: "create", log: "app-2027-01-02.log" },
        { op: "rename", log: "app-2027-01-02.log" },
        { op: "append to rotated" },
      ],
    },
  );
});

suite("not yet true: there is no false alarm", () => {
  knownFault(
    "if a log is rotated twice by hard link before the agent has opened the second file",
    "a possible loss is reported only if one was possible",
    "A copy, a write and a deletion raise the same events, and the times of the two files don't tell them apart.",
    {
      ops: [...shipped, append, { ...rotate, by: "link" }, append, { ...rotate, by: "link" }, append],
      inotify: {},
    },
  );
  knownFault(
    "if a log is rotated by `cp` and `rm`, and the copy is renamed before the next poll",
    "a possible loss is reported only if one was possible",
    "The rename hides that the copy had its name before the log was deleted, so it is shipped as an unseen file.",
    { ops: [...shipped, { ...rotate, by: "copy" }, { op: "wait", ms: 25 }, rotate] },
  );
  knownFault(
    "if a log is rotated by `cp` and `rm`, and the copy is compressed at once",
    "a possible loss is reported only if one was possible",
    "The archive has the mtime of the copy, so it looks like a later file with the same lines.",
    {
      ops: [
        ...[...shipped, { op: "poll", ms: 5_000 } as const],
        ...[
          { ...rotate, by: "copy", noCreate: true } as const,
          { op: "wait", ms: 25 } as const,
          { op: "compress" } as const,
        ],
      ],
    },
  );
  knownFault(
    "if another log is created and moved away just before a rotation and a late write, while no agent runs",
    "a possible loss is reported only if one was possible",
    "The write hides when the log left its path, so the moved file may have been there.",
    {
      hasImage: true,
      barriers: "urgent",
      ops: [
        poll,
        poll,
        { op: "crash", afterDiskCalls: 21 },
        { op: "append", log: "app-job35x.log" },
        { op: "poll", during: [{ op: "rename", log: "app-job35x.log", to: "done-35x" }] },
        rotate,
        { op: "append to rotated", file: 1 },
      ],
    },
  );
  knownFault(
    "if a job's log is created and renamed just before two rotations of another log, while no task has the events",
    "a possible loss is reported only if one was possible",
    "The job's lines are missing, but the loss record names the other log. exceptions.test.ts has the same disk with a real loss of that log.",
    {
      ops: [
        ...shipped,
        stop,
        { op: "append", log: "app-job1x.log" },
        { op: "rename", log: "app-job1x.log" },
        rotate,
        rotate,
      ],
      inotify: {},
    },
  );
  knownFault(
    "if a log is created in the kernel tick of its task's start, and is compressed while events are lost",
    "a possible loss is reported only if one was possible",
    "The archive seems older than the events. With a margin, a file from just before the start would hide the loss of a later one.",
    {
      pauseMs: 0,
      inotify: { queueMax: 3 },
      ops: [{ ...poll, ms: 1 }, { op: "change rules" }, append, rotate, { op: "compress" }],
    },
  );
  knownFault(
    "if a file that was never readable is reopened and renamed, without creation times",
    "a range is reported only if it was lost",
    "Nothing identifies the file, so it should report only a possible loss.",
    {
      hasBirthTimes: false,
      ops: [
        append,
        { op: "fail reads", isLocal: true },
        longLine,
        poll,
        { op: "change topic" },
        { op: "rename" },
      ],
    },
  );
  knownFault(
    "if a rotated file is renamed during the search for it",
    "a range is reported only if it was lost",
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
  knownFault(
    "if the clock goes back before a rotation in a large folder",
    "a possible loss is reported only if one was possible",
    "The times can't rule out a file in between.",
    { otherFiles: 450, tickMs: 0, ops: [append, poll, { op: "jump clock", ms: -2149372 }, rotate] },
  );
  knownFault(
    "if a preallocated file that waits for a descriptor is truncated",
    "a range is reported only if it was lost",
    "It reports the preallocated zeros as lost.",
    {
      openFilesMax: 1,
      ops: [
        append,
        poll,
        rotate,
        append,
        poll,
        ackAll,
        poll,
        poll,
        poll,
        { op: "preallocate" },
        { op: "poll", afterCalls: 20, during: [{ op: "copytruncate", gap: false }] },
      ],
    },
  );
  knownFault(
    "if a file with two names loses one, and the data directory is lost, without creation times",
    "a range is reported only if it was lost",
    "It reports the position's bytes as lost, although the other name has them.",
    {
      delivery: "exactly-once",
      glob: "**/*.log",
      format: "multiline",
      hasBirthTimes: false,
      ops: [
        { op: "append", log: "sub/c.log" },
        poll,
        { op: "replay withheld", during: [{ op: "link", log: "sub/c.log", to: "a.log" }] },
        ackAll,
        { op: "rename", log: "sub/c.log" },
        { op: "lose data" },
      ],
    },
  );
  knownFault(
    "if another program creates a file in the kernel tick of a rotation",
    "a possible loss is reported only if one was possible",
    "The times can't rule out that this file was at the path.",
    {
      pauseMs: 0,
      ops: [
        append,
        poll,
        { op: "append to foreign" },
        { op: "poll", ms: 1, during: [{ op: "rotate", log: "a.log" }] },
      ],
    },
  );
  knownFault(
    "if a log becomes unreadable right after a copytruncate, and is written again",
    "a range is reported only if it was lost",
    "It reports the old bytes as lost, although the copy has them.",
    {
      ops: [
        poll,
        { op: "create" },
        rotate,
        { op: "append", lines: 4, width: 0.82 },
        poll,
        copytruncate,
        { op: "fail reads" },
        { op: "append", width: 0.96 },
      ],
    },
  );
  knownFault(
    "if a fenced agent resumes after a rotation that the glob matches, without creation times",
    "a range is reported only if it was lost",
    "It reports bytes as lost that its replacement has shipped under the rotated name.",
    {
      delivery: "exactly-once",
      glob: "*.log*",
      hasBirthTimes: false,
      ops: [
        { op: "append", log: "b.log" },
        poll,
        { op: "freeze" },
        { op: "rotate", log: "b.log" },
        poll,
        ackAll,
        { op: "thaw" },
      ],
    },
  );
  faultOfPolling(
    "if another log is created and moved away in the kernel tick of a log's deletion",
    "a possible loss is reported only if one was possible",
    "The moved file's times fit the deleted log's path. Only inotify's rename events show where it was.",
    {
      pauseMs: 0,
      barriers: "periodic",
      ops: [append, poll, { op: "append", log: "b.log" }, { op: "rename", log: "b.log" }, { op: "delete" }],
    },
  );
});

suite("not yet true: a file keeps its id", () => {
  knownFault(
    "if it is copied over a file that the glob has matched as a log, and compressed at once",
    "a line has one file id",
    "It ships the deleted copy as that log's next stream, although it has the checkpoint's hashes.",
    {
      glob: "*.log*",
      naming: "reused",
      ops: [append, copytruncate, append, poll, copytruncate, { op: "compress" }],
    },
  );
  knownFault(
    "if it is copied up and then renamed",
    "a line has one file id",
    "It does not recognize the file, although it has the checkpoint's hashes.",
    {
      hasImage: true,
      ops: [poll, ackAll, poll, stop, { op: "copy up" }, { op: "rename", to: "b.log" }],
    },
  );
  knownFault(
    "if it has the names of two logs, and goes through copytruncate under the second",
    "a line has one file id",
    "It ships the copy as a new file, although it has the checkpoint's hashes.",
    {
      delivery: "exactly-once",
      hasImage: true,
      ops: [poll, { op: "link", to: "b.log" }, { op: "copytruncate", log: "b.log" }, { op: "delete" }],
    },
  );
  knownFault(
    "if the agent's ID changes twice while the data disk is full",
    "a line has one file id",
    "Only the positions of the ID in between know of the commit.",
    {
      delivery: "exactly-once",
      glob: "**/*.log",
      ops: [
        append,
        { op: "fill data disk" },
        { op: "new agent id" },
        poll,
        ackAll,
        { op: "new agent id" },
        { op: "brokers down" },
        { op: "stop" },
      ],
    },
  );
});

suite("not yet true: the files of a log keep their order", () => {
  knownFault(
    "if a deleted file holds the last descriptor",
    "the files of a log arrive in order",
    "It reads the newer file first, because closing it would lose lines.",
    { openFilesMax: 1, ops: [append, poll, append, copytruncate, append, { op: "delete" }] },
  );
  knownFault(
    "if a copy has an unfinished last line, and files take turns to be open",
    "the files of a log arrive in order",
    "The newer file gets the only descriptor while that line waits for its timeout.",
    {
      glob: "current",
      openFilesMax: 1,
      ops: [
        { op: "append", log: "current", part: 0.64 },
        { op: "poll", afterCalls: 30, during: [{ op: "copytruncate", log: "current", gap: false }] },
        { op: "append", log: "current" },
        { op: "rotate", log: "current" },
      ],
    },
  );
  knownFault(
    "if the clock goes back before two rotations that the glob matches, after a crash",
    "the files of a log arrive in order",
    "It ships the newer file first, although the names show the order.",
    {
      glob: "*.log*",
      ops: [
        { op: "append", log: "b.log" },
        poll,
        poll,
        { op: "crash", afterDiskCalls: 16 },
        { op: "jump clock", ms: -3401088 },
        { op: "rotate", log: "b.log" },
        { op: "append", log: "b.log" },
        { op: "rotate", log: "b.log" },
      ],
    },
  );
  knownFault(
    "if a copytruncate and a deletion fall into the kernel tick of the log's creation",
    "the files of a log arrive in order",
    "Neither the times nor the names order the copy and the deleted file.",
    {
      pauseMs: 0,
      ops: [
        append,
        { op: "poll", during: [{ op: "truncate", log: "a.log" }] },
        append,
        { op: "copytruncate" },
        append,
        { op: "delete" },
      ],
    },
  );
  knownFault(
    "if a copytruncate, two rotations and a compression fall into one kernel tick",
    "the files of a log arrive in order",
    "It orders the copy and the archive by their equal times, although their names show the order.",
    {
      pauseMs: 0,
      ops: [
        poll,
        append,
        { op: "poll", ms: 50 },
        { op: "copytruncate" },
        append,
        { op: "rotate" },
        { op: "rotate" },
        { op: "compress", file: 2 },
      ],
    },
  );
});

suite("not yet true: seen bytes are shipped or in a loss record", () => {
  knownFault(
    "if a copy that was written over an open one is overwritten again before the next search",
    "seen bytes are shipped or in a loss record",
    "It closes the copy for that search, and then reports only a possible loss for the bytes that it has seen there.",
    {
      naming: "reused",
      hasImage: true,
      ops: [poll, copytruncate, append, poll, poll, append, copytruncate, append, poll, copytruncate],
      inotify: {},
    },
  );
  knownFault(
    "if a scan stats a log that was rewritten to its old size, and the log is truncated before its next poll",
    "the watermark passes only lines that are accounted for",
    "The scan does not compare the content, so the new lines get only a possible loss.",
    {
      glob: "**/*.log",
      format: "multiline",
      flushIntervalMs: 1_000,
      barriers: "periodic",
      inotify: {},
      ops: [
        ...[{ ...append, log: "sub/c.log" }, append, { ...rotate, log: "sub/c.log" }],
        ...[{ op: "wait", ms: 25 } as const, poll, append],
        { op: "truncate", refill: 0.3 },
        { op: "wait", ms: 25 },
        { op: "delete", log: "sub/c.log" },
        { op: "wait", ms: 25 },
        { op: "poll", ms: 1 },
        { op: "truncate" },
      ],
    },
  );
  knownFault(
    "if a file is rewritten while its first page is unreadable",
    "seen bytes are shipped or in a loss record",
    "It takes the rewrite for growth, although it could have hashed the readable end.",
    { ops: [longLine, { op: "fail reads", isLocal: true }, poll, { op: "truncate", refill: 1.5 }] },
  );
  knownFault(
    "if an unreadable file is truncated, refilled and truncated again",
    "seen bytes are shipped or in a loss record",
    "The loss record begins at the old content's offset, because the refill looked like growth.",
    {
      ops: [
        append,
        poll,
        { op: "fail reads", isLocal: true },
        copytruncate,
        { op: "append", width: 0.94 },
        poll,
        { op: "truncate" },
      ],
    },
  );
});

suite("not yet true: a copytruncate loses no line", () => {
  knownFault(
    "if a program appends to the copy",
    "a file that can be found is shipped",
    "It takes a copy for complete, because no rotation tool leaves a writer on one.",
    {
      delivery: "exactly-once",
      glob: "**/*.log",
      ops: [
        { op: "append", log: "sub/c.log" },
        poll,
        { op: "copytruncate", log: "sub/c.log", repeat: true },
        poll,
        poll,
        { op: "append to rotated" },
      ],
    },
  );
  knownFault(
    "if the log was rewritten while it was unreadable",
    "a file that can be found is shipped",
    "It does not ship the copy of the rewritten content.",
    {
      pauseMs: 0,
      ops: [
        { op: "create", log: "app-3.log" },
        start,
        { op: "fail reads", log: "app-3.log" },
        { op: "append", log: "app-3.log" },
        { op: "poll", during: [{ op: "truncate", log: "app-3.log", refill: 1 }] },
        { op: "copytruncate", log: "app-3.log" },
        { op: "append", log: "app-3.log" },
        { op: "heal reads" },
      ],
    },
  );
  knownFault(
    "if the log gets the same lines again and is deleted, and the copy is compressed, all between two polls",
    "repeated lines are shipped or reported",
    "It takes the archive for that of the deleted file, although that file was written without growing.",
    {
      ops: [
        { op: "append", log: "app-2.log" },
        poll,
        { op: "copytruncate", log: "app-2.log", repeat: true },
        { op: "delete", log: "app-2.log" },
        { op: "compress" },
      ],
    },
  );
  faultOfPolling(
    "if there was none, but an older file with the same lines is written at a truncation",
    "repeated lines are shipped or reported",
    "It takes the older file for a copy that was written over it, and reports no possible loss.",
    {
      ops: [
        { op: "append", log: "app-1.log" },
        { op: "rotate", log: "app-1.log", repeat: true },
        poll,
        { op: "truncate", log: "app-1.log" },
        { op: "append to rotated" },
      ],
    },
  );
  knownFault(
    "if the log gets the same lines in its kernel tick, and is truncated again while the copy is compressed",
    "unseen bytes are shipped or reported as a possible loss",
    "It takes the earlier copy for that of the second truncation, because it has the log's bytes and mtime.",
    {
      ops: [
        append,
        { op: "copytruncate", repeat: true },
        poll,
        { op: "compress" },
        { op: "append", lines: 4, width: 0.86 },
        { op: "truncate" },
      ],
    },
  );
});

suite("not yet true: every file gets its turn", () => {
  knownFault(
    "if two preallocated files have unfinished events, and only one may be open",
    "a file that can be found is shipped",
    "The second file's event is never flushed.",
    {
      format: "multiline",
      openFilesMax: 1,
      ops: [
        { op: "poll", during: [{ op: "create", log: "app-2027-01-01.log" }] },
        { op: "preallocate", log: "app-2027-01-01.log" },
        { op: "append", log: "app-2027-01-04.log" },
        { op: "preallocate", log: "app-2027-01-04.log" },
      ],
    },
  );
});

suite("not yet true: a file that was seen during an outage is shipped", () => {
  knownFault(
    "if it was copied up, the data directory was lost, and it is deleted between the merge and the next scan",
    "a deleted file stays open until it is shipped",
    "Its position has the earlier inode, and a later file may have the same lines. So it gets a possible loss.",
    {
      hasImage: true,
      delivery: "exactly-once",
      ops: [
        ...[{ ...append, log: "b.log" }, poll, ackAll, poll],
        ...([{ op: "brokers down" }, stop, { op: "copy up" }, append, { op: "lose data" }] as const),
        ...([poll, poll, { op: "brokers up" }, { op: "delete" }] as const),
      ],
    },
  );
});

suite("not yet true: no line arrives behind the watermark", () => {
  knownFault(
    "if its log was rotated in the kernel tick before its entry's first scan",
    "the watermark passes only lines that are accounted for",
    "The first search leaves the file out, because it is older than the entry. The second can't be sure of that, and ships it.",
    {
      barriers: "urgent",
      ops: [append, copytruncate, { op: "poll", ms: 1 }, poll, poll, poll, { op: "crash" }],
    },
  );
  faultOfPolling(
    "if its log is created and gets a dated name in one kernel tick, and the path stays empty for a while",
    "the watermark passes only lines that are accounted for",
    "The file looks as if it was written under its dated name. Only inotify's rename events show that it was at the path.",
    {
      barriers: "periodic",
      format: "multiline",
      naming: "dated",
      pauseMs: 0,
      ops: [
        poll,
        append,
        { op: "change topic" },
        { op: "append", log: "app-2027-01-02.log" },
        { op: "rotate", log: "app-2027-01-02.log", noCreate: true },
        poll,
        { op: "append", log: "app-2027-01-02.log" },
      ],
    },
  );
  faultOfPolling(
    "if its log is rotated between its entry's start and the first scan, and is written again",
    "the lines of a complete time have arrived",
    "The first search takes the file for older than the entry. Only inotify's rename events show that it is not.",
    {
      barriers: "periodic",
      ops: [
        { op: "append", log: "app-2027-01-01.log" },
        { op: "start" },
        { op: "rotate", log: "app-2027-01-01.log", noCreate: true },
        poll,
        { op: "append to rotated" },
        { op: "append", log: "app-2027-01-01.log" },
        poll,
        { op: "poll", ms: 2500 },
        { op: "crash" },
      ],
    },
  );
  faultOfPolling(
    "if an unseen empty log is moved away, and is written under its new name",
    "the watermark passes only lines that are accounted for",
    "The write hides the rename. Only inotify's rename events show that the file was at the path.",
    {
      barriers: "periodic",
      ops: [
        append,
        poll,
        { op: "rotate" },
        { op: "rename" },
        { op: "stop" },
        { op: "poll", during: [{ op: "append", log: "a.log", width: 0.66, part: 0.48 }] },
        { op: "append to rotated" },
      ],
    },
  );
  faultOfPolling(
    "if a deleted log returns unseen, is rotated twice in one kernel tick and deleted again, and a late write hides the rename",
    "the watermark passes only lines that are accounted for",
    "The agent has forgotten the deleted log, so the files look like those of a program that never writes to the bare name.",
    {
      barriers: "periodic",
      ops: [
        { op: "create" },
        poll,
        { op: "delete" },
        poll,
        { op: "poll", ms: 3000 },
        { op: "poll", ms: 30000 },
        { op: "poll", ms: 35000 },
        ...[append, rotate, rotate],
        { op: "append to rotated", file: 1 },
        { op: "delete" },
      ],
    },
  );
  knownFault(
    "if an unseen log is rotated three times in one kernel tick, and is deleted",
    "the watermark passes only lines that are accounted for",
    "The file times show neither the renames nor their order.",
    {
      delivery: "exactly-once",
      pauseMs: 0,
      barriers: "periodic",
      ops: [
        {
          op: "poll",
          afterCalls: 6,
          during: [
            { op: "rotate", log: "b.log" },
            { op: "append", log: "b.log", lines: 4, width: 0.82 },
            { op: "rotate", log: "b.log" },
            { op: "append", log: "b.log", lines: 3, width: 0.63 },
            { op: "rotate", log: "b.log" },
            { op: "append", log: "b.log", lines: 1, width: 0.13 },
          ],
        },
        ackAll,
        { op: "delete", log: "b.log" },
        { op: "crash" },
        { op: "start" },
        append,
        poll,
        { op: "append", log: "b.log" },
      ],
    },
  );
  knownFault(
    "if a copy from before its entry's first scan is compressed during that scan",
    "the watermark passes only lines that are accounted for",
    "The archive has the mtime of a copy that seems older than the entry. The copy never had a matching name, so the agent doesn't follow its events.",
    {
      glob: "current",
      barriers: "periodic",
      ops: [
        { op: "append", log: "current" },
        { op: "copytruncate", log: "current" },
        { op: "poll", afterCalls: 16, during: [{ op: "compress", file: 0, zstd: false }] },
      ],
    },
  );
  knownFault(
    "if an unseen log is created and moved away in one kernel tick, while no agent runs",
    "the watermark passes only lines that are accounted for",
    "The file looks as if it was written under its new name.",
    {
      pauseMs: 0,
      barriers: "periodic",
      ops: [
        { op: "append", log: "b.log" },
        poll,
        { op: "poll", ms: 2500 },
        { op: "crash" },
        { op: "poll", during: [{ op: "rotate", log: "b.log", noCreate: true }] },
        poll,
        { op: "append", log: "b.log" },
        { op: "rename", log: "b.log" },
      ],
    },
  );
  knownFault(
    "if a job's log is renamed while no agent runs, and the next job's rename teaches the agent that name",
    "the watermark passes only lines that are accounted for",
    "The first search can't tell the file from another program's. The second ships it, behind the watermark.",
    {
      pauseMs: 25,
      barriers: "periodic",
      inotify: {},
      ops: [
        ...[poll, poll, append, { op: "crash" } as const],
        { op: "append", log: "app-job30x.log" },
        { op: "rename", log: "app-job30x.log", to: "done-30x" },
        ...[start, poll, ackAll],
        { op: "append", log: "app-job71x.log" },
        { op: "wait" },
        { op: "rename", log: "app-job71x.log", to: "done-71x" },
        ...[poll, stop],
      ],
    },
  );
  faultOfPolling(
    "if a file from before the first scan is written and rotated again, without creation times",
    "the watermark passes only lines that are accounted for",
    "Nothing shows that the file is still in use.",
    {
      hasBirthTimes: false,
      barriers: "periodic",
      ops: [append, { op: "rotate" }, append, poll, { op: "append to rotated" }, { op: "rotate" }],
    },
  );
  knownFault(
    "if a log that was never readable is rewritten after a crash",
    "the watermark passes only lines that are accounted for",
    "No hash tells the two contents apart.",
    {
      barriers: "periodic",
      ops: [
        { op: "append", log: "app-2027-01-01.log", width: 0.8 },
        { op: "fail reads", log: "app-2027-01-01.log" },
        poll,
        poll,
        { op: "crash", afterDiskCalls: 19 },
        { op: "truncate", log: "app-2027-01-01.log", refill: 0.3 },
        { op: "heal reads" },
      ],
    },
  );
  knownFault(
    "if a log is rewritten and moved away unseen, and the data directory is restored",
    "the watermark passes only lines that are accounted for",
    "The position has the file's old content, and the new content has a name that no entry matches.",
    {
      delivery: "exactly-once",
      format: "multiline",
      barriers: "periodic",
      ops: [
        { op: "append", width: 0.98 },
        poll,
        { op: "poll", ms: 35000 },
        ackAll,
        { op: "truncate", refill: 1.5 },
        { op: "remove entry" },
        { op: "rename" },
        ackAll,
        { op: "restore data" },
      ],
    },
  );
  knownFault(
    "if a program appends to the copy of a log that repeats an older log",
    "the watermark passes only lines that are accounted for",
    "The copy passes for that of the older log, whose stream has ended.",
    {
      glob: "**/*.log",
      naming: "cyclic",
      barriers: "periodic",
      ops: [
        { op: "append", log: "sub/c.log" },
        poll,
        append,
        { op: "rotate", log: "sub/c.log", repeat: true },
        { op: "rotate" },
        { op: "rotate" },
        { op: "copytruncate", log: "sub/c.log" },
        poll,
        { op: "append to rotated" },
      ],
    },
  );
});

suite("not yet true: the gap of a removed entry closes when its lines arrive", () => {
  knownFault(
    "if a full data disk and a crash have erased its checkpoint",
    "an alarm has a cause that still holds",
    "Only the store has kept the gap, and no checkpoint links it to the file. It stays until it is acknowledged.",
    {
      format: "json",
      barriers: "periodic",
      ops: [
        { op: "crash" },
        { op: "fill data disk" },
        { op: "append" },
        { op: "start" },
        { op: "poll", ms: 30000 },
        { op: "poll", ms: 35000 },
        { op: "remove entry" },
        { op: "append" },
        // The gap takes up to a minute to reach the store.
        { op: "poll", ms: 35000 },
        { op: "poll", ms: 35000 },
        { op: "crash" },
      ],
    },
  );
});
