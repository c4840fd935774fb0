import { TimeSlice } from "../../../../base/async/slice.ts";
import { statOf } from "../disk/stat-of.ts";
import type { Findings } from "../finding/findings.ts";
import type { HeldFiles } from "../held/held-files.ts";
import type { Generation } from "../lanes/generation.ts";
import type { Lane } from "../lanes/lane.ts";
import { fileKeyOf, type ScanResult } from "../lanes/scan-result.ts";

interface Options {
  readonly signal: AbortSignal;
  /** The scan went beyond the pattern, so a closed generation without a scan result is no longer there. */
  readonly hasSearched: boolean;
  /** False: the pattern may match more files than the scan has found. */
  readonly isComplete: boolean;
}

/** Brings the lanes up to date with a scan. Returns the lanes that have a sighted generation which is not open. */
export async function enterScanResults(
  { scanResults }: Findings,
  held: HeldFiles,
  options: Options,
): Promise<ReadonlySet<Lane>> {
  const { lanes } = held;
  const { entry, deps, timing } = held.context;
  const nowMs = deps.clock.monotonicMs();
  const slice = new TimeSlice(deps.clock);
  const startsAtEnd = entry.from === "end" && !deps.checkpoints.wasApplied(entry.path);
  const moment = { ...options, nowMs };
  // Known generations come first, so that new ones find their places among fresh ages.
  for (const generation of [...lanes.generations]) {
    update(generation, scanResults.get(generation.key), held, moment);
    if (slice.isOver) await slice.yieldTurn(options);
  }
  const unopened = new Set<Lane>();
  const taken = new Set<string>();
  // Compressed files have no true birth, so they find their places last.
  const { plain = [], packed = [] } = Object.groupBy(scanResults.values(), ({ place }) =>
    place.kind === "compressed" ? "packed" : "plain",
  );
  for (const scanResult of [...plain, ...packed]) {
    const generation = lanes.get(scanResult.key) ?? lanes.enter(scanResult, nowMs);
    if (generation.isHeld) continue;
    generation.startsAtEnd ||=
      startsAtEnd && scanResult.isMatched && deps.beginning?.keys.has(scanResult.key) !== false;
    unopened.add(lanes.of(generation));
    if (scanResult.place.kind === "taken") taken.add(scanResult.lane);
    if (slice.isOver) await slice.yieldTurn(options);
  }
  if (options.hasSearched) lanes.awaitHandovers(taken, nowMs);
  if (taken.size > 0) timing.nextSearchMs = 0;
  return unopened;
}

function update(
  generation: Generation,
  scanResult: ScanResult | undefined,
  held: HeldFiles,
  { hasSearched, isComplete, nowMs }: Options & { readonly nowMs: number },
): void {
  const { lanes, files, context } = held;
  const file = files.get(generation);
  generation.isLeaving = context.isForeign(generation.lane);
  if (file !== undefined && generation.isLive && scanResult?.place.kind !== "live") held.noteFolder(file);
  // It may have got its place from a scan that a rotation overtook, so it is entered anew.
  if (
    hasSearched &&
    generation.state === "found" &&
    !generation.startsAtEnd &&
    generation.lastClose === undefined
  )
    lanes.remove(generation);
  else if (scanResult !== undefined) {
    lanes.enter(scanResult, nowMs);
    if (file !== undefined && "stats" in scanResult.place)
      file.noteScannedSize(Number(scanResult.place.stats.size));
  } else if (file !== undefined) {
    const there = isComplete ? undefined : statOf(generation.lane);
    if (there === undefined || fileKeyOf(there) !== generation.key)
      lanes.lostSight(generation, { writtenMs: file.mtimeMs, nowMs });
  } else if (hasSearched && (isComplete || !generation.startsAtEnd)) {
    context.deps.openFiles.withdraw(generation.key);
    lanes.remove(generation);
  }
}
