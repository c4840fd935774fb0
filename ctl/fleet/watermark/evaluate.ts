/** Decides whether a time range is complete. */

import { gapsIn } from "../../../conf/fleet/verdict.ts";
import {
  CLOCK_TOLERANCE_MS,
  earliestOf,
  type Gap,
  type WatermarkQuery,
  type WatermarkResponse,
} from "../../../conf/fleet/watermark.ts";
import type { Outcome } from "../queries/ask-hosts.ts";
import { UNAVAILABLE } from "../queries/targets.ts";
import type { KnownHost, OfflineHost } from "./known-hosts.ts";

/** In order of precedence. So `lost` is final: everything else has arrived, and waiting changes nothing. */
const RESULTS = ["late", "unknown", "lost", "complete"] as const;
export type Result = (typeof RESULTS)[number];

export type Range = Pick<WatermarkQuery, "topic" | "files" | "sinceMs" | "untilMs">;

export interface HostResult {
  readonly agent: string;
  readonly result: Result;
  /** 0 if it is unknown. Absent if the host is not waited for: it has finished, was dismissed, or lacks the topic. */
  readonly throughMs?: number;
  /** The topic that is furthest behind. Absent if the host is not known to have any that was asked for. */
  readonly topic?: string | undefined;
  /** Why it is late or unknown. */
  readonly cause?: string | undefined;
  readonly gaps: readonly Gap[];
  /** By how much its clock is ahead at least. Negative if it is behind, and absent within the tolerance. */
  readonly clockAheadMs?: number;
}

/** When the hosts were asked, and when all responses had been read, by this machine's clock. */
export interface RoundTimes {
  readonly askedAtMs: number;
  readonly endedAtMs: number;
}

export function fleetResult(hosts: readonly HostResult[]): Result {
  const result = RESULTS.find((one) => hosts.some((host) => host.result === one)) ?? "complete";
  // A misspelled topic must not pass.
  return result === "complete" && hosts.every(({ topic }) => topic === undefined) ? "unknown" : result;
}

export function hostResult(
  host: KnownHost,
  outcome: Outcome<WatermarkResponse> | undefined,
  range: Range & RoundTimes,
): HostResult {
  const { agent } = host;
  if (host.state === "unknown") return unknown(agent, host.reason);
  if (host.state === "offline") return fromKeys(agent, host, { ...range, cause: UNAVAILABLE.offline });
  if (typeof outcome === "object")
    return "error" in outcome ? unknown(agent, outcome.error) : fromResponse(agent, outcome, range);
  if (outcome !== "silent")
    return unknown(agent, `this user has no write permission for ${agent}/questions/`);
  const cause = "its agent does not respond";
  const keys = host.ifSilent?.();
  // Any other state is that of an earlier run.
  return keys?.stored?.state === "active"
    ? fromKeys(agent, keys, { ...range, cause })
    : unknown(agent, cause);
}

function fromResponse(
  agent: string,
  { nowMs, earliest, cause, gaps }: WatermarkResponse,
  range: Range & RoundTimes,
): HostResult {
  const { askedAtMs, endedAtMs, untilMs } = range;
  const clockAheadMs = nowMs - Math.min(Math.max(nowMs, askedAtMs), endedAtMs);
  const clock = Math.abs(clockAheadMs) > CLOCK_TOLERANCE_MS && { clockAheadMs };
  if (earliest === undefined) return { ...settled(agent, gaps), ...clock };
  // A clock that is ahead would end the range early.
  const throughMs = Math.max(0, earliest.throughMs - Math.max(0, clockAheadMs));
  const known = { ...settled(agent, gaps), topic: earliest.topic, throughMs, ...clock };
  if (throughMs >= untilMs && untilMs <= askedAtMs && cause === undefined) return known;
  const byClock =
    untilMs > askedAtMs ? "that time has not come yet" : "its clock differs from this machine's";
  return { ...known, result: "late", cause: cause ?? byClock };
}

function fromKeys(
  agent: string,
  { stored, hasNewConfig }: OfflineHost,
  range: Range & RoundTimes & { readonly cause: string },
): HostResult {
  if (stored === undefined) return unknown(agent, `${range.cause}, and has left no watermark`);
  const earliest = earliestOf(stored.topics, range.topic);
  const known = { ...settled(agent, gapsIn(stored.gaps, range)), topic: earliest?.topic };
  if (stored.state !== "active" || (earliest === undefined && !hasNewConfig)) return known;
  const throughMs = (earliest ?? earliestOf(stored.topics))?.throughMs ?? 0;
  if (throughMs > range.endedAtMs + CLOCK_TOLERANCE_MS)
    return unknown(agent, `${range.cause}, and its clock was ahead`);
  return throughMs >= range.untilMs
    ? { ...known, throughMs }
    : { ...known, throughMs, result: "late", cause: range.cause };
}

function settled(agent: string, gaps: readonly Gap[]): HostResult {
  return { agent, result: gaps.length > 0 ? "lost" : "complete", gaps };
}

function unknown(agent: string, cause: string): HostResult {
  return { agent, result: "unknown", throughMs: 0, cause, gaps: [] };
}
