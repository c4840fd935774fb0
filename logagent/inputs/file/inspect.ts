import { isCompressedName } from "../../../base/patterns/rotated-names.ts";
import type { FileEntry } from "../../../conf/collect/entry.ts";
import type { Problem } from "../../../conf/diagnostics/problems.ts";
import { CHECKPOINT_RETENTION_MS } from "../../state/checkpoints/pruner.ts";
import { SourceContext } from "./context/source-context.ts";
import type { TailDeps } from "./context/tail-deps.ts";
import { msOf } from "./disk/kernel-tick.ts";
import type { GapRule, PathFacts, Relative } from "./finding/findings.ts";
import { HeldFiles } from "./held/held-files.ts";
import { isBornSince, lastAtPathMs, wasAtPath } from "./lanes/gap.ts";
import type { Step } from "./lanes/plan.ts";
import { fileKeyOf } from "./lanes/scan-result.ts";
import { FINISHED_KEPT_MAX } from "./scanning/bookkeeping.ts";
import { Survey } from "./scanning/survey.ts";
import { type UnclearFile, unclearFiles } from "./scanning/unclear-files.ts";

/** The plan that an agent would make for the files of one entry if it started now. */
export interface Inspection {
  readonly steps: readonly Step[];
  /** Files without a record that are named like generations. */
  readonly relatives: readonly Relative[];
  readonly unclear: readonly UnclearFile[];
  /** Generations that no agent has shipped, and that none will look for any more. */
  readonly missed: readonly Relative[];
  /** Sentences about the obstacles that the scan met. */
  readonly problems: readonly Problem[];
}

/** Takes the survey that a task takes, and does not act on it. It changes records, so `deps.checkpoints` must not be written to disk. */
export async function inspect(entry: FileEntry, deps: TailDeps): Promise<Inspection> {
  const context = new SourceContext(entry, deps);
  const { signal } = new AbortController();
  const { findings, steps } = await new Survey(new HeldFiles(context)).take({ signal });
  const unclear = unclearFiles(findings, context);
  const packedSinceMs = recordsKeptSinceMs(steps, deps.clock.wallMs());
  const past = await new Survey(new HeldFiles(context)).take({
    signal,
    gapOf: (facts) => allGaps(facts, packedSinceMs),
  });
  // Somebody may have compressed a shipped generation anew.
  const vanished = new Set(
    steps.flatMap(({ scanResult: { place, record, lane } }) =>
      place.kind === "gone" && (record?.isPacked === true || record?.packedAs !== undefined)
        ? `${lane} ${record.fingerprint.hash}`
        : [],
    ),
  );
  const isMissed = ({ verdict, origin, path, stats, lane }: Relative) => {
    if (
      verdict?.kind !== "generation" ||
      past.findings.unsureLanes.has(lane) ||
      unclear.some((file) => file.path === path)
    )
      return false;
    if (
      findings.relatives.some((one) => one.verdict !== undefined && fileKeyOf(one.stats) === fileKeyOf(stats))
    )
      return false;
    if (isCompressedName(path))
      return origin.kind === "new" && origin.head.length > 0 && !vanished.has(`${lane} ${origin.head.hash}`);
    return stats.size > 0n && !findings.scanResults.has(fileKeyOf(stats));
  };
  const { relatives } = past.findings;
  return { steps, relatives, unclear, missed: relatives.filter(isMissed), problems: context.problems.list() };
}

/** The agent searches the present gap of a lane. This rule also covers the earlier ones, between the files that it saw. */
function allGaps({ records }: PathFacts, packedSinceMs: number): ReturnType<GapRule> {
  // Older agents kept no records of copies and compressed files, so their time is left out.
  const seen = records.filter((record) => wasAtPath(record) && record.foundAtMs !== undefined);
  const sinceMs = seen.reduce(
    (earliestMs, record) => Math.min(earliestMs, lastAtPathMs(record)),
    Number.POSITIVE_INFINITY,
  );
  return (file) => {
    if (isCompressedName(file.path)) return isBornSince(file, Math.max(sinceMs, packedSinceMs));
    const bornMs = msOf(file.stats.birthtimeNs);
    const isCovered = seen.some(
      (record) => msOf(record.birthtimeNs) <= bornMs && bornMs < lastAtPathMs(record),
    );
    return bornMs >= sinceMs && !isCovered && seen.some((record) => msOf(record.birthtimeNs) >= bornMs);
  };
}

/** A compressed file from before this time may be made of a file whose record is forgotten. */
function recordsKeptSinceMs(steps: readonly Step[], nowMs: number): number {
  const deleted = steps.filter(
    ({ scanResult: { place } }) => place.kind === "gone" || place.kind === "compressed",
  );
  return deleted.length >= FINISHED_KEPT_MAX ? Number.POSITIVE_INFINITY : nowMs - CHECKPOINT_RETENTION_MS / 2;
}
