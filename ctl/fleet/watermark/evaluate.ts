/** Applies conf/fleet/verdict.ts to a host's response, or to its keys if it gives none. */

import {
  acknowledgmentOf,
  allGaps,
  gapsIn,
  type Verdict,
  verdictOf,
  verdictOfGap,
  worstVerdict,
} from "../../../conf/fleet/verdict.ts";
import {
  ANY_TOPIC,
  CLOCK_TOLERANCE_MS,
  earliestOf,
  type Gap,
  type HostWatermarks,
  type WatermarkQuery,
  type WatermarkResponse,
} from "../../../conf/fleet/watermark.ts";
import type { Outcome } from "../queries/ask-hosts.ts";
import { UNAVAILABLE } from "../queries/targets.ts";
import { type KnownHost, type OfflineHost, storedTopics } from "./known-hosts.ts";

export type Range = Pick<WatermarkQuery, "topic" | "files" | "sinceMs" | "untilMs">;

export interface HostResult {
  readonly agent: string;
  readonly verdict: Verdict;
  /** 0 if it is unknown. Absent if the host is not waited for: it has finished, was dismissed, or lacks the topic. */
  readonly throughMs?: number;
  /** The topic that is furthest behind. Absent if the host is not known to have any that was asked for. */
  readonly topic?: string | undefined;
  /** Why it is late or unknown. */
  readonly cause?: string | undefined;
  readonly isOffline?: true;
  /** The open and the acknowledged gaps in the range. */
  readonly gaps: readonly Gap[];
  /** By how much its clock is ahead at least. Negative if it is behind, and absent within the tolerance. */
  readonly clockAheadMs?: number;
}

/** When the hosts were asked, and when all responses had been read, by this machine's clock. */
export interface RoundTimes {
  readonly askedAtMs: number;
  readonly endedAtMs: number;
}

export function fleetVerdict(hosts: readonly HostResult[]): Verdict {
  const verdict = worstVerdict(hosts.map((host) => host.verdict));
  // A misspelled topic must not pass, even if it matches a gap in all topics.
  const hasTopic = ({ topic, gaps }: HostResult) =>
    topic !== undefined || gaps.some((gap) => gap.topic !== ANY_TOPIC);
  if (verdict === "lost" || hosts.some(hasTopic)) return verdict;
  return worstVerdict([verdict, "unknown"]);
}

export function hostResult(
  host: KnownHost,
  outcome: Outcome<WatermarkResponse> | undefined,
  range: Range & RoundTimes,
): HostResult {
  const { agent } = host;
  if (host.state === "unknown") return unknown(agent, host.reason);
  if (host.state === "offline")
    return { ...fromKeys(host, host, { ...range, cause: UNAVAILABLE.offline }), isOffline: true };
  if (typeof outcome === "object")
    return "error" in outcome ? unknown(agent, outcome.error) : fromResponse(host, outcome, range);
  if (outcome !== "silent")
    return unknown(agent, `this user has no write permission for ${agent}/questions/`);
  const cause = "its agent does not respond";
  const keys = host.ifSilent?.();
  // Any other state is that of an earlier run.
  return keys?.stored?.state === "active" ? fromKeys(host, keys, { ...range, cause }) : unknown(agent, cause);
}

function fromResponse(host: KnownHost, response: WatermarkResponse, range: Range & RoundTimes): HostResult {
  const { nowMs, earliest, cause } = response;
  const { askedAtMs, endedAtMs, untilMs } = range;
  const clockAheadMs = nowMs - Math.min(Math.max(nowMs, askedAtMs), endedAtMs);
  const gaps = gapsOfHost(host, response, range);
  // The agent has selected the gaps by both clocks.
  const verdict = worstVerdict(gaps.map(verdictOfGap));
  const clock = Math.abs(clockAheadMs) > CLOCK_TOLERANCE_MS && { clockAheadMs };
  const settled = { agent: host.agent, verdict, gaps, ...clock };
  if (earliest === undefined) return settled;
  // A clock that is ahead would end the range early.
  const throughMs = Math.max(0, earliest.throughMs - Math.max(0, clockAheadMs));
  const known = { ...settled, topic: earliest.topic, throughMs };
  const isLate = verdictOf({ throughMs: Math.min(throughMs, askedAtMs), gaps }, range) === "late";
  if (!isLate && cause === undefined) return known;
  const byClock =
    untilMs > askedAtMs ? "that time has not come yet" : "its clock differs from this machine's";
  return { ...known, verdict: "late", cause: cause ?? byClock };
}

function fromKeys(
  host: KnownHost,
  keys: OfflineHost,
  range: Range & RoundTimes & { readonly cause: string },
): HostResult {
  const { agent } = host;
  const { stored, newTopics } = keys;
  if (stored === undefined) return unknown(agent, `${range.cause}, and has left no watermark`);
  const earliest = earliestOf(storedTopics(keys), range.topic);
  const gaps = gapsIn(gapsOfHost(host, stored, range), range);
  const known = { agent, gaps, topic: earliest?.topic };
  if (stored.state !== "active" || earliest === undefined)
    return { ...known, verdict: verdictOf({ throughMs: Number.POSITIVE_INFINITY, gaps }, range) };
  const { topic, throughMs } = earliest;
  if (throughMs > range.endedAtMs + CLOCK_TOLERANCE_MS)
    return unknown(agent, `${range.cause}, and its clock was ahead`);
  const verdict = verdictOf({ throughMs, gaps }, range);
  if (verdict !== "late") return { ...known, throughMs, verdict };
  const cause = newTopics.includes(topic)
    ? `${range.cause}, and has never run an entry for ${topic}`
    : range.cause;
  return { ...known, throughMs, verdict, cause };
}

/** An acknowledgment stays on record after the agent has dropped its gap, or merged it with a later loss. */
function gapsOfHost(
  { acknowledged = [] }: KnownHost,
  reported: Pick<HostWatermarks, "gaps" | "acknowledged">,
  range: Range,
): Gap[] {
  const gaps = allGaps(reported, acknowledged);
  // Only the agent knows the files of a gap.
  if (range.files !== undefined) return gaps;
  const isListed = (seen: Gap) => gaps.some((gap) => acknowledgmentOf(gap, [seen]) !== undefined);
  return [...gaps, ...gapsIn(acknowledged, range).filter((seen) => !isListed(seen))];
}

function unknown(agent: string, cause: string): HostResult {
  return { agent, verdict: "unknown", throughMs: 0, cause, gaps: [] };
}
