import { unambiguousActivePaths, uncompressedPath } from "../../../../base/patterns/rotated-names.ts";
import { problem } from "../../../../conf/diagnostics/problems.ts";
import { hashHead } from "../../../files/hash.ts";
import type { Probe } from "../../../files/probe.ts";
import { createdNs, KERNEL_TICK_MS, msOf, type NamedFile } from "../../../files/times.ts";
import { stableKeyOf } from "../../../state/checkpoints/checkpoint.ts";
import type { SourceContext } from "../task/context.ts";

/** `--once` promises every matching file. So it fails for an archive whose lines no run has shipped, and so does each retry. */
export function reportSkippedArchive(file: NamedFile, probe: Probe, context: SourceContext): void {
  const { entry, deps, logger, problems } = context;
  const { path } = file;
  if (deps.stopGoal?.()?.kind !== "once" || entry.from === "end" || hasStream(file, context)) {
    logger.info({ path }, "skipping compressed file");
    return;
  }
  // A retry may see the file under another name, or on another mount.
  const key = `${probe.size}:${hashHead(probe).hash}`;
  if (deps.checkpoints.isUnshippedArchive(key) || !mayBeShipped(file, context)) {
    deps.checkpoints.addUnshippedArchive(key);
    problems.set("archives", problem("archive-not-shipped", { path }));
  } else logger.warn({ path }, "skipping compressed file");
}

/** Whether a checkpoint accounts for the archive's lines. */
function hasStream({ stats }: NamedFile, { entry, deps }: SourceContext): boolean {
  const key = stableKeyOf(stats);
  if (deps.registry.checkpointsOf(stats).some(({ isCompressed }) => isCompressed === true)) return true;
  return Iterator.from(deps.checkpoints.ofEntry(entry.path)).some(({ archiveKey }) => archiveKey === key);
}

/** Whether it is named after a log of an earlier run, or is so old that the checkpoint of such a log may have been removed. */
function mayBeShipped({ path, stats }: NamedFile, { lastRunMs, deps }: SourceContext): boolean {
  if (lastRunMs === undefined) return false;
  if (msOf(createdNs(stats)) < lastRunMs - KERNEL_TICK_MS) return true;
  const logs = [uncompressedPath(path), ...unambiguousActivePaths(path)];
  return logs.some((log) => [...deps.checkpoints.ofPath(log)].length > 0);
}
