import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { cutLinesScenarioOf, lostHalvesScenarioOf } from "../plan.ts";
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
} from "../scenario-test.ts";
import { report, shrink } from "../shrink.ts";
import { simulate } from "../simulation.ts";

const SEEDS = 15;
const begin = { op: "begin line" } as const;
const end = { op: "end line" } as const;
const down = { op: "brokers down" } as const;
const polls: Operation[] = Array(5).fill(poll);
const cut = [begin, rotate, end];

/** The records of the cut lines. The oracle has checked that they have no secret. */
async function stderrOf(scenario: Scenario): Promise<readonly string[]> {
  const outcome = await simulate(scenario);
  if (outcome.violation !== undefined) assert.fail(report(await shrink(outcome)));
  return outcome.values.filter((value) => !/ line \d+ |frame \d/.test(value));
}

const JOINED: Record<string, readonly Operation[]> = {
  "between lines of the other stream": [begin, append, poll, rotate, append, end, append],
  "after a restart between its halves": [begin, poll, stop, rotate, end],
  "after a crash with its record in flight": [...cut, ...polls, { op: "crash" }],
  "after a stop before the next file has started": [...cut, ...polls, ackAll, stop, start],
  "with many lines behind its second half": [...cut, { op: "append", lines: 60 }],
  "from an archive": [stop, ...cut, { op: "compress" }],
  "from the disk buffer": [down, ...cut, poll, poll, { op: "delete rotated" }, ...polls, stop],
};

const deleteRotated = { op: "delete rotated" } as const;
const FIRST_HALF_LOST: Record<string, readonly Operation[]> = {
  "deleted while no agent runs": [...shipped, stop, ...cut, deleteRotated],
  "deleted, and was empty when last seen": [{ op: "create" }, poll, stop, ...cut, deleteRotated],
  "deleted, and the second half comes late": [
    ...shipped,
    stop,
    begin,
    rotate,
    deleteRotated,
    start,
    ...shipped,
    stop,
    end,
  ],
  "deleted, and the second half comes a file later": [
    ...shipped,
    stop,
    begin,
    rotate,
    deleteRotated,
    append,
    rotate,
    end,
  ],
  truncated: [...shipped, begin, { op: "truncate" }, end],
  "truncated, and the agent restarts": [...shipped, begin, { op: "truncate" }, poll, poll, stop, end],
  "truncated, and rotated while it is empty": [
    ...shipped,
    begin,
    { op: "truncate" },
    poll,
    poll,
    rotate,
    end,
  ],
  "truncated with lines in flight": [append, poll, begin, { op: "truncate" }, end, ...polls],
  "moved to an unknown name unseen": [...shipped, rotate, begin, { op: "rename" }, end],
};

for (const delivery of ["at-least-once", "exactly-once"] as const)
  suite(`a container's line that a rotation cuts, ${delivery}`, () => {
    const settings = { delivery, format: "json", isContainer: true, rules: { redact: true } } as const;
    for (const [name, ops] of Object.entries(JOINED))
      test(`is joined ${name}`, async () => {
        const values = await stderrOf({ ...settings, ops: [...shipped, ...ops] });
        assert.equal(delivery === "exactly-once" ? values.length : new Set(values).size, 1, `${values}`);
        assert.match(values[0] ?? "", /head 0;.*tail 0;/);
      });

    test("is masked if its shipped first half is deleted while no agent runs", async () => {
      const ops = [
        ...shipped,
        begin,
        ...polls,
        ...polls,
        ackAll,
        stop,
        rotate,
        end,
        { op: "delete rotated" } as const,
      ];
      assert.equal((await stderrOf({ ...settings, ops })).at(-1), "***");
    });

    for (const [name, ops] of Object.entries(FIRST_HALF_LOST))
      test(`is masked if the file with its unread first half is ${name}`, async () => {
        // The next line of stdout is masked too.
        const expected = ops.lastIndexOf(append) > ops.indexOf(begin) ? ["***", "***"] : ["***"];
        for (const rules of [{ redact: true }, { filter: "exclude" }] as const)
          assert.deepEqual(await stderrOf({ ...settings, rules, ops }), expected);
      });

    test("is masked if only events show the file with its first half", async () => {
      const lost = [rotate, begin, { op: "delete" }, end, ...polls, ...polls, ackAll] as const;
      // The second loss in a minute gets no loss record of its own.
      const ops = [...shipped, ...lost, ...lost];
      assert.deepEqual(await stderrOf({ ...settings, inotify: {}, ops }), ["***", "***"]);
    });

    test("is masked if the next file is opened after the report of a missed one", async () => {
      const later = [
        [rotate, begin, rotate, deleteRotated, end, stop],
        [rotate, begin, { op: "delete" } as const, ...polls, end],
      ];
      for (const ops of later)
        assert.deepEqual(await stderrOf({ ...settings, inotify: {}, ops: [...shipped, ...ops] }), ["***"]);
    });

    test("is masked after each of two lost files, while the other stream is silent", async () => {
      const lost = [stop, ...cut, deleteRotated, start, poll, ackAll];
      assert.deepEqual(await stderrOf({ ...settings, ops: [...shipped, ...lost, ...lost] }), ["***", "***"]);
    });

    test("is whole if another line has followed a lost file", async () => {
      const ops = [...shipped, stop, append, rotate, deleteRotated, begin, end, begin, end];
      for (const format of ["json", "text"] as const)
        assert.match(`${await stderrOf({ ...settings, format, ops })}`, /^\*\*\*,.*head 1;.*tail 1;/);
    });

    test("is masked for exclude if its first file is lost with the joined record in flight", async () => {
      const ops = [...shipped, ...cut, ...polls, { op: "crash" }, { op: "delete rotated" }] as const;
      assert.equal((await stderrOf({ ...settings, rules: { filter: "exclude" }, ops })).at(-1), "***");
    });

    test(`has no secret in ${SEEDS} histories that lose its first half`, async () => {
      const values = [];
      for (let seed = 1; seed <= SEEDS; seed += 1)
        values.push(...(await stderrOf(lostHalvesScenarioOf(seed, delivery))));
      assert.ok(values.filter((value) => value.includes("***") && !value.includes("head")).length >= SEEDS);
    });

    test(`arrives without its secret in ${SEEDS} histories`, async () => {
      let joined = 0;
      for (let seed = 1; seed <= SEEDS; seed += 1) {
        const values = await stderrOf(cutLinesScenarioOf(seed, delivery));
        const count = (pattern: RegExp) => values.filter((value) => pattern.test(value)).length;
        const heads = [0, 1, 2].map((line) => count(new RegExp(`head ${line};`)));
        // A second half is masked whole if the first is no longer open.
        const tails = count(/tail \d;|^\*\*\*$|"(?:message|line)":"\*\*\*"/);
        const detail = `seed ${seed}\n${values.join("\n")}`;
        if (delivery === "exactly-once") assert.deepEqual([heads, tails], [[1, 1, 1], 3], detail);
        else assert.ok(!heads.includes(0) && tails >= 3, detail);
        joined += count(/head (\d);.*tail \1;/);
      }
      assert.ok(joined >= SEEDS, `only ${joined} lines were joined`);
    });
  });

test("the late rest of a rotated file's last row is masked", () =>
  assertHolds({
    format: "json",
    isContainer: true,
    ops: [
      { op: "append", part: 0.61 },
      poll,
      copytruncate,
      { op: "change rules", rules: { parse: true, routes: true, redact: true } },
      poll,
      poll,
      poll,
      { op: "poll", during: [{ op: "append to rotated", file: 1, lines: 1, width: 0.15 }] },
    ],
  }));

async function assertUnmasked(scenario: Scenario): Promise<void> {
  const { violation, exceptionsUsed } = await simulate(scenario);
  assert.deepEqual([violation, exceptionsUsed], [undefined, []]);
}

suite("a whole line is not masked", () => {
  test("while the archive before it has a new name", () =>
    assertUnmasked({
      format: "text",
      isContainer: true,
      rules: { redact: true },
      openFilesMax: 2,
      ops: [
        { op: "poll" },
        { op: "begin line" },
        { op: "rotate" },
        { op: "compress" },
        { op: "append" },
        { op: "end line" },
        { op: "rotate" },
      ],
    }));
  test("or split once the rules hide no text", () =>
    assertHolds({
      format: "multiline",
      isContainer: true,
      rules: { limit: true, redact: true },
      barriers: "urgent",
      ops: [
        { op: "append", log: "b.log", lines: 2 },
        { op: "append", lines: 2 },
        { op: "poll" },
        { op: "stop" },
        { op: "start" },
        { op: "truncate", repeat: true },
        { op: "poll" },
        { op: "change rules" },
      ],
    }));
  test("for a loss at the end of its own file", () =>
    assertUnmasked({
      format: "json",
      isContainer: true,
      rules: { redact: true },
      ops: [append, poll, { op: "delete", staysOpen: true }, stop],
    }));
  test("for a file that events show to have come after it", () =>
    assertUnmasked({
      format: "json",
      isContainer: true,
      rules: { redact: true },
      inotify: {},
      ops: [append, rotate, { op: "delete" }, { op: "change topic" }],
    }));
  test("for such a file, if only the search has found its own", () =>
    assertUnmasked({
      format: "json",
      isContainer: true,
      rules: { redact: true },
      naming: "subfolder",
      inotify: { isFlat: true },
      ops: [poll, append, rotate, { op: "delete" }],
    }));
  test("if two files after a missed one are created in one kernel tick, and the older one is written last", () => {
    const wait = { op: "wait", ms: 25 } as const;
    return assertHolds({
      format: "text",
      isContainer: true,
      rules: { redact: true },
      glob: "*.log*",
      pauseMs: 0,
      inotify: {},
      ops: [
        ...[append, { op: "delete" } as const, wait, append, { op: "change topic" } as const],
        ...[rotate, wait, append, rotate, wait],
        { op: "append to rotated", file: 1 },
      ],
    });
  });
  test("for such a file, if both are noticed in the same millisecond", () =>
    assertUnmasked({
      format: "json",
      isContainer: true,
      rules: { redact: true },
      inotify: {},
      ops: [append, rotate, { op: "delete" }, { op: "create" }],
    }));
  test("for a missed file that came after it", () =>
    assertUnmasked({
      glob: "current",
      format: "json",
      isContainer: true,
      rules: { redact: true },
      barriers: "periodic",
      ending: "final",
      ops: [
        { op: "brokers down" },
        { op: "append", log: "current" },
        { op: "poll" },
        { op: "rotate", log: "current" },
        { op: "rotate", log: "current" },
      ],
    }));
  test("for the loss of a newer file that was empty", () =>
    assertUnmasked({
      glob: "**/*.log",
      format: "text",
      isContainer: true,
      rules: { redact: true },
      barriers: "periodic",
      ops: [
        { op: "poll" },
        { op: "append", log: "sub/c.log" },
        { op: "copytruncate", log: "sub/c.log" },
        { op: "poll" },
        { op: "stop" },
        { op: "delete", log: "sub/c.log" },
      ],
      inotify: { wakes: "at once", isFlat: true },
    }));
});

test("an excluded line does not drop the first line after the next loss", () =>
  assertHolds({
    glob: "current",
    format: "multiline",
    isContainer: true,
    rules: { filter: "exclude" },
    ops: [
      { op: "create", log: "current" },
      poll,
      ...(["rotate", "rotate", "append", "rotate", "rotate", "append"] as const).map((op) => ({
        op,
        log: "current",
      })),
    ],
  }));
