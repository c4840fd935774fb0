import { counted } from "../../../base/text/format.ts";
import { printable } from "../../../base/text/printable.ts";
import { type Verdict, verdictOfGap, worstVerdict } from "../../../conf/fleet/verdict.ts";
import type { Gap } from "../../../conf/fleet/watermark.ts";
import { formatSeconds } from "../../format/go-text.ts";
import { dateOrNull, gapJson, gapLines } from "../gap-format.ts";
import { rangeText, timeText } from "../queries/time-range.ts";
import type { Acknowledged } from "./acknowledge.ts";
import type { Dismissal } from "./dismiss.ts";
import { fleetVerdict, type HostResult, type Range } from "./evaluate.ts";

/** `-w json` lists all. */
const HOSTS_SHOWN_MAX = 20;

const QUALIFIERS: Partial<Record<Verdict, string>> = {
  "possibly-lost": " (possible losses only)",
  acknowledged: " (with acknowledged losses)",
};

const STOPS: Readonly<Record<Dismissal["stop"], string>> = {
  drained: "its agent had shipped everything when it stopped",
  pending: "its agent left lines behind when it stopped",
  none: "its agent has crashed, or cannot reach the store",
  unknown: "its agent has not recorded whether it shipped everything",
};

/** What a scheduler does with a verdict. Each has an exit code. */
export type Result = Exclude<Verdict, "possibly-lost" | "acknowledged">;

interface View extends Range {
  readonly acceptsPossible: boolean;
}

export function resultOf(verdict: Verdict, { acceptsPossible }: Pick<View, "acceptsPossible">): Result {
  if (verdict === "possibly-lost") return acceptsPossible ? "complete" : "lost";
  return verdict === "acknowledged" ? "complete" : verdict;
}

export function watermarkJson(hosts: readonly HostResult[], view: View): object {
  const { topic, sinceMs, untilMs } = view;
  const verdict = fleetVerdict(hosts);
  return {
    result: resultOf(verdict, view),
    verdict,
    topic: topic ?? null,
    since: new Date(sinceMs),
    until: new Date(untilMs),
    completeThrough: dateOrNull(fleetThroughMs(hosts, untilMs)),
    hostCount: hosts.filter(isCovered).length,
    hosts: notable(hosts).map((host) => ({
      agent: host.agent,
      result: resultOf(host.verdict, view),
      verdict: host.verdict,
      completeThrough: dateOrNull(host.throughMs),
      topic: host.topic ?? null,
      cause: host.cause ?? null,
      gaps: host.gaps.filter(isOpen).map(gapJson),
      acknowledged: host.gaps.filter((gap) => !isOpen(gap)).map(gapJson),
      clockAheadMs: host.clockAheadMs ?? null,
    })),
  };
}

export function watermarkText(hosts: readonly HostResult[], range: View): string {
  const verdict = fleetVerdict(hosts);
  const subject = range.topic === undefined ? "all topics" : `topic ${range.topic}`;
  const count = hosts.filter(isCovered).length;
  const finished = hosts.filter(
    ({ topic, throughMs }) => topic !== undefined && throughMs === undefined,
  ).length;
  const listed = notable(hosts);
  const lines = [
    `${resultOf(verdict, range)}: ${subject}, ${rangeText(range)}${QUALIFIERS[verdict] ?? ""}`,
    count === 0
      ? `No selected host ships to ${range.topic ?? "any topic"}`
      : `Watermark of ${counted(count, "host")}: ${timeOrNone(fleetThroughMs(hosts, range.untilMs))}`,
    ...(finished > 0 ? [`Not waited for, after a final stop or --once: ${counted(finished, "host")}`] : []),
    ...listed.slice(0, HOSTS_SHOWN_MAX).flatMap(hostLines),
    ...(listed.length > HOSTS_SHOWN_MAX
      ? [`and ${counted(listed.length - HOSTS_SHOWN_MAX, "more host")}: use -w json`]
      : []),
    ...advice(hosts, range),
  ];
  return linesText(lines);
}

export function acknowledgedJson(hosts: readonly Acknowledged[]): object {
  return {
    hosts: hosts.map(({ agent, gaps, failure = null }) => ({
      agent,
      acknowledged: gaps.map(gapJson),
      failure,
    })),
  };
}

export function acknowledgedText(hosts: readonly Acknowledged[]): string {
  const count = hosts.flatMap(({ gaps }) => gaps).length;
  return linesText([
    hosts.length === 0 ? "No open gap to acknowledge" : `Acknowledged ${counted(count, "gap")}`,
    ...hosts.flatMap(({ agent, gaps, failure }) => [
      failure === undefined ? `${agent}:` : `${agent}: failed: ${failure}`,
      ...gaps.flatMap(gapLines),
    ]),
  ]);
}

export function dismissedJson(hosts: readonly Dismissal[]): object {
  return {
    dismissed: dismissedAgents(hosts),
    hosts: hosts.map((host) => ({
      ...host,
      owed: host.owed.map(({ topic, throughMs }) => ({ topic, since: dateOrNull(throughMs) })),
    })),
  };
}

export function dismissedText(hosts: readonly Dismissal[]): string {
  if (hosts.length === 0)
    return "No offline host to dismiss. A crashed agent counts as online until its lease expires.\n";
  const kept = hosts.flatMap(({ agent, result }) => (result === "kept" ? agent : []));
  return linesText([
    `Dismissed ${dismissedAgents(hosts).join(", ") || "no host"}`,
    ...hosts.flatMap(({ agent, result, stop, owed }) => [
      `${agent}: ${result === "dismissed" ? "" : "not "}dismissed: ${result === "changed" ? "its keys have just changed" : STOPS[stop]}`,
      ...owed.map(
        ({ topic, throughMs }) =>
          `  owes ${topic}: ${throughMs === 0 ? "all lines" : `any lines after ${timeText(throughMs)}`}`,
      ),
    ]),
    ...(kept.length > 0
      ? [`Start these agents, or write their lines off with --dismiss --host ${kept.join(",")}`]
      : []),
  ]);
}

function dismissedAgents(hosts: readonly Dismissal[]): string[] {
  return hosts.flatMap(({ agent, result }) => (result === "dismissed" ? agent : []));
}

function advice(hosts: readonly HostResult[], view: View): readonly string[] {
  const verdicts = hosts.flatMap(({ gaps }) => gaps.map(verdictOfGap));
  const lines: string[] = [];
  if (hosts.some(({ isOffline, cause }) => isOffline && cause !== undefined))
    lines.push("If an offline host is gone permanently, run logctl watermark --dismiss --host AGENT");
  if (verdicts.some((verdict) => resultOf(verdict, view) === "lost"))
    lines.push(
      `To accept these losses, use --acknowledge REASON${verdicts.includes("lost") ? "" : ", or pass with --accept-possible"}`,
    );
  return lines;
}

function hostLines({ agent, verdict, throughMs, cause, gaps, clockAheadMs }: HostResult): readonly string[] {
  const state = verdict === "late" ? `late, watermark ${timeOrNone(throughMs)}` : verdict.replace("-", " ");
  const lines = [`${agent}: ${state}`];
  if (cause !== undefined) lines.push(`  ${cause}`);
  lines.push(...gaps.flatMap(gapLines));
  if (clockAheadMs !== undefined)
    lines.push(
      `  its clock is about ${formatSeconds(Math.abs(clockAheadMs))} ${clockAheadMs > 0 ? "ahead of" : "behind"} this machine's`,
    );
  return lines;
}

/** 0 if it is unknown. If all hosts have finished, nothing is left before `untilMs`. */
function fleetThroughMs(hosts: readonly HostResult[], untilMs: number): number {
  const times = hosts.flatMap(({ throughMs }) => throughMs ?? []);
  if (times.length > 0) return times.reduce((a, b) => Math.min(a, b));
  return hosts.some(isCovered) ? untilMs : 0;
}

function isCovered({ topic, verdict }: HostResult): boolean {
  return topic !== undefined || verdict !== "complete";
}

/** The worst verdict first, and then the furthest behind. */
function notable(hosts: readonly HostResult[]): readonly HostResult[] {
  const timeOf = ({ throughMs = Number.MAX_SAFE_INTEGER }: HostResult) => throughMs;
  const order = (a: HostResult, b: HostResult) => {
    if (a.verdict === b.verdict) return timeOf(a) - timeOf(b);
    return worstVerdict([a.verdict, b.verdict]) === a.verdict ? -1 : 1;
  };
  return hosts
    .filter(({ verdict, clockAheadMs }) => verdict !== "complete" || clockAheadMs !== undefined)
    .sort(order);
}

function isOpen({ acknowledged }: Gap): boolean {
  return acknowledged === undefined;
}

function linesText(lines: readonly string[]): string {
  return lines.map((line) => `${printable(line)}\n`).join("");
}

function timeOrNone(ms: number | undefined): string {
  return ms ? timeText(ms) : "none";
}
