// Scenarios in which exactly-once delivery once broke an invariant.
import { suite, test } from "node:test";
import type { Operation, Scenario } from "../scenario.ts";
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
} from "../scenario-test.ts";

const down = { op: "brokers down" } as const;
const up = { op: "brokers up" } as const;
const crash = { op: "crash" } as const;
const loseData = { op: "lose data" } as const;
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

  test("if the agent crashes after it has committed a position without lines", () =>
    isLossless({ from: "end", ops: [...skipped, up, ack, ack, ack, crash] }));

  test("if the data disk is full at that time", () =>
    isLossless({
      from: "end",
      ops: [...skipped, poll, poll, { op: "fill data disk" }, up, ack, ack, ack, crash],
    }));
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
