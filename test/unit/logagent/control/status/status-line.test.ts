import assert from "node:assert/strict";
import { test } from "node:test";
import { problem } from "../../../../../conf/diagnostics/problems.ts";
import { statusLine } from "../../../../../logagent/control/status/readiness.ts";
import { waitingTopic } from "../../../../support/fakes/waiting-topic.ts";
import { APPLIED, agentView, taskStatus } from "./task-status.ts";

test("statusLine() sums up the tasks", () => {
  const tasks = () => [taskStatus({ files: 2, bytesBehind: 30 }), taskStatus({ bytesBehind: 4 })];
  assert.equal(statusLine(agentView({ tasks })), "10.0.0.1: revision 7, entries 1, files 3, bytes behind 34");
});

test("statusLine() includes an unreachable sink, a rejected config, and the first task problem", () => {
  const view = agentView({
    config: () => ({ ...APPLIED, failed: { revision: 8, reason: "no topic" } }),
    tasks: () => [
      taskStatus(),
      taskStatus({
        problems: ["Cannot open a", "Cannot open b"].map((reason) => problem("unclassified", { reason })),
      }),
    ],
    topic: () => waitingTopic("no broker answers"),
  });
  assert.deepEqual(statusLine(view).split("; ").slice(1), [
    "sink not reachable: no broker answers",
    "revision 8 was rejected: no topic",
    "Cannot open a",
  ]);
});
