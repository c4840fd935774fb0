import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import path from "node:path";
import { suite, test } from "node:test";
import { count, lineOf, verdictOf } from "../../../bench/faults/harness/count.ts";
import { FAULTS } from "../../../bench/faults/harness/faults.ts";
import {
  differences,
  type Outcome,
  publishedTables,
  verdictTable,
  withCells,
  withTable,
} from "../../../bench/faults/harness/table.ts";

const read = (file: string) => readFileSync(path.join(import.meta.dirname, "../../..", file), "utf8");
const recorded: readonly Outcome[] = JSON.parse(read("bench/faults/result.json"));

suite("the no-loss table", () => {
  test("is the same in the README and the reference as in the recorded result", () => {
    for (const [page, table] of publishedTables(recorded))
      assert.equal(withTable(read(page), table), read(page));
  });

  test("covers every fault for every shipper, except the outage for Vector", () => {
    const shippers = [
      "logagent, exactly once",
      "logagent",
      "rsyslog",
      "syslog-ng",
      "Fluent Bit",
      "OTel Collector",
      "Filebeat",
      "Vector",
      "tail + kafkajs",
    ];
    assert.deepEqual(
      recorded.map(({ fault, shipper }) => [fault, shipper]),
      FAULTS.flatMap(({ name, title }) =>
        shippers
          .filter((shipper) => name !== "outage" || shipper !== "Vector")
          .map((shipper) => [title, shipper]),
      ),
    );
  });

  const cell = (fault: string, shipper: string, crashes = 0) => ({
    ...count(["a"], [lineOf(0, "a")]),
    fault,
    shipper,
    crashes,
    peakMiB: 1,
  });

  test("withCells() keeps the shippers and the faults that did not run", () => {
    const recorded = [cell("f", "a"), cell("f", "b"), cell("h", "a")];
    const measured = [cell("g", "b", 1), cell("f", "c", 1), cell("f", "a", 1)];
    assert.deepEqual(withCells(recorded, measured, ["f", "g", "h"]), [
      cell("f", "a", 1),
      cell("f", "b"),
      cell("f", "c", 1),
      cell("g", "b", 1),
      cell("h", "a"),
    ]);
  });

  test("verdictTable() marks a cell without a result, and keeps the others in their columns", () => {
    assert.match(
      verdictTable([cell("f", "a"), cell("f", "b"), cell("g", "b")]),
      /^\| g \| not measured \| ok \|$/m,
    );
  });

  test("differences() reports a changed verdict, but not a changed count", () => {
    const then = { ...count(["a"], [lineOf(0, "a")]), fault: "f", shipper: "s", crashes: 0, peakMiB: 1 };
    assert.deepEqual(differences([{ ...then, twice: 2 }], [{ ...then, twice: 1 }]), []);
    assert.deepEqual(differences([{ ...then, twice: 2 }], [then]), [
      'f: s has "duplicates", and the record has "ok".',
    ]);
  });
});

suite("count()", () => {
  const files = ["a", "a", "b", "a"];
  const lines = (...numbers: number[]) => numbers.map((number) => lineOf(number, files[number] ?? "c"));
  const clean = { written: 4, missing: 0, twice: 0, outOfOrder: 0, torn: 0, goesOn: true };
  const half = lineOf(1, "a").slice(0, 20);
  const cases = [
    ["accepts lines of different files in any order", lines(2, 0, 1, 3), {}, "ok"],
    ["detects reordering within a file", lines(1, 0, 2, 3), { outOfOrder: 1 }, "reorders"],
    ["does not mistake a duplicate for reordering", lines(0, 1, 0, 1, 2, 3), { twice: 2 }, "duplicates"],
    ["does not let a repeat make up for a gap", lines(0, 0, 2, 3), { missing: 1, twice: 1 }, "**loses**"],
    ["does not accept half a line", [half, ...lines(0, 2, 3)], { missing: 1, torn: 1 }, "**loses**"],
    ["detects records that were never written", ["", ...lines(0, 1, 2, 3, 4)], { torn: 2 }, "tears"],
    ["detects a stalled shipper", lines(0, 1), { missing: 2, goesOn: false }, "**stalls**"],
  ] as const;
  for (const [name, records, found, verdict] of cases) {
    test(name, () => {
      const counts = count(files, records);
      assert.deepEqual(counts, { ...clean, ...found });
      assert.equal(verdictOf(counts), verdict);
    });
  }
});
