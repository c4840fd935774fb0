import { isToActOn } from "../../../ctl/fleet/agents/findings.ts";
import type { AgentReport } from "../../../ctl/fleet/agents/report.ts";
import { machineNameOf } from "../../../ctl/fleet/hosts.ts";
import type { HostRow } from "../../protocol/fleet.ts";
import { healthOf, lagOf } from "../host/health.ts";
import { inPageWords } from "../host/page-words.ts";

/** Truncates a row's message. The Host view shows it in full. */
const WHY_CHARACTERS_MAX = 240;

export function hostRow(agent: AgentReport): HostRow {
  const { id, state, status, groups } = agent;
  const findings = agent.findings.filter(isToActOn);
  const lag = status && lagOf(status);
  const health = healthOf(agent, { worst: findings[0], lags: lag !== undefined });
  const reasons = health === "behind" && lag ? [lag, ...findings] : findings;
  const reason = reasons[0] && inPageWords(reasons[0]);
  return {
    key: state === "duplicate" ? `${id}/${status?.instance?.id}` : id,
    id,
    name: machineNameOf(status),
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

/** An informational remark that needs no action. */
function remarkOn({ configState, status }: AgentReport): string | undefined {
  if (configState === "none") return "has no list yet, so it ships nothing";
  if (configState === "waiting") return "takes up a new config";
  // A status reports a path that matches no file only after a minute.
  const { tasks = 0, files, linesAcked } = status?.totals ?? {};
  return tasks > 0 && files === 0 && linesAcked === 0
    ? "has found no file, and has shipped no line yet"
    : undefined;
}

function clipped(text: string): string {
  return text.length > WHY_CHARACTERS_MAX ? `${text.slice(0, WHY_CHARACTERS_MAX - 1).toWellFormed()}…` : text;
}
