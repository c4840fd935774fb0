import { counted } from "../../../base/text/format.ts";
import { ALL } from "../../../conf/fleet/keys.ts";
import { drawTextTable } from "../../format/table.ts";
import { oneLine } from "../../format/text.ts";
import type { AgentReport } from "./report.ts";
import { hasProblem, STATES } from "./selection.ts";
import { shownState } from "./state-names.ts";

const COLUMNS = ["agents", ...STATES, "problems"] as const;

/** Numbers of agents: in total, in each state, and with a problem. */
export type Counts = Record<(typeof COLUMNS)[number], number>;

function countAgents(agents: readonly AgentReport[]): Counts {
  const states = { alive: 0, absent: 0, duplicate: 0, applied: 0, waiting: 0, refused: 0, none: 0 };
  let problems = 0;
  for (const agent of agents) {
    states[agent.state] += 1;
    if (agent.configState !== "unknown") states[agent.configState] += 1;
    if (hasProblem(agent)) problems += 1;
  }
  return { agents: agents.length, ...states, problems };
}

/** Sorted by group name, with `all` last. An agent counts in each of its groups. */
export function countGroups(agents: readonly AgentReport[]): ({ readonly group: string } & Counts)[] {
  const places = agents.flatMap((agent) => agent.groups.map((group) => ({ group, agent })));
  const named = [...Map.groupBy(places, ({ group }) => group)]
    .sort(([a], [b]) => Number(a > b) - Number(a < b))
    .map(([group, members]) => ({ group, ...countAgents(members.map(({ agent }) => agent)) }));
  return [...named, { group: ALL, ...countAgents(agents) }];
}

export function groupsTable(agents: readonly AgentReport[]): string {
  const rows = countGroups(agents).map((counts) => [
    oneLine(counts.group),
    ...COLUMNS.map((column) => String(counts[column])),
  ]);
  const numeric = COLUMNS.map((column) => (column === "none" ? "no config" : shownState(column)));
  return drawTextTable({ header: ["group", ...numeric], rows }, numeric);
}

/** "12 of 200 agents: 11 online, 1 offline; 10 applied, 1 rejected; 2 with problems" */
export function countsLine(shown: readonly AgentReport[], all: number): string {
  const counts = countAgents(shown);
  const some = (...words: readonly (keyof Counts)[]) =>
    words
      .flatMap((word) => (counts[word] === 0 ? [] : `${counts[word]} ${WORDS[word] ?? shownState(word)}`))
      .join(", ");
  const parts = [
    some("alive", "absent", "duplicate"),
    some("applied", "waiting", "refused", "none"),
    some("problems"),
  ].filter((part) => part !== "");
  const total = `${shown.length === all ? "" : `${shown.length} of `}${counted(all, "agent")}`;
  return parts.length === 0 ? total : `${total}: ${parts.join("; ")}`;
}

const WORDS: Partial<Record<keyof Counts, string>> = { none: "without a config", problems: "with problems" };
