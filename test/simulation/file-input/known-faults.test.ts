// Open bugs: scenarios in which the agent still breaks an invariant. Each test is an expected failure. It fails when the bug is
// fixed, and the scenario then moves to regressions.test.ts.
import { suite } from "node:test";
import type { Operation, Scenario } from "./scenario.ts";
import {
  ackAll,
  append,
  copytruncate,
  knownFault,
  longLine,
  poll,
  rotate,
  shipped,
  start,
  stop,
} from "./scenario-test.ts";

suite("not yet true: a file that was rotated unseen is shipped or reported", () => {
  knownFault(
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
});

suite("not yet true: there is no false alarm", () => {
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
});

suite("not yet true: a file keeps its id", () => {
  knownFault(
    "if a copy overwrites a former file of the image",
    "a range is reported only if it was lost",
    "It takes the copy for a copy-up of the image's empty file, although it has another checkpoint's hashes.",
    {
      naming: "cyclic",
      hasImage: true,
      ops: [copytruncate, poll, poll, rotate, rotate, rotate, longLine, poll, { op: "crash" }, copytruncate],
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
});

suite("not yet true: the files of a log keep their order", () => {
  knownFault(
    "if a deleted file holds the last descriptor",
    "the files of a log arrive in order",
    "It reads the newer file first, because closing it would lose lines.",
    { openFilesMax: 1, ops: [append, poll, append, copytruncate, append, { op: "delete" }] },
  );
});

suite("not yet true: seen bytes are shipped or in a loss record", () => {
  knownFault(
    "if a file is rewritten while its first page is unreadable",
    "seen bytes are shipped or in a loss record",
    "It takes the rewrite for growth, although it could have hashed the readable end.",
    { ops: [longLine, { op: "fail reads", isLocal: true }, poll, { op: "truncate", refill: 1.5 }] },
  );
});
