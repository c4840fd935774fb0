/** What a host's watermark keys add to its status. */
import {
  type AgentStatus,
  LEDGER_FEATURE,
  LOSS_RECENT_MS,
  STATUS_LOSSES_MAX,
  type StatusLoss,
} from "../../../conf/diagnostics/agent-status.ts";
import { acknowledgedKey, hostKeys, watermarkKey } from "../../../conf/fleet/keys.ts";
import { allGaps } from "../../../conf/fleet/verdict.ts";
import { type Gap, readAcknowledged, readStoredWatermarks } from "../../../conf/fleet/watermark.ts";
import type { KnownKeys } from "../fleet-keys.ts";
import { lostBytes } from "./findings.ts";

/** The open and the acknowledged gaps, as of the agent's last write. */
export function storedGaps({ prefix, keys }: KnownKeys, id: string): readonly Gap[] {
  const host = hostKeys(prefix, id);
  const kv = keys.get(watermarkKey(host));
  const stored = kv && readStoredWatermarks(kv.value);
  return allGaps(stored ?? { gaps: [] }, readAcknowledged(keys.get(acknowledgedKey(host))?.value));
}

/** The status that an agent of 0.5.0 would report if it read its acknowledgments. */
export function withOpenLosses(status: AgentStatus, fleet: KnownKeys, id: string): AgentStatus {
  const { losses = [], features = [], recentBytesLost = 0, asOf = "" } = status;
  if (losses.length === 0 || features.includes(LEDGER_FEATURE)) return status;
  const acknowledged = readAcknowledged(fleet.keys.get(acknowledgedKey(hostKeys(fleet.prefix, id)))?.value);
  if (acknowledged.length === 0) return status;
  const openGaps = storedGaps(fleet, id).filter((gap) => gap.acknowledged === undefined);
  // A loss record in a status has no topic, so only its time links it to a gap.
  const open = losses.filter((loss) => !isWithin(loss, acknowledged) || isWithin(loss, openGaps));
  if (open.length === losses.length) return status;
  const recentSinceMs = Date.parse(asOf) - LOSS_RECENT_MS;
  const mayOmitOpenLoss =
    losses.length === STATUS_LOSSES_MAX && openGaps.some(({ toMs }) => toMs >= recentSinceMs);
  if (mayOmitOpenLoss) return status;
  const recent = open.filter(({ at }) => Date.parse(at) >= recentSinceMs);
  return {
    ...status,
    features: [...features, LEDGER_FEATURE],
    losses: open,
    recentBytesLost: Math.min(recentBytesLost, lostBytes(recent)),
  };
}

function isWithin({ at }: StatusLoss, gaps: readonly Gap[]): boolean {
  const atMs = Date.parse(at);
  return gaps.some(({ fromMs, toMs }) => fromMs <= atMs && atMs <= toMs);
}
