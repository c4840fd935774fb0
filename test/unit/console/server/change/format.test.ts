import assert from "node:assert/strict";
import { test } from "node:test";
import { noteOf, reformatDurations } from "../../../../../console/server/change/format.ts";
import { DEFAULT_GATES } from "../../../../../ctl/fleet/rollout/gates/gates.ts";
import { nextAction, type RolloutHost } from "../../../../../ctl/fleet/rollout/gates/step-or-roll-back.ts";

const reaches = [{ step: 0, percent: 50, revision: 1, at: "" }];

for (const [bakeMs, time] of [
  [120_000, "2 min"],
  [90_000, "1 min 30 s"],
  [3_600_000, "1 h"],
  [20_000, "20 s"],
] as const) {
  test(`noteOf() reformats the engine's note for a bake time of ${time}`, () => {
    const now = { config: {}, tasks: [] };
    const hosts = [{ kind: "entries", outcome: "applied", now, waitedMs: 0 }] as unknown as RolloutHost[];
    const pace = { steps: [50, 100], bakeMs, gates: DEFAULT_GATES };
    const action = nextAction({ state: { reaches }, pace, hosts, timers: {}, nowMs: 0 });
    assert.equal(action.kind, "wait");
    assert.equal(noteOf({ phase: "stepping", reaches }, action.note), `baking for ${time}`);
  });
}

test("noteOf() gives the rollback reason, or else describes the phase if no step is pending", () => {
  assert.equal(
    noteOf({ phase: "sweeping", reaches, why: "a: no word after 1m0s" }, "old"),
    "a: no word after 1 min",
  );
  assert.match(noteOf({ phase: "settling", reaches }, "old"), /^The change applies to all hosts/);
  assert.match(noteOf({ phase: "stepping", reaches: [] }, ""), /first step/);
  assert.equal(noteOf({ phase: "stepping", reaches }, ""), "");
});

test("reformatDurations() leaves user text and paths unchanged", () => {
  assert.equal(reformatDurations("/log/2m0s hung for 5m0s"), "/log/2m0s hung for 5m0s");
});
