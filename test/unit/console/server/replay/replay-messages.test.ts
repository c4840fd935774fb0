import assert from "node:assert/strict";
import { test } from "node:test";
import { NOT_STARTED, type ReplayProgress } from "../../../../../conf/fleet/replay.ts";
import { hostPage, summaryOf } from "../../../../../console/server/replay/replay-messages.ts";
import { replayStatus } from "../../../../../ctl/fleet/replay/replay-status.ts";
import type { ReplayRecord } from "../../../../../ctl/fleet/replay/replay-store.ts";

function replayOf(progress: readonly Partial<ReplayProgress>[], more: Partial<ReplayRecord> = {}) {
  const byAgent = new Map(progress.map((one, n) => [`h${n}`, { ...NOT_STARTED, ...one }]));
  const range = { sink: "default", sinceMs: 0, untilMs: 1, deadlineMs: 10 };
  const record: ReplayRecord = {
    id: "a",
    at: "",
    user: "ann",
    kind: "replay",
    ...range,
    agents: [...byAgent.keys()],
    tooOld: [],
    ...more,
  };
  const status = replayStatus(record, byAgent, 5);
  return {
    summary: summaryOf(status, record),
    page: (query = "") => hostPage(status, new URLSearchParams(query)),
  };
}

test("the progress counts hosts that have not started, but not those that are too old", () => {
  const done = { state: "done", bytes: 100 } as const;
  assert.equal(replayOf([done, {}, {}, {}]).summary.share, 0.25);
  assert.equal(replayOf([done, { state: "running", bytes: 100, totalBytes: 300 }]).summary.share, 0.5);
  assert.equal(replayOf([done], { tooOld: ["old"] }).summary.share, 1);
  assert.equal(replayOf([{}], { canceledBy: "bob" }).summary.share, 0);
});

test("a replay that is blocked, waits or has sent nothing is told apart from one that runs or is done", () => {
  const running = { state: "running", totalBytes: 9 } as const;
  const done = { state: "done", bytes: 9, records: 1 } as const;
  const shown = (...hosts: Partial<ReplayProgress>[]) => {
    const { summary, page } = replayOf(hosts);
    return [summary.state, summary.shownState, ...page().hosts.map(({ state }) => state)];
  };
  assert.deepEqual(shown(running, { ...running, blockedBy: "no topic" }), [
    "running",
    "blocked",
    "blocked",
    "running",
  ]);
  assert.deepEqual(shown(running, {}), ["running", "running", "running", "waiting"]);
  assert.deepEqual(shown(done, {}), ["running", "waiting", "waiting", "done"]);
  assert.deepEqual(shown(done, { state: "done" }), ["done", "done", "nothing sent", "done"]);
  assert.deepEqual(shown({ state: "done" }), ["done", "nothing sent", "nothing sent"]);
  assert.equal(replayOf([{ state: "done" }]).summary.share, 0);
});

test("an invalid page number selects the nearest page", () => {
  const { page } = replayOf(Array.from({ length: 120 }, () => ({})));
  const pages = ["-1", "x", "2.5", "1e99"].map((text) => page(`page=${text}`).page);
  assert.deepEqual(pages, [1, 1, 2, 3]);
  assert.deepEqual(page("search=none&page=3"), { hosts: [], matching: 0, page: 1 });
});

test("an agent's texts are limited, and the rest is counted", () => {
  const [host] = replayOf([{ problems: Array(25).fill("x".repeat(2_000)) }]).page().hosts;
  assert.deepEqual(host?.problems, [
    ...Array(10).fill(`${"x".repeat(1_000)}…`),
    "15 more: see logctl replay status",
  ]);
});

test("a host of a canceled replay no longer waits for anything", () => {
  const { page } = replayOf([{ state: "running", blockedBy: "the topic" }], { canceledBy: "bob" });
  assert.partialDeepStrictEqual(page().hosts, [{ state: "canceled", blockedBy: null }]);
});
