import assert from "node:assert/strict";
import { test } from "node:test";
import { type Problem, problem } from "../../../../../conf/diagnostics/problems.ts";
import { whyBehind } from "../../../../../logagent/control/watermark/why-behind.ts";

const NOT_FOUND = problem("pod-not-found", { pod: "shop/a", node: "n" });
const WAITING = problem("waiting-for-metadata", { path: "/0.log", files: 1, bytes: 9, pod: "shop_a_1" });

const causeOf = (...problems: Problem[]) => whyBehind({ state: "running", problems, bytesBehind: 9 }) ?? "";

test("the cause names an unknown pod, and the options that settle it", () => {
  assert.match(causeOf(NOT_FOUND, WAITING), /"shop_a_1".*shipUnknown.*discardUnknown/);
});

test("during an outage of the API server, the cause is the outage", () => {
  const cause = causeOf(problem("kubernetes-unavailable", { reason: "status 503" }), WAITING);
  assert.match(cause, /status 503/);
  assert.doesNotMatch(cause, /shipUnknown/);
});

test("a warning about a pod that is shipped is no cause", () => {
  const hint = { pod: "shop/a", pods: 1, annotation: "logagent/exclude", reason: "kubernetes.hints is off" };
  assert.equal(causeOf(NOT_FOUND, problem("pod-hint-ignored", hint)), "");
});

test("an overlap with an earlier entry is no cause", () => {
  assert.equal(
    causeOf(problem("entries-overlap", { path: "/a.log", more: 0, reason: "it comes first" })),
    "",
  );
});
