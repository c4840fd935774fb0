// Open bugs of exactly-once delivery. Each needs at least three rare events at once. Each test is an expected failure. It fails when
// the bug is fixed, and the scenario then moves to regressions.test.ts.
import { suite } from "node:test";
import type { Operation, Scenario } from "../scenario.ts";
import {
  ackAll,
  append,
  copytruncate,
  knownFault,
  longLine,
  poll,
  rotate,
  shipped,
  truncate,
} from "../scenario-test.ts";

const delivery = "exactly-once";
const blind: Operation[] = [{ op: "brokers down" }, { op: "lose data" }];

suite("not yet true after the data directory is lost during an outage", () => {
  knownFault(
    "the lost range is right if the file was truncated before the start, outgrew its position, and is truncated again",
    "seen bytes are shipped or in a loss record",
    "Hashes of different lengths can't be compared, so the loss is reported from the position's offset, and not from 0.",
    { delivery, ops: [...shipped, copytruncate, ...blind, { ...append, lines: 3 }, poll, truncate] },
  );

  knownFault(
    "a loss is reported for the right file if it has reused a position's inode number, without creation times",
    "a range is reported only if it was lost",
    "Hashes of different lengths can't be compared, so the truncated file's size is reported as a loss of the position's file.",
    {
      delivery,
      hasBirthTimes: false,
      ops: [append, poll, ackAll, ...blind, rotate, rotate, rotate, rotate, rotate, longLine, poll, truncate],
    },
  );

  knownFault(
    "a shredded `copytruncate` copy is reported with its range, at the limit of open files",
    "seen bytes are shipped or in a loss record",
    "The offline checkpoint has the copy's inode, so the position doesn't get its size, and the loss is reported without a range.",
    {
      delivery,
      openFilesMax: 1,
      pollsDuringScan: 3,
      ops: [append, poll, append, ackAll, ...blind, poll, copytruncate, poll, { op: "shred" }],
    },
  );

  knownFault(
    "if a new file is truncated between the merge and the next scan",
    "seen bytes are shipped or in a loss record",
    "The merge forgets the provisional checkpoint, which alone knows the file's size.",
    {
      delivery: "exactly-once",
      glob: "**/*.log",
      ops: [
        { op: "append", log: "sub/c.log" },
        poll,
        ackAll,
        { op: "brokers down" },
        { op: "lose data" },
        append,
        poll,
        { op: "brokers up" },
        { op: "truncate" },
      ],
    },
  );
  knownFault(
    "the lost range is right if a backup from before a truncation is restored, and the clock was set back",
    "a range is reported only if it was lost",
    "It reports a size of the old content as a loss of the new content.",
    {
      delivery,
      glob: "current",
      ops: [
        { op: "brokers down" },
        { op: "restore data" },
        { op: "append", log: "current", width: 0.86 },
        poll,
        { op: "jump clock", ms: -5017631 },
        { op: "back up data" },
        { op: "brokers up" },
        { op: "truncate", log: "current" },
        { op: "append", log: "current" },
        poll,
        ackAll,
        { op: "restore data" },
      ],
    },
  );

  const fault =
    "It does not continue the position in the held copy, because the few bytes that they share may be a header.";
  const withRestoredBackup = (beforeOutage: readonly Operation[]): Scenario => ({
    delivery,
    ops: [
      ...[...shipped, { op: "back up data" } as const, copytruncate, append, poll, ackAll, ...beforeOutage],
      ...[{ op: "brokers down" } as const, append, copytruncate, { ...append, lines: 20 }],
      ...[{ op: "restore data" } as const, poll, poll, { op: "compress" } as const, poll],
      ...[{ op: "brokers up" } as const, poll],
    ],
  });
  knownFault(
    "no range is lost if a backup is restored, and the copy of a short stream that it doesn't know is compressed",
    "a range is reported only if it was lost",
    fault,
    withRestoredBackup([]),
  );
  knownFault(
    "the committed first line of that stream is not repeated",
    "a line has one file id",
    fault,
    withRestoredBackup([poll, ackAll]),
  );
  knownFault(
    "a short stream is not repeated if the glob matches its copy, and that is compressed",
    "a line has one file id",
    fault,
    {
      delivery,
      glob: "*.log*",
      ops: [...shipped, ...blind, append, copytruncate, poll, { op: "compress" }, { op: "brokers up" }],
    },
  );
  knownFault(
    "there is no false alarm if the glob matches a copy, and the log is copied again",
    "a possible loss is reported only if one was possible",
    "It reports the copy's provisional checkpoint, although the position finds that copy again.",
    {
      delivery,
      glob: "*.log*",
      ops: [...shipped, ...blind, append, copytruncate, poll, append, copytruncate, { op: "brokers up" }],
    },
  );
});

suite("not yet true: a rejected line has a gap", () => {
  knownFault(
    "if the data disk has room for its dead letter but not for the watermarks, and the agent crashes between the commit and the write of its watermark key",
    "the lines of a complete time have arrived",
    "The position passes the line. The commit could wait until the gap is saved, as a checkpoint does.",
    {
      delivery,
      barriers: "urgent",
      ops: [append, { op: "fill data disk" }, poll, { op: "reject" }, ackAll, { op: "crash" }],
    },
  );
});

suite("not yet true: shredded bytes are not shipped", () => {
  knownFault(
    "if the file is rotated and shredded before the agent has reached Kafka after its start",
    "only the entry's lines are shipped",
    "The merge takes the skipped bytes for those that `from: end` has skipped, and ships them.",
    {
      delivery,
      ops: [
        ...[
          poll,
          ackAll,
          { op: "brokers down" } as const,
          { op: "crash" } as const,
          { op: "start" } as const,
        ],
        ...[poll, append, rotate, poll, { op: "shred" } as const],
      ],
    },
  );
});
