// Open bugs: scenarios in which the agent still breaks an invariant. Each test is an expected failure. It fails when the bug is
// fixed, and the scenario then moves to regressions.test.ts.
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { changeEvents } from "./faults.ts";
import type { Operation, Scenario } from "./scenario.ts";
import {
  ackAll,
  append,
  assertHolds,
  copytruncate,
  longLine,
  poll,
  repeat,
  rotate,
  shipped,
  start,
  stop,
  truncate,
} from "./scenario-test.ts";
import { simulate } from "./simulation.ts";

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
    "if it is renamed to an unknown name after a copytruncate",
    "It takes the copy for the next file at the path, although the copy was never renamed.",
    {
      ops: [
        { op: "create" },
        poll,
        { op: "rename", to: "first" },
        append,
        copytruncate,
        append,
        { op: "rename", to: "second" },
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
    "if the file had repeated its lines before the first poll, and is truncated before the search",
    "It resumes in the copy without a loss record, although the copy is older than the checkpoint.",
    { ops: [{ ...append, lines: 4 }, repeat, poll, append, truncate] },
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

suite("not yet true: the files of a log keep their order", () => {
  knownFault(
    "if a deleted file holds the last descriptor",
    "It reads the newer file first, because closing it would lose lines.",
    { openFilesMax: 1, ops: [append, poll, append, copytruncate, append, { op: "delete" }] },
  );
});

suite("not yet true: seen bytes are shipped or in a loss record", () => {
  knownFault(
    "if a file is rewritten while its first page is unreadable",
    "It takes the rewrite for growth, although it could have hashed the readable end.",
    { ops: [longLine, { op: "fail reads", isLocal: true }, poll, { op: "truncate", refill: 1.5 }] },
  );
});

suite("not yet true: the oracle agrees with itself", () => {
  test("it requires a loss record in one history and forbids it in another, although their disks are identical", async (t) => {
    const before = [append, poll, { op: "delete" }] as const;
    const run = (...ops: Operation[]) =>
      simulate({ glob: "a.log", pauseMs: 0, ops: [...before, ...ops] }, { takesSnapshots: true });
    const foreign = await run({ op: "append to foreign", name: "other.txt", text: "one\n" });
    assert.match(String(foreign.violation), /a possible loss is reported only if one was possible/);
    // An agent that stays silent fails in the other history.
    changeEvents(t.mock, (event) => (event.kind === "streamsMissed" ? { kind: "observed", size: 0 } : event));
    const rotated = await run({ op: "append", text: "one\n" }, { op: "rename", to: "other.txt" });
    assert.match(String(rotated.violation), /unseen bytes are shipped or reported as a possible loss/);
    assert.deepEqual(rotated.snapshots.slice(0, foreign.snapshots.length), foreign.snapshots);
  });
});
