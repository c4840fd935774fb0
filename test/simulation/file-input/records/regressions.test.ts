// Scenarios in which the agent once broke an invariant where rules, replays or verify meet a fault.
import { suite, test } from "node:test";
import { ackAll, append, assertHolds, copytruncate, poll, rotate, start, stop } from "../scenario-test.ts";

const crash = { op: "crash" } as const;
const powerFailure = { op: "crash", powerFailure: true } as const;
const checkpointWritten = { op: "poll", ms: 2500 } as const;
const newAgentId = { op: "new agent id" } as const;
const replay = { op: "replay withheld" } as const;
const flood = { op: "append", lines: 110, width: 0.85 } as const;
const lines = { op: "append", lines: 4 } as const;

test("the last event of a file is flushed while files take turns to be open", () =>
  assertHolds({ format: "multiline", openFilesMax: 1, ops: [append, { ...append, log: "b.log" }] }));

suite("lines that read as zeros for a moment arrive", () => {
  const delayed = [
    { op: "append", lines: 40 },
    poll,
    ackAll,
    { op: "append out of order", lines: 9 },
    poll,
  ] as const;
  for (const [name, ops] of Object.entries({
    "at the next poll": [],
    "after a rotation": [rotate, poll],
    "after a crash": [crash],
  }))
    test(name, () =>
      assertHolds(
        { format: "text", ops: [...delayed, ...ops, { op: "write back" }, lines] },
        { isLossless: true },
      ),
    );
});

suite("a new agent ID keeps", () => {
  test("the lines in the disk buffer", () =>
    assertHolds(
      { ops: [{ op: "brokers down" }, lines, poll, { op: "delete" }, poll, poll, stop, newAgentId] },
      { isLossless: true },
    ));

  test("the sampled lines of each former ID", () =>
    assertHolds({
      format: "json",
      rules: { oneIn: 2 },
      ops: [lines, poll, ackAll, newAgentId, lines, poll, ackAll, newAgentId, lines, rotate],
    }));

  test("the skipped lines", () =>
    assertHolds({ format: "text", rules: { limit: true }, ops: [flood, poll, ackAll, poll, newAgentId] }));
});

suite("a return to the first agent ID keeps the deliveries and the withheld lines", () => {
  const shipped = [lines, poll, ackAll, poll] as const;
  const changes = {
    "of an idle file": [],
    "of a file that has grown": shipped,
    "of a file that was compressed": [rotate, poll, { op: "compress" }, poll, ackAll],
  } as const;
  for (const [name, change] of Object.entries(changes))
    test(name, () =>
      assertHolds({
        format: "json",
        rules: { oneIn: 2 },
        ops: [
          ...[...shipped, newAgentId, poll, ackAll, ...change, newAgentId, poll, ackAll],
          ...[{ op: "change rules", rules: { oneIn: 5 } } as const, poll, { op: "verify", lost: 0 } as const],
        ],
      }),
    );
});

suite("a replay sends the withheld lines", () => {
  test("of a file that was first matched under its rotated name, and then compressed", () =>
    assertHolds({
      glob: "*.log*",
      format: "multiline",
      rules: { oneIn: 2 },
      ops: [{ ...append, log: "b.log" }, { ...rotate, log: "b.log" }, append, poll, { op: "compress" }],
    }));

  for (const [name, ops] of Object.entries({
    "that was first matched there, and then compressed": [lines, rotate, poll, { op: "compress" }],
    "that no poll has seen": [lines, poll, ackAll, copytruncate, replay],
  } as const))
    test(`of a file in a matching olddir ${name}`, () =>
      assertHolds({ glob: "**/*.log*", naming: "subfolder", format: "json", rules: { oneIn: 5 }, ops }));

  const rotations = {
    "copied and truncated": [copytruncate],
    "copied, truncated and written again": [copytruncate, lines, lines],
    "renamed and compressed": [rotate, { op: "compress" }],
  } as const;
  for (const [name, rotation] of Object.entries(rotations))
    test(`of a log of a few lines that has grown and was ${name} since the last poll`, () =>
      assertHolds({
        format: "multiline",
        rules: { oneIn: 5 },
        ops: [lines, poll, ackAll, append, ...rotation, replay],
      }));

  test("exactly, if their file is truncated meanwhile", async () => {
    const during = [{ op: "truncate", keep: 0.18, refill: 1.5 }] as const;
    for (let afterCalls = 100; afterCalls < 160; afterCalls += 3)
      await assertHolds({
        delivery: "at-least-once",
        glob: "a.log",
        format: "multiline",
        rules: { oneIn: 5 },
        ops: [lines, poll, ackAll, { ...replay, afterCalls, during }],
      });
  });

  test("that a transaction committed just before a crash, after their rules have changed", () =>
    assertHolds({
      delivery: "exactly-once",
      format: "json",
      rules: { oneIn: 2 },
      ops: [
        ...[{ ...append, lines: 2, width: 0.84 }, poll, ackAll, crash],
        { op: "change rules", rules: { parse: true, filter: "exclude" } },
      ],
    }));

  test("that were committed just before a power failure, after an abort under other rules", async () => {
    const ack = { op: "ack" } as const;
    const changeRules = { op: "change rules", rules: { oneIn: 2 } } as const;
    const ops = [{ ...append, lines: 2000, width: 0.89 }, poll, changeRules, poll, ack, ack, powerFailure];
    for (let randomSeed = 1; randomSeed <= 3; randomSeed += 1)
      await assertHolds({ delivery: "exactly-once", format: "multiline", randomSeed, ops });
  });

  test("that were committed before a crash, and read again under other rules during an outage", () =>
    assertHolds({
      delivery: "exactly-once",
      format: "json",
      rules: { oneIn: 5 },
      ops: [
        ...[lines, poll, { op: "fill data disk" } as const, ackAll, { op: "brokers down" } as const, crash],
        ...[{ op: "free data disk" } as const, { op: "change rules", rules: {} } as const, start, poll, poll],
      ],
    }));
});

test("the delivery log has the records of a deleted file after a power failure", async () => {
  const ops = [append, poll, { op: "delete" } as const, ackAll, poll, checkpointWritten, powerFailure];
  for (let randomSeed = 1; randomSeed <= 8; randomSeed += 1)
    await assertHolds({ delivery: "at-least-once", format: "text", randomSeed, ops });
});

test("a replay fails with the read error of a bad block in the middle of a file", () =>
  assertHolds({
    delivery: "at-least-once",
    format: "text",
    rules: { filter: "exclude", oneIn: 5 },
    ops: [
      ...[poll, { ...append, lines: 2000 }, copytruncate, poll, ackAll],
      ...[{ op: "fail reads", file: 1, at: 0.6, isLocal: true } as const, replay],
    ],
  }));

test("the agent does not take its open transaction for the one that another agent with its ID committed", () =>
  assertHolds({
    delivery: "exactly-once",
    format: "text",
    ops: [
      append,
      poll,
      { op: "freeze", sharesData: true },
      { op: "change rules", rules: { oneIn: 5, limit: true, routes: true } },
      poll,
      { op: "ack" },
      { op: "ack" },
      { op: "thaw" },
    ],
  }));

test("a replay fails for a deleted copy that was made long after its withheld lines were written", () =>
  assertHolds({
    format: "json",
    rules: { oneIn: 5 },
    ops: [
      ...[append, poll, ackAll, poll, stop, copytruncate, lines, lines, lines],
      ...[{ op: "wait", ms: 60_000 } as const, copytruncate, { op: "wait", ms: 1_000 } as const, append],
      ...[start, poll, ackAll, poll, ackAll, poll, ackAll, poll, { op: "delete rotated" } as const],
      { ...replay, range: [0.1, 0.7] },
    ],
  }));

test("a replay sends the withheld lines of a file that had a backlog in an outage, and was compressed in it", async () => {
  const rules = { parse: true, oneIn: 2, limit: true, routes: true, redact: true };
  const ship = [poll, ackAll, poll, ackAll];
  const restart = [crash, start, poll];
  const compression = [rotate, lines, { op: "compress", file: 1 }] as const;
  const outages = [
    [...compression, poll, ...restart],
    [crash, ...compression, start, poll],
    [...restart, poll, ...compression, poll],
  ];
  for (const outage of outages)
    await assertHolds(
      {
        delivery: "exactly-once",
        glob: "a.log",
        format: "json",
        rules,
        ops: [
          ...[flood, ...ship, { op: "change rules", rules: { ...rules, oneIn: 5 } } as const, lines, ...ship],
          ...[...restart, flood, poll, ackAll, flood, rotate, lines, poll],
          ...[{ op: "brokers down" } as const, poll, ...outage, { op: "brokers up" } as const],
          ...[...ship, ...ship, ...restart, ...ship],
        ],
      },
      { isLossless: true },
    );
});

test("verify misses no record if a job repeats its lines while another agent has taken over", () =>
  assertHolds({
    delivery: "exactly-once",
    format: "json",
    ops: [
      { op: "append", lines: 3 },
      poll,
      { op: "change rules", rules: { oneIn: 2, redact: true } },
      ackAll,
      { op: "freeze" },
      { op: "truncate", repeat: true },
      poll,
      ackAll,
      { op: "thaw" },
    ],
  }));

test("a replay fails for a deleted file whose withheld last record had waited for its flush", () =>
  assertHolds({
    format: "multiline",
    rules: { oneIn: 5 },
    pauseMs: 0,
    hasImage: true,
    ops: [
      poll,
      { op: "truncate", refill: 0.9 },
      rotate,
      { op: "append", lines: 110 },
      rotate,
      rotate,
      poll,
      rotate,
      poll,
      poll,
      { op: "poll", ms: 3000 },
      {
        op: "poll",
        during: [
          { op: "rotate", log: "a.log" },
          { op: "append", log: "a.log", lines: 4, width: 0.93 },
        ],
      },
      ackAll,
      { op: "replay withheld", range: [0.53, 0.37] },
    ],
  }));

suite("a repair sends just the rejected records", () => {
  const reject = { op: "reject" } as const;
  const rejected = [lines, poll, ackAll, lines, poll, reject, lines, poll, ackAll] as const;

  test("with routes and redaction, after a restart", () =>
    assertHolds({ format: "json", rules: { routes: true, redact: true }, ops: [...rejected, stop, start] }));
  test("from a rotated container log", () =>
    assertHolds({ format: "multiline", isContainer: true, ops: [...rejected, rotate] }));
  test("of a segment that also has replayed records", () =>
    assertHolds({ format: "json", rules: { oneIn: 2 }, ops: rejected }));
  test("or verify fails, if their file is gone", () =>
    assertHolds({ format: "json", ops: [...rejected, rotate, poll, stop, { op: "delete rotated" }, start] }));
});

test("a replay finds a file that overlayfs has just copied up", () =>
  assertHolds({
    format: "json",
    rules: { oneIn: 5 },
    hasImage: true,
    ops: [poll, ackAll, { op: "copy up" }, { op: "replay withheld" }],
  }));

test("a replay finds a small rotated file that has just got a late line and been compressed", () =>
  assertHolds({
    format: "json",
    rules: { oneIn: 2 },
    ops: [
      ...[lines, poll, rotate, poll, ackAll, poll, poll, poll, poll],
      ...([{ op: "append to rotated" }, { op: "compress" }, replay] as const),
    ],
  }));

test("a replay fails for a deleted file's withheld record that waited for its next line", () =>
  assertHolds({
    format: "multiline",
    rules: { oneIn: 2 },
    randomSeed: 11191,
    ops: [
      { op: "append", lines: 4 },
      { op: "append", log: "app-2027-01-03.log" },
      poll,
      poll,
      { op: "append", log: "app-2027-01-03.log", part: 0.41 },
      { op: "delete", log: "app-2027-01-03.log" },
      poll,
      {
        op: "poll",
        during: [
          { op: "truncate", log: "app-2027-01-04.log" },
          { op: "create", log: "app-2027-01-04.log" },
          { op: "append", log: "app-2027-01-04.log", lines: 3, width: 0.46 },
        ],
      },
      poll,
      ackAll,
      { op: "replay withheld", range: [0.55, 0.37] },
    ],
  }));

test("verify finds the lines that were committed to a new topic while the data disk was full, before a crash", () =>
  assertHolds({
    delivery: "exactly-once",
    glob: "**/*.log",
    barriers: "periodic",
    ops: [append, poll, { op: "change topic" }, { op: "fill data disk" }, poll, ackAll, { op: "crash" }],
  }));

test("verify finds the lines that were committed under new rules while the data disk was full, before a crash", () =>
  assertHolds({
    format: "text",
    delivery: "exactly-once",
    barriers: "periodic",
    ops: [
      { op: "append", lines: 3, width: 0.35 },
      poll,
      { op: "fill data disk" },
      { op: "change rules", rules: { parse: true, filter: "exclude", oneIn: 2, replayFiltered: true } },
      {
        op: "poll",
        during: [
          { op: "truncate", log: "app-2.log" },
          { op: "create", log: "app-2.log" },
          { op: "append", log: "app-2.log", lines: 1, width: 0.5 },
          { op: "truncate", log: "app-3.log" },
          { op: "create", log: "app-3.log" },
        ],
      },
      { op: "ack" },
      { op: "ack" },
      { op: "crash" },
    ],
  }));

test("a repair closes the gaps of rejected records in two routes", () =>
  assertHolds({
    format: "multiline",
    rules: { routes: true },
    barriers: "urgent",
    ops: [{ op: "append", lines: 4 }, ackAll, { op: "append", lines: 3 }, poll, { op: "reject" }],
  }));

test("the mask after a truncation that is noticed late does not move on to a later file", () => {
  const log = "current";
  const nextFile = [
    { op: "rotate", log },
    { op: "append", log, lines: 3 },
  ] as const;
  return assertHolds({
    glob: log,
    format: "text",
    isContainer: true,
    rules: { redact: true },
    barriers: "urgent",
    inotify: { wakes: "after the poll", isFlat: true },
    ops: [{ op: "append", log, lines: 2000 }, poll, { op: "truncate", log }, ...nextFile, poll, ...nextFile],
  });
});

test("the mask after a truncation goes to the next file, even if that was rotated unseen", () =>
  assertHolds({
    format: "text",
    isContainer: true,
    rules: { redact: true },
    inotify: { wakes: "after the poll", isFlat: true },
    ops: [
      ...[{ op: "append" } as const, poll, { op: "truncate" } as const],
      ...[rotate, { op: "append", lines: 2 } as const, rotate, { op: "append" } as const],
    ],
  }));

test("a missed file does not mask the first line of the file before it", () =>
  assertHolds({
    format: "json",
    isContainer: true,
    rules: { redact: true },
    inotify: { wakes: "at once" },
    ops: [
      ...[poll, { op: "append" } as const, poll, { op: "delete" } as const, { op: "append" } as const, poll],
      ...[{ op: "delete" } as const, { op: "create" } as const],
      { op: "poll", during: [{ op: "delete", log: "a.log", staysOpen: false }] },
    ],
  }));

suite("a missed file masks only the line that follows it", () => {
  const container = { format: "text", isContainer: true, rules: { redact: true } } as const;
  const missed = [append, { op: "delete" }] as const;

  test("and not the first line of the file after the next", () =>
    assertHolds({ ...container, inotify: {}, ops: [poll, ...missed, append, rotate, append] }));

  test("and not a late line of an empty file before it", () =>
    assertHolds({
      ...container,
      inotify: { wakes: "after the poll" },
      ops: [
        ...[{ op: "create" } as const, poll, rotate, ...missed, append],
        { op: "poll", afterCalls: 18, during: [{ op: "append to rotated", file: 2, ifOpen: true }] },
      ],
    }));
});

suite("a missed file masks only the line after it, among files that were compressed unseen", () => {
  const container = { format: "text", isContainer: true, rules: { redact: true }, inotify: {} } as const;
  const missed = [{ op: "begin line" }, { op: "delete" }, { op: "end line" }] as const;
  const archived = [append, rotate, { op: "compress" }] as const;

  test("if two follow it", () =>
    assertHolds({ ...container, ops: [append, poll, rotate, ...missed, ...archived, ...archived, append] }));

  test("if one is on each side", () =>
    assertHolds({ ...container, ops: [append, poll, rotate, ...archived, ...missed, ...archived, append] }));
});

test("a torn row uses up its stream's mask", () =>
  assertHolds({
    format: "text",
    isContainer: true,
    rules: { redact: true },
    ops: [append, poll, stop, { op: "delete" }, { op: "append", part: 0.65 }, rotate, append],
  }));

test("a repair that does not send the rejected rest of a line leaves its gap open", () =>
  assertHolds({
    barriers: "periodic",
    inotify: { wakes: "after the poll" },
    ops: [
      ...[
        { op: "append", part: 0.37 } as const,
        { op: "rename" } as const,
        poll,
        poll,
        poll,
        { op: "ack" } as const,
      ],
      ...[
        { op: "append to rotated" } as const,
        { op: "remove entry" } as const,
        { op: "start" } as const,
        poll,
      ],
      { op: "reject" },
    ],
  }));

test("a log that leaves the watched directories does not mask its earlier copy", () =>
  assertHolds({
    format: "text",
    isContainer: true,
    rules: { redact: true },
    inotify: { wakes: "after the poll" },
    ops: [poll, append, { op: "copytruncate" }, { op: "rename", to: "far/away/moved-56x" }],
  }));

test("a file that was first matched under a rotated name is replayed after it is compressed and rotated again", () =>
  assertHolds({
    glob: "*.log*",
    format: "multiline",
    rules: { oneIn: 5 },
    barriers: "urgent",
    ops: [
      { op: "append", log: "b.log" },
      { op: "rotate", log: "b.log" },
      { op: "rotate", log: "b.log" },
      poll,
      { op: "delete", log: "b.log" },
      { op: "create", log: "b.log" },
      poll,
      { op: "compress", file: 2 },
      { op: "rotate", log: "b.log" },
    ],
  }));

test("a write without growth to a container's log does not mask the first line of its next file", () =>
  assertHolds({
    format: "multiline",
    isContainer: true,
    rules: { filter: "exclude" },
    ops: [append, poll, { op: "truncate", repeat: true }, { op: "rename" }, append],
  }));

test("a container's log that is rewritten with the same lines and then rotated masks no line", () =>
  assertHolds({
    format: "text",
    isContainer: true,
    rules: { redact: true },
    ops: [append, poll, { op: "truncate", repeat: true }, rotate, append],
  }));
