import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { findRows, type RowFormat } from "../../../../../logagent/pipeline/container/find-rows.ts";
import { runtimeTimeEnd, timeEnd, timeMs } from "../../../../../logagent/pipeline/container/row-time.ts";
import { Text } from "../../../../../logagent/pipeline/encode/byte-writer.ts";
import { STREAM_NAMES } from "../../../../../logagent/pipeline/framing/types.ts";
import { closingQuote, writeUnescaped } from "../../../../../logagent/pipeline/parse/escapes.ts";

/** Each row as its stream, its CRI tag and its text. */
function rowsOf(log: string, format: RowFormat = "auto"): string[] {
  const bytes = Buffer.from(log);
  const rows = findRows({
    bytes,
    base: 0,
    from: 0,
    end: bytes.length,
    format,
    rest: undefined,
    final: true,
    partialLine: false,
    rowsMax: 100,
    rowBytesMax: 10_000,
  });
  assert.equal(rows.to, bytes.length);
  return Array.from({ length: rows.count }, (_, row) => {
    const text = bytes.subarray(rows.textStarts[row], rows.textEnds[row]);
    const target = Buffer.alloc(text.length);
    const written = rows.isEscaped(row) ? writeUnescaped(target, 0, text, 0, text.length) : text.copy(target);
    const stream = STREAM_NAMES[rows.streams[row]!];
    return `${stream} ${rows.isLast(row) ? "F" : "P"} ${target.subarray(0, written)}`;
  });
}

const TIME = "2016-10-06T00:17:09.669794202Z";

suite("findRows() reads CRI's format", () => {
  const cases: readonly (readonly [what: string, row: string, expected: string])[] = [
    ["a whole line", `${TIME} stdout F a line`, "stdout F a line"],
    ["a piece, with the spaces at its end", `${TIME} stderr P a  `, "stderr P a  "],
    ["an empty line", `${TIME} stdout F `, "stdout F "],
    ["an empty line whose last space somebody cut off", `${TIME} stdout F`, "stdout F "],
    ["more tags", `${TIME} stdout F:x:y a`, "stdout F a"],
    ["an offset, as CRI-O writes it", "2016-10-06T00:17:09.669794202+00:00 stdout F a", "stdout F a"],
    ["a carriage return, which belongs to the program", `${TIME} stdout F a\r`, "stdout F a\r"],
    [
      "text that looks like another row",
      `${TIME} stdout F ${TIME} stderr P {"log":"x"}`,
      `stdout F ${TIME} stderr P {"log":"x"}`,
    ],
    ["another tag: not in the format", `${TIME} stdout X a`, `plain F ${TIME} stdout X a`],
    ["another stream", `${TIME} stdin F a`, `plain F ${TIME} stdin F a`],
    [
      "a time that is none",
      "2016-10-06 00:17:09.669794202Z stdout F a",
      "plain F 2016-10-06 00:17:09.669794202Z stdout F a",
    ],
    ["a date alone", "2016-10-06", "plain F 2016-10-06"],
  ];
  for (const [what, row, expected] of cases) {
    test(what, () => {
      assert.deepEqual(rowsOf(`${row}\n`), [expected]);
      assert.deepEqual(rowsOf(row, "cri"), [expected]);
      assert.deepEqual(rowsOf(row, "docker"), [`plain F ${row}`]);
    });
  }
});

suite("findRows() reads Docker's json-file", () => {
  const end = `"stream":"stdout","time":"${TIME}"}`;
  const cases: readonly (readonly [what: string, row: string, expected: string])[] = [
    ["a whole line", `{"log":"a line\\n",${end}`, "stdout F a line"],
    ["a piece", `{"log":"a line",${end}`, "stdout P a line"],
    ["an empty line", `{"log":"\\n",${end}`, "stdout F "],
    ["an empty piece", `{"log":"",${end}`, "stdout P "],
    ["an empty piece as Docker writes it", `{${end}`, "stdout P "],
    ["a backslash before an n", `{"log":"C:\\\\n",${end}`, "stdout P C:\\n"],
    [
      "escapes",
      `{"log":"\\u003ca\\u003e \\"\\\\\\t\\u2028\\ufffd\\ud83d\\ude00\\u0000\\n",${end}`,
      'stdout F <a> "\\\t\u2028\ufffd😀\0',
    ],
    ["half a surrogate", `{"log":"\\ud83d.\\ude00",${end}`, "stdout P \ufffd.\ufffd"],
    [
      "labels",
      `{"log":"a\\n","stream":"stderr","attrs":{"a":"}\\"","b":[{}]},"time":"${TIME}"}`,
      "stderr F a",
    ],
    ["another order, and blanks", `{ "time" : "${TIME}", "stream": "stderr", "log": "a\\n" }`, "stderr F a"],
    ["a line in two", `{"log":"a\\nb\\n",${end}`, `plain F {"log":"a\\nb\\n",${end}`],
    [
      "a field that Docker does not write",
      `{"log":"a\\n","level":"info",${end}`,
      `plain F {"log":"a\\n","level":"info",${end}`,
    ],
    [
      "a row torn by a crash, and the next",
      `{"log":"a{"log":"b\\n",${end}`,
      `plain F {"log":"a{"log":"b\\n",${end}`,
    ],
    ["a program's own JSON", '{"level":"info","time":1}', 'plain F {"level":"info","time":1}'],
    ["an object without anything", "{}", "plain F {}"],
  ];
  for (const [what, row, expected] of cases) {
    test(what, () => {
      assert.deepEqual(rowsOf(`${row}\n`), [expected]);
      assert.deepEqual(rowsOf(row, "docker"), [expected]);
      assert.deepEqual(rowsOf(row, "cri"), [`plain F ${row}`]);
    });
  }
});

suite("row-time", () => {
  test("timeMs() agrees with Date.parse()", async () => {
    const time = fc.record({
      ms: fc.integer({ min: -2_000_000_000_000, max: 253_402_300_799_000 }),
      digits: fc.integer({ min: 0, max: 9 }),
      zone: fc.constantFrom("Z", "+00:00", "+05:30", "-11:45"),
    });
    const property = fc.property(time, ({ ms, digits, zone }) => {
      const [seconds = "", fraction = ""] = new Date(ms).toISOString().slice(0, -1).split(".");
      const text = `${seconds}${digits === 0 ? "" : `.${`${fraction}654321`.slice(0, digits)}`}${zone}`;
      const bytes = Buffer.from(`x${text} y`);
      assert.equal(timeEnd(bytes, 1), 1 + text.length);
      assert.equal(timeMs(bytes, 1), Date.parse(text));
    });
    await fc.assert(property, { numRuns: 1000 });
  });

  test("runtimeTimeEnd() agrees with timeEnd(), whichever byte is changed or missing", () => {
    const text = new Text();
    for (const end of ["7Z s", "78Z s", "789Z s", "7890Z s", "789+01:00 s"]) {
      const usual = Buffer.from(`x2026-01-02T03:04:05.9123456${end}`);
      for (let at = 1; at < usual.length; at++) {
        const changed = Array.from({ length: 256 }, (_, byte) => Buffer.from(usual).fill(byte, at, at + 1));
        for (const bytes of [usual.subarray(0, at), ...changed]) {
          text.moveTo(bytes);
          assert.equal(runtimeTimeEnd(text, 1), timeEnd(bytes, 1));
        }
      }
    }
  });
});

suite("escapes", () => {
  test("writeUnescaped() agrees with JSON.parse(), and never expands its input [slow]", async () => {
    const text = fc.oneof(fc.string({ unit: "binary" }), fc.string({ unit: "grapheme" }));
    const property = fc.property(text, fc.boolean(), (value, isAscii) => {
      const quoted = JSON.stringify(value);
      const json = isAscii
        ? quoted.replace(/[^ -~]/g, (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`)
        : quoted;
      const bytes = Buffer.from(json);
      const end = closingQuote(bytes, 1, bytes.length);
      assert.equal(end, bytes.length - 1);
      const target = Buffer.alloc(end - 1);
      const written = writeUnescaped(target, 0, bytes, 1, end);
      assert.equal(target.toString("utf8", 0, written), Buffer.from(value).toString());
    });
    await fc.assert(property, { numRuns: 2000 });
  });
});
