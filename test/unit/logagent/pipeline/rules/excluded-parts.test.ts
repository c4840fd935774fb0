import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { FINAL_FLUSH } from "../../../../../logagent/pipeline/framing/types.ts";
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
    const first = ship(entry, bytes.subarray(0, 60));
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

  test("does not drop the rest of a file that a wrong pattern makes one record", () => {
    const entry = smallEntry({ exclude, multiline: { start: "^NEVER" } }, { maxLines: 2 });
    const shipped = ship(entry, Buffer.from(`PRIVATE\n${"line\n".repeat(99)}`), { flush });
    assert.deepEqual([shipped.dropped, shipped.records.length], [16, 34]);
  });
});
