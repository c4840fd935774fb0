import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import path from "node:path";
import { suite, test } from "node:test";
import type { AgentStatus, StatusLoss, StatusTask } from "../../conf/agent-status.ts";
import { adviceFor } from "../../ctl/agents/advice.ts";
import { agentRows } from "../../ctl/agents/agent-rows.ts";
import { statusFindings } from "../../ctl/agents/findings.ts";
import { fleetReport } from "../../ctl/agents/report.ts";
import { keyValue, NOW_MS, statusOf } from "./fleet-keys.ts";

const task = (more: Partial<StatusTask>): StatusTask => ({
  path: "/a.log",
  topic: "t",
  state: "running",
  bytesBehind: 0,
  problems: [],
  ...more,
});
const loss = (more: Partial<StatusLoss>): StatusLoss => ({
  path: "/a.log",
  from: 3,
  to: 10,
  reason: "rewritten in place",
  at: "2026-01-02T03:00:00.000Z",
  ...more,
});

const said = (status: Partial<AgentStatus>) =>
  statusFindings(statusOf(status)).map(({ severity, problem }) => `${severity} ${problem}`);

/** The last cell of the agent's row, as a pipe gets it. */
function problemsCell(status: AgentStatus): string | undefined {
  const agents = fleetReport("/logagent", [keyValue("/logagent/a/status", status, 20)], NOW_MS);
  return agentRows(agents, { isTerminal: false }).rows[0]?.at(-1);
}

suite("adviceFor()", () => {
  test("has a row for every flag of a status", () => {
    const source = readFileSync(path.resolve("logagent/status/build-status.ts"), "utf8");
    const flags = [...source.matchAll(/["`]([a-z]+(?:-[a-z0-9]+)+:?)(?:\$\{\w+\})?["`]/g)].map(
      ([, flag = ""]) => flag,
    );
    assert.ok(flags.length > 10, `${flags.length} flags`);
    const { next } = adviceFor("a flag that nobody has made up yet");
    for (const flag of flags) {
      assert.notEqual(adviceFor(flag.endsWith(":") ? `${flag}t` : flag).next, next, flag);
    }
  });

  test("knows every flag that comes with a sentence", () => {
    const source = readFileSync(path.resolve("logagent/status/agent-view.ts"), "utf8");
    const flags = [...source.matchAll(/\| "([a-z-]+)"/g)].map(([, flag = ""]) => flag);
    assert.ok(flags.length > 5);
    for (const flag of flags) assert.notDeepEqual(adviceFor(flag), adviceFor("unknown"), flag);
  });

  test("judges a flag as docs/operations/agents.md says", () => {
    const text = readFileSync(path.resolve("docs/operations/agents.md"), "utf8");
    const rows = [...text.matchAll(/^\| `([a-z0-9-]+(?::[TN])?)` \| (critical|error|warning|note) \|/gm)];
    assert.ok(rows.length > 10, `${rows.length} flags`);
    for (const [, flag = "", severity] of rows) assert.equal(adviceFor(flag).severity, severity, flag);
  });

  test("knows what a task complains of by its reason, not by how the sentence begins", () => {
    const cases = {
      "Cannot use syslog.tls.cert /etc/a.pem: EACCES: permission denied": /under syslog\.tls/,
      "Cannot speak TLS without a certificate: set syslog.tls.cert": /under syslog\.tls/,
      "Cannot open the buffer /var/lib/logagent/syslog/a: EACCES: permission denied": /dataDir/,
      "Cannot read the journal: EACCES: permission denied": /logagent doctor/,
      "Cannot open /a.log: permission denied; the agent's user must be able to read it":
        /by a group or an ACL/,
      "Cannot open /a.log: too many open files; raise the limit of the agent": /LimitNOFILE/,
      'Cannot read /a.log: expected a path that "allow" names: /var/log/**': /allow:/,
      "Cannot ship /a.log: the entry /*.log comes first and ships it": /narrow/,
      "Cannot ship /a.log, its lines wait: its topic a would be one more than 256 of the entry":
        /pathPattern/,
      "Cannot connect to Kafka broker k:9092: connect ECONNREFUSED 10.0.0.2:9092": /brokers run/,
      "Topic t does not exist on k:9092 and sink.createTopics is false: create it": /create the topic/,
      "Topic t refuses lines for good: broker k:9092 cuts off a request of 3000 bytes": /dead-letters/,
      "Cannot write to topic t: TOPIC_AUTHORIZATION_FAILED": /grant it the topic/,
      "Cannot write /out/t.log: ENOSPC: no space left on device, write": /free space/,
    };
    for (const [problem, next] of Object.entries(cases)) assert.match(adviceFor(problem).next, next, problem);
  });

  test("takes a flag of a newer agent for a warning, and a failure of one for an error", () => {
    assert.equal(adviceFor("Cannot ship /a.log: the moon is full").severity, "error");
    assert.equal(adviceFor("moon-phase-unknown").severity, "warning");
  });
});

suite("statusFindings()", () => {
  test("names no byte of a loss of messages", () => {
    const lost = loss({
      path: "journal:all",
      from: 0,
      to: "unknown",
      reason: "up to 7 entries were vacuumed",
    });
    assert.match(
      said({ losses: [lost] }).join(),
      /^error lost from journal:all: up to 7 entries were vacuumed, noticed /,
    );
  });

  test("names a task once whose topics all have the same problem", () => {
    const worst = [task({ problems: ["Cannot log in", "Cannot log in"] })];
    assert.deepEqual(said({ worst }), ["error /a.log: Cannot log in"]);
  });

  test("puts the worst first", () => {
    const findings = said({
      config: { applied: 7, failed: { revision: 9, reason: "not JSON" }, warnings: ['entry 1 ("/a"): odd'] },
      flags: ["topic-one-replica:t", "checkpoints-not-written"],
      worst: [
        task({ problems: ["Cannot open /a.log: permission denied"] }),
        task({ path: "/typo.log", state: "waiting for file" }),
      ],
    });
    assert.deepEqual(findings, [
      "critical revision 9 refused: not JSON",
      "error checkpoints-not-written",
      "error Cannot open /a.log: permission denied",
      'warning revision 7: entry 1 ("/a"): odd',
      "warning /typo.log: waiting for file",
      "note topic-one-replica:t",
    ]);
  });

  test("says once what many tasks say, and not again by a flag", () => {
    const waiting = ["/a", "/b", "/c", "/d"].map((name) =>
      task({ path: name, state: "waiting", problems: ["Cannot connect: ECONNREFUSED"] }),
    );
    assert.deepEqual(said({ flags: ["topic-waiting:t"], worst: waiting }), [
      "error /a, /b and 2 more: Cannot connect: ECONNREFUSED",
    ]);
    assert.deepEqual(said({ flags: ["topic-waiting:t"] }), ["error topic-waiting:t"]);
  });

  test("tells bytes that are gone for a day, before what a copytruncate may have taken along", () => {
    const perhaps = loss({ to: "unknown", reason: "truncated below what was read" });
    const known = loss({ path: "/b.log" });
    const [worst = ""] = said({ losses: [perhaps, known] });
    assert.match(worst, /^error lost 7 bytes of \/b\.log/);
    assert.match(said({ losses: [perhaps] })[0] ?? "", /^note lost what/);
    assert.match(said({ losses: [loss({ at: "2025-12-31T00:00:00.000Z" })] })[0] ?? "", /^note lost 7 bytes/);
  });
});

suite("PROBLEMS of logctl agents", () => {
  test("has what a person has to act on, and no note on replicas or copytruncate", () => {
    const notes = {
      flags: ["topic-one-replica:t", "topic-min-insync-1:t", "memory-limits-reading"],
      losses: [loss({ to: "unknown", reason: "truncated below what was read" })],
    };
    assert.equal(problemsCell(statusOf(notes)), "");
    const failed = { revision: 9, reason: "not\nJSON" };
    const worst = [task({ problems: ["Cannot open /a.log: permission denied"] })];
    assert.equal(
      problemsCell(statusOf({ ...notes, config: { applied: 7, failed }, worst })),
      "revision 9 refused: not JSON; Cannot open /a.log: permission denied",
    );
  });

  test("leaves out what would move a terminal's cursor", () => {
    const worst = [task({ path: "/\u001b[2J.log", problems: ["Cannot open"] })];
    assert.equal(problemsCell(statusOf({ worst })), "/ [2J.log: Cannot open");
  });
});
