import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { agentStatusSchema, type StatusTask } from "../../../../../conf/diagnostics/agent-status.ts";
import { definitionOf, type Problem, problem } from "../../../../../conf/diagnostics/problems.ts";
import { agentJson } from "../../../../../ctl/fleet/agents/agent-format.ts";
import { flagFinding, statusFindings, taskFindings } from "../../../../../ctl/fleet/agents/findings.ts";
import { fleetReport } from "../../../../../ctl/fleet/agents/report.ts";
import { selectAgents } from "../../../../../ctl/fleet/agents/selection.ts";
import { DeliveryError } from "../../../../../kafka/delivery-error.ts";
import { connectionError, protocolError } from "../../../../../kafka/errors.ts";
import { buildStatus, encodeStatus } from "../../../../../logagent/control/status/build-status.ts";
import { fileErrorProblem } from "../../../../../logagent/files/problems.ts";
import { missingTopic } from "../../../../../logagent/outputs/kafka/producer-settings.ts";
import { authorizationError } from "../../../../../logagent/outputs/kafka/transactions/positions-topic.ts";
import {
  transactionError,
  withRemedy,
} from "../../../../../logagent/outputs/kafka/transactions/transaction-errors.ts";
import { sinkProblem } from "../../../../../logagent/outputs/problems.ts";
import { agentView, metricsOf, taskStatus } from "../../../logagent/control/status/task-status.ts";
import { keyValue, NOW_MS, statusOf } from "../status-fixture.ts";

const systemError = (code: string) => Object.assign(new Error(`${code}: it failed`), { code });
const viewWith = (...tasks: readonly (readonly Problem[])[]) =>
  agentView({ tasks: () => tasks.map((problems, at) => taskStatus({ path: `/${at}.log`, problems })) });
/** The status as logctl reads it from the store. */
const storedStatus = (...tasks: readonly (readonly Problem[])[]) =>
  agentStatusSchema.parse(JSON.parse(encodeStatus(buildStatus(viewWith(...tasks))).toString()));
const task = (more: Partial<StatusTask>): StatusTask => ({
  path: "/a.log",
  topic: "t",
  state: "running",
  bytesBehind: 0,
  problems: [],
  ...more,
});
const legacyFinding = (message: string) => taskFindings({ problems: [message] })[0] ?? assert.fail();

const MISLEADING_NAMES = [
  "ssl_access_log",
  "certificate-renewal.log",
  "AUTHENTICATION.log",
  "ENOSPC.log",
  "LEADER.log",
  "kafka-cluster.json",
];

suite("problem codes", () => {
  test("a word in a file name does not change the code, severity or advice", () => {
    for (const name of MISLEADING_NAMES) {
      const path = `/var/log/${name}`;
      const denied = fileErrorProblem("open", path, systemError("EACCES"));
      const findings = [
        ...statusFindings(storedStatus([denied])),
        legacyFinding(denied.message),
        ...statusFindings(statusOf({ worst: [task({ path, state: "waiting for file" })] })),
      ];
      assert.deepEqual(
        findings.map(({ code, severity, next }) => [code, severity, next]),
        (["file-permission-denied", "file-permission-denied", "no-matching-file"] as const).map((code) => [
          code,
          definitionOf(code).severity,
          definitionOf(code).advice,
        ]),
        name,
      );
    }
  });

  test("a reworded message keeps its code and advice", () => {
    const failure = problem("syslog-listen-failed", { address: "tcp://a:1", errno: "EACCES", reason: "x" });
    const [found] = statusFindings(storedStatus([{ ...failure, message: "SASL certificate ENOSPC" }]));
    assert.equal(found?.next, definitionOf("syslog-listen-failed").advice);
  });

  test("-w json has the code and the parameters, and --problem takes the code", () => {
    const status = storedStatus([sinkProblem(missingTopic("web", ["k:9092"]), "web")]);
    const kvs = [keyValue("/logagent/a/status", status, 20), keyValue("/logagent/b/status", statusOf(), 21)];
    const selected = selectAgents(fleetReport("/logagent", kvs, NOW_MS), { problem: "topic-not-found" });
    assert.deepEqual(
      selected.map(({ id }) => id),
      ["a"],
    );
    assert.partialDeepStrictEqual(selected.map(agentJson)[0]?.findings, [
      { code: "topic-not-found", params: { topic: "web", error: "UNKNOWN_TOPIC_OR_PARTITION" } },
    ]);
  });

  test("an unknown code has the agent's severity, but is never critical", () => {
    const severities = ["error", "note", "critical", "fatal"].map((severity) => {
      const problemDetails = [{ code: "constructor", severity, params: {} }];
      return taskFindings({ problems: ["Cannot listen on the moon"], problemDetails })[0]?.severity;
    });
    assert.deepEqual(severities, ["error", "note", "warning", "warning"]);
    assert.equal(flagFinding("moon-phase-unknown", {}).severity, "warning");
  });

  test("a newer agent's problem can mark an input as down, and can have parameters of a new type", () => {
    const problemDetails = [
      { code: "moon-closed", severity: "error", isInputDown: true, params: { phases: [1] } },
    ];
    const { worst } = agentStatusSchema.parse({
      ...statusOf(),
      worst: [{ ...task({ problems: ["x"] }), problemDetails }],
    });
    assert.partialDeepStrictEqual(worst.flatMap(taskFindings), [{ code: "moon-closed", isInputDown: true }]);
  });

  test("warnings of twenty tasks do not displace an error from the status", () => {
    const warned = Array(20).fill([problem("own-output", { path: "/o", reason: "its log" })]);
    const { worst } = storedStatus(...warned, [problem("journal-unreadable", { reason: "x" })]);
    assert.equal(worst[0]?.problemDetails?.[0]?.code, "journal-unreadable");
  });

  test("logagent_task_problems counts the tasks of each code", async () => {
    const denied = (path: string) => fileErrorProblem("open", path, systemError("EACCES"));
    const text = await metricsOf(viewWith([denied("/a"), denied("/b")], [denied("/c")], [])).text();
    assert.deepEqual(text.match(/^logagent_task_problems\{.*/gm), [
      'logagent_task_problems{code="file-permission-denied",severity="error"} 2',
    ]);
  });

  test("an error of the sink is classified by its code", () => {
    const names = { id: "a", positionsTopic: "p", timeoutMs: 1 };
    const cases = [
      [connectionError("certificate-broker:9092", systemError("ECONNREFUSED")), "kafka-unreachable"],
      [connectionError("k:9092", systemError("ENOTFOUND")), "kafka-name-not-resolved"],
      [connectionError("k:9092", systemError("CERT_HAS_EXPIRED")), "kafka-tls-failed"],
      [protocolError(19, "Cannot deliver to topic SASL_audit"), "partition-unavailable"],
      [protocolError(29, "Cannot deliver"), "kafka-not-authorized"],
      [authorizationError("p"), "positions-topic-unusable"],
      [withRemedy(authorizationError("p"), "wait"), "positions-topic-unusable"],
      [
        transactionError("TRANSACTIONAL_ID_AUTHORIZATION_FAILED", "x", names),
        "transactional-id-not-authorized",
      ],
      [transactionError("COORDINATOR_NOT_AVAILABLE", "x", names), "transaction-coordinator-unavailable"],
      [new DeliveryError("ENOSPC", "x", { remedy: "wait" }), "sink-disk-full"],
      [new DeliveryError("EACCES", "permission denied", { remedy: "wait" }), "sink-failed"],
    ] as const;
    for (const [error, code] of cases) assert.equal(sinkProblem(error).code, code, error?.message);
  });

  test("the messages of an agent without codes are classified by their text", () => {
    const cases = {
      "Cannot use syslog.tls.cert /etc/a.pem: EACCES: permission denied": "syslog-tls-invalid",
      "Cannot use syslog.tls.key /k: no key. The earlier files stay in use": "syslog-tls-reload-failed",
      "Cannot speak TLS without a certificate: set syslog.tls.cert": "syslog-tls-missing",
      "Cannot open the buffer /var/lib/logagent/syslog/a: EACCES: permission denied":
        "syslog-buffer-open-failed",
      "Cannot read /permission denied ENOSPC.log: it is a FIFO, expected a regular file":
        "not-a-regular-file",
      "Cannot look at /a.log: ELOOP: too many symbolic links encountered, stat '/a.log'": "symlink-loop",
      "Cannot read the journal: EACCES: permission denied": "journal-unreadable",
      "Cannot ship a message: a bug; it is tried again, and nothing is skipped": "message-shipping-failed",
      "Cannot open /a.log: too many open files; raise the limit of the agent": "out-of-descriptors",
      'Cannot read /a.log: expected a path that "allow" names: /var/log/**': "path-not-allowed",
      "Cannot ship /a.log: the entry /*.log comes first and ships it": "entries-overlap",
      "Cannot ship /a.log, its lines wait: its topic a would be one more than 256": "no-topic-for-file",
      "Cannot connect to Kafka broker k:9092: connect ECONNREFUSED 10.0.0.2:9092": "kafka-unreachable",
      "Topic t does not exist on k:9092 and sink.createTopics is false: create it": "topic-not-found",
      "Topic t refuses lines for good: broker k:9092 cuts off a request of 3000 bytes":
        "lines-exceed-request-limit",
      "Cannot write to topic t: TOPIC_AUTHORIZATION_FAILED": "kafka-not-authorized",
      "Cannot write /out/t.log: ENOSPC: no space left on device, write": "sink-disk-full",
    };
    for (const [message, code] of Object.entries(cases))
      assert.equal(legacyFinding(message).code, code, message);
    assert.equal(legacyFinding("Cannot ship /a.log: the moon is full").severity, "error");
    assert.equal(legacyFinding("the moon is full").severity, "warning");
  });
});
