import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { AgentStatus } from "../../../../../conf/diagnostics/agent-status.ts";
import {
  definitionOf,
  PROBLEM_SECTIONS,
  type ProblemCode,
} from "../../../../../conf/diagnostics/problems.ts";
import { agentJson, problemsText } from "../../../../../ctl/fleet/agents/agent-format.ts";
import { statusFindings } from "../../../../../ctl/fleet/agents/findings.ts";
import { readableFindings } from "../../../../../ctl/fleet/agents/readable-findings.ts";
import { fleetReport } from "../../../../../ctl/fleet/agents/report.ts";
import { selectAgents } from "../../../../../ctl/fleet/agents/selection.ts";
import { missingTopic } from "../../../../../logagent/outputs/kafka/producer-settings.ts";
import { keyValue, NOW_MS, statusOf } from "../status-fixture.ts";

const readable = (status: Partial<AgentStatus>) => readableFindings(statusFindings(statusOf(status)));
const sentences = (...flags: string[]) => readable({ flags }).map(({ problem }) => problem);

/** The message and the advice for a task's problem, from an agent that sends no codes. */
function shown(message: string, path = "/a.log"): readonly [string, string | undefined] {
  const worst = [{ path, topic: "t", state: "running", bytesBehind: 0, problems: [message] }];
  const { problem, next } = readable({ worst })[0] ?? assert.fail();
  return [problem, next];
}

suite("readableFindings()", () => {
  test("has one sentence for each kind of topic flag, and names a topic once for one cause", () => {
    const unreplicated = ["a", "b"].flatMap((name) => [
      `topic-one-replica:${name}`,
      `topic-min-insync-1:${name}`,
    ]);
    assert.deepEqual(sentences(...unreplicated), ["Topics a, b have only one replica"]);
    assert.deepEqual(
      sentences(...unreplicated, "topic-min-insync-1:c", "topic-waiting:d", "more-topic-flags:3"),
      [
        "Topic d cannot be written to",
        "Topics a, b have only one replica",
        "Topic c has min.insync.replicas=1, so one replica can acknowledge a write",
        "The status omits 3 more findings about topics",
      ],
    );
  });

  test("advises min.insync.replicas=2 only together with more replicas", () => {
    for (const flag of ["topic-one-replica:a", "topic-min-insync-1:a"])
      assert.match(
        readable({ flags: [flag] })[0]?.next ?? "",
        /replication factor of 3.*min\.insync\.replicas=2/,
      );
  });

  test("has a plain sentence for every flag, also for an unknown one", () => {
    const section = Object.values(PROBLEM_SECTIONS).find((problems) => "topic-waiting" in problems);
    for (const code of Object.keys(section ?? assert.fail())) {
      const [sentence = ""] = sentences(code.includes("topic-") ? `${code}:1` : code);
      assert.match(sentence, /^[A-Z][^`[\]]+ [^`[\]]+$/, code);
      assert.ok(!sentence.includes(code), code);
    }
    assert.deepEqual(sentences("moon-full"), [
      "The agent reports a problem that this version does not know: moon-full",
    ]);
  });

  test("drops advice from a message if it only repeats the advice of the code", () => {
    const missing = "Topic t does not exist on k:9092 and sink.createTopics is false";
    const cases: readonly (readonly [string, string, ProblemCode])[] = [
      [missingTopic("t", ["k:9092"]).message, `/a.log: ${missing}`, "topic-not-found"],
      [
        `${missing}: create it, or correct the name in the collect config`,
        `/a.log: ${missing}`,
        "topic-not-found",
      ],
      [
        "Cannot open /a.log: permission denied; the agent's user must be able to read it",
        "Cannot open /a.log: permission denied",
        "file-permission-denied",
      ],
    ];
    for (const [message, statement, code] of cases)
      assert.deepEqual(shown(message), [statement, definitionOf(code).advice]);
  });

  test("adds no advice to a message that has its own", () => {
    for (const message of [
      'Cannot listen on tcp://a:1: the port is in use. Stop what "ss -lnpt" shows',
      'Cannot read /a.log as utf-8: its text is in utf-16le, so set "encoding": "utf-16le"',
    ])
      assert.deepEqual(shown(message, "/*.log"), [`/*.log: ${message}`, undefined]);
  });

  test("does not take a part of a file name for advice", () => {
    const message = "Cannot ship /logs/Q3: report final.log from byte 5: EIO";
    assert.deepEqual(shown(message, "/logs/*.log"), [
      `/logs/*.log: ${message}`,
      definitionOf("file-read-failed").advice,
    ]);
  });

  test("has a sentence for a flag that lacks its value", () => {
    const shownFlags = sentences("topic-waiting", "topic-waiting:a", "more-topic-flags");
    assert.equal(shownFlags.length, 3);
    assert.doesNotMatch(shownFlags.join(), /undefined/);
  });

  test("leaves --problem matching the words that logctl 0.2.0 printed", () => {
    const config = { applied: 3, failed: { revision: 9, reason: "invalid JSON" } };
    const keys = [
      keyValue("/logagent/a/status", statusOf({ config }), 8),
      keyValue("/logagent/b/collect_config", [], 9),
    ];
    const selected = (problem: string) =>
      selectAgents(fleetReport("/logagent", keys, NOW_MS), { problem }).map(({ id }) => id);
    assert.deepEqual([selected("refused"), selected("no living agent")], [["a"], ["b"]]);
  });

  test("replaces the phrases that agents keep for logctl 0.2.0", () => {
    assert.equal(
      shown("Topic t refuses lines for good: MESSAGE_TOO_LARGE")[0],
      "/a.log: Topic t permanently rejects lines: MESSAGE_TOO_LARGE",
    );
  });

  test("is used by the table and by --problem, but not by -w json", () => {
    const flags = ["topic-waiting:a", "topic-waiting:b"];
    const agents = fleetReport("/logagent", [keyValue("/logagent/a/status", statusOf({ flags }), 8)], NOW_MS);
    const [agent = assert.fail()] = selectAgents(agents, { problem: "cannot be written to" });
    assert.equal(problemsText(agent), "Topics a, b cannot be written to");
    assert.partialDeepStrictEqual(agentJson(agent), {
      problems: flags,
      findings: flags.map((problem) => ({ problem })),
    });
  });
});
