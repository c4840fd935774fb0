/** Host health and backlog diagnosis, shared by the Fleet and Host views. */

import {
  type AgentStatus,
  KEEPS_UP_MS_MAX,
  SINK_SLOW_MS,
  type StatusTask,
} from "../../../conf/diagnostics/agent-status.ts";
import { problem } from "../../../conf/diagnostics/problems.ts";
import { definitionFor, type Finding, finding } from "../../../ctl/fleet/agents/findings.ts";
import type { ReadableFinding } from "../../../ctl/fleet/agents/readable-findings.ts";
import type { AgentReport } from "../../../ctl/fleet/agents/report.ts";
import { formatBytes, formatSeconds } from "../../../ctl/format/go-text.ts";
import type { Health } from "../../protocol/fleet.ts";

/** A host is behind if shipping its backlog would take this long. */
const LAG_MS_MAX = 10_000;
/** A smaller amount isn't a backlog: a quiet host has this much in flight after one burst. */
const BACKLOG_BYTES_MIN = 256 * 1024;

type LagTask = Pick<
  StatusTask,
  "path" | "topic" | "bytesBehind" | "oldestUnackedAgeMs" | "isHeldByRate" | "heldBy"
>;
type LagStats = Pick<AgentStatus, "totals" | "linesPerSecond"> & { readonly worst: readonly LagTask[] };

export function healthOf(
  { state }: AgentReport,
  { worst, lags }: { readonly worst: Pick<Finding, "severity"> | undefined; readonly lags: boolean },
): Health {
  if (state === "absent") return "down";
  if (worst?.severity === "critical" || worst?.severity === "error") return "failing";
  if (lags) return "behind";
  return worst?.severity === "warning" ? "warning" : "healthy";
}

/** Undefined if the host keeps up. */
export function lagOf({ totals, worst, linesPerSecond = 0 }: LagStats): Finding | undefined {
  const [furthest] = worst.toSorted((a, b) => b.bytesBehind - a.bytesBehind);
  const [longest] = worst.toSorted((a, b) => (b.oldestUnackedAgeMs ?? 0) - (a.oldestUnackedAgeMs ?? 0));
  const waitMs = totals.oldestUnackedAgeMs;
  if (waitMs > SINK_SLOW_MS) return slowDestination(longest?.topic, waitMs);
  const bytesPerMs = ((linesPerSecond / 1000) * totals.bytesAcked) / Math.max(1, totals.linesAcked);
  if (totals.bytesBehind <= Math.max(BACKLOG_BYTES_MIN, bytesPerMs * LAG_MS_MAX)) return undefined;
  if (furthest?.isHeldByRate) return heldByRate(furthest);
  if (waitMs > KEEPS_UP_MS_MAX) return slowDestination(longest?.topic, waitMs);
  const bytes = formatBytes(furthest?.bytesBehind ?? totals.bytesBehind);
  return finding(problem("read-backlog", { path: furthest?.path, backlog: bytes }));
}

/** The console's own finding about a backlog replaces the one with the same cause. */
export function withoutOwnLag(findings: readonly Finding[], lag: Finding | undefined): readonly Finding[] {
  const replaced = lag?.code === "rate-limited" ? "held-by-limit" : lag?.code;
  return findings.filter(({ code }) => code !== replaced);
}

export function slowDestination(topic: string | undefined, waitMs: number): Finding {
  return finding(problem("sink-slow", { topic, waited: formatSeconds(waitMs) }));
}

/** `limit` is a string such as "5 lines per second". Older agents don't report whether the limit causes the backlog. */
export function heldByRate(
  {
    path,
    bytesBehind,
    isHeldByRate,
    heldBy,
  }: Pick<LagTask, "path" | "bytesBehind" | "isHeldByRate" | "heldBy">,
  limit = heldBy?.limit,
): Finding {
  const amount = bytesBehind > 0 ? formatBytes(heldBy?.bytes ?? bytesBehind) : "lines";
  const params = {
    path: heldBy?.path ?? path,
    limit,
    backlog: amount,
    isCertain: isHeldByRate === true,
    ...heldBy?.topSender,
  };
  return { ...finding(problem("rate-limited", params)), paths: [path] };
}

/** Uses a finding's console wording, which points to the editor and the history instead of logctl commands. */
export function consoleWording(
  finding: ReadableFinding,
): Pick<ReadableFinding, "severity" | "problem" | "next"> {
  return {
    severity: finding.severity,
    problem: finding.consoleText ?? finding.problem,
    next: definitionFor(finding).consoleAdvice ?? finding.next,
  };
}
