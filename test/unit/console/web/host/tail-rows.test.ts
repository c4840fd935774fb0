import assert from "node:assert/strict";
import { test } from "node:test";
import {
  CHARACTERS_MAX,
  NO_ROWS,
  ROWS_MAX,
  searchPattern,
  withGap,
  withItems,
} from "../../../../../console/web/host/tail-rows.ts";

const line = (text: string) => ({ atMs: 0, source: "", text });

test("withItems() keeps the newest rows within both limits, and keeps counting", () => {
  const many = withItems(NO_ROWS, Array(ROWS_MAX + 5).fill(line("x")));
  assert.deepEqual([many.rows.length, many.rows[0]?.key, many.lines], [ROWS_MAX, 6, ROWS_MAX + 5]);
  assert.equal(withItems(many, Array(3).fill(line("x".repeat(CHARACTERS_MAX / 2)))).rows.length, 2);
});

test("withItems() merges adjacent skips, and withGap() marks an interruption once", () => {
  assert.equal(withGap(NO_ROWS), NO_ROWS);
  assert.deepEqual(withGap(withGap(withItems(NO_ROWS, [{ skipped: 2 }, { skipped: 3 }]))), {
    rows: [
      { key: 1, kind: "skipped", lines: 5 },
      { key: 2, kind: "gap" },
    ],
    lines: 0,
    skipped: 5,
  });
});

test("withItems() escapes control characters, but keeps the layout of a stack trace", () => {
  const [row] = withItems(NO_ROWS, [line("\u001b[31ma\u202e\r\n\tat b")]).rows;
  assert.equal(row?.kind === "line" && row.text, "\\u001b[31ma\\u202e\\u000d\n\tat b");
});

test("searchPattern() treats the input as literal text", () => {
  assert.deepEqual("a [X].*(\\ b".split(searchPattern("[x].*(\\") ?? ""), ["a ", "[X].*(\\", " b"]);
});
