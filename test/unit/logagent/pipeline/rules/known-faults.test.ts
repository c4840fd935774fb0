import assert from "node:assert/strict";
import { test } from "node:test";
import { FINAL_FLUSH } from "../../../../../logagent/pipeline/framing/types.ts";
import { UNLIMITED } from "../../../../../logagent/pipeline/rules/work-budget.ts";
import { ship, smallEntry, values } from "./pipeline-fixture.ts";

// Only a run's first record looks back past a limit that fell among tentative lines. The framing could mark that cut.
test("known fault: whether the end of an oversized Python trace follows a filter's match depends on the time slices", () => {
  const limits = { maxLineBytes: 24, maxBytes: 10, maxLines: 2 };
  const entry = smallEntry({ multiline: { preset: "python" }, include: ["Traceback"] }, limits);
  const bytes = Buffer.from("Traceback (most recent call last):\n\r\nend");
  const shipsEnd = (isOver: boolean) =>
    values(ship(entry, bytes, { flush: FINAL_FLUSH, budget: { ...UNLIMITED, isOver } })).includes("end");
  assert.notEqual(shipsEnd(true), shipsEnd(false), "This bug seems to be fixed");
});
