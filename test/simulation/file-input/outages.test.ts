import assert from "node:assert/strict";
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
} from "./scenario-test.ts";
import { simulate } from "./simulation.ts";

const down = { op: "brokers down" } as const;
const seconds = (count: number): Operation[] => Array.from({ length: count }, () => poll);
const idleMinute: Operation[] = [...seconds(5), { op: "poll", ms: 70_000 }, ...seconds(3)];
const rotateAndDelete: Operation[] = [append, poll, rotate, ...seconds(2), { op: "delete rotated" }, poll];

const assertLossless = (scenario: Scenario) => assertHolds(scenario, { isLossless: true });

suite("during an outage, the file input", () => {
  test("keeps deleted files across two stops", () =>
    assertLossless({
      ops: [...shipped, down, ...rotateAndDelete, ...rotateAndDelete, stop, start, ...rotateAndDelete, stop],
    }));

  test("reports the rest of a copy that a full disk interrupted, although no checkpoint has its size", () =>
    assertHolds({
      delivery: "at-least-once",
      ops: [
        { op: "create" },
        poll,
        { op: "poll", ms: 35_000 },
        { op: "fill data disk" },
        append,
        { op: "delete" },
        stop,
      ],
    }));

  test("keeps a deleted file that it has closed, and what was written to it before", () =>
    assertHolds({
      ops: [
        ...[...shipped, down, append, { op: "delete", staysOpen: true } as const, ...seconds(6)],
        ...[{ op: "append to rotated" } as const, ...idleMinute, stop],
      ],
    }));

  test("ships the copy of a small deleted file, whenever it crashes after the next write", async () => {
    const buffered = [down, append, poll, { op: "delete", staysOpen: true } as const, ...seconds(6)];
    for (let afterDiskCalls = 1; afterDiskCalls <= 15; afterDiskCalls += 1) {
      const { violation, deliveries } = await simulate({
        ops: [...buffered, { op: "append to rotated" }, { op: "crash", afterDiskCalls }],
      });
      assert.deepEqual([violation, deliveries], [undefined, 1], `after ${afterDiskCalls} calls`);
    }
  });

  test("reports a target that its symlink had while the agent was stopped, after a buffered one", () => {
    const log = "current";
    const [write, relink] = [
      { op: "append", log },
      { op: "rotate", log },
    ] as const;
    return assertHolds({ glob: log, ops: [write, poll, { op: "delete", log }, stop, relink, write, relink] });
  });

  test("finds the next archive of a truncated file while it has the last one open", () => {
    const round = [append, poll, copytruncate, { op: "compress" } as const, ...seconds(3)];
    return assertLossless({
      ops: [down, ...round, ...round, ...seconds(12), { op: "delete archives" }, poll, stop],
    });
  });

  test("keeps a deleted file open that was rewritten while it was unreadable", () =>
    assertHolds({
      ops: [
        append,
        poll,
        { op: "fail reads" },
        { op: "truncate" },
        { op: "append", width: 0.45 },
        { op: "delete" },
      ],
    }));

  test("reports a file that was truncated before a stale data directory could be checked", () =>
    assertHolds({
      delivery: "exactly-once",
      ops: [
        append,
        poll,
        { op: "ack all" },
        { op: "append", log: "b.log" },
        down,
        { op: "restore data" },
        poll,
        { op: "poll", ms: 2_500 },
        { op: "truncate", log: "b.log" },
        { op: "crash" },
      ],
    }));

  test("reports a file that was truncated and has grown again before a lost data directory could be checked", () =>
    assertHolds({
      delivery: "exactly-once",
      ops: [
        ...[...shipped, down, { op: "lose data" } as const, { ...append, log: "b.log" }, ...seconds(3), stop],
        { op: "truncate", log: "b.log", refill: 1.5 },
      ],
    }));

  test("keeps the copies of a truncated file whose first lines are in flight", () =>
    assertLossless({
      ops: [
        ...[
          append,
          poll,
          down,
          append,
          copytruncate,
          ...seconds(3),
          append,
          poll,
          copytruncate,
          ...seconds(3),
        ],
        ...[{ op: "delete rotated" } as const, { op: "delete rotated" } as const, poll, stop],
      ],
    }));
});

suite("an exactly-once entry that loses its data directory during an outage", () => {
  const delivery = "exactly-once";
  const loseData: Operation[] = [down, { op: "lose data" }, poll];

  test("raises no alarm for a committed file that is then rotated", async () => {
    await assertLossless({ delivery, ops: [...shipped, ...loseData, rotate] });
    await assertLossless({ delivery, ops: [...shipped, append, ...loseData, append, rotate] });
  });

  test("ships a new file that is then rotated to a random name", () =>
    assertLossless({ delivery, naming: "random", ops: [...shipped, rotate, append, ...loseData, rotate] }));

  test("ships a new target of a symlink that then gets another", () => {
    const log = "current";
    const write = { ...append, log };
    const relink = { ...rotate, log };
    return assertLossless({
      delivery,
      glob: log,
      ops: [write, poll, ackAll, relink, write, ...loseData, relink],
    });
  });

  test("reports the range of a new file that is then truncated", async () => {
    const truncate = { op: "truncate" } as const;
    await assertHolds({ delivery, ops: [...shipped, rotate, append, ...loseData, poll, truncate] });
    await assertHolds({ delivery, ops: [...shipped, copytruncate, append, ...loseData, poll, truncate] });
  });
});

suite("a write to a deleted file is shipped or reported", () => {
  const deleted: Operation[] = [...shipped, { op: "delete", staysOpen: true }, poll];
  const write = { op: "append to rotated" } as const;

  test("after an idle minute", () => assertHolds({ ops: [...deleted, ...idleMinute, write] }));

  test("after a restart", () => assertHolds({ ops: [...deleted, stop, start, poll, write] }));

  test("again and again after a restart, until its path is written", async () => {
    const later = [{ op: "poll", ms: 660_000 }, poll] as const;
    const ops = [...deleted, write, poll, ackAll, poll, stop, start, poll, write, ...later, append, ...later];
    const { violation, losses } = await simulate({ barriers: "periodic", ops });
    assert.deepEqual({ violation, losses }, { violation: undefined, losses: 2 });
  });

  test("after an outage in which the file was closed", () =>
    assertHolds({ ops: [down, append, poll, ...deleted.slice(-2), ...idleMinute, write, ackAll] }));
});
