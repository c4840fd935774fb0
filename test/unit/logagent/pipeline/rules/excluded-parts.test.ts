import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { FINAL_FLUSH, NO_FLUSH } from "../../../../../logagent/pipeline/framing/types.ts";
import { UNLIMITED } from "../../../../../logagent/pipeline/rules/work-budget.ts";
import { entryOf, ship, smallEntry, values } from "./pipeline-fixture.ts";

const exclude = ["PRIVATE"];
const flush = FINAL_FLUSH;

suite("exclude", () => {
  test("drops all frames of a stack trace that is split, and none of the next", () => {
    const trace = (name: string) =>
      `ERROR ${name}\n${`\tat ${name.toLowerCase()}.f(F.java:1)\n`.repeat(1024)}`;
    const entry = entryOf({ exclude, multiline: { preset: "java" } });
    const shipped = ship(entry, Buffer.from(trace("PRIVATE") + trace("PUBLIC")), { flush, room: 2000 });
    assert.equal(`${values(shipped).join("\n")}\n`, trace("PUBLIC"));
  });

  test("drops the rest of a split line after a restart", () => {
    const entry = smallEntry({ exclude }, { maxLineBytes: 24 });
    const bytes = Buffer.from(`PRIVATE ${"x".repeat(1000)} hidden\nnext\n`);
    const first = ship(entry, bytes.subarray(0, 60), { flush: { ...NO_FLUSH, partialLine: true } });
    assert.ok(first.to > 0);
    const rest = ship(entry, bytes, { from: first.to, position: JSON.parse(JSON.stringify(first.position)) });
    assert.deepEqual([values(first), values(rest)], [[], ["next"]]);
  });

  test("keeps the split line of a container's other stream", () => {
    const rows = [
      `stdout P PRIVATE ${"x".repeat(40)}`,
      `stderr P ${"y".repeat(40)}`,
      "stdout F hidden",
      "stderr F end",
    ];
    const bytes = Buffer.from(rows.map((row) => `2030-01-02T03:04:05Z ${row}\n`).join(""));
    const entry = smallEntry({ exclude, container: "cri" }, { maxLineBytes: 24 });
    for (let size = 0; size < bytes.length; size += 10)
      assert.equal(values(ship(entry, bytes, { flush, sizes: [size] })).join(""), `${"y".repeat(40)}end`);
  });

  test("drops the truncated rest of a line whose start a timeout has flushed", () => {
    const bytes = Buffer.from(`PRIVATE hidden ${"x".repeat(40)}\nnext\n`);
    const shipRest = (fields: Record<string, unknown>) => {
      const entry = smallEntry({ ...fields, longLines: "truncate" }, { maxLineBytes: 24 });
      const start = ship(entry, bytes.subarray(0, 8), { flush: { ...NO_FLUSH, partialLine: true } });
      assert.equal(start.to, 8);
      return ship(entry, bytes, { from: start.to, position: start.position });
    };
    assert.deepEqual(values(shipRest({ exclude })), ["next"]);
    assert.partialDeepStrictEqual(shipRest({}).records, [
      { value: "hidden xxxxxx[truncated]", part: "2/2" },
      { value: "next" },
    ]);
  });

  test("forgets a container's line that ends truncated, wherever a time slice ends", () => {
    // The rows of the stdout line are spread too far to be joined, and the stderr line is still open at the end.
    const rows = ["stdout P PRIVATE", "stderr P open", `stdout P hidden ${"x".repeat(25)}`, "stdout F end"];
    const bytes = Buffer.from(rows.map((row) => `2030-01-02T03:04:05.000000000+00:00 ${row}\n`).join(""));
    const entry = smallEntry({ exclude, container: "cri", longLines: "truncate" }, { maxLineBytes: 24 });
    for (const isOver of [false, true]) {
      const shipped = ship(entry, bytes, { flush, budget: { ...UNLIMITED, isOver } });
      assert.deepEqual(values(shipped), ["open"]);
      assert.equal(shipped.position?.excluded, undefined);
    }
  });

  test("does not drop the rest of a file that a wrong pattern makes one record", () => {
    const entry = smallEntry({ exclude, multiline: { start: "^NEVER" } }, { maxLines: 2 });
    const shipped = ship(entry, Buffer.from(`PRIVATE\n${"line\n".repeat(99)}`), { flush });
    assert.deepEqual([shipped.dropped, shipped.records.length], [16, 34]);
  });
});
