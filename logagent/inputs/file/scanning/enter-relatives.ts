import { isCompressedName } from "../../../../base/patterns/rotated-names.ts";
import type { Problem } from "../../../../conf/diagnostics/problems.ts";
import { type Checkpoint, isDone, NO_BYTES, stableKeyOf } from "../../../state/checkpoints/checkpoint.ts";
import type { SourceContext } from "../context/source-context.ts";
import type { Origin } from "../copies/origins.ts";
import { msOf } from "../disk/kernel-tick.ts";
import type { Findings, Relative } from "../finding/findings.ts";
import type { HeldFiles } from "../held/held-files.ts";
import { mintUnseen } from "../identity/mint-record.ts";
import { neverAtPathMs } from "../lanes/gap.ts";
import { fileKeyOf, type Place } from "../lanes/scan-result.ts";
import { endWithCopy } from "../losses/write-off.ts";

/** Records the search's results for unknown files. Each generation among them gets a scan result. */
export function enterRelatives(findings: Findings, held: HeldFiles): void {
  const { context } = held;
  for (const relative of findings.relatives) {
    const { origin, verdict, path, stats } = relative;
    if (origin.kind === "copy") enterCopy(relative, origin, findings, held);
    else if (origin.kind === "being made") {
      const match = isCompressedName(path) ? undefined : findings.scanResults.get(fileKeyOf(stats));
      if (match !== undefined)
        findings.scanResults.set(match.key, { ...match, place: { kind: "copying", path, stats } });
    } else if (origin.kind !== "changing" && verdict?.kind === "generation")
      enterUnseen(relative, findings, context);
  }
  reportUnreadable(findings, context);
  if (findings.overrunLanes.size > 0) reportOverrunCopies(findings, held);
}

/** `copytruncate` leaves no trace in a closed file that was empty. So no other record says that copies of it may be gone. */
function reportOverrunCopies(
  { scanResults, overrunLanes, unsureLanes }: Findings,
  { context, lanes }: HeldFiles,
): void {
  for (const { key, lane, record, place } of scanResults.values()) {
    const wasEmpty = place.kind === "live" && record?.seen === 0 && lanes.get(key)?.isHeld !== true;
    if (wasEmpty && overrunLanes.has(lane) && !unsureLanes.has(lane))
      context.lostRest(record, 0, "replaced while the agent was down");
  }
}

function reportUnreadable({ relatives, scanResults }: Findings, { problems }: SourceContext): void {
  const unreadable = new Map<string, Problem>();
  const lanes = new Set<string>();
  for (const { origin, verdict, path, lane } of relatives) {
    if (origin.kind !== "unreadable" || verdict?.kind === "other") continue;
    unreadable.set(path, origin.problem);
    lanes.add(lane);
  }
  problems.replace("relative ", unreadable);
  // A content that is gone may be in the file that can't be read.
  for (const scanResult of scanResults.values()) {
    if (scanResult.place.kind === "gone" && lanes.has(scanResult.lane))
      scanResults.set(scanResult.key, { ...scanResult, place: { kind: "unknown" } });
  }
}

function enterUnseen(relative: Relative, findings: Findings, context: SourceContext): void {
  const { checkpoints } = context.deps;
  const { path, stats, origin } = relative;
  if (!isCompressedName(path)) {
    sightPlain(relative, undefined, findings);
    return;
  }
  const record =
    checkpoints.find(stats)[0] ??
    mintUnseen(relative, { isPacked: true, fingerprint: NO_BYTES, seen: 0 }, context);
  if (origin.kind === "new") {
    checkpoints.setFingerprint(record, origin.head);
    checkpoints.raiseSeen(record, origin.head.length);
    // In an overrun lane the empty file's record stays. Its loss record stands for the generations that may be gone.
    if (origin.blank !== undefined && !findings.overrunLanes.has(relative.lane))
      drop(origin.blank, findings, context);
  }
  sightContent(
    record,
    origin.kind === "new" ? { kind: "compressed", path, stats } : { kind: "unknown" },
    findings,
  );
}

function enterCopy(
  copy: Relative,
  { record, digest, isOriginalGone }: Extract<Origin, { kind: "copy" }>,
  findings: Findings,
  held: HeldFiles,
): void {
  const { context } = held;
  const { checkpoints } = context.deps;
  const { path, stats } = copy;
  for (const earlier of checkpoints.find(stats))
    if (earlier.isPacked === true) drop(earlier, findings, context);
    else if (!isCompressedName(path)) dropOverwritten(earlier, findings, held);
  if (record.cutBy !== undefined && record.isResting !== true)
    noteTruncation(record, { copy: path, bytes: digest?.size }, context);
  // The program went on writing after the copy was made. Then it has most likely written more than the agent saw.
  if (record.cutBy !== undefined && digest !== undefined && digest.size < record.seen)
    context.lostRest(record, record.seen, record.cutBy);
  // The agent may have read lines that were written after the copy was made.
  const isBehind = digest !== undefined && digest.size < held.sentTo(record);
  if (isOriginalGone && digest !== undefined) {
    if (!isBehind) endWithCopy(record, digest, context);
    checkpoints.apply(record, { kind: "ended" });
  }
  if (isCompressedName(path)) {
    context.logger.info({ path, file: record.id }, "compressed file is a copy of a known file");
    checkpoints.apply(record, { kind: "compressed", into: stableKeyOf(stats) });
    if (isOriginalGone) sightContent(record, { kind: "compressed", path, stats }, findings);
  } else if (isBehind) {
    const own = mintUnseen(copy, { fingerprint: record.fingerprint, seen: digest.size }, context);
    endWithCopy(own, digest, context);
    checkpoints.skipSeen(own, digest.tail);
    checkpoints.apply(own, { kind: "ended" });
    sightPlain(copy, own, findings);
  } else {
    checkpoints.reidentify(record, stats);
    checkpoints.apply(record, { kind: "gap opened", sinceMs: neverAtPathMs(stats) });
    checkpoints.apply(record, { kind: "written", mtimeMs: msOf(stats.mtimeNs) });
    checkpoints.apply(record, { kind: "seen", atMs: context.deps.clock.wallMs() });
    findings.scanResults.delete(record.id);
    sightPlain(copy, record, findings);
  }
}

/** No tool can see the lines between a copy and the truncation. Usually there are none, so this is counted without a loss record. */
function noteTruncation(
  record: Checkpoint,
  found: { readonly copy: string; readonly bytes: number | undefined },
  { totals, logger }: SourceContext,
): void {
  totals.lossesUnknown += 1;
  totals.copyTruncations += 1;
  logger.info({ path: record.path, file: record.id, ...found }, "file was truncated, resuming in its copy");
}

function sightPlain(
  { path, stats, lane }: Relative,
  record: Checkpoint | undefined,
  { scanResults }: Findings,
): void {
  const key = fileKeyOf(stats);
  scanResults.set(key, {
    key,
    lane,
    record,
    place: { kind: "moved", path, stats },
    isMatched: scanResults.get(key)?.isMatched === true,
  });
}

function sightContent(record: Checkpoint, place: Place, { scanResults }: Findings): void {
  scanResults.set(record.id, { key: record.id, lane: record.path, record, place, isMatched: false });
}

/** A copy has taken the place of this record's file. */
function dropOverwritten(record: Checkpoint, { scanResults }: Findings, held: HeldFiles): void {
  const { context } = held;
  if (!isDone(record)) context.lostRest(record, held.sentTo(record), "gone while nobody held it");
  context.settling.retire(record);
  scanResults.delete(record.id);
}

/** Removes a record that has nothing to ship. Another one stands for its file now. */
function drop(record: Checkpoint, { scanResults }: Findings, { deps }: SourceContext): void {
  deps.checkpoints.lowerSeen(record, record.offset);
  deps.checkpoints.remove(record);
  scanResults.delete(record.id);
}
