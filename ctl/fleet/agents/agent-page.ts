import { printable } from "../../../base/text/printable.ts";
import { isDerivedPath } from "../../../conf/collect/entry.ts";
import { STATUS_WORST_TASKS_MAX } from "../../../conf/diagnostics/agent-status.ts";
import { formatBytes, formatSeconds } from "../../format/go-text.ts";
import { drawTable } from "../../format/table.ts";
import { oneLine } from "../../format/text.ts";
import { configText } from "./agent-format.ts";
import type { AgentTask } from "./agent-tasks.ts";
import { type Finding, isActionable } from "./findings.ts";
import type { AgentReport } from "./report.ts";

/** Limit on rows in the task table. Unhealthy tasks come first, and a status lists fewer of them than this. */
const TASKS_SHOWN_MAX = 100;

/** The text of `logctl agents IP`: identity, findings, losses and tasks. */
export function agentPage(agent: AgentReport, options: { readonly configKey: string }): string {
  const { status, tasks = [], findings } = agent;
  const toDo = findings.filter(isActionable);
  const notes = findings.filter((finding) => !isActionable(finding));
  return [
    identityLines(agent, options.configKey),
    section(
      "to do",
      toDo.map((finding) => `${finding.severity}: ${findingText(finding)}`),
    ),
    section("notes", notes.map(findingText)),
    section("losses", lossLines(agent)),
    tasks.length === 0 ? "" : `\n${tasksOf(agent)}:\n${tasksTable(tasks)}`,
    status === undefined ? "" : `\n${notShown(agent)}`,
  ].join("");
}

function identityLines(agent: AgentReport, configKey: string): string {
  const { id, state, status, ageMs, configRevision } = agent;
  const { instance, version, startedAt } = status ?? {};
  const where = instance === undefined ? "" : `, host ${instance.host}, pid ${instance.pid}`;
  const since = startedAt === undefined ? "" : `, version ${version}, since ${startedAt}`;
  const config = configRevision === undefined ? "none" : `revision ${configText(agent)}`;
  const stats = ageMs === undefined ? "" : `stats: ${formatSeconds(ageMs)} old\n`;
  const groups = agent.groups.length === 0 ? "" : `groups: ${oneLine(agent.groups.join(", "))}\n`;
  const hasMoreKeys =
    groups !== "" || status?.config.sources !== undefined || agent.tasks?.some(({ group }) => group);
  const keys = hasMoreKeys ? `logctl explain ${oneLine(id)} names its keys` : printable(configKey);
  return `agent ${oneLine(`${id}: ${state}${where}${since}`)}\n${groups}config: ${config} (${keys})\n${stats}`;
}

function findingText({ code, problem, next }: Finding): string {
  const text = problem.startsWith(code) ? problem : `${problem} [${code}]`;
  return `${oneLine(text)}\n    → ${printable(next)}`;
}

function lossLines({ status }: AgentReport): string[] {
  return (status?.losses ?? []).map(({ path, from, to, reason, at }) => {
    // Byte offsets mean nothing to the user for a journal or syslog input.
    const size = to === "unknown" ? "" : `, ${to - from} bytes`;
    return oneLine(`${at} ${path}${isDerivedPath(path) ? size : `, byte ${from} to ${to}`}: ${reason}`);
  });
}

function section(title: string, lines: readonly string[]): string {
  return lines.length === 0 ? "" : `\n${title}:\n${lines.map((line) => `  ${line}\n`).join("")}`;
}

function tasksOf({ status, configRevision }: AgentReport): string {
  return status === undefined
    ? `entries of revision ${configRevision}, which nobody runs`
    : `tasks of revision ${status.config.applied}`;
}

function tasksTable(tasks: readonly AgentTask[]): string {
  const hasGroups = tasks.some(({ group }) => group !== undefined);
  const rows = tasks
    .slice(0, TASKS_SHOWN_MAX)
    .map(({ entry, path, topic, group, state, bytesBehind, oldestUnackedAgeMs }) => [
      String(entry ?? "gone"),
      oneLine(path),
      oneLine(topic),
      state,
      bytesBehind === undefined ? "" : formatBytes(bytesBehind),
      oldestUnackedAgeMs === undefined ? "" : formatSeconds(oldestUnackedAgeMs),
      ...(hasGroups ? [oneLine(group ?? "")] : []),
    ]);
  const more = tasks.length - rows.length;
  const rest = more > 0 ? `and ${more} tasks more: -w json has all\n` : "";
  const header = [
    "entry",
    "path",
    "topic",
    "state",
    "behind",
    "oldest unacked",
    ...(hasGroups ? ["group"] : []),
  ];
  return drawTable({ header, rows }) + rest;
}

/** Explains what's missing: a status is small, and the store keeps an old config only until compaction. */
function notShown({ status, tasks = [], list }: AgentReport): string {
  const unknown = tasks.filter(({ state }) => state === "unknown").length;
  return [
    list === "hidden"
      ? "This login may not read the lists of groups: tasks that are well are not shown.\n"
      : "",
    list === "gone"
      ? `The store no longer has revision ${status?.config.applied}: tasks that are well are not shown.\n`
      : "",
    unknown > 0
      ? `Tasks of which nothing is known: ${unknown}. A status names the ${STATUS_WORST_TASKS_MAX} worst.\n`
      : "",
    "The stats and problems of every task are on the agent's own HTTP, under /tasks.\n",
  ].join("");
}
