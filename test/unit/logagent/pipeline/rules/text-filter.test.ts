import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { Entry } from "../../../../../conf/collect/entry.ts";
import { startAfter } from "../../../../../logagent/pipeline/container/rotated-lines.ts";
import {
  FINAL_FLUSH,
  type Flush,
  LINE_START,
  NO_FLUSH,
  STOP_FLUSH,
} from "../../../../../logagent/pipeline/framing/types.ts";
import { GROUP_PARTS_MAX, LOOK_AHEAD_BYTES } from "../../../../../logagent/pipeline/rules/look-ahead.ts";
import { UNLIMITED } from "../../../../../logagent/pipeline/rules/work-budget.ts";
import { entryOf, type ShippedRecord, ship, smallEntry, values } from "./pipeline-fixture.ts";

const rows = (...texts: string[]) => texts.map((text) => `2030-01-02T03:04:05Z ${text}\n`).join("");

suite("filters decide once, wherever a read or a time slice ends, for", () => {
  const [x, y] = ["x".repeat(198), "y".repeat(250)];
  const marked = `${x}MARK${x}`;
  const cases = {
    "a line": { fields: {}, text: `${marked}\n${y}\n` },
    "a line in UTF-16": { fields: { encoding: "utf-16le" }, text: `\ufeff${marked}\n${y}\n` },
    "a group": {
      fields: { multiline: { continuation: "^ " } },
      text: `${x}\n MARK\n ${x}\n${y.replace("yy", "y\n y").replace(/y{99}$/, "\n $&")}\n`,
    },
    "a container's line": {
      fields: { container: "cri" },
      text: rows(`stdout P ${x}MA`, "stderr F y", "stdout P RK", `stdout F ${x}`, `stderr F ${y.slice(1)}`),
    },
  };
  for (const [name, { fields, text }] of Object.entries(cases))
    test(name, () => {
      const bytes = Buffer.from(text, "encoding" in fields ? "utf16le" : "utf8");
      for (const [filter, expected] of [
        [{ include: ["MARK"] }, marked],
        [{ exclude: ["MARK"] }, y],
        [{ exclude: ["^(RK| MARK)", "y"] }, marked],
        [{ include: ["^(RK| MARK)"] }, ""],
      ] as const) {
        const limits = { maxLineBytes: 200, maxLines: 1 };
        const entry = smallEntry({ ...fields, ...filter }, limits);
        for (let size = 0; size < bytes.length; size += 61) {
          const budget = { ...UNLIMITED, isOver: size % 2 === 0 };
          const shipped = ship(entry, bytes, { flush: FINAL_FLUSH, sizes: [size], budget, room: 4 });
          assert.equal(
            values(shipped).join("").replace(/\s/g, ""),
            expected,
            JSON.stringify({ filter, size }),
          );
        }
      }
    });
});

suite("the lines after a long line follow their group, wherever a read or a time slice ends, with", () => {
  const long = "x".repeat(50_000);
  const start = { start: "^T " };
  const cases = {
    start: [start, ["T MARK", ` ${long}`, " tail"]],
    "a long first line": [start, [`T MARK${long}`, " tail"]],
    "two long lines": [{ continuation: "^ " }, ["T MARK", ` ${long}`, ` ${long}`, " tail"]],
    end: [{ end: "tail$" }, ["T MARK", ` ${long}`, " tail"]],
    "an end at the start of a long line": [{ end: "^ tail" }, ["T MARK", ` tail${long}`]],
    "an end at the end of a long line": [{ end: "END$" }, ["T MARK", ` tail${long}END`]],
    java: [{ preset: "java" }, ["a.BException: MARK", `\tat a.B.b(${long})`, "\tat a.B.tail(B.java:1)"]],
  } as const;
  // The other stream's row puts the previous line out of reach of `input.preceding`.
  const asRows = (line: string) =>
    rows(
      ...line
        .match(/.{1,8000}/g)!
        .map((text, at, all) => `stdout ${at + 1 < all.length ? "P" : "F"} ${text}`),
      `stderr F ${long}${long}`,
    );
  for (const [name, [multiline, group]] of Object.entries(cases))
    for (const container of ["none", "cri"])
      test(`${name}, in ${container === "cri" ? "a container log" : "a plain file"} [slow]`, () => {
        const lines = [...group, "T next"].map((line) => (container === "cri" ? asRows(line) : `${line}\n`));
        const bytes = Buffer.from(lines.join(""));
        for (const [option, expected] of Object.entries({ exclude: ["next"], include: ["MARK", "tail"] }))
          for (const longLines of name === "end" ? ["cut"] : ["cut", "truncate"]) {
            const entry = entryOf({
              multiline,
              container,
              longLines,
              maxLineBytes: 20_000,
              [option]: ["MARK"],
            });
            const reading = { flush: FINAL_FLUSH, room: 600 };
            const whole = ship(entry, bytes, reading);
            assert.deepEqual(
              values(whole)
                .join()
                .match(/MARK|tail|next/g),
              expected,
              `${option}, ${longLines}`,
            );
            const budget = { ...UNLIMITED, isOver: true };
            const sliced = ship(entry, bytes, { ...reading, budget, sizes: [9, 30_000, bytes.length - 9] });
            assert.deepEqual(sliced.records, whole.records);
          }
      });
});

test("a truncated line ends its group's verdict, because its rest may match multiline.end", () => {
  const fields = {
    multiline: { end: "END$" },
    longLines: "truncate",
    maxLineBytes: 20_000,
    exclude: ["MARK"],
  };
  const bytes = Buffer.from(`MARK\n${"x".repeat(50_000)}\na END\n`);
  assert.deepEqual(values(ship(entryOf(fields), bytes)), ["a END"]);
});

test("a match beyond the look-ahead applies from its part on, with any size of chunk", () => {
  const bytes = Buffer.from(`${"x".repeat(LOOK_AHEAD_BYTES)}MARK${"x".repeat(LOOK_AHEAD_BYTES - 4)}\n`);
  for (const capacity of [0, bytes.length]) {
    const parts = (filter: object) =>
      ship(entryOf({ ...filter, maxLineBytes: LOOK_AHEAD_BYTES / 2 }), bytes, {
        capacity,
        room: 8,
      }).records.map(({ part }) => part);
    assert.deepEqual(parts({ exclude: ["MARK"] }), ["1", "2"]);
    assert.deepEqual(parts({ include: ["MARK"] }), ["3", "4/4"]);
  }
});

test("a container's line that has timed out does not hold up the other stream", () => {
  const bytes = Buffer.from(`${rows("stdout P 50%")}2030-01-02T03:05:05Z stderr F next\n`);
  assert.deepEqual(values(ship(entryOf({ container: "cri", exclude: ["MARK"] }), bytes)), ["50%", "next"]);
});

test("exclude masks every part of a joined line's rest that is shipped again without its start", () => {
  const bytes = Buffer.from(
    rows(`stdout P ${"x".repeat(150)}`, "stderr F a", `stdout F ${"x".repeat(150)}`, "stdout F b"),
  );
  const joined = { head: { length: 1, hash: "0" }, ends: { stdout: 1 } };
  const position = startAfter({ ...LINE_START, log: { joined } }, { skipsJoined: false });
  assert.ok(position);
  for (const isOver of [false, true]) {
    const shipped = (filter: object): readonly string[] =>
      values(
        ship(smallEntry({ container: "cri", ...filter }, { maxLineBytes: 200 }), bytes, {
          position,
          budget: { ...UNLIMITED, isOver },
        }),
      );
    assert.deepEqual(shipped({ exclude: ["MARK"] }), ["***", "a", "***", "b"]);
    assert.equal(shipped({ include: ["x"] }).join(""), "x".repeat(300));
  }
});

test("the many late frames of an excluded trace are dropped", () => {
  const entry = entryOf({ multiline: { preset: "python" }, exclude: ["^Traceback"] });
  const writes = [
    "Traceback (most recent call last):\n",
    `${'  File "a"\n'.repeat(200)}ValueError: a\nnext\n`,
  ];
  assert.deepEqual(
    shipWrites(entry, writes, STOP_FLUSH).map(({ value }) => value),
    ["next"],
  );
});

test("time slices don't change which lines of an oversized Python trace follow a match", () => {
  const limits = { maxLineBytes: 24, maxBytes: 10, maxLines: 2 };
  const entry = smallEntry({ multiline: { preset: "python" }, include: ["Traceback"] }, limits);
  const bytes = Buffer.from("Traceback (most recent call last):\n\r\nend");
  const shipped = (isOver: boolean) =>
    ship(entry, bytes, { flush: FINAL_FLUSH, budget: { ...UNLIMITED, isOver } });
  assert.deepEqual(shipped(true), shipped(false));
});

for (const [name, flush] of Object.entries({
  "a final stop": STOP_FLUSH,
  "a timeout": { final: false, partialLine: true, group: true },
}))
  suite(`after ${name}`, () => {
    const shipped = (fields: Record<string, unknown>, ...writes: string[]) =>
      shipWrites(entryOf(fields), writes, flush).map(({ value }) => value);

    test("include ships the whole line if it matches across the cut", () => {
      const entry = entryOf({ include: ["ERROR"], redact: [{ pattern: "12:00" }] });
      assert.deepEqual(shipWrites(entry, ["a\n12:00 ER", "ROR boom\nb\n"], flush), [
        { value: "*** ERROR boom", offset: 10 },
      ]);
    });

    test("include ships the rest of a line that it has matched", () =>
      assert.deepEqual(shipped({ include: ["ERROR"] }, "ERROR bo", "om\nb\n"), ["ERROR bo", "om"]));

    test("exclude drops the rest of a line if it matches across the cut", () =>
      assert.deepEqual(shipped({ exclude: ["^DEBUG"] }, "\ufeffDE", "BUG hidden\nb\n"), ["DE", "b"]));

    test("the late lines of a group follow its first line", () => {
      const writes = [
        "INFO a\nDEBUG b\n\tat a.B.b(B.java:1)\n",
        "\tat a.B.c(B.java:1)\n",
        "\tat a.B.d(B.java:1)\nINFO e\n",
      ];
      for (const multiline of [{ start: "^[A-Z]" }, { continuation: "^\\s" }, { preset: "java" }]) {
        assert.deepEqual(shipped({ multiline, exclude: ["^DEBUG"] }, ...writes), ["INFO a", "INFO e"]);
        assert.equal(shipped({ multiline, include: ["^DEBUG"] }, ...writes).length, 3);
      }
      const fields = { container: "cri", multiline: { start: "^[A-Z]" }, exclude: ["^DEBUG"] };
      assert.deepEqual(shipped(fields, rows("stdout F DEBUG a"), rows("stdout F  b", "stdout F INFO c")), [
        "INFO c",
      ]);
    });

    test("a long group's verdict reaches a limited number of late lines", () => {
      const late = Array.from({ length: GROUP_PARTS_MAX + 2 }, (_, index) => ` ${index}`);
      const lines = [`T MARK${"x".repeat(20_000)}`, ...late];
      for (const container of ["none", "cri"]) {
        const writes = lines.map((line) => (container === "cri" ? rows(`stdout F ${line}`) : `${line}\n`));
        const fields = { container, multiline: { start: "^T " } };
        assert.deepEqual(shipped({ ...fields, exclude: ["MARK"] }, ...writes), lines.slice(-2));
        assert.deepEqual(shipped({ ...fields, include: ["MARK"] }, ...writes), lines.slice(0, -2));
      }
    });

    test("the first part of a long line no longer waits", () => {
      const entry = smallEntry({ exclude: ["MARK"] }, { maxLineBytes: 24 });
      assert.equal(shipWrites(entry, ["x".repeat(60)], NO_FLUSH).length, 0);
      assert.equal(shipWrites(entry, ["x".repeat(60)], flush).length, 3);
    });
  });

/** Ships the file after each write, with a restart in between. */
function shipWrites(entry: Entry, writes: readonly string[], flush: Flush): readonly ShippedRecord[] {
  let checkpoint = "{}";
  return writes.flatMap((_, index) => {
    const bytes = Buffer.from(writes.slice(0, index + 1).join(""));
    const { records, to, position } = ship(entry, bytes, { ...JSON.parse(checkpoint), flush });
    checkpoint = JSON.stringify({ from: to, position });
    return records;
  });
}
