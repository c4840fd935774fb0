import assert from "node:assert/strict";
import { test } from "node:test";
import { msToRfc3339 } from "../../../../../../logagent/pipeline/rules/time/instant.ts";

test("msToRfc3339() matches Date, also across seconds and for fractions of a millisecond", () => {
  const startMs = Date.UTC(2026, 11, 31, 23, 59, 59);
  for (const ms of [0, 7, 70, 999, 999.9, 1_000, 1_001.5, 5, -startMs])
    assert.equal(msToRfc3339(startMs + ms), new Date(startMs + ms).toISOString());
});
