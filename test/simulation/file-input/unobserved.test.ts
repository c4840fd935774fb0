import assert from "node:assert/strict";
import { suite, type TestContext, test } from "node:test";
import { invariantOf } from "../../support/simulation/violation.ts";
import { changeEvents } from "./faults.ts";
import type { Operation } from "./scenario.ts";
import { ackAll, append, poll, rotate, shipped, start, stop } from "./scenario-test.ts";
import { simulate } from "./simulation.ts";

/** Runs a history with an agent that reports a possible loss at each search. Returns the invariant that it breaks. */
async function withFalseAlarms(t: TestContext, ops: readonly Operation[]): Promise<string | undefined> {
  let isRaising = false;
  changeEvents(t.mock, (event) => {
    isRaising ||= event.kind === "located" && event.at !== "active";
    return isRaising && event.kind === "searched"
      ? { kind: "streamsMissed", reason: "another file may have been at the path" }
      : event;
  });
  const { violation, losses } = await simulate({ ops: [...shipped, ...ops] });
  assert.notEqual(losses, 0);
  return violation === undefined ? undefined : invariantOf(violation);
}

suite("the oracle forbids a false alarm", () => {
  const histories: Record<string, readonly Operation[]> = {
    "after a rotation": [rotate],
    "after rotations while no agent ran": [stop, rotate, append, rotate, start],
    "after rotations and a compression while no agent ran": [
      ...[stop, rotate, append, rotate, append],
      { op: "compress", file: 1 },
      start,
    ],
    "after an unusual change that a poll saw": [{ op: "rename" }, poll, append],
    "about a later file of a log that had unobserved changes": [
      ...[{ op: "rename" } as const, append, poll, ackAll, poll, { op: "poll", ms: 70_000 } as const, poll],
      ...[rotate, poll, append, poll, ackAll, poll, rotate],
    ],
    "after unobserved changes of another log": [
      ...[{ op: "create", log: "b.log" } as const, { op: "delete", log: "b.log" } as const],
      rotate,
    ],
  };
  for (const [name, ops] of Object.entries(histories))
    test(name, async (t) =>
      assert.equal(await withFalseAlarms(t, ops), "a possible loss is reported only if one was possible"),
    );
});

suite("the oracle allows a possible loss", () => {
  const histories: Record<string, readonly Operation[]> = {
    "after an unusual change and another between two polls": [{ op: "rename" }, append],
    "if rotation has deleted the file that was polled last": [rotate, { op: "delete rotated" }],
    "after two rotations whose times can't be trusted": [{ op: "jump clock", ms: 1 }, rotate, rotate],
  };
  for (const [name, ops] of Object.entries(histories))
    test(name, async (t) => assert.equal(await withFalseAlarms(t, ops), undefined));
});
