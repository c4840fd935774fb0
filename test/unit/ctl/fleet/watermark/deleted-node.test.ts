import assert from "node:assert/strict";
import { test } from "node:test";
import type { StoredWatermarks } from "../../../../../conf/fleet/watermark.ts";
import { owedAtDeletion } from "../../../../../ctl/fleet/watermark/deleted-node.ts";

const AT = 1_800_000_000_000;
const ALL = { "app-slow": AT - 1_000, "app-*": AT };

/** The Node is deleted `minutes` after the watermark. */
function owed(fields: Partial<StoredWatermarks>, minutes = 1, newTopics: string[] = []) {
  const topics = Object.entries(ALL).map(([topic, throughMs]) => ({ topic, throughMs }));
  const stored: StoredWatermarks = {
    state: "active",
    instance: "1",
    groups: [],
    gaps: [],
    topics,
    ...fields,
  };
  const host = { state: "offline", stored, revision: 1, hasSettings: false, newTopics } as const;
  const found = owedAtDeletion(host, { deletedAtMs: AT + minutes * 60_000, onlineAtMs: 0 });
  return Object.fromEntries(found.map(({ topic, throughMs }) => [topic, throughMs]));
}

test("a node owes nothing after a clean stop, a final stop or a dismissal", () => {
  assert.deepEqual(owed({ stop: "drained", liveTopics: ["app-a"] }, 9), {});
  for (const state of ["finished", "dismissed"] as const) assert.deepEqual(owed({ state }, 600), {});
});

test("any other node owes its live topics, each from its own watermark", () => {
  for (const stop of ["none", "pending"] as const)
    assert.deepEqual(owed({ stop, liveTopics: ["app-a", "app-slow"] }), {
      "app-a": AT,
      "app-slow": AT - 1_000,
    });
  assert.deepEqual(owed({ stop: "none", liveTopics: [] }), {});
});

test("a node that ran without its agent, or with an agent of 0.5.0, owes all topics", () => {
  for (const stop of ["none", "drained"] as const) assert.deepEqual(owed({ stop, liveTopics: [] }, 11), ALL);
  assert.deepEqual(owed({}), ALL);
});

test("a node owes all lines of an entry that it has never run", () => {
  for (const stop of ["none", "drained"] as const)
    assert.deepEqual(owed({ stop, liveTopics: [] }, 1, ["new"]), { new: 0 });
});
