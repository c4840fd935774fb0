import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { NO_FLUSH } from "../../../../../logagent/pipeline/framing/types.ts";
import { entryOf, ship, values } from "./pipeline-fixture.ts";

const RULES = { multiline: { start: "^E" }, partialLineTimeoutMs: 500 };
const GROUP = { ...NO_FLUSH, group: true };

/** Ships `start` at its timeout, and then `rest` byte by byte in a new pipeline, as after a restart. */
function inTwoRuns(start: string, rest: string, fields: object = {}, encoding: BufferEncoding = "utf8") {
  const entry = entryOf({ ...RULES, ...fields });
  const file = Buffer.from(start + rest, encoding);
  const first = ship(entry, Buffer.from(start, encoding), { flush: { ...NO_FLUSH, partialLine: true } });
  const sizes = [...file.keys()].slice(first.to);
  const second = ship(entry, file, { from: first.to, position: first.position, sizes, flush: GROUP });
  assert.equal(second.to, file.length);
  return {
    records: [...first.records, ...second.records],
    atOnce: ship(entry, file, { flush: GROUP }).records,
  };
}

const partsOf = (...args: Parameters<typeof inTwoRuns>) =>
  inTwoRuns(...args).records.map(({ value, part }) => [value, part]);

suite("LinePipeline.run() of a group whose last line has no newline", () => {
  test("makes the same records as if the newline had come in time", () => {
    for (const { records, atOnce } of [
      inTwoRuns("E0\nE1\n a\n b", "\nE2\n"),
      inTwoRuns("E0\r\nE1\r\n b\r", "\nE2\r\n"),
      inTwoRuns("E0\nE1\n b", "\r\nE2\n", { encoding: "utf-16le" }, "utf16le"),
      inTwoRuns("E0\nE1\n b", "\nE2\n", { parse: { pattern: "^(?P<id>E.)(?P<rest>(?s:.*))" } }),
      inTwoRuns("a;\nb\nc;", "\nd;\n", { multiline: { end: ";$" } }),
    ]) {
      assert.equal(records.length, 3);
      assert.deepEqual(records, atOnce);
    }
  });

  test("ships more text of that line as the second part", () => {
    assert.deepEqual(partsOf("E1\n a", "b\n"), [
      ["E1\n a", undefined],
      ["b", "2/2"],
    ]);
  });

  test("does not join a line that starts the next group", () => {
    assert.deepEqual(partsOf("E1\n a\nE2", "b\n"), [
      ["E1\n a", undefined],
      ["E2", "1"],
      ["b", "2/2"],
    ]);
  });

  test("waits for the line's timeout, if there is one", () => {
    const shipped = (fields: object) =>
      values(ship(entryOf({ ...fields }), Buffer.from("E1\n a\n b"), { flush: GROUP }));
    assert.deepEqual(shipped(RULES), []);
    assert.deepEqual(shipped({ multiline: RULES.multiline }), ["E1\n a"]);
  });

  test("excludes the rest of an excluded line", () => {
    assert.deepEqual(partsOf("E1\n private", " text\nE2\n", { exclude: ["private"] }), [["E2", undefined]]);
  });

  test("masks a secret that the timeout cuts", () => {
    const parts = partsOf("E1\n key=777", "888;\n", { redact: [{ pattern: "key=\\d{6}" }] });
    assert.equal(parts.length, 2);
    assert.doesNotMatch(parts.join(), /7|8/);
  });
});
