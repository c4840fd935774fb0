import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { tornLinesScenarioOf } from "../plan.ts";
import type { Operation, Scenario } from "../scenario.ts";
import {
  ackAll,
  append,
  copytruncate,
  knownFault,
  poll,
  rotate,
  shipped,
  start,
  stop,
  truncate,
} from "../scenario-test.ts";
import { report, shrink } from "../shrink.ts";
import { simulate } from "../simulation.ts";

const SEEDS = 20;
const begin = { op: "begin line" } as const;
const end = { op: "end line" } as const;
const polls: Operation[] = Array(8).fill(poll);

/** The records of the torn lines, from their first marker or mask on. The oracle has checked that they have no secret. */
async function halvesOf(scenario: Scenario): Promise<readonly string[]> {
  const outcome = await simulate(scenario);
  if (outcome.violation !== undefined) assert.fail(report(await shrink(outcome)));
  const halves = outcome.values.filter((value) => !/ line \d+ |frame \d/.test(value));
  return [...new Set(halves.map((value) => value.replace(/^.*(?=head \d)/, "")))];
}

const TORN: Record<string, readonly Operation[]> = {
  "before the agent has read its start": [...shipped, begin, copytruncate, end],
  "after the agent has read its start": [...shipped, begin, poll, copytruncate, poll, end],
  "while no agent runs": [...shipped, stop, begin, copytruncate, end],
  "by a rename": [...shipped, begin, rotate, end],
  "by a rename, if the next file is still empty": [
    ...shipped,
    begin,
    rotate,
    { op: "create" },
    ...polls,
    end,
  ],
  "and its rest comes after a restart": [...shipped, begin, copytruncate, ...polls, ackAll, stop, start, end],
  "and its rest comes after a restart and the copy's compression": [
    ...shipped,
    ...[begin, copytruncate, ...polls, ackAll, stop, { op: "compress" } as const, start, end],
  ],
  "and its rest comes after the copy's deletion": [
    ...shipped,
    ...[begin, copytruncate, ...polls, ackAll, { op: "delete rotated" } as const, ...polls, end],
  ],
};

for (const delivery of ["at-least-once", "exactly-once"] as const)
  suite(`a plain log's line that a rotation tears, ${delivery}`, () => {
    const settings = { delivery, format: "text", rules: { redact: true } } as const;
    for (const [name, ops] of Object.entries(TORN))
      test(`${name} loses only its secret`, async () =>
        assert.deepEqual(await halvesOf({ ...settings, ops }), ["head 0; ***", "*** tail 0;"]));

    test("is masked whole if the truncation leaves no copy, while no agent runs", async () => {
      const ops = [...shipped, begin, poll, stop, truncate, poll, end];
      assert.deepEqual(await halvesOf({ ...settings, ops }), ["***"]);
    });

    test("has its rest masked whole if a truncation may have destroyed text between the halves", async () => {
      const ops = [...shipped, begin, ...polls, truncate, poll, end];
      assert.deepEqual(await halvesOf({ ...settings, ops }), ["head 0; ***", "***"]);
    });

    test("is masked whole if the file with its start is deleted while no agent runs", async () => {
      const lost = [...shipped, begin, poll, stop, rotate, { op: "delete rotated" } as const, end];
      for (const ops of [lost, [...lost, rotate, append]])
        assert.deepEqual(await halvesOf({ ...settings, ops }), ["***"]);
    });

    test("keeps its secret if it was torn before the agent's first start", async () => {
      const ops = [stop, append, begin, copytruncate, end, start];
      assert.equal((await halvesOf({ ...settings, ops })).at(-1), "*** tail 0;");
    });

    test("keeps its secret if the program moves on to the next dated file", async () => {
      const [first, second] = [{ log: "app-20270101.log" }, { log: "app-20270102.log" }];
      const ops = [
        { ...begin, ...first },
        ...polls,
        { ...end, ...second },
        ...polls,
        { op: "poll", ms: 3_600_000 } as const,
      ];
      const halves = await halvesOf({ ...settings, glob: "app-*.log", ops });
      assert.deepEqual(halves.toSorted(), ["*** tail 0;", "head 0; ***"]);
    });

    test(`arrives without its secret in ${SEEDS} histories`, async () => {
      for (let seed = 1; seed <= SEEDS; seed += 1) {
        const halves = await halvesOf(tornLinesScenarioOf(seed, delivery));
        const count = (pattern: RegExp) => halves.filter((value) => pattern.test(value)).length;
        assert.ok(count(/head \d;/) >= 3 && count(/tail\D+\d;/) >= 3, `seed ${seed}\n${halves.join("\n")}`);
      }
    });
  });

// The second half comes first here. If it showed its secret, another invariant would fail first.
knownFault(
  "a log with more unread rotated files than `openFilesMax` arrives in order",
  "the files of a log arrive in order",
  "A rotated file is never closed unread, so it can't give its descriptor to an older one.",
  {
    delivery: "exactly-once",
    format: "text",
    rules: { redact: true },
    openFilesMax: 1,
    ops: [append, poll, begin, copytruncate, end, rotate],
  },
);
