import { type Checkpoint, isDone, isWrittenUnseen } from "../../../state/checkpoints/checkpoint.ts";
import { msOf } from "../disk/kernel-tick.ts";
import { endAwaitedSearch } from "../held/awaited-search.ts";
import type { HeldFiles } from "../held/held-files.ts";
import { ROTATE_QUIET_MS } from "../held/rotation-times.ts";
import type { NamedFile } from "../lanes/scan-result.ts";
import type { ScanPlan } from "./survey.ts";

/** An entry keeps at most this many records of shipped and deleted files. The oldest are dropped first. */
export const FINISHED_KEPT_MAX = 1_000;

/** Updates the records with the places that a search found. This ends the gap of each lane that the search was sure of. */
export function noteScanResults({ findings, atMs }: ScanPlan, held: HeldFiles): void {
  const { checkpoints } = held.context.deps;
  for (const generation of held.lanes.generations) {
    const { key, lane, record, isHeld } = generation;
    if (record === undefined || findings.unsureLanes.has(lane)) continue;
    if (!endAwaitedSearch(generation, held)) continue;
    const { place, isMatched = false, record: sighted } = findings.scanResults.get(key) ?? {};
    // The file was truncated during the scan, which opens another gap.
    if (sighted !== undefined && sighted !== record) continue;
    if (place?.kind === "moved" && isAtRest(record, place, atMs))
      checkpoints.apply(record, { kind: "ended" });
    if (!isHeld && !isMatched && (isDone(record) || place?.kind !== "compressed")) continue;
    const isAtPath = place?.kind === "live" && lane === record.path;
    checkpoints.apply(record, { kind: isAtPath ? "gap closed" : "gap opened" });
    checkpoints.apply(record, { kind: "seen", atMs: isAtPath ? comparedAtMs(record, place, atMs) : atMs });
  }
}

/** A scan sees only the file. If that was written since its content was compared, it may have had other contents since then. */
function comparedAtMs(record: Checkpoint, { stats }: NamedFile, scannedAtMs: number): number {
  if (!isWrittenUnseen(record, msOf(stats.mtimeNs))) return scannedAtMs;
  return Math.max(record.seenAtMs, Math.min(scannedAtMs, record.writtenAtMs ?? 0));
}

/**
 * Removes the records of contents that were shipped and deleted. A record stays while it marks the start of a gap, and if a compressed
 * file may be made of it: that file would count as a generation that was missed. The checkpoints drop such a record after a day.
 */
export function forgetFinished({ findings, steps }: ScanPlan, held: HeldFiles): void {
  const finished = steps.flatMap(({ scanResult: { place, record, lane } }) => {
    const isDeleted = place.kind === "gone" || (place.kind === "compressed" && record?.isPacked !== true);
    if (record === undefined || !isDeleted || !isDone(record) || findings.unsureLanes.has(lane)) return [];
    return held.context.owns(record) && !held.isInFlight(record) ? record : [];
  });
  finished.sort((a, b) => b.seenAtMs - a.seenAtMs);
  for (const [newer, record] of finished.entries()) {
    const generations = held.lanes.at(record.path)?.generations ?? [];
    const marksGap = generations.length > 1 && generations.at(-1)?.isLive !== true;
    // A file that no look saw being deleted may have been moved far away, and may come back. Older agents left only its loss.
    const wasDeleted =
      record.isGone === true && record.isMissing !== true && record.account.lossesUnknown === 0;
    const isNeeded =
      record.cutBy === undefined && (!wasDeleted || marksGap || findings.packedLanes.has(record.path));
    if (newer >= FINISHED_KEPT_MAX || (!isNeeded && record.packedAs === undefined))
      held.context.deps.checkpoints.remove(record);
  }
}

/** Is a rotated file shipped to its end, and quiet since its rename? Then nothing is lost when it is deleted. */
function isAtRest(record: Checkpoint, { path, stats }: NamedFile, nowMs: number): boolean {
  const isShipped = Number(stats.size) === record.offset && record.seen <= record.offset;
  return path !== record.path && isShipped && nowMs - msOf(stats.ctimeNs) >= ROTATE_QUIET_MS;
}
