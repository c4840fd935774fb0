import { counted } from "../../../base/text/format.ts";
import { printable } from "../../../base/text/printable.ts";
import { isDerivedPath } from "../../../conf/collect/entry.ts";
import { interpolate } from "../../../conf/collect/variables.ts";
import type { AgentStatus, StatusLoss } from "../../../conf/diagnostics/agent-status.ts";
import { describeLossReason } from "../../../conf/diagnostics/loss-reasons.ts";
import { pathValues } from "../../../conf/fleet/merge-lists.ts";
import { formatBytes, formatSeconds } from "../../format/go-text.ts";
import { drawTextTable } from "../../format/table.ts";
import { oneLine } from "../../format/text.ts";
import { gapLines } from "../gap-format.ts";
import { machineNameOf, shownVariables } from "../hosts.ts";
import { configText } from "./agent-format.ts";
import type { AgentTask } from "./agent-tasks.ts";
import { isActionable, isPossibleLoss, taskFindings, worstFirst } from "./findings.ts";
import { type ReadableFinding, readableFindings } from "./readable-findings.ts";
import type { AgentReport } from "./report.ts";
import { shownState } from "./state-names.ts";

/** Limit on rows in the task table. Unhealthy tasks come first, and a status lists fewer of them than this. */
const TASKS_SHOWN_MAX = 100;

/** The text of `logctl agents IP`: identity, findings, losses and tasks. */
export function agentPage(agent: AgentReport, options: { readonly configKey: string }): string {
  const { status, tasks = [] } = agent;
  const losses = status?.losses ?? [];
  const findings = readableFindings(agent.findings);
  const notes = findings.filter((finding) => !isActionable(finding));
  return [
    identityLines(agent, options.configKey),
    section("problems", findingLines(findings.filter(isActionable))),
    section("notes", findingLines(notes)),
    section("losses", lossLines(losses.filter((loss) => !isPossibleLoss(loss)))),
    section("possible losses", lossLines(losses.filter(isPossibleLoss))),
    gapsSection(agent),
    tasks.length === 0 ? "" : `\n${tasksOf(agent)}:\n${tasksTable(tasks, status)}`,
    status === undefined ? "" : `\n${notShown(agent)}`,
  ].join("");
}

function identityLines(agent: AgentReport, configKey: string): string {
  const { id, state, status, ageMs, configRevision } = agent;
  const host = machineNameOf(status);
  const { instance, version, startedAt } = status ?? {};
  const where = instance === undefined ? "" : `, host ${host}, pid ${instance.pid}`;
  const since = startedAt === undefined ? "" : `, version ${version}, started ${startedAt}`;
  const config = configRevision === undefined ? "none" : configText(agent);
  const stats = ageMs === undefined ? "" : `stats: ${formatSeconds(ageMs)} old\n`;
  const groups = agent.groups.length === 0 ? "" : `groups: ${oneLine(agent.groups.join(", "))}\n`;
  const hasMoreKeys =
    groups !== "" || status?.config.sources !== undefined || agent.tasks?.some(({ group }) => group);
  const keys = hasMoreKeys ? `for its keys, run logctl explain ${oneLine(id)}` : printable(configKey);
  return `agent ${oneLine(`${id}: ${shownState(state)}${where}${since}`)}\n${groups}config: ${config} (${keys})\n${stats}`;
}

/** Findings of one severity with the same advice are listed together, above that advice. */
function findingLines(findings: readonly ReadableFinding[]): string[] {
  const alike = Map.groupBy(findings, ({ severity, next }) => `${severity} ${next}`);
  return [...alike.values()].flatMap((same) => [
    ...same.map((found) =>
      oneLine(`${isActionable(found) ? `${found.severity}: ` : ""}${found.problem} [${found.code}]`),
    ),
    ...(same[0]?.next === undefined ? [] : [`  → ${printable(same[0].next)}`]),
  ]);
}

function gapsSection({ id, gaps = [] }: AgentReport): string {
  const lines = gaps.flatMap(gapLines);
  if (gaps.some(({ acknowledged }) => acknowledged === undefined))
    lines.push(`  → to accept these losses, run logctl watermark --host ${id} --acknowledge REASON`);
  return lines.length === 0 ? "" : `\ngaps:\n${lines.map((line) => `${printable(line)}\n`).join("")}`;
}

function lossLines(losses: readonly StatusLoss[]): string[] {
  return losses.map(({ path, from, to, reason, at }) => {
    // Byte offsets mean nothing to the user for a journal or syslog input.
    const size = to === "unknown" ? "" : `, ${to - from} bytes`;
    return oneLine(
      `${at} ${path}${isDerivedPath(path) ? size : to === "unknown" ? `, from byte ${from}` : `, bytes ${from} to ${to}`}: ${describeLossReason(reason)}`,
    );
  });
}

function section(title: string, lines: readonly string[]): string {
  return lines.length === 0 ? "" : `\n${title}:\n${lines.map((line) => `  ${line}\n`).join("")}`;
}

function tasksOf({ status, configRevision }: AgentReport): string {
  return status === undefined
    ? `entries of revision ${configRevision}`
    : `tasks of revision ${status.config.applied}`;
}

function tasksTable(tasks: readonly AgentTask[], status: AgentStatus | undefined): string {
  const hasGroups = tasks.some(({ group }) => group !== undefined);
  const rows = tasks
    .slice(0, TASKS_SHOWN_MAX)
    .map((task) => ({ ...task, ...withVariables(task, status), state: taskState(task) }))
    .map(({ entry, path, topic, group, state, bytesBehind, oldestUnackedAgeMs }) => [
      String(entry ?? "removed"),
      oneLine(path),
      oneLine(topic),
      state,
      bytesBehind === undefined ? "" : formatBytes(bytesBehind),
      oldestUnackedAgeMs === undefined ? "" : formatSeconds(oldestUnackedAgeMs),
      ...(hasGroups ? [oneLine(group ?? "")] : []),
    ]);
  const more = tasks.length - rows.length;
  const rest = more > 0 ? `and ${counted(more, "more task")}: use -w json to list all\n` : "";
  const header = [
    "entry",
    "path",
    "topic",
    "state",
    "behind",
    "oldest unacked",
    ...(hasGroups ? ["group"] : []),
  ];
  return drawTextTable({ header, rows }, ["entry", "behind", "oldest unacked"]) + rest;
}

/** A task that the status omits has the path and the topic of its entry, as written. */
function withVariables(task: AgentTask, status: AgentStatus | undefined): Pick<AgentTask, "path" | "topic"> {
  const { path, topic, state } = task;
  if (state !== "well" && state !== "unknown") return { path, topic };
  const variables = shownVariables(status);
  return {
    path: interpolate(path, isDerivedPath(path) ? variables : pathValues(variables)),
    topic: interpolate(topic, variables),
  };
}

/** An agent reports a task as "running" even if it can't read any of its files. */
function taskState(task: AgentTask): string {
  if (task.state === "well") return "healthy";
  if (task.state === "waiting") return "blocked";
  const [worst] = worstFirst(taskFindings(task)).filter(isActionable);
  if (worst === undefined) return task.state;
  return worst.severity === "warning" ? "warning" : "failing";
}

/** Explains what's missing: a status is small, and the store keeps an old config only until compaction. */
function notShown({ status, tasks = [], list }: AgentReport): string {
  const unknown = tasks.filter(({ state }) => state === "unknown").length;
  return [
    list === "hidden"
      ? "Healthy tasks are not shown: this user has no permission to read the groups' collect configs.\n"
      : "",
    list === "gone"
      ? `Healthy tasks are not shown: the store no longer has revision ${status?.config.applied}.\n`
      : "",
    unknown > 0
      ? `The state of ${counted(unknown, "task")} is unknown: a status has room only for the worst tasks.\n`
      : "",
    "For the stats and problems of every task, see /tasks on the agent's HTTP endpoint.\n",
  ].join("");
}
