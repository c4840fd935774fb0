import { printable } from "../../../base/text/printable.ts";
import type { AgentStatus } from "../../../conf/diagnostics/agent-status.ts";
import { UsageError } from "../../errors.ts";
import { fieldsWriter } from "../../format/fields.ts";
import type { FormatName, FormatOptions } from "../../format/format.ts";
import { goJson, type Json, omitEmpty } from "../../format/go-json.ts";
import { formatBytes, formatDuration, formatSeconds } from "../../format/go-text.ts";
import type { Rows } from "../../format/rows.ts";
import { drawTextTable } from "../../format/table.ts";
import { oneLine } from "../../format/text.ts";
import { machineNameOf } from "../hosts.ts";
import { isActionable } from "./findings.ts";
import { readableFindings } from "./readable-findings.ts";
import type { AgentReport } from "./report.ts";
import { shownState } from "./state-names.ts";

type AgentsWriter = (list: readonly AgentReport[]) => void;

/** Returns the writer for `logctl agents`. It's not part of `Format`, so that other verbs don't load the status schema. */
export function agentsWriter(name: FormatName, options: FormatOptions): AgentsWriter {
  switch (name) {
    case "simple":
    case "table":
      return (list) => options.out(drawTextTable(agentRows(list, options), NUMERIC_COLUMNS));
    case "json":
      return (list) => options.out(`${goJson(list.map(agentJson))}\n`);
    case "fields":
      return writeFields(options);
    case "protobuf":
      throw new UsageError("protobuf not supported as output format");
    default:
      return name satisfies never;
  }
}

function writeFields(options: FormatOptions): AgentsWriter {
  const { field, text, gap } = fieldsWriter(options);
  return (list) => {
    for (const agent of list) {
      for (const [name, value] of agentFields(agent)) {
        if (typeof value === "string") text(name, value);
        else field(name, value);
      }
      gap();
    }
  };
}

/** Width of the problems column on a terminal. `logctl agents IP` shows the full text. */
const PROBLEM_CHARACTERS_MAX = 100;
const NUMERIC_COLUMNS = ["tasks", "files", "behind", "oldest unacked", "lost", "age"];

export function agentRows(list: readonly AgentReport[], options: { readonly isTerminal: boolean }): Rows {
  const hasGroups = list.some(({ groups }) => groups.length > 0);
  return {
    header: [
      "agent",
      "host",
      "state",
      "version",
      "config",
      "tasks",
      "files",
      "behind",
      "oldest unacked",
      "lost",
      "age",
      ...(hasGroups ? ["groups"] : []),
      "problems",
    ],
    rows: list.map((agent) => {
      const totals = agent.status?.totals;
      return [
        printable(agent.id),
        oneLine(machineNameOf(agent.status) ?? ""),
        shownState(agent.state),
        printable(agent.status?.version ?? ""),
        configText(agent),
        String(totals?.tasks ?? ""),
        String(totals?.files ?? ""),
        totals === undefined ? "" : formatBytes(totals.bytesBehind),
        totals === undefined ? "" : formatDuration(Math.round(totals.oldestUnackedAgeMs)),
        totals === undefined ? "" : lostCell(totals),
        agent.ageMs === undefined ? "" : formatSeconds(agent.ageMs),
        ...(hasGroups ? [oneLine(agent.groups.join(", "))] : []),
        problemCell(agent, options),
      ];
    }),
  };
}

export function agentJson(agent: AgentReport): { readonly [name: string]: Json } {
  const { status } = agent;
  return {
    agent: agent.id,
    state: agent.state,
    configState: agent.configState,
    ...omitEmpty({ configRevision: agent.configRevision, groups: agent.groups }),
    problems: agent.problems,
    findings: agent.findings.map(({ severity, problem, next, code, params }) => ({
      severity,
      problem,
      next,
      code,
      params,
    })),
    ...(agent.tasks && { tasks: JSON.parse(JSON.stringify(agent.tasks)) as Json }),
    ...(status === undefined ? {} : { status: JSON.parse(JSON.stringify(status)) as Json }),
  };
}

export function agentFields(agent: AgentReport): [name: string, value: string | number][] {
  const { status } = agent;
  const stats: [string, string | number][] =
    status === undefined
      ? []
      : [
          ["Version", status.version],
          ["StartedAt", status.startedAt],
          ["AsOf", status.asOf ?? ""],
          ["Instance", status.instance?.id ?? ""],
          ["Host", status.instance?.host ?? ""],
          ["Pid", status.instance?.pid ?? 0],
          ["AppliedRevision", status.config.applied],
          ["FailedRevision", status.config.failed?.revision ?? 0],
          ...Object.entries(status.totals).map(([name, value]): [string, number] => [
            capitalized(name),
            value ?? 0,
          ]),
        ];
  return [
    ["Agent", agent.id],
    ["State", agent.state],
    ["ConfigRevision", agent.configRevision ?? 0],
    ["ConfigState", agent.configState],
    ...agent.groups.map((group): [string, string] => ["Group", group]),
    ...stats,
    ...agent.problems.map((problem): [string, string] => ["Problem", problem]),
    ...(agent.tasks ?? []).flatMap((task): [string, string | number][] => [
      ["Entry", task.entry ?? 0],
      ["Path", task.path],
      ["Topic", task.topic],
      ["TaskState", task.state],
      ["TaskBytesBehind", task.bytesBehind ?? ""],
    ]),
  ];
}

/**
 * "revision 12 applied", "revision 13 rejected, running 12", "revision 14 waiting, running 12" or "none". An agent that restarts
 * with stricter rules can reject the revision that it was running: "revision 12 rejected, running the last good config".
 */
export function configText(agent: AgentReport): string {
  const { configRevision, configState, status } = agent;
  const applied = status?.config.applied ?? 0;
  // After a list is deleted, the newest remaining revision can equal the applied one.
  const same = configState === "waiting" ? "an earlier config" : "the last good config";
  const running = applied === configRevision ? same : applied;
  const runs = applied > 0 ? `, running ${running}` : "";
  switch (configState) {
    case "none":
      return "none";
    case "unknown":
      return configRevision === undefined ? "" : `revision ${configRevision}`;
    case "applied":
      return `revision ${configRevision} applied`;
    case "waiting":
    case "refused":
      return `revision ${configRevision} ${shownState(configState)}${runs}`;
    default:
      return configState satisfies never;
  }
}

/** "0 B", "1.2 kB" or "1.2 kB + 3 unknown", where 3 counts the losses of unknown size. */
function lostCell({ bytesLost, lossesUnknown = 0 }: AgentStatus["totals"]): string {
  const unknown = lossesUnknown > 0 ? ` + ${lossesUnknown} unknown` : "";
  return `${formatBytes(bytesLost)}${unknown}`;
}

/** The actionable findings, most severe first. */
export function problemsText({ findings }: AgentReport): string {
  return readableFindings(findings.filter(isActionable))
    .map(({ problem }) => oneLine(problem))
    .join("; ");
}

function problemCell(agent: AgentReport, options: { readonly isTerminal: boolean }): string {
  const text = problemsText(agent);
  return options.isTerminal && text.length > PROBLEM_CHARACTERS_MAX
    ? `${text.slice(0, PROBLEM_CHARACTERS_MAX - 1)}…`
    : text;
}

function capitalized(name: string): string {
  return name.charAt(0).toUpperCase() + name.slice(1);
}
