// What hosts have published about their deliveries. `logctl watermark` asks every host, which a page that stays open cannot afford.
// So the console takes the topics and gaps from a host's watermark key. An idle host leaves that key alone, but its status has the
// earliest watermark of all its topics.

import type { AgentStatus } from "../../../conf/diagnostics/agent-status.ts";
import { verdictOfGap } from "../../../conf/fleet/verdict.ts";
import {
  ANY_TOPIC,
  earliestOf,
  type StoredWatermarks,
  type TopicWatermark,
} from "../../../conf/fleet/watermark.ts";
import type { KnownKeys } from "../../../ctl/fleet/fleet-keys.ts";
import { fleetHost } from "../../../ctl/fleet/hosts.ts";
import { type HostResult, hostResult, type Range } from "../../../ctl/fleet/watermark/evaluate.ts";
import {
  hostsIn,
  type KnownHost,
  type OfflineHost,
  storedTopics,
} from "../../../ctl/fleet/watermark/known-hosts.ts";
import { byName } from "../../../ctl/format/text.ts";
import type { HostDelivery, ShownGap } from "../../protocol/delivery.ts";

/** A healthy host's watermark is younger than this when it is published. */
export const USUAL_LAG_MS = 120_000;
/** An idle agent writes its status every ten minutes. */
const STATUS_AGE_MS_MAX = 15 * 60_000;
/** A gap can reach the key a minute after the status has passed it. */
const GAP_DELAY_MS = 60_000;

export interface HostLedger {
  readonly host: KnownHost;
  /** The key's value, with the newest known topics and watermarks. */
  readonly stored: StoredWatermarks | undefined;
  /** As of its last status. `silent`: it is offline, or publishes no watermark. */
  readonly progress: "keeping-up" | "behind" | "silent";
}

export function ledgersIn({ prefix, keys: watched }: KnownKeys, nowMs: number): HostLedger[] {
  const fleet = { prefix, keys: new Map(watched) };
  const hosts = hostsIn(fleet, []).sort((a, b) => byName(a.agent, b.agent));
  return hosts.map((host) => {
    if (host.state === "unknown") return { host, stored: undefined, progress: "silent" };
    if (host.state === "offline")
      return {
        host,
        stored: host.stored && { ...host.stored, topics: [...storedTopics(host)] },
        progress: "silent",
      };
    const { status } = fleetHost(fleet, host.agent);
    const keys = host.ifSilent?.();
    if (
      status === undefined ||
      keys?.stored?.state !== "active" ||
      keys.stored.instance !== status.instance?.id
    ) {
      const reason = "its agent has not stored a watermark since it started";
      return { host: { ...host, state: "unknown", reason }, stored: undefined, progress: "silent" };
    }
    const stored = { ...keys.stored, topics: newestWatermarks(keys.stored, status, nowMs) };
    const current: OfflineHost = { ...keys, stored, newTopics: [] };
    const progress = isKeepingUp(stored, status, nowMs) ? "keeping-up" : "behind";
    return { host: { ...host, ifSilent: () => current }, stored, progress };
  });
}

/** What `logctl watermark` makes of the ledger. */
export function resultOfLedger(
  { host }: HostLedger,
  { topic, sinceMs, untilMs }: Range,
  nowMs: number,
): HostResult {
  return hostResult(host, "silent", { topic, sinceMs, untilMs, askedAtMs: nowMs, endedAtMs: nowMs });
}

/** Newest first. */
export function shownGaps({ gaps }: Pick<HostResult, "gaps">): ShownGap[] {
  return gaps.map((gap) => ({ ...gap, verdict: verdictOfGap(gap) })).sort((a, b) => b.toMs - a.toMs);
}

export function hostDelivery(ledger: HostLedger, nowMs: number): HostDelivery {
  const result = resultOfLedger(ledger, { sinceMs: 0, untilMs: Number.MAX_SAFE_INTEGER }, nowMs);
  const topics = (ledger.stored?.topics ?? []).toSorted((a, b) => a.throughMs - b.throughMs);
  const isAwaited = (ledger.stored?.state ?? "active") === "active";
  return { topics, isAwaited, note: noteOf(ledger, result), gaps: shownGaps(result) };
}

function noteOf({ stored, progress }: HostLedger, { cause }: HostResult): string | undefined {
  if (stored?.state === "finished") return "it has made a final stop, so no hour waits for it";
  if (stored?.state === "dismissed") return "it was dismissed, so no hour waits for it";
  if (progress === "behind") return "it is behind in at least one topic";
  return progress === "silent" ? cause : undefined;
}

function newestWatermarks(stored: StoredWatermarks, status: AgentStatus, nowMs: number): TopicWatermark[] {
  const asOfMs = parsedMs(status.asOf);
  const ofStatusMs = parsedMs(status.completeThrough);
  const ofKeyMs = earliestOf(stored.topics)?.throughMs ?? 0;
  // The key may lack topics, and a new entry with older lines moves its topic's watermark back.
  const isOfOtherConfig = stored.digest !== status.config.digest;
  const isKeyOlder = stored.topics.every(({ throughMs }) => throughMs < asOfMs - USUAL_LAG_MS);
  const isKeyObsolete = isOfOtherConfig || (isKeyOlder && ofStatusMs < ofKeyMs);
  const mayLackTopics = isOfOtherConfig || status.config.failed !== undefined;
  const needsWildcard = mayLackTopics && stored.topics.every(({ topic }) => topic !== ANY_TOPIC);
  const topics = needsWildcard ? [...stored.topics, { topic: ANY_TOPIC, throughMs: 0 }] : stored.topics;
  // A clock that is ahead would end an hour early.
  const clockAheadMs = Math.max(0, asOfMs - nowMs);
  // The status must not pass a loss whose gap has yet to reach the key.
  const lacksGap = status.losses?.some(
    ({ at }) => parsedMs(at) > ofKeyMs && !stored.gaps.some(({ toMs }) => toMs >= parsedMs(at)),
  );
  const floorMs = Math.max(
    0,
    Math.min(ofStatusMs - clockAheadMs, nowMs - GAP_DELAY_MS, lacksGap ? ofKeyMs : nowMs),
  );
  return topics.map(({ topic, throughMs }) => ({
    topic,
    throughMs: isKeyObsolete ? floorMs : Math.max(floorMs, Math.min(throughMs - clockAheadMs, nowMs)),
  }));
}

function isKeepingUp(stored: StoredWatermarks, status: AgentStatus, nowMs: number): boolean {
  const asOfMs = Math.min(parsedMs(status.asOf), nowMs);
  if (nowMs - asOfMs > STATUS_AGE_MS_MAX) return false;
  const throughMs = earliestOf(stored.topics)?.throughMs ?? asOfMs;
  if (throughMs > 0) return asOfMs - throughMs <= USUAL_LAG_MS;
  // New entries take a few seconds to get their first watermark.
  return stored.digest !== status.config.digest || nowMs - parsedMs(status.startedAt) <= USUAL_LAG_MS;
}

function parsedMs(time: string | undefined): number {
  return Date.parse(time ?? "") || 0;
}
