import assert from "node:assert/strict";
import { test } from "node:test";
import { cursorAt } from "../../../../../logagent/inputs/journal/cursor.ts";
import type { JournalFile } from "../../../../../logagent/inputs/journal/file-header.ts";
import { classifyGap, missingBefore } from "../../../../../logagent/inputs/journal/gaps.ts";
import { advancedTo, initialPosition } from "../../../../../logagent/inputs/journal/position.ts";

const [SYSTEM, USER, BOOT] = ["a".repeat(32), "c".repeat(32), "b".repeat(32)];

function file(seqnumId: string, numbers: readonly number[], isUserJournal = seqnumId === USER): JournalFile {
  const [head = 0, tail = 0] = [numbers[0], numbers.at(-1)];
  return {
    id: `${seqnumId}${head}`,
    directory: "/journal",
    seqnumId,
    isUserJournal,
    isArchived: false,
    entries: numbers.length,
    bytes: 0,
    head: { seqnum: head, timeUs: head },
    tail: { seqnum: tail, timeUs: tail, bootId: BOOT, monotonicUs: tail },
  };
}

/** The gaps that count as losses, for a reader that started at the end of `before` and then reads `shown`. */
function gapsOf(
  before: readonly JournalFile[],
  files: readonly JournalFile[],
  shown: readonly (readonly [string, number])[],
): string[] {
  let position = initialPosition(before, "end");
  return shown.flatMap(([seqnumId, seqnum]) => {
    const cursor = cursorAt({ seqnumId, seqnum, timeUs: seqnum }, { bootId: BOOT, monotonicUs: seqnum });
    const missing = missingBefore(position, cursor);
    const kind = missing === 0 ? "harmless" : classifyGap(position, { cursor, missing }, files);
    position = advancedTo(position, cursor);
    return kind === "harmless" ? [] : [`${missing} ${kind}`];
  });
}

test("sequence numbers used by a user journal are not missing", () => {
  const files = [file(SYSTEM, [1, 2, 5]), file(USER, [3, 4, 6])];
  const shown = [
    [SYSTEM, 2],
    [USER, 3],
    [USER, 4],
    [SYSTEM, 5],
    [USER, 6],
  ] as const;
  assert.deepEqual(gapsOf([file(SYSTEM, [1])], files, shown), []);
});

test("a vacuumed system journal is a loss, even if a user journal spans its sequence numbers", () => {
  for (const user of [USER, SYSTEM]) {
    const before = [file(SYSTEM, [1, 3]), file(user, [2], true)];
    const files = [file(user, [2, 10], true), file(SYSTEM, [11])];
    assert.deepEqual(
      gapsOf(before, files, [
        [user, 10],
        [SYSTEM, 11],
      ]),
      ["6 removed"],
    );
  }
});

test("a sequence number consumed by a failed write to a full file is not a loss", () => {
  const full = { ...file(SYSTEM, [1, 2, 3]), entries: 2 };
  assert.deepEqual(
    gapsOf(
      [file(SYSTEM, [1])],
      [full, file(SYSTEM, [4])],
      [
        [SYSTEM, 2],
        [SYSTEM, 4],
      ],
    ),
    [],
  );
});

test("a new seqnum id whose first entries were vacuumed before they were read is a loss", () => {
  assert.deepEqual(gapsOf([], [file(SYSTEM, [41, 42])], [[SYSTEM, 41]]), ["40 removed"]);
});

test("a vacuumed user journal is not mistaken for damage, even if the system journal spans its numbers", () => {
  const [before, system] = [[file(SYSTEM, [1])], file(SYSTEM, [1, 4])];
  assert.deepEqual(gapsOf(before, [system], [[SYSTEM, 4]]), ["2 removed"]);
  assert.deepEqual(gapsOf(before, [system, file(USER, [2, 3])], [[SYSTEM, 4]]), ["2 not shown"]);
  const full = { ...file(SYSTEM, [1, 2, 3, 4, 5]), entries: 4, isArchived: true };
  assert.deepEqual(gapsOf(before, [full], [[SYSTEM, 4]]), ["2 not shown"]);
});

test("a new seqnum id that starts at a high number is not a loss while the older file exists", () => {
  const next = "d".repeat(32);
  const old = file(SYSTEM, [1, 2]);
  const files = [{ ...old, isArchived: true }, file(next, [41, 42])];
  assert.deepEqual(gapsOf([old], files, [[next, 41]]), []);
  assert.deepEqual(gapsOf([old], files.slice(1), [[next, 41]]), ["38 removed"]);
});
