import assert from "node:assert/strict";
import { test } from "node:test";
import { hostRow } from "../../../../../console/server/fleet/host-table.ts";
import { hostView } from "../../../../../console/server/host/host-view.ts";
import { fleetReport } from "../../../../../ctl/fleet/agents/report.ts";
import { explain } from "../../../../../ctl/fleet/explain/explanation.ts";
import { keyValue, NOW_MS, statusOf } from "../../../ctl/fleet/status-fixture.ts";

function shown(status: object) {
  const kvs = [
    keyValue("/p/a/status", { ...statusOf(), ...status }, 7),
    keyValue("/p/a/collect_config", [], 7),
  ];
  const report = fleetReport("/p", kvs, NOW_MS)[0] ?? assert.fail();
  const fleet = { prefix: "/p", revision: 7, keys: new Map(kvs.map((kv) => [String(kv.key), kv])) };
  const view = hostView(report, explain(report, { fleet, running: undefined }), { kind: "asking" });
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
