/** Builds the Host view. Findings come from `logctl agents`, and the entries' origins from `logctl explain`. */

import type { AgentStatus } from "../../../conf/diagnostics/agent-status.ts";
import { describeLossReason } from "../../../conf/diagnostics/loss-reasons.ts";
import { problem } from "../../../conf/diagnostics/problems.ts";
import { definitionFor, type Finding, finding, worstFirst } from "../../../ctl/fleet/agents/findings.ts";
import { type ReadableFinding, readableFindings } from "../../../ctl/fleet/agents/readable-findings.ts";
import type { AgentReport } from "../../../ctl/fleet/agents/report.ts";
import type { Explanation } from "../../../ctl/fleet/explain/explanation.ts";
import { machineNameOf } from "../../../ctl/fleet/hosts.ts";
import type { HostAgent, HostFinding, HostView, ListName } from "../../protocol/host.ts";
import type { TaskPoll } from "./agent-query.ts";
import { consoleWording, healthOf, lagOf, withoutOwnLag } from "./health.ts";
import { explainsLag, type KnownTask, knownTasks } from "./host-tasks.ts";

const TASKS_SHOWN_MAX = 200;
const CAUSES_SHOWN_MAX = 10;

export function hostView(report: AgentReport, explanation: Explanation, lastPoll: TaskPoll): HostView {
  const { id, status, configState } = report;
  // Discard the last response once the agent is offline.
  const poll: TaskPoll = status === undefined ? { kind: "asking" } : lastPoll;
  const list = explanation.running ?? explanation.next;
  const known = list !== undefined && "entries" in list ? list : undefined;
  const tasks = knownTasks(report, { entries: known?.entries, poll });
  const unused = [
    ...(known?.off ?? []).map(({ path, group }) => ({ path, list: { group }, by: undefined })),
    ...(known?.hidden ?? []).map(({ path, group, by }) => ({
      path,
      list: { group },
      by: { group: by.group },
    })),
  ];
  const agent = status && agentOf({ status, ageMs: report.ageMs }, tasks, poll);
  const lag = status && agent && lagNow(status, agent, poll);
  const findings = findingsOf(report, explanation, { tasks, lag });
  if (poll.kind === "responded" && poll.response.followsUncleanStop)
    findings.push({ ...consoleWording(finding(problem("unclean-stop", {}))), lists: [] });
  return {
    kind: "host",
    id,
    health: healthOf(report, { worst: findings[0], lags: lag !== undefined }),
    agent,
    groups: explanation.groups.map(({ name }) => name),
    config: configState,
    findings,
    tasks: tasks.slice(0, TASKS_SHOWN_MAX).map(({ shown }) => shown),
    moreTasks: Math.max(0, tasks.length - TASKS_SHOWN_MAX),
    unused: unused.slice(0, TASKS_SHOWN_MAX),
    losses: (status?.losses ?? []).map(({ path, from, to, reason, at }) => {
      return {
        path,
        bytes: to === "unknown" ? undefined : to - from,
        reason: describeLossReason(reason),
        at,
      };
    }),
    figures: poll.kind === "responded" ? "live" : "status",
    notes: [
      ...notesOn(poll),
      ...(list !== undefined && "problem" in list
        ? [`cannot determine the host's entries: ${list.problem}`]
        : []),
      ...explanation.notes,
    ],
  };
}

/** The Fleet view's backlog check, with the latest stats. */
function lagNow(status: AgentStatus, agent: HostAgent, poll: TaskPoll): Finding | undefined {
  const { bytesBehind, oldestUnackedAgeMs, linesPerSecond } = agent;
  const worst = poll.kind === "responded" ? poll.response.tasks : status.worst;
  return lagOf({ totals: { ...status.totals, bytesBehind, oldestUnackedAgeMs }, linesPerSecond, worst });
}

function agentOf(
  { status, ageMs }: { readonly status: AgentStatus; readonly ageMs: number | undefined },
  tasks: readonly KnownTask[],
  poll: TaskPoll,
): HostAgent {
  const { version, startedAt, totals } = status;
  const { bytesBehind, oldestUnackedAgeMs, bytesLost, lossesUnknown = 0, files } = totals;
  const agent = {
    hostname: machineNameOf(status),
    version,
    startedAt,
    bytesBehind,
    oldestUnackedAgeMs,
    bytesLost,
    lossesUnknown,
    files,
    linesDelivered: totals.linesAcked,
  };
  if (poll.kind !== "responded" || poll.response.leftOut > 0)
    return { ...agent, ageMs, linesPerSecond: status.linesPerSecond };
  const live = poll.response.tasks;
  const rates = tasks.flatMap(({ shown }) => shown.linesPerSecond ?? []);
  return {
    ...agent,
    ageMs: undefined,
    linesPerSecond: rates.length === 0 ? status.linesPerSecond : sum(rates),
    bytesBehind: sum(live.map((task) => task.bytesBehind)),
    oldestUnackedAgeMs: Math.max(0, ...live.map((task) => task.oldestUnackedAgeMs)),
    files: sum(live.map((task) => task.fileCount)),
  };
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

function findingsOf(
  report: AgentReport,
  explanation: Explanation,
  { tasks, lag }: { readonly tasks: readonly KnownTask[]; readonly lag: Finding | undefined },
): HostFinding[] {
  const { status } = report;
  const findings = withoutOwnLag(report.findings, lag);
  const reportedMissing = new Set(
    status?.worst.flatMap(({ path, state }) => (state === "waiting for file" ? path : [])),
  );
  const causes = tasks.flatMap(({ shown, cause }) => (reportedMissing.has(shown.path) ? [] : (cause ?? [])));
  const isLagExplained = tasks.some((task) => explainsLag(task) || task.shown.severity === "error");
  if (lag !== undefined && !isLagExplained) causes.unshift(lag);
  const listsOf = (found: ReadableFinding): readonly ListName[] => {
    if (found.code === "config-refused") return changedLists(explanation);
    if (!definitionFor(found).isFixedInConfig) return [];
    const paths = found.paths ?? [found.params.path];
    const concerned = tasks.filter(({ shown }) => paths.includes(shown.path));
    return [
      ...new Map(concerned.flatMap(({ shown: { list } }) => (list ? [[list.group, list]] : []))).values(),
    ];
  };
  return readableFindings(worstFirst([...findings, ...causes.slice(0, CAUSES_SHOWN_MAX)])).map((one) => ({
    ...consoleWording(one),
    lists: listsOf(one),
  }));
}

/** The lists that differ from the running ones. The refused config must be in one of them. */
function changedLists({ running, next }: Explanation): ListName[] {
  const isRunning = (key: string, revision: number) =>
    running?.lists.some((list) => list.key === key && list.revision === revision);
  return (next?.lists ?? []).flatMap(({ key, revision, group }) =>
    isRunning(key, revision) ? [] : { group },
  );
}

function notesOn(poll: TaskPoll): string[] {
  const instead = "Showing stats from the last status report, without per-file details.";
  switch (poll.kind) {
    case "asking":
      return [];
    case "responded":
      return poll.response.leftOut === 0
        ? []
        : [
            `The agent's response omits ${poll.response.leftOut} tasks because of its size limit. The agent's /tasks HTTP endpoint lists all tasks.`,
          ];
    case "denied":
      return [`Live stats require write permission on this host's keys. ${instead}`];
    case "silent":
      return [`The agent is not responding to queries. It may be older than the console. ${instead}`];
    case "failed":
      return [`Cannot query the agent: ${poll.reason}. ${instead}`];
    default:
      return poll satisfies never;
  }
}
