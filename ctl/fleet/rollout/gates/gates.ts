/**
 * The health gates. Each reached host is compared with its own status before the step, and with the hosts not yet
 * reached.
 */

import { counted, someOf } from "../../../../base/text/format.ts";
import {
  type AgentStatus,
  type ConfigFailure,
  LEDGER_FEATURE,
  STATUS_LOSSES_MAX,
  STATUS_WORST_TASKS_MAX,
  type StatusLoss,
} from "../../../../conf/diagnostics/agent-status.ts";
import { describeLossReason } from "../../../../conf/diagnostics/loss-reasons.ts";
import { formatBytes, formatSeconds } from "../../../format/go-text.ts";
import { lostBytes, taskFindings } from "../../agents/findings.ts";
import { legacyRefusalReason } from "../../agents/legacy-problems.ts";
import type { Gates, HostLimit } from "../storage/schema.ts";

/** Tolerates unrelated problems on 1% of the hosts, but never a refusal or a loss. */
export const DEFAULT_GATES: Gates = {
  refused: { hosts: 0 },
  late: { percent: 1 },
  sink: { percent: 1 },
  lost: { hosts: 0 },
  lag: { percent: 1 },
  dead: { percent: 1 },
  parse: { percent: 1 },
  applyTimeoutMs: 60_000,
  lagMs: 30_000,
};

/** A partition leader change causes a few retries. */
const SINK_ERRORS_MAX = 3;
/** A backlog counts as growing after this many consecutive rises that add up to this many bytes. */
const RISES_MIN = 3;
const BACKLOG_BYTES_MIN = 1024 * 1024;
/** Fewer parse failures, or a smaller rise in their share of the records, are noise. */
const PARSE_FAILURES_MIN = 5;
const PARSE_SHARE_RISE_MIN = 0.01;
const TOPIC_WAITING = "topic-waiting:";
const SILENT = "silent-since-change";
/** A line that is unacknowledged for this long shows that the sink, not the input, is why nothing is shipped. */
const SINK_WAIT_MS_MIN = 5_000;
/** Grace period: a port stays in use while its previous entry stops, and a status can be 10 s old. */
const SOURCE_WAIT_MS = 20_000;

/** How a host's backlog has developed since it applied its current lists. */
export interface Trend {
  readonly status: AgentStatus;
  readonly rises: number;
  /** The backlog after the first rise, which may just be a new entry finding its files. */
  readonly fromBytes: number;
}

/** A host as the gates see it. */
export interface ObservedHost {
  readonly ip: string;
  /** The rollout has reached this host, and changes its lists. */
  readonly isReached: boolean;
  /** The host's status before the step. If `isBeforeKnown` is false, the first status seen since then. */
  readonly before: AgentStatus;
  readonly isBeforeKnown: boolean;
  /** Undefined if the host is offline. */
  readonly now: AgentStatus | undefined;
  /** The response to the new lists. Undefined unless the host is reached and online. */
  readonly outcome: "applied" | "refused" | "waiting" | undefined;
  readonly waitedMs: number;
  /** How long the host has been seen running the new lists. */
  readonly ranMs?: number;
  readonly trend: Trend | undefined;
}

export type GateName = Exclude<keyof Gates, `${string}Ms`>;

export interface Failure {
  readonly gate: GateName;
  /** A message that names the hosts. */
  readonly why: string;
}

interface Gate {
  readonly name: GateName;
  readonly description: string;
  /** Describes a new problem on the host, or returns undefined. */
  readonly check: (host: ObservedHost, gates: Gates) => string | undefined;
}

const GATES: readonly Gate[] = [
  { name: "refused", description: "rejected the config", check: refusal },
  { name: "dead", description: "went offline or restarted", check: death },
  { name: "late", description: "did not apply the config in time", check: lateness },
  { name: "lost", description: "lost data", check: loss },
  { name: "sink", description: "cannot deliver", check: sinkProblem },
  { name: "sink", description: "stopped shipping", check: silence },
  { name: "sink", description: "cannot open an input", check: inputDown },
  { name: "lag", description: "fell behind", check: lag },
  { name: "parse", description: "failed to parse more lines", check: parseFailures },
];

export function failedGates(hosts: readonly ObservedHost[], gates: Gates): readonly Failure[] {
  return findings(hosts, gates).flatMap(({ toleratedBecause, ...failure }) =>
    toleratedBecause === undefined ? [failure] : [],
  );
}

/** The reached hosts that cause `failures`, the result of {@link failedGates}. */
export function failingHosts(
  hosts: readonly ObservedHost[],
  gates: Gates,
  failures: readonly Failure[],
): readonly string[] {
  const failed = new Set(failures.map(({ gate }) => gate));
  const fails = (host: ObservedHost) =>
    GATES.some(({ name, check }) => failed.has(name) && check(host, gates) !== undefined);
  return hosts.filter((host) => host.isReached && fails(host)).map(({ ip }) => ip);
}

/** Messages about new problems on reached hosts that don't fail a gate. */
export function toleratedProblems(hosts: readonly ObservedHost[], gates: Gates): readonly string[] {
  return findings(hosts, gates).flatMap(({ toleratedBecause, why }) =>
    toleratedBecause === undefined ? [] : `${toleratedBecause}: ${why}`,
  );
}

/** Updates the trend with a new status. */
export function trendWith(trend: Trend | undefined, status: AgentStatus): Trend {
  const { bytesBehind } = status.totals;
  if (trend === undefined || trend.status.config.digest !== status.config.digest)
    return { status, rises: 0, fromBytes: bytesBehind };
  if (trend.status.asOf === status.asOf) return trend;
  const rises = bytesBehind > trend.status.totals.bytesBehind ? trend.rises + 1 : 0;
  return { status, rises, fromBytes: rises <= 1 ? bytesBehind : trend.fromBytes };
}

/** A problem fails its gate only if it exceeds the limit and is more than twice as common on reached hosts as on the rest. */
function findings(
  hosts: readonly ObservedHost[],
  gates: Gates,
): readonly (Failure & { readonly toleratedBecause?: string })[] {
  const reached = hosts.filter(({ isReached }) => isReached);
  const others = hosts.filter(({ isReached }) => !isReached);
  return GATES.flatMap(({ name, description, check }) => {
    const affected = reached.flatMap((host) => {
      const detail = check(host, gates);
      return detail === undefined ? [] : [{ ip: host.ip, detail }];
    });
    const [first] = affected;
    if (first === undefined) return [];
    const share = `${affected.length} of ${counted(reached.length, "updated host")}`;
    const example = affected.length === 1 ? "" : `${someOf(affected.map(({ ip }) => ip))}. For example, `;
    const why = `${share} ${description}: ${example}${first.ip}: ${first.detail}`;
    const failure = { gate: name, why };
    if (affected.length <= allowed(gates[name], reached.length))
      return { ...failure, toleratedBecause: "within the limit" };
    const alike = others.filter((host) => check(host, gates) !== undefined).length;
    const isCommon = alike > 0 && 2 * (alike / others.length) >= affected.length / reached.length;
    return isCommon
      ? { ...failure, toleratedBecause: "also seen on hosts that are not updated yet" }
      : failure;
  });
}

function allowed(limit: HostLimit, hosts: number): number {
  return "hosts" in limit ? limit.hosts : Math.floor((limit.percent * hosts) / 100);
}

function refusal({ outcome, before, isBeforeKnown, now }: ObservedHost): string | undefined {
  const failed = now?.config.failed;
  if (outcome !== "refused" || failed === undefined) return undefined;
  return isBeforeKnown && hasSameErrors(before.config.failed, failed) ? undefined : failed.reason;
}

function hasSameErrors(before: ConfigFailure | undefined, now: ConfigFailure): boolean {
  if (before === undefined) return false;
  return before.mistakesDigest !== undefined && now.mistakesDigest !== undefined
    ? before.mistakesDigest === now.mistakesDigest
    : legacyRefusalReason(before.reason) === legacyRefusalReason(now.reason);
}

function lateness({ outcome, waitedMs }: ObservedHost, { applyTimeoutMs }: Gates): string | undefined {
  const isLate = outcome === "waiting" && waitedMs >= applyTimeoutMs;
  return isLate ? `not applied after ${formatSeconds(applyTimeoutMs)}` : undefined;
}

function death({ before, now }: ObservedHost): string | undefined {
  if (now === undefined) return "the agent is offline";
  return isSameRun(before, now) ? undefined : `the agent restarted at ${now.startedAt}`;
}

function loss({ before, isBeforeKnown, now }: ObservedHost): string | undefined {
  if (now === undefined) return undefined;
  const known = new Set(before.losses?.map((one) => JSON.stringify(one)));
  // When a loss is closed, an older one can move up into a list that was full.
  const oldestAt = before.losses?.[STATUS_LOSSES_MAX - 1]?.at ?? "";
  const fresh = (now.losses ?? []).filter((one) => !known.has(JSON.stringify(one)) && one.at >= oldestAt);
  // Use the listed losses too: before 0.4.0, the total is a sum over tasks, and drops when a task is removed.
  const listed = lostBytes(fresh);
  const { rise, usual } = riseOf(({ totals }) => totals.bytesLost, { before, isBeforeKnown, now });
  const bytes = Math.max(Math.min(rise, openBytesMax(now, fresh)), listed);
  const where = fresh[0] === undefined ? "" : ` of ${fresh[0].path} (${describeLossReason(fresh[0].reason)})`;
  return bytes > usual ? formatBytes(bytes) + where : undefined;
}

/** Bounds the new losses that are neither withdrawn nor acknowledged. The total in a status keeps counting those. */
function openBytesMax(
  { features, losses = [], recentBytesLost = 0 }: AgentStatus,
  fresh: readonly StatusLoss[],
): number {
  if (!features?.includes(LEDGER_FEATURE)) return Number.POSITIVE_INFINITY;
  const listsAllFresh = fresh.length < losses.length;
  return listsAllFresh ? lostBytes(fresh) : recentBytesLost;
}

function sinkProblem({ before, isBeforeKnown, now }: ObservedHost): string | undefined {
  if (now === undefined) return undefined;
  const waited = isBeforeKnown ? waitingTopics(before) : [];
  const topic = waitingTopics(now).find((name) => !waited.includes(name));
  if (topic !== undefined) {
    const problem = now.worst.find((task) => task.topic === topic)?.problems[0];
    return `topic ${topic} is blocked${problem === undefined ? "" : ` (${problem})`}`;
  }
  const { rise, usual } = riseOf(({ totals }) => totals.sinkErrors ?? 0, { before, isBeforeKnown, now });
  return waited.length === 0 && rise > SINK_ERRORS_MAX + usual ? counted(rise, "sink error") : undefined;
}

/** Only reached hosts have this flag, so a sink outage is left to the gates that can compare with the other hosts. */
function silence({ outcome, now }: ObservedHost): string | undefined {
  if (outcome !== "applied" || !now?.flags.includes(SILENT)) return undefined;
  if (waitingTopics(now).length > 0 || now.totals.oldestUnackedAgeMs >= SINK_WAIT_MS_MIN) return undefined;
  return "no lines since the change; if this is intended, apply with --max-failing 100%";
}

/** Files stay on disk until an entry is fixed, but messages sent to a closed port are lost. */
function inputDown({ before, isBeforeKnown, now, ranMs = 0 }: ObservedHost): string | undefined {
  if (now === undefined || ranMs < SOURCE_WAIT_MS) return undefined;
  const closed = ({ worst }: AgentStatus) =>
    worst.flatMap((task) =>
      taskFindings(task)
        .filter(({ isInputDown }) => isInputDown)
        .map(({ problem }) => ({ path: task.path, problem })),
    );
  const known = new Set(isBeforeKnown ? closed(before).map(({ path }) => path) : []);
  const fresh = closed(now).find(({ path }) => !known.has(path));
  return fresh && `${fresh.path}: ${fresh.problem}`;
}

function lag({ before, isBeforeKnown, now, trend }: ObservedHost, { lagMs }: Gates): string | undefined {
  if (now === undefined || (isBeforeKnown && waitingTopics(before).length > 0)) return undefined;
  const { oldestUnackedAgeMs, bytesBehind } = now.totals;
  const old = isBeforeKnown ? before.totals : { oldestUnackedAgeMs: 0, bytesBehind: 0 };
  if (oldestUnackedAgeMs > lagMs && old.oldestUnackedAgeMs <= lagMs)
    return `a line has been unacknowledged for ${formatSeconds(oldestUnackedAgeMs)}`;
  if (trend === undefined || trend.rises < RISES_MIN || old.bytesBehind >= BACKLOG_BYTES_MIN)
    return undefined;
  if (bytesBehind - trend.fromBytes < BACKLOG_BYTES_MIN) return undefined;
  return `its backlog grew from ${formatBytes(trend.fromBytes)} to ${formatBytes(bytesBehind)}`;
}

/** Compares shares, because the counters restart when an entry changes. The share must double, or get halfway to 100%. */
function parseFailures({ before, isBeforeKnown, now }: ObservedHost): string | undefined {
  const percent = (share: number) => `${Math.round(100 * share)}%`;
  const baseline = (isBeforeKnown && before.parseFailures) || [];
  // A status lists only the highest shares, and none if it was too large.
  if (isBeforeKnown && before.flags.includes("worst-truncated") && before.worst.length === 0)
    return undefined;
  const lowestListed = baseline.length === STATUS_WORST_TASKS_MAX ? baseline.at(-1) : undefined;
  for (const { path, failures, records } of now?.parseFailures ?? []) {
    const old = baseline.find((task) => task.path === path) ?? lowestListed;
    const oldShare = old === undefined ? 0 : old.failures / old.records;
    const riseMin = Math.max(PARSE_SHARE_RISE_MIN, Math.min(oldShare, (1 - oldShare) / 2));
    if (failures >= PARSE_FAILURES_MIN && failures / records > oldShare + riseMin)
      return `${failures} of ${counted(records, "record")} of ${path} (${percent(failures / records)}, up from ${percent(oldShare)})`;
  }
  return undefined;
}

/** A counter's increase, and as `usual` twice the increase at its earlier rate. Without a true baseline, `usual` is 0. */
function riseOf(
  counter: (status: AgentStatus) => number,
  {
    before,
    isBeforeKnown,
    now,
  }: Pick<ObservedHost, "before" | "isBeforeKnown"> & { readonly now: AgentStatus },
): { readonly rise: number; readonly usual: number } {
  const rise = counter(now) - (isSameRun(before, now) ? counter(before) : 0);
  const beforeMs = Date.parse(before.asOf ?? before.startedAt);
  const ranMs = beforeMs - Date.parse(before.startedAt);
  const sinceMs = Date.parse(now.asOf ?? now.startedAt) - beforeMs;
  const hasPace = isBeforeKnown && ranMs > 0 && sinceMs > 0;
  return { rise, usual: hasPace ? Math.floor((2 * counter(before) * sinceMs) / ranMs) : 0 };
}

function isSameRun(before: AgentStatus, now: AgentStatus): boolean {
  return before.startedAt === now.startedAt && before.instance?.id === now.instance?.id;
}

function waitingTopics({ flags }: AgentStatus): readonly string[] {
  return flags.flatMap((flag) => (flag.startsWith(TOPIC_WAITING) ? flag.slice(TOPIC_WAITING.length) : []));
}
