import assert from "node:assert/strict";
import { test } from "node:test";
import { hostRow } from "../../../../../console/server/fleet/host-table.ts";
import type { TaskPoll } from "../../../../../console/server/host/agent-query.ts";
import { hostView } from "../../../../../console/server/host/host-view.ts";
import { fleetReport } from "../../../../../ctl/fleet/agents/report.ts";
import { explain } from "../../../../../ctl/fleet/explain/explanation.ts";
import { keyValue, NOW_MS, statusOf } from "../../../ctl/fleet/status-fixture.ts";

function shown(status: object, poll: TaskPoll = { kind: "asking" }) {
  const kvs = [
    keyValue("/p/a/status", { ...statusOf(), ...status }, 7),
    keyValue("/p/a/collect_config", [], 7),
  ];
  const report = fleetReport("/p", kvs, NOW_MS)[0] ?? assert.fail();
  const fleet = { prefix: "/p", revision: 7, keys: new Map(kvs.map((kv) => [String(kv.key), kv])) };
  const view = hostView(report, explain(report, { fleet, running: undefined }), poll);
  return { view, row: hostRow(report) };
}

test("hostView() shows one sentence for all topic flags of a kind", () => {
  const { view } = shown({ flags: ["topic-one-replica:web", "topic-one-replica:app"] });
  assert.deepEqual(
    view.findings.map(({ problem }) => problem),
    ["Topics web, app have only one replica"],
  );
});

test("hostView() and hostRow() show a sentence instead of a flag's code", () => {
  const { view, row } = shown({ flags: ["topic-waiting:web"] });
  const sentence = "Topic web cannot be written to";
  assert.deepEqual([view.findings[0]?.problem, row.why], [sentence, sentence]);
});

test("hostView() and hostRow() give advice once, even if the agent's message includes it", () => {
  const problems = [
    "Topic ordres does not exist (UNKNOWN_TOPIC_OR_PARTITION): create it, or correct the name in the collect config",
  ];
  const { view, row } = shown({
    worst: [{ path: "/a.log", topic: "ordres", state: "waiting", bytesBehind: 1, problems }],
  });
  for (const text of [`${view.findings[0]?.problem} ${view.findings[0]?.next}`, `${row.why} ${row.next}`])
    assert.equal(text.match(/create/gi)?.length, 1, text);
});

test("hostView() describes a stored loss reason, and passes an unknown one through", () => {
  const losses = ["gone while nobody held it", "a newer reason"].map((reason) => ({
    path: "/a.log",
    from: 0,
    to: 9,
    reason,
    at: "2020-01-02T03:04:05.678Z",
  }));
  assert.deepEqual(
    shown({ losses }).view.losses.map(({ reason }) => reason),
    ["removed while the agent did not have it open", "a newer reason"],
  );
});

test("hostView() and hostRow() report a slow sink once, with the current waiting time", () => {
  const { view, row } = shown({
    totals: { ...statusOf().totals, oldestUnackedAgeMs: 25_000 },
    flags: ["sink-slow"],
    details: { "sink-slow": "topic t is slow: a line has been unacknowledged for more than 10s" },
  });
  const sentence = "the sink is slow: a line has been unacknowledged for 25s";
  assert.deepEqual(
    [view.findings.map(({ problem }) => problem), row.why, row.more],
    [[sentence], sentence, undefined],
  );
});

test("hostView() shows no rate for a task that is between two bursts of its rate limit", () => {
  const rateOf = (isHeldByRate: boolean, linesAcked: number) => {
    const idle = {
      oldestUnackedAgeMs: 0,
      linesDropped: 0,
      linesRejected: 0,
      fileCount: 1,
      files: [],
      problems: [],
    };
    const task = { ...idle, path: "/a.log", topic: "t", state: "running", bytesBehind: 9, isHeldByRate };
    const before = { atMs: 0, leftOut: 0, tasks: [{ ...task, linesAcked: 0 }] };
    const response = { atMs: 10_000, leftOut: 0, tasks: [{ ...task, linesAcked }] };
    return shown({}, { kind: "responded", response, before }).view.tasks[0]?.linesPerSecond;
  };
  assert.deepEqual([rateOf(true, 20), rateOf(true, 0), rateOf(false, 0)], [2, undefined, 0]);
});
