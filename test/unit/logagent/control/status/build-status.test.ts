import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { LIST_FIELDS } from "../../../../../conf/collect/parse-config.ts";
import {
  agentStatusSchema,
  STATUS_BYTES_MAX,
  STATUS_WORST_TASKS_MAX,
} from "../../../../../conf/diagnostics/agent-status.ts";
import { problem } from "../../../../../conf/diagnostics/problems.ts";
import { buildStatus, encodeStatus } from "../../../../../logagent/control/status/build-status.ts";
import { unreadyReasons } from "../../../../../logagent/control/status/readiness.ts";
import { NO_COUNTS } from "../../../../../logagent/inputs/task.ts";
import type { TopicStatus } from "../../../../../logagent/outputs/output.ts";
import type { LossRecord } from "../../../../../logagent/state/losses/loss.ts";
import { waitingTopic } from "../../../../support/fakes/waiting-topic.ts";
import { APPLIED, agentView, taskStatus } from "./task-status.ts";

const LOSS: LossRecord = {
  file: "a",
  path: "/var/log/a.log",
  entry: "/var/log/*.log",
  topic: "t",
  from: 3,
  to: "unknown",
  reason: "rewritten in place",
  noticedAtMs: 5_000,
};

suite("buildStatus()", () => {
  test("has the documented shape, with sums over all tasks", () => {
    const status = buildStatus(
      agentView({
        tasks: () => [
          taskStatus({
            files: 2,
            bytesRead: 10,
            bytesAcked: 8,
            linesAcked: 3,
            bytesBehind: 5,
            oldestUnackedAgeMs: 7,
          }),
          taskStatus({
            bytesRead: 1,
            bytesAcked: 1,
            linesAcked: 1,
            bytesLost: 4,
            lossesUnknown: 2,
            oldestUnackedAgeMs: 3,
          }),
        ],
      }),
    );
    assert.deepEqual(agentStatusSchema.parse(status), status);
    assert.deepEqual(status.totals, {
      tasks: 2,
      files: 3,
      bytesRead: 11,
      bytesAcked: 9,
      linesAcked: 4,
      bytesBehind: 5,
      bytesLost: 4,
      lossesUnknown: 2,
      oldestUnackedAgeMs: 7,
      sinkErrors: 0,
    });
    assert.equal(status.startedAt, "2030-01-01T00:00:00.000Z");
    assert.equal(status.asOf, "2030-01-02T00:00:00.000Z");
    assert.deepEqual(status.knownFields, LIST_FIELDS);
    assert.ok(["path", "topic", "multiline", "rateLimit"].every((name) => status.knownFields.includes(name)));
    assert.deepEqual(status.config, { applied: 7 });
    assert.deepEqual(status.flags, []);
  });

  test("includes the rejected revision and the reason", () => {
    const failed = { revision: 9, reason: "Cannot use collect config: the value is empty" };
    const status = buildStatus(agentView({ config: () => ({ ...APPLIED, failed }) }));
    assert.deepEqual(status.config, { applied: 7, failed });
  });

  test("includes the first few warnings of the running config", () => {
    const shown = (warnings: readonly string[]) => {
      const applied = { revision: 7, entries: 1, origin: "store", warnings } as const;
      const status = buildStatus(agentView({ config: () => ({ ...APPLIED, applied }) }));
      assert.deepEqual(agentStatusSchema.parse(status), status);
      return status.config.warnings;
    };
    assert.deepEqual(shown(["entry 1: a"]), ["entry 1: a"]);
    assert.deepEqual(shown(["a", "b", "c", "d", "e", "f", "g"]), [
      "a",
      "b",
      "c",
      "d",
      "And 3 more warnings in the config",
    ]);
  });

  test("includes each task's entry number and the age of its oldest unacknowledged byte", () => {
    const applied = { revision: 7, entries: 2, origin: "store", paths: ["/a", "/b"] } as const;
    const tasks = () => [
      taskStatus({ path: "/b", bytesBehind: 2, oldestUnackedAgeMs: 7.2 }),
      taskStatus({ path: "/gone", bytesBehind: 1 }),
    ];
    const { worst } = buildStatus(agentView({ config: () => ({ ...APPLIED, applied }), tasks }));
    assert.deepEqual(
      worst.map((task) => [task.path, task.entry, task.oldestUnackedAgeMs]),
      [
        ["/b", 2, 7],
        ["/gone", undefined, 0],
      ],
    );
  });

  test("keeps the flags of waiting topics ahead of warnings about ready ones", () => {
    const names = Array.from({ length: 30 }, (_, n) => `t${n}`);
    const status = buildStatus(
      agentView({
        tasks: () => names.map((topic) => taskStatus({ topic })),
        topic: (name) =>
          name === "t29" ? waitingTopic("no such topic") : { kind: "ready", warnings: ["one replica"] },
      }),
    );
    assert.equal(status.flags[0], "topic-waiting:t29");
    assert.equal(status.flags.at(-1), "more-topic-flags:10");
  });

  test("lists tasks with problems first, then those furthest behind, and omits healthy ones", () => {
    const status = buildStatus(
      agentView({
        tasks: () => [
          taskStatus({ path: "/well" }),
          taskStatus({ path: "/behind", bytesBehind: 10 }),
          taskStatus({ path: "/far-behind", bytesBehind: 99 }),
          taskStatus({
            path: "/ill",
            problems: [
              problem("file-permission-denied", {
                action: "open",
                path: "/ill",
                reason: "permission denied",
              }),
            ],
          }),
        ],
      }),
    );
    assert.deepEqual(
      status.worst.map((task) => task.path),
      ["/ill", "/far-behind", "/behind"],
    );
  });

  test("lists a task without a file after the lagging ones", () => {
    const status = buildStatus(
      agentView({
        tasks: () => [
          taskStatus({ path: "/typo", state: "waiting for file" }),
          taskStatus({ path: "/behind", bytesBehind: 1 }),
        ],
      }),
    );
    assert.deepEqual(
      status.worst.map((task) => [task.path, task.state]),
      [
        ["/behind", "running"],
        ["/typo", "waiting for file"],
      ],
    );
  });

  test("reports whole milliseconds", () => {
    const status = buildStatus(agentView({ tasks: () => [taskStatus({ oldestUnackedAgeMs: 7.25 })] }));
    assert.equal(status.totals.oldestUnackedAgeMs, 7);
  });

  test("adds the problem of a waiting topic to its task", () => {
    const waiting: TopicStatus = waitingTopic("Cannot deliver to topic t: no such topic");
    const status = buildStatus(agentView({ tasks: () => [taskStatus()], topic: () => waiting }));
    assert.deepEqual(status.worst[0]?.problems, [waiting.problem.message]);
    assert.deepEqual(status.flags, ["topic-waiting:t"]);
  });

  test("raises a flag for each agent-wide condition", () => {
    const status = buildStatus(
      agentView({
        config: () => ({
          applied: { revision: 7, entries: 1, origin: "disk" },
          failed: undefined,
          storeIsOlder: true,
          saveFailure: "disk full",
        }),
        tasks: () => [taskStatus()],
        topic: () => ({ kind: "ready", warnings: ["one replica", "min.insync.replicas 1"] }),
        checkpointFailure: () => "disk full",
        hasLostCheckpoints: true,
        hasIdentityConflict: () => true,
      }),
    );
    assert.deepEqual(status.flags, [
      "identity-conflict",
      "config-from-disk",
      "store-older-than-config",
      "config-not-written",
      "checkpoints-not-written",
      "checkpoints-lost",
      "topic-one-replica:t",
      "topic-min-insync-1:t",
    ]);
  });
});

suite("encodeStatus()", () => {
  const long = "x".repeat(4000);

  test("stays below 16 KiB for any tasks, and flags the truncation", () => {
    const tasks = Array.from({ length: 5000 }, (_, n) =>
      taskStatus({
        path: `/var/log/${long}${n}`,
        topic: `${"t".repeat(240)}${n}`,
        bytesBehind: n,
        problems: Array(4).fill(problem("scan-failed", { reason: long })),
      }),
    );
    const failed = { revision: 9, reason: `Cannot use collect config: ${long}` };
    const loss = { ...LOSS, path: `/var/log/${long}` };
    const view = agentView({
      newestLosses: () => Array(5).fill(loss),
      config: () => ({ ...APPLIED, failed }),
      tasks: () => tasks,
      topic: () => ({ kind: "ready", warnings: ["one replica", "min.insync.replicas 1"] }),
    });
    const value = encodeStatus(buildStatus(view));
    assert.ok(value.byteLength <= STATUS_BYTES_MAX, `${value.byteLength} bytes`);
    const status = agentStatusSchema.parse(JSON.parse(value.toString()));
    assert.ok(status.worst.length > 0 && status.worst.length < STATUS_WORST_TASKS_MAX);
    assert.equal(status.worst[0]?.bytesBehind, 4999);
    assert.ok(status.flags.includes("worst-truncated"));
    assert.equal(status.totals.tasks, 5000);
    assert.equal(status.losses?.length, 5);
  });

  test("omits the losses if they do not fit either", () => {
    // Each character takes six bytes in JSON.
    const loss = { ...LOSS, path: "\u0001".repeat(4000) };
    const failed = { revision: 9, reason: "\u0001".repeat(4000) };
    const view = agentView({
      version: "1".repeat(5_000),
      newestLosses: () => Array(5).fill(loss),
      config: () => ({ ...APPLIED, failed }),
    });
    const value = encodeStatus(buildStatus(view));
    assert.ok(value.byteLength <= STATUS_BYTES_MAX, `${value.byteLength} bytes`);
    const { losses } = agentStatusSchema.parse(JSON.parse(value.toString()));
    assert.deepEqual(losses, []);
  });

  test("replaces oversized config warnings with a notice", () => {
    const applied = { revision: 7, entries: 1, origin: "store" as const };
    const warnings = Array(5).fill("\u0001".repeat(4000));
    const view = agentView({
      version: "1".repeat(5_000),
      config: () => ({ ...APPLIED, applied: { ...applied, warnings } }),
    });
    const value = encodeStatus(buildStatus(view));
    assert.ok(value.byteLength <= STATUS_BYTES_MAX, `${value.byteLength} bytes`);
    const { config } = agentStatusSchema.parse(JSON.parse(value.toString()));
    assert.match(config.warnings?.join() ?? "", /^The collect config has warnings/);
  });

  test("includes the most recent losses", () => {
    const status = buildStatus(agentView({ newestLosses: () => Array(9).fill(LOSS) }));
    const { path, from, to, reason } = LOSS;
    assert.deepEqual(
      status.losses,
      Array(5).fill({ path, from, to, reason, at: "1970-01-01T00:00:05.000Z" }),
    );
    assert.deepEqual(agentStatusSchema.parse(status), status);
  });

  test("leaves a small status unchanged", () => {
    const status = buildStatus(agentView({ tasks: () => [taskStatus({ bytesBehind: 1 })] }));
    assert.deepEqual(JSON.parse(encodeStatus(status).toString()), status);
  });
});

suite("unreadyReasons()", () => {
  const nothing = { ...APPLIED, applied: undefined };

  test("is empty for a healthy agent, even without tasks", () => {
    assert.deepEqual(unreadyReasons(agentView()), []);
  });

  test("names what is missing", () => {
    assert.deepEqual(unreadyReasons(agentView({ config: () => nothing })), [
      "no collect config: the store has not responded, and there is no last good config",
    ]);
    const failed = { revision: 3, reason: "Cannot use collect config: the value is empty" };
    assert.deepEqual(unreadyReasons(agentView({ config: () => ({ ...nothing, failed }) })), [
      "no collect config: revision 3 was rejected: Cannot use collect config: the value is empty",
    ]);
    assert.deepEqual(
      unreadyReasons(agentView({ config: () => ({ ...APPLIED, saveFailure: "disk full" }) })),
      ["last good config not writable: disk full"],
    );
    assert.deepEqual(unreadyReasons(agentView({ checkpointFailure: () => "disk full" })), [
      "checkpoints not writable: disk full",
    ]);
    assert.deepEqual(unreadyReasons(agentView({ hasIdentityConflict: () => true })), [
      "agent ID 10.0.0.1 is in use by another agent",
    ]);
  });

  test("treats the sink as reachable while any topic accepts lines", () => {
    const waiting: TopicStatus = waitingTopic("no such topic");
    const tasks = () => [taskStatus({ topic: "a" }), taskStatus({ topic: "b" })];
    const topic = (name: string): TopicStatus => (name === "a" ? waiting : { kind: "ready", warnings: [] });
    assert.deepEqual(unreadyReasons(agentView({ tasks, topic })), []);
    assert.deepEqual(unreadyReasons(agentView({ tasks, topic: () => waiting })), [
      "sink not reachable: no such topic",
    ]);
  });

  test("treats the sink as unreachable if one topic waits and the others are unused", () => {
    const tasks = () => ["asked", "quiet"].map((topic) => taskStatus({ topic }));
    const topic = (name: string): TopicStatus =>
      name === "asked" ? waitingTopic("refused") : { kind: "unknown" };
    assert.deepEqual(unreadyReasons(agentView({ tasks, topic })), ["sink not reachable: refused"]);
    assert.deepEqual(unreadyReasons(agentView({ tasks, topic: () => ({ kind: "unknown" }) })), []);
  });
});

test("buildStatus() keeps counting the losses of a task that has ended", () => {
  const tasks = () => [taskStatus({ bytesLost: 5, lossesUnknown: 1 })];
  const countsWithoutTask = () => ({ ...NO_COUNTS, bytesLost: 70, lossesUnknown: 2 });
  assert.partialDeepStrictEqual(buildStatus(agentView({ tasks, countsWithoutTask })).totals, {
    bytesLost: 75,
    lossesUnknown: 3,
  });
});

test("buildStatus() counts no copytruncate whose copy was found as a loss", () => {
  const tasks = () => [taskStatus({ lossesUnknown: 3, copyTruncations: 2 })];
  const countsWithoutTask = () => ({ ...NO_COUNTS, lossesUnknown: 5, copyTruncations: 5 });
  assert.equal(buildStatus(agentView({ tasks, countsWithoutTask })).totals.lossesUnknown, 1);
});
