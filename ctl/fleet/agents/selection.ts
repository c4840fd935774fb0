/** Filtering and sorting for `logctl agents`. */

import { severityRank } from "../../../conf/diagnostics/problems.ts";
import { ALL } from "../../../conf/fleet/keys.ts";
import { readNumber } from "../../../conf/schema/coerce.ts";
import { parseGoDuration } from "../../../conf/schema/go-parse.ts";
import { byName } from "../../format/text.ts";
import { type Finding, isActionable } from "./findings.ts";
import { readableFindings } from "./readable-findings.ts";
import type { AgentReport } from "./report.ts";

/** An agent must pass every filter. */
export interface Filters {
  /** Matches a member of any of these groups. */
  readonly group?: readonly string[];
  /** Matches the agent's state or its config's state. */
  readonly state?: readonly string[];
  /** `true` matches any actionable finding. A string matches a finding's code or part of a message. */
  readonly problem?: string | true;
  /** The codes that a `problem` of `true` does not match. */
  readonly ignore?: readonly string[];
  /** `true` matches any backlog, or a config that isn't applied. */
  readonly behind?: Lag | true;
}

export type Lag = { readonly kind: "config" } | { readonly kind: "bytes" | "ms"; readonly least: number };

export const STATES = ["alive", "absent", "duplicate", "applied", "waiting", "refused", "none"] as const;

type Order = (a: AgentReport, b: AgentReport) => number;

/** Comparators by column name. The worst or largest value comes first. */
const ORDERS = {
  agent: byText(({ id }) => id),
  state: byRank(["absent", "duplicate", "alive"], ({ state }) => state),
  version: byText(({ status }) => status?.version ?? ""),
  config: byRank(["refused", "waiting", "unknown", "none", "applied"], ({ configState }) => configState),
  tasks: largestFirst(({ status }) => status?.totals.tasks),
  files: largestFirst(({ status }) => status?.totals.files),
  behind: largestFirst(({ status }) => status?.totals.bytesBehind),
  unacked: largestFirst(({ status }) => status?.totals.oldestUnackedAgeMs),
  lost: largestFirst(({ status }) => status?.totals.bytesLost),
  age: largestFirst(({ ageMs }) => ageMs),
  groups: byText(({ groups }) => groups.join()),
  problems: largestFirst(
    ({ findings: [worst] }) => severityRank("note") - severityRank(worst?.severity ?? "note"),
  ),
} satisfies Record<string, Order>;

export type SortColumn = keyof typeof ORDERS;
export const SORT_COLUMNS: readonly string[] = Object.keys(ORDERS);

/** The sort is stable. */
export function selectAgents(
  agents: readonly AgentReport[],
  wanted: Filters & { readonly sort?: SortColumn },
): AgentReport[] {
  const selected = agents.filter((agent) => passes(agent, wanted));
  return wanted.sort === undefined ? selected : selected.sort(ORDERS[wanted.sort]);
}

export function hasProblem({ findings }: AgentReport): boolean {
  return findings.some(isActionable);
}

export function isInGroup({ groups }: AgentReport, group: string): boolean {
  return group === ALL || groups.includes(group);
}

/** Parses "config", a size such as "10MB" or "1GiB", or a duration such as "30s". Undefined if invalid. */
export function readLag(text: string): Lag | undefined {
  if (text === "config") return { kind: "config" };
  // Decimal units, as in the table. "5m" is five minutes.
  const [, amount, letter = ""] = /^(\d+(?:\.\d+)?) ?([kKMGT]|[mgt](?=[bB]))[bB]?$/.exec(text) ?? [];
  const decimal = amount && Number(amount) * 1000 ** ("kmgt".indexOf(letter.toLowerCase()) + 1);
  const bytes = decimal || readNumber(text, "bytes");
  if (bytes !== undefined) return bytes < 0 ? undefined : { kind: "bytes", least: bytes };
  const ms = parseGoDuration(text);
  return ms === undefined || ms < 0 ? undefined : { kind: "ms", least: ms };
}

function passes(agent: AgentReport, { group, state, problem, ignore = [], behind }: Filters): boolean {
  const counts = (found: Finding) => isActionable(found) && !ignore.includes(found.code);
  return (
    (group === undefined || group.some((name) => isInGroup(agent, name))) &&
    (state === undefined || state.includes(agent.state) || state.includes(agent.configState)) &&
    (problem === undefined ||
      (problem === true ? agent.findings.some(counts) : matchesProblem(agent, problem))) &&
    (behind === undefined || isBehind(agent, behind))
  );
}

/** What logctl 0.2.0 printed for these problems. It had no codes, so scripts search for these words. */
const RELEASED_TEXTS: ReadonlyMap<string, string> = new Map([
  ["agent-offline", "no living agent"],
  ["config-refused", "refused"],
  ["group-conflict", "disagree"],
  ["group-without-list", "has no list"],
  ["groups-key-layout", "it does not follow"],
  ["groups-unsupported", "it does not follow"],
  ["identity-duplicate", "has the same identity"],
  ["status-stale", "its figures are"],
]);

function matchesProblem({ problems, findings }: AgentReport, text: string): boolean {
  if (findings.some(({ code }) => code === text)) return true;
  const sentences = [
    ...problems,
    ...findings.flatMap(({ code }) => RELEASED_TEXTS.get(code) ?? []),
    ...[...findings, ...readableFindings(findings)].map(({ problem }) => problem),
  ];
  return sentences.some((sentence) => sentence.toLowerCase().includes(text.toLowerCase()));
}

function isBehind({ configState, status }: AgentReport, lag: Lag | true): boolean {
  const isConfigBehind = configState === "waiting" || configState === "refused";
  if (lag === true) return isConfigBehind || (status?.totals.bytesBehind ?? 0) > 0;
  if (lag.kind === "config") return isConfigBehind;
  const value = status?.totals[lag.kind === "bytes" ? "bytesBehind" : "oldestUnackedAgeMs"] ?? 0;
  return value > 0 && value >= lag.least;
}

function byText(textOf: (agent: AgentReport) => string): Order {
  return (a, b) => byName(textOf(a), textOf(b));
}

function byRank(words: readonly string[], wordOf: (agent: AgentReport) => string): Order {
  return (a, b) => words.indexOf(wordOf(a)) - words.indexOf(wordOf(b));
}

function largestFirst(numberOf: (agent: AgentReport) => number | undefined): Order {
  return (a, b) => (numberOf(b) ?? -1) - (numberOf(a) ?? -1);
}
