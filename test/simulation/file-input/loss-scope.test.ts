// These tests make the agent lose lines silently. known-faults.test.ts does the same with its open bugs.
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { MissedFiles } from "../../../logagent/inputs/file/rotation/missed-files.ts";
import { invariantOf } from "../../support/simulation/violation.ts";
import type { Scenario } from "./scenario.ts";
import {
  ackAll,
  append,
  assertHolds,
  assertNotExcused,
  poll,
  rotate,
  shipped,
  start,
  stop,
} from "./scenario-test.ts";
import { simulate } from "./simulation.ts";

const missed: Scenario = { naming: "random", ops: [...shipped, rotate, append, rotate, append] };

suite("a file that the agent has missed", () => {
  test("is excused by the loss record of its blind window", () => assertHolds(missed));

  test("is excused by that of the file before it, if both are gone by the next start", () =>
    assertHolds({ ops: [...shipped, stop, { op: "delete" }, append, { op: "rename" }, append] }));

  test("is not excused by a later truncation", async ({ mock }) => {
    mock.method(MissedFiles.prototype, "find", async () => undefined);
    await assertNotExcused(missed);
  });

  test("is not excused by a later loss of the file before it", async ({ mock }) => {
    mock.method(MissedFiles.prototype, "find", async () => undefined);
    const later = [poll, stop, { op: "delete rotated", file: 1 }, start] as const;
    for (const ops of [missed.ops, [...shipped, rotate, append, { op: "rotate", noCreate: true } as const]]) {
      const { violation, losses } = await simulate({ ...missed, ops: [...ops, ...later] });
      assert.equal(losses, 1);
      assert.equal(invariantOf(violation), "unseen bytes are shipped or reported as a possible loss");
    }
  });
});

test("a loss record counts for the stream that the agent saw, although it continues in a shorter copy", () =>
  assertHolds({
    ops: [
      append,
      poll,
      ackAll,
      { op: "copytruncate", repeat: true },
      append,
      { op: "change topic" },
      { op: "truncate" },
    ],
  }));

test("a loss record counts for a file that overlayfs has copied up", () =>
  assertHolds({
    hasImage: true,
    ops: [poll, { op: "copy up" }, { op: "copytruncate" }, { op: "stop" }, append, { op: "delete" }],
  }));

test("two possible losses at one offset both survive a full data disk and a crash", () =>
  assertHolds({
    delivery: "exactly-once",
    glob: "current",
    barriers: "periodic",
    ops: [
      { op: "append", log: "current" },
      { op: "poll" },
      { op: "poll" },
      { op: "poll" },
      { op: "copytruncate", log: "current" },
      { op: "crash" },
      { op: "start" },
      { op: "fill data disk" },
      { op: "delete", log: "current" },
      { op: "append", log: "current" },
      { op: "rotate", log: "current" },
      { op: "poll" },
      { op: "ack all" },
      { op: "crash" },
    ],
  }));
