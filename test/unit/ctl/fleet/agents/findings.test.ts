import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { AgentStatus, StatusLoss, StatusTask } from "../../../../../conf/diagnostics/agent-status.ts";
import { agentRows } from "../../../../../ctl/fleet/agents/agent-format.ts";
import { statusFindings } from "../../../../../ctl/fleet/agents/findings.ts";
import { fleetReport } from "../../../../../ctl/fleet/agents/report.ts";
import { keyValue, NOW_MS, statusOf } from "../status-fixture.ts";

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

const findingsOf = (status: Partial<AgentStatus>) =>
  statusFindings(statusOf(status)).map(({ severity, problem }) => `${severity} ${problem}`);

/** The last cell of the agent's row when the output is not a terminal. */
function problemsCell(status: AgentStatus): string | undefined {
  const agents = fleetReport("/logagent", [keyValue("/logagent/a/status", status, 20)], NOW_MS);
  return agentRows(agents, { isTerminal: false }).rows[0]?.at(-1);
}

suite("statusFindings()", () => {
  test("reports a loss of messages without byte offsets", () => {
    const lost = loss({
      path: "journal:all",
      from: 0,
      to: "unknown",
      reason: "up to 7 entries were vacuumed",
    });
    assert.match(
      findingsOf({ losses: [lost] }).join(),
      /^error lost messages from journal:all: up to 7 entries were vacuumed, detected /,
    );
  });

  test("reports a task once if all its topics have the same problem", () => {
    const worst = [task({ problems: ["Cannot log in", "Cannot log in"] })];
    assert.deepEqual(findingsOf({ worst }), ["error /a.log: Cannot log in"]);
  });

  test("puts the worst first", () => {
    const findings = findingsOf({
      config: { applied: 7, failed: { revision: 9, reason: "not JSON" }, warnings: ['entry 1 ("/a"): odd'] },
      flags: ["topic-one-replica:t", "checkpoints-not-written"],
      worst: [
        task({ problems: ["Cannot open /a.log: permission denied"] }),
        task({ path: "/typo.log", state: "waiting for file" }),
      ],
    });
    assert.deepEqual(findings, [
      "critical revision 9 rejected: not JSON",
      "error checkpoints-not-written",
      "error Cannot open /a.log: permission denied",
      'warning revision 7: entry 1 ("/a"): odd',
      "warning /typo.log: waiting for file",
      "note topic-one-replica:t",
    ]);
  });

  test("merges a problem shared by many tasks, and omits the equivalent flag", () => {
    const waiting = ["/a", "/b", "/c", "/d"].map((name) =>
      task({ path: name, state: "waiting", problems: ["Cannot connect: ECONNREFUSED"] }),
    );
    assert.deepEqual(findingsOf({ flags: ["topic-waiting:t"], worst: waiting }), [
      "error /a, /b and 2 more: Cannot connect: ECONNREFUSED",
    ]);
    assert.deepEqual(findingsOf({ flags: ["topic-waiting:t"] }), ["error topic-waiting:t"]);
  });

  test("leads with the total of the losses, of which a status lists only the newest", () => {
    const losses = [loss({ from: 0, to: 890_000 })];
    assert.match(
      findingsOf({ losses, recentBytesLost: 3_100_000 })[0] ?? "",
      /^error lost 3\.1 MB in the last 24 hours; most recently lost 890000 bytes of \/a\.log/,
    );
    assert.match(findingsOf({ losses, recentBytesLost: 890_000 })[0] ?? "", /^error lost 890000 bytes/);
    const truncations = Array(5).fill(loss({ to: "unknown" }));
    assert.match(
      findingsOf({ losses: truncations, recentBytesLost: 3_100_000 })[0] ?? "",
      /^error lost 3\.1 MB/,
    );
    assert.match(findingsOf({ losses: truncations, recentBytesLost: 0 })[0] ?? "", /^note possibly lost/);
  });

  test("gives a lower bound of the total for an agent that reports none", () => {
    const [earlier, ofThisRun] = ["03:00", "03:05"].map((time) =>
      loss({ from: 0, to: 890_000, at: `2026-01-02T${time}:00.000Z` }),
    );
    const totals = { ...statusOf().totals, bytesLost: 3_100_000 };
    assert.match(
      findingsOf({ totals, losses: [ofThisRun!, earlier!] })[0] ?? "",
      /^error lost at least 4\.0 MB;/,
    );
    assert.match(findingsOf({ losses: [earlier!, earlier!] })[0] ?? "", /^error lost at least 1\.8 MB;/);
  });

  test("reports a certain loss as an error for a day, ahead of a possible copytruncate loss", () => {
    const perhaps = loss({ to: "unknown", reason: "truncated below what was read" });
    const known = loss({ path: "/b.log" });
    const [worst = ""] = findingsOf({ losses: [perhaps, known] });
    assert.match(worst, /^error lost 7 bytes of \/b\.log/);
    const rest = loss({ path: "/b.log", to: "unknown", reason: "gone while nobody held it" });
    assert.match(findingsOf({ losses: [rest, known] })[0] ?? "", /^error lost 7 bytes/);
    assert.match(
      findingsOf({ losses: [perhaps] })[0] ?? "",
      /^note possibly lost data.*: truncated below the read offset,/,
    );
    assert.match(
      findingsOf({ losses: [loss({ at: "2025-12-31T00:00:00.000Z" })] })[0] ?? "",
      /^note lost 7 bytes/,
    );
  });
});

suite("the PROBLEMS column of logctl agents", () => {
  test("shows only actionable findings, not notes on replicas or copytruncate", () => {
    const notes = {
      flags: ["topic-one-replica:t", "topic-min-insync-1:t", "memory-limits-reading"],
      losses: [loss({ to: "unknown", reason: "truncated below what was read" })],
    };
    assert.equal(problemsCell(statusOf(notes)), "");
    const failed = { revision: 9, reason: "not\nJSON" };
    const worst = [task({ problems: ["Cannot open /a.log: permission denied"] })];
    assert.equal(
      problemsCell(statusOf({ ...notes, config: { applied: 7, failed }, worst })),
      "revision 9 rejected: not JSON; Cannot open /a.log: permission denied",
    );
  });

  test("strips terminal escape characters", () => {
    const worst = [task({ path: "/\u001b[2J.log", problems: ["Cannot open"] })];
    assert.equal(problemsCell(statusOf({ worst })), "/ [2J.log: Cannot open");
  });
});
