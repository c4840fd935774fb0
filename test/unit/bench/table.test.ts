import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { BASELINE, type Row } from "../../../bench/runner/benchmark.ts";
import { publishedTable, tableOf } from "../../../bench/runner/table.ts";

const cpu: Row = { work: "CPU", unit: "%", better: "less", ours: 2 };
const versusPeer: Row = { ...cpu, peer: { name: "peer", value: 8 }, goal: { ratio: 5 } };
const versusBaseline: Row = { ...cpu, peer: { name: BASELINE, value: 3 } };
const body = (table: string) => table.trim().split("\n").slice(2);

suite("a benchmark's table", () => {
  test("has the goals and the baseline on the terminal", () => {
    assert.deepEqual(body(tableOf([versusPeer, versusBaseline])), [
      "| CPU | **4.00 ×** | 2 % | peer: 8 | ≥ 5 ×: **missed** |  |",
      "| CPU | **1.50 ×** | 2 % | baseline: 3 |  |  |",
    ]);
  });

  test("is published without the goals and the baseline", () => {
    assert.deepEqual(body(publishedTable([versusPeer, versusBaseline])), [
      "| CPU | **4.00 ×** | 2 % | peer: 8 |",
    ]);
  });

  test("keeps our result and the floor if the baseline is the only peer", () => {
    const row = { ...versusBaseline, floor: { name: "stat", value: 1 } };
    assert.deepEqual(body(publishedTable([row])), ["| CPU | 2 % | stat: 1 |"]);
  });
});
