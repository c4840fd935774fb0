/** What the list of the fleet says of one host. */
import type { AgentStatus } from "../../../conf/agent-status.ts";
import type { Finding } from "../../agents/findings.ts";
import { isToActOn } from "../../agents/findings.ts";
import type { AgentReport } from "../../agents/report.ts";
import { formatBytes, formatSeconds } from "../../go-text.ts";
import type { Health, HostRow } from "../protocol/fleet.ts";

/** A host is behind when a line waits so long, or when it needs so long for what it has not shipped. */
const LAG_MS_MAX = 10_000;
/** Less than this is never a backlog: a quiet host has it under way after one burst. */
const BACKLOG_BYTES_MIN = 256 * 1024;
/** Of a row's sentence. The host's own view has all of it. */
const WHY_CHARACTERS_MAX = 240;

type Reason = Pick<Finding, "problem" | "next">;

export function hostRow(agent: AgentReport): HostRow {
  const { id, state, status, groups } = agent;
  const findings = agent.findings.filter(isToActOn);
  const lag = status && lagOf(status);
  const health = healthOf(agent, { worst: findings[0], lags: lag !== undefined });
  const reasons: readonly Reason[] = health === "behind" && lag ? [lag, ...findings] : findings;
  const [reason] = reasons;
  return {
    key: state === "duplicate" ? `${id}/${status?.instance?.id}` : id,
    id,
    name: status?.instance?.host,
    health,
    groups,
    why: reason === undefined ? remarkOn(agent) : clipped(reason.problem),
    next: reason?.next,
    more: reasons.length > 1 ? reasons.length - 1 : undefined,
    linesPerSecond: status?.linesPerSecond,
    bytesBehind: status?.totals.bytesBehind,
    waitMs: status && Math.round(status.totals.oldestUnackedAgeMs),
    lags: lag && true,
    asOfMs: Date.parse(status?.asOf ?? "") || undefined,
  };
}

function healthOf(
  { state }: AgentReport,
  { worst, lags }: { readonly worst: Finding | undefined; readonly lags: boolean },
): Health {
  if (state === "absent") return "down";
  if (worst?.severity === "critical" || worst?.severity === "error") return "failing";
  if (lags) return "behind";
  return worst === undefined ? "healthy" : "warning";
}

/** Undefined: it keeps up. */
function lagOf({ totals, worst, linesPerSecond = 0 }: AgentStatus): Reason | undefined {
  const [furthest] = worst.toSorted((a, b) => b.bytesBehind - a.bytesBehind);
  if (totals.oldestUnackedAgeMs > LAG_MS_MAX) {
    const [longest] = worst.toSorted((a, b) => (b.oldestUnackedAgeMs ?? 0) - (a.oldestUnackedAgeMs ?? 0));
    const who = longest === undefined ? "the destination" : `topic ${longest.topic}`;
    return {
      problem: `${who} is slow: a line has waited ${formatSeconds(totals.oldestUnackedAgeMs)} for it`,
      next: "look at the brokers, and at the network from this server to them",
    };
  }
  const bytesPerMs = ((linesPerSecond / 1000) * totals.bytesAcked) / Math.max(1, totals.linesAcked);
  if (totals.bytesBehind <= Math.max(BACKLOG_BYTES_MIN, bytesPerMs * LAG_MS_MAX)) return undefined;
  const bytes = formatBytes(furthest?.bytesBehind ?? totals.bytesBehind);
  if (furthest?.isHeldByRate)
    return {
      problem: `its rateLimit holds back ${bytes} of ${furthest.path}`,
      next: "raise the rateLimit of that entry, or take it out",
    };
  return {
    problem: `${bytes} of ${furthest?.path ?? "its files"} are not read yet, and the destination keeps up`,
    next: "wait, if that shrinks; if not, see whether the agent lacks CPU, or its disk is slow",
  };
}

/** What is worth a word, and needs nobody. */
function remarkOn({ configState }: AgentReport): string | undefined {
  if (configState === "none") return "has no list yet, so it ships nothing";
  return configState === "waiting" ? "takes up a new config" : undefined;
}

function clipped(text: string): string {
  return text.length > WHY_CHARACTERS_MAX ? `${text.slice(0, WHY_CHARACTERS_MAX - 1).toWellFormed()}…` : text;
}
