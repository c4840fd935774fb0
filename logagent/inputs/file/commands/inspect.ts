import { isCompressedName } from "../../../../base/patterns/rotated-names.ts";
import type { FileEntry } from "../../../../conf/collect/entry.ts";
import type { Problem } from "../../../../conf/diagnostics/problems.ts";
import { beginsWithHash, hashOf } from "../../../files/hash.ts";
import { binaryFileNotes } from "../../../files/system-binaries.ts";
import { fileKeyOf, msOf } from "../../../files/times.ts";
import { CHECKPOINT_RETENTION_MS } from "../registry/pruner.ts";
import type { BlindWindowRule, Candidate, PathFacts } from "../rotation/findings.ts";
import { type AmbiguousFile, ambiguousFiles } from "../scan/ambiguous-files.ts";
import { FINISHED_KEPT_MAX } from "../scan/apply.ts";
import type { Step } from "../scan/plan.ts";
import { ScanPlanner } from "../scan/planner.ts";
import { isCreatedSince, lastAtPathMs, wasAtPath } from "../stream/blind-window.ts";
import { SourceContext, type TailDeps } from "../task/context.ts";
import { Streams } from "../task/streams.ts";

/** The plan that an agent would make for the files of one entry if it started now. */
export interface Inspection {
  readonly steps: readonly Step[];
  /** Files without a checkpoint that are named like rotated files. */
  readonly candidates: readonly Candidate[];
  readonly unclear: readonly AmbiguousFile[];
  /** Rotated files that were never shipped, and that no agent will search for any more. */
  readonly missed: readonly Candidate[];
  readonly problems: readonly Problem[];
}

/**
 * Scans and plans as a task would, without acting. It changes checkpoints, so `deps.checkpoints` must be a copy that is not
 * saved.
 */
export async function inspect(entry: FileEntry, deps: TailDeps): Promise<Inspection> {
  const context = new SourceContext(entry, deps);
  const { signal } = new AbortController();
  const { findings, steps } = await new ScanPlanner(new Streams(context)).plan({ signal });
  const unclear = ambiguousFiles(findings, context);
  const archivesSinceMs = archivesKnownSinceMs(steps, deps.clock.wallMs());
  const past = await new ScanPlanner(new Streams(context)).plan({
    signal,
    blindWindowOf: (facts) => allBlindWindows(facts, archivesSinceMs),
  });
  // A shipped archive may have been recompressed.
  const vanished = new Set(
    steps.flatMap(({ scanResult: { place, checkpoint, logPath } }) =>
      place.kind === "gone" && (checkpoint?.isCompressed === true || checkpoint?.archiveKey !== undefined)
        ? `${logPath} ${checkpoint.fingerprint.hash}`
        : [],
    ),
  );
  const isMissed = ({ classification, origin, path, stats, logPath }: Candidate) => {
    if (
      classification?.kind !== "rotated" ||
      past.findings.racedPaths.has(logPath) ||
      unclear.some((file) => file.path === path)
    )
      return false;
    if (
      findings.candidates.some(
        (one) => one.classification !== undefined && fileKeyOf(one.stats) === fileKeyOf(stats),
      )
    )
      return false;
    if (isCompressedName(path))
      return (
        origin.kind === "new" &&
        origin.head.length > 0 &&
        !steps.some(
          (step) =>
            step.scanResult.logPath === logPath && hasOutgrown(step, origin.head, msOf(stats.birthtimeNs)),
        ) &&
        !vanished.has(`${logPath} ${hashOf(origin.head).hash}`)
      );
    return stats.size > 0n && !findings.scanResults.has(fileKeyOf(stats));
  };
  const { candidates } = past.findings;
  return {
    steps,
    candidates,
    unclear,
    missed: candidates.filter(isMissed),
    problems: [...context.problems.list(), ...binaryFileNotes(context.binaryPaths)],
  };
}

/** Whether a program wrote to a rotated file after a compressor had deleted it. At most the fingerprint then fits the archive. */
function hasOutgrown(
  { scanResult: { place, checkpoint } }: Step,
  head: Buffer,
  archivedAtMs: number,
): boolean {
  if (place.kind !== "gone" || checkpoint === undefined) return false;
  const { fingerprint, leftAtMs = archivedAtMs, writtenAtMs = 0 } = checkpoint;
  const mayFit = head.length < fingerprint.length || beginsWithHash(head, fingerprint);
  return mayFit && leftAtMs < archivedAtMs && archivedAtMs < writtenAtMs;
}

/**
 * The agent searches only a path's current blind window. This rule also covers the earlier ones, between the files that it
 * saw.
 */
function allBlindWindows({ checkpoints }: PathFacts, archivesSinceMs: number): ReturnType<BlindWindowRule> {
  // Older agents kept no checkpoints for copies and archives, so their time is skipped.
  const seen = checkpoints.filter(
    (checkpoint) => wasAtPath(checkpoint) && checkpoint.foundAtMs !== undefined,
  );
  const sinceMs = seen.reduce(
    (earliestMs, checkpoint) => Math.min(earliestMs, lastAtPathMs(checkpoint)),
    Number.POSITIVE_INFINITY,
  );
  const excludedUntilMs = checkpoints.reduce((ms, one) => Math.max(ms, one.excludedUntilMs ?? 0), 0);
  return (file) => {
    if (msOf(file.stats.mtimeNs) < excludedUntilMs) return false;
    if (isCompressedName(file.path))
      return isCreatedSince(file, Math.max(sinceMs, archivesSinceMs), Number.POSITIVE_INFINITY);
    const createdMs = msOf(file.stats.birthtimeNs);
    const isCovered = seen.some(
      (checkpoint) => msOf(checkpoint.birthtimeNs) <= createdMs && createdMs < lastAtPathMs(checkpoint),
    );
    return (
      createdMs >= sinceMs &&
      // `cp -p` gives a backup an mtime before its creation.
      file.stats.mtimeNs >= file.stats.birthtimeNs &&
      !isCovered &&
      seen.some((checkpoint) => msOf(checkpoint.birthtimeNs) >= createdMs)
    );
  };
}

/** An archive from before this time may be a copy of a file whose checkpoint has been pruned. */
function archivesKnownSinceMs(steps: readonly Step[], nowMs: number): number {
  const deleted = steps.filter(
    ({ scanResult: { place } }) => place.kind === "gone" || place.kind === "compressed",
  );
  return deleted.length >= FINISHED_KEPT_MAX ? Number.POSITIVE_INFINITY : nowMs - CHECKPOINT_RETENTION_MS / 2;
}
