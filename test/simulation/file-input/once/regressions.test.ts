// Scenarios in which exactly-once delivery once broke an invariant.
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { Operation, Scenario } from "../scenario.ts";
import {
  ackAll,
  append,
  assertHolds,
  clockBack,
  copytruncate,
  poll,
  rotate,
  shipped,
  start,
  stop,
  truncate,
} from "../scenario-test.ts";
import { simulate } from "../simulation.ts";

const down = { op: "brokers down" } as const;
const up = { op: "brokers up" } as const;
const crash = { op: "crash" } as const;
const loseData = { op: "lose data" } as const;
const restoreData = { op: "restore data" } as const;
const ack = { op: "ack" } as const;

const holds = (scenario: Scenario) => assertHolds({ ...scenario, delivery: "exactly-once" });
const isLossless = (scenario: Scenario) =>
  assertHolds({ ...scenario, delivery: "exactly-once" }, { isLossless: true });

suite("`from: end` skips no line of an entry that only seems new during an outage", () => {
  const soon = { op: "poll", ms: 50 } as const;
  const skipped: Operation[] = [poll, ackAll, append, down, loseData, poll];

  test("after a crash", () =>
    isLossless({ from: "end", ops: [poll, ackAll, append, down, crash, start, poll, up, soon] }));

  test("after the data directory is lost", () => isLossless({ from: "end", ops: [...skipped, up, soon] }));

  /** The oracle lets `from: end` skip lines once the data directory is lost. */
  async function shipsAfterCrash(...beforeMerge: Operation[]): Promise<void> {
    const ops = [...skipped, poll, poll, ...beforeMerge, up, ack, ack, ack, crash];
    const { violation, transcript } = await simulate({ delivery: "exactly-once", from: "end", ops });
    assert.equal(violation, undefined);
    assert.match(transcript.join("\n"), /sent \w+:0-21 /);
  }

  test("if the agent crashes after it has committed a position without lines", () => shipsAfterCrash());

  test("if the data disk is full at that time", () => shipsAfterCrash({ op: "fill data disk" }));
});

suite("a loss record survives a crash right after the commit that passes the loss", () => {
  test("of a file that was truncated while the agent was stopped", async () => {
    for (const polls of [[poll], [poll, poll]])
      await holds({ ops: [...shipped, stop, append, truncate, start, ...polls, ackAll, crash] });
  });

  test("of a file that was deleted while the agent was stopped", () =>
    holds({ ops: [...shipped, stop, append, { op: "delete" }, start, poll, ackAll, crash] }));

  test("of a file that was truncated while it was open", async () => {
    for (const polls of [[poll], [poll, poll]])
      await holds({ ops: [...shipped, append, truncate, ...polls, ackAll, crash] });
  });
});

suite("after a restore of the data directory during an outage, a committed file is not shipped again from its archive", () => {
  const backUp = { op: "back up data" } as const;
  const compress = { op: "compress" } as const;

  test("if its position is deleted by then", () => {
    const idle = [3_000, 30_000, 35_000, 600_000, 3_700_000].flatMap((ms) => [{ ...poll, ms }, ackAll]);
    const days = { ...poll, ms: 2 * 86_400_000 };
    return isLossless({
      ops: [
        ...[...shipped, backUp, rotate, ...shipped, ...idle, rotate, ...shipped, ...idle],
        ...[compress, poll, ...idle, days, ...idle, down, restoreData, poll, poll, { ...poll, ms: 5_000 }],
      ],
    });
  });

  for (const rotation of [rotate, copytruncate]) {
    test(`if the backup knows the file only as empty, with ${rotation.op}`, () =>
      holds({
        ops: [
          { op: "create" },
          poll,
          ackAll,
          poll,
          backUp,
          ...shipped,
          down,
          rotation,
          compress,
          restoreData,
          poll,
        ],
      }));

    test(`if the backup knows only the file before it, with ${rotation.op}`, () =>
      holds({
        ops: [
          ...shipped,
          backUp,
          rotation,
          poll,
          poll,
          ...shipped,
          poll,
          ackAll,
          poll,
          ackAll,
          down,
          rotation,
          compress,
          restoreData,
          poll,
          poll,
        ],
      }));
  }
});

suite("after a start without checkpoints during an outage", () => {
  const blind: Operation[] = [down, loseData, poll];
  const remove = { op: "delete" } as const;

  test("the seen bytes of a partly committed file are reported with their range", async () => {
    const grown = [...shipped, append, ...blind];
    await holds({ ops: [...grown, truncate] });
    await holds({ ops: [...grown, copytruncate, { op: "shred" }] });
    await holds({ ops: [...grown, { op: "rename", to: "far/away/a" }] });
  });

  test("so are those of a file that is deleted between the merge and the next scan", () =>
    holds({ ops: [{ op: "create" }, poll, ackAll, append, ...blind, up, remove] }));

  test("so are those of a shorter stream that has replaced the committed one", () =>
    holds({ ops: [{ ...append, lines: 4 }, poll, ackAll, copytruncate, append, ...blind, truncate] }));

  test("a deleted file is shipped on a file system without creation times", () =>
    holds({ hasBirthTimes: false, ops: [...shipped, append, ...blind, remove, stop] }));

  test("a deleted file is shipped if its position is of the stream before a truncation", () =>
    holds({
      ops: [
        ...shipped,
        ...blind,
        truncate,
        poll,
        append,
        remove,
        poll,
        { op: "poll", ms: 30_000 },
        { op: "poll", ms: 35_000 },
      ],
    }));

  test("a stream that began after an observed truncation is not taken for the committed one", () =>
    isLossless({ ops: [...shipped, ...blind, copytruncate, { ...append, lines: 2 }, poll, copytruncate] }));

  test("the `copytruncate` copy of a small committed file is not shipped again once it is compressed or deleted", async () => {
    for (const op of ["compress", "delete rotated"] as const)
      for (const more of [[], [append, poll]])
        await holds({ ops: [...shipped, ...blind, ...more, copytruncate, poll, poll, { op }, poll] });
  });

  test("a committed file is shipped once if `copytruncate` runs during the first scan, and the copy is compressed at once", () =>
    holds({
      hasImage: true,
      ops: [
        ...[{ ...append, log: "b.log" }, poll, ackAll, down, loseData],
        { op: "poll", afterCalls: 11, during: [{ op: "copytruncate", log: "b.log", gap: false }] },
        { op: "poll", during: [{ op: "compress", file: 0, zstd: true }] },
      ],
    }));

  test("a committed file is shipped once if it is moved to another log's path, and rotated there", () =>
    holds({
      glob: "**/*.log",
      ops: [
        ...[append, poll, ackAll, down, rotate, restoreData],
        { op: "move back", log: "sub/c.log" },
        poll,
        { op: "rotate", log: "sub/c.log" },
      ],
    }));

  test("a committed file is shipped once if the glob finds it under its rotated name, and it is renamed again", () =>
    holds({
      glob: "*.log*",
      ops: [...shipped, rotate, poll, ...blind, { op: "rename", log: "a.log.1", to: "a.log.2" }, poll],
    }));

  test("a decompressed archive is shipped if it is deleted between the merge and the next search", async () => {
    const found: Operation[] = [
      rotate,
      append,
      rotate,
      { op: "compress" },
      poll,
      poll,
      { op: "poll", ms: 5_000 },
    ];
    const ops: Operation[] = [...shipped, ...blind, ...found, up, { op: "delete archives" }, poll];
    const { violation, transcript } = await simulate({ delivery: "exactly-once", ops });
    assert.equal(violation, undefined);
    assert.match(transcript.join("\n"), /sent .*line 2 /);
  });

  test("the rotated file of a new log is shipped if the outage lasts more than a day", async () => {
    const rotated = [append, rotate].map((op) => ({ ...op, log: "b.log" }));
    const nextDay = { op: "poll", ms: 25 * 3_600_000 } as const;
    for (const more of [[], [{ op: "compress" } as const]])
      await isLossless({ ops: [...shipped, ...blind, ...rotated, ...more, poll, poll, nextDay, poll] });
  });

  test("an empty file that has got its first line raises no alarm, without creation times", () =>
    holds({
      hasBirthTimes: false,
      pollsDuringScan: 2,
      ops: [
        {
          op: "poll",
          during: [
            { ...remove, log: "b.log" },
            { op: "create", log: "b.log" },
          ],
        },
        ...[ackAll, down, { ...append, log: "b.log" }, loseData, poll],
      ],
    }));

  test("the size of a later stream is no loss of the committed one, whose copy is found", async () => {
    const later = [...shipped, down, copytruncate, { ...append, lines: 3 }, loseData, poll];
    for (const rest of [
      [up, copytruncate],
      [copytruncate, poll],
    ]) {
      const { violation, transcript } = await simulate({
        delivery: "exactly-once",
        ops: [...later, ...rest],
      });
      assert.equal(violation, undefined);
      assert.doesNotMatch(transcript.join("\n"), /"loss":\{[^}]*"to":\d/);
    }
  });

  test("the size of a copied stream is no loss of a position that has no bytes", () =>
    holds({
      ops: [{ op: "create" }, poll, ackAll, { ...append, lines: 3 }, ...blind, copytruncate, append, poll],
    }));

  test("a large `copytruncate` copy that is deleted just before the brokers return is shipped", () =>
    holds({
      ops: [
        { ...append, lines: 300 },
        poll,
        ackAll,
        ...blind,
        append,
        poll,
        copytruncate,
        poll,
        poll,
        { op: "delete rotated" },
        poll,
      ],
    }));

  test("two rotations between polls raise no alarm", async () => {
    await isLossless({ ops: [...shipped, ...blind, rotate, rotate, poll] });
    await isLossless({ ops: [...shipped, ...blind, rotate, append, rotate, append, rotate, append, poll] });
    await isLossless({ ops: [...shipped, ...blind, poll, poll, crash, rotate, rotate, start, poll] });
  });

  test("a file that is copied up from an image layer and then rotated raises no alarm", () =>
    isLossless({
      glob: "*.log*",
      hasImage: true,
      ops: [poll, ackAll, ...blind, { op: "copy up" }, rotate, poll],
    }));

  test("a file is reported that came and went between two polls, with a random rotated name", () =>
    holds({ naming: "random", ops: [poll, ackAll, down, loseData, append, poll, rotate, append, rotate] }));
});

suite("a fenced agent ships an uncommitted file that its replacement has never found", () => {
  const replaced = (log: string, change: Operation): Operation[] => [
    ...[{ ...append, log }, poll, { op: "freeze" } as const],
    ...[change, poll, ack, ack, { op: "thaw" } as const],
  ];

  test("because it was rotated without a new file", () => {
    const log = "app-2027-01-01.log";
    return isLossless({ ops: replaced(log, { ...rotate, log, noCreate: true }) });
  });

  test("because its symlink got another target", () => {
    const log = "current";
    return isLossless({ glob: log, ops: replaced(log, { ...rotate, log }) });
  });
});

test("a position does not bring back a truncated stream that the agent gave up during an outage", () =>
  assertHolds({
    delivery: "exactly-once",
    ops: [
      append,
      poll,
      { op: "truncate" },
      ackAll,
      { op: "brokers down" },
      { op: "crash" },
      { op: "start" },
      poll,
      poll,
      append,
      { op: "brokers up" },
      { op: "delete" },
    ],
  }));

test("verify knows of a commit in doubt whose lines were sent while the data disk was full", () =>
  assertHolds({
    delivery: "exactly-once",
    glob: "current",
    ops: [
      { op: "fill data disk" },
      { op: "append", log: "current" },
      poll,
      { op: "delete", log: "current" },
      { op: "append", log: "current" },
      { op: "free data disk" },
      poll,
      { op: "ack" },
      { op: "ack" },
      { op: "brokers down" },
      { op: "stop" },
    ],
  }));

test("the archive of an empty file that the glob matched under its rotated name is no possible loss", () =>
  assertHolds({
    delivery: "exactly-once",
    glob: "*.log*",
    hasImage: true,
    barriers: "urgent",
    ops: [{ op: "rotate" }, { op: "rotate" }, poll, { op: "lose session" }, { op: "compress" }],
  }));

test("a rejection keeps its gap if the agent crashes between its commit and the response", () =>
  assertHolds({
    delivery: "exactly-once",
    barriers: "periodic",
    ops: [
      append,
      { op: "lose session" },
      poll,
      append,
      poll,
      { op: "reject", at: 0.98 },
      { op: "ack", at: 0.99 },
      { op: "ack" },
      { op: "crash" },
    ],
  }));

test("the gap of a rejection that was never committed closes when its lines are accepted", () =>
  assertHolds({
    delivery: "exactly-once",
    barriers: "periodic",
    ops: [append, poll, { op: "reject" }, { op: "crash" }],
  }));

test("a symlink's earlier target is shipped if the clock was set back, and the data directory is lost during an outage", () =>
  assertHolds({
    delivery: "exactly-once",
    glob: "current",
    ops: [
      ...[{ ...append, log: "current" }, clockBack, poll, ackAll],
      ...[rotate, append].map((op) => ({ ...op, log: "current" })),
      ...[down, loseData, poll, { ...rotate, log: "current" }],
    ],
  }));

test("the gap of a line that was rejected after the data disk had filled up survives a crash", () =>
  assertHolds({
    delivery: "exactly-once",
    barriers: "urgent",
    ops: [
      ...[poll, { ...poll, ms: 11_000 }, poll, { op: "fill data disk" } as const],
      ...[append, poll, { op: "reject" } as const, ackAll],
      ...[{ ...poll, ms: 1_000 }, poll, { op: "crash" } as const],
    ],
  }));
