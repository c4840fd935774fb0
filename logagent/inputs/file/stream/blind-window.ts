import type { Checkpoint, FileIdentity } from "../../../state/checkpoints/checkpoint.ts";
import { createdNs, KERNEL_TICK_MS, msOf, type NamedFile, NS_PER_MS } from "../fs/times.ts";

/**
 * Since when a path may have had files or contents that no look has seen, in milliseconds since the Unix epoch. Only a file that was
 * born in this gap can be a generation that the agent has missed. Undefined: there is no gap.
 *
 * A gap begins with the last look that saw a known file at the path. It ends when a search has found all that was born since. It follows
 * from the records alone, so it outlasts a crash.
 */
export function blindSinceMs(path: {
  /** The records of the files that were first found at the path. */
  readonly checkpoints: readonly Checkpoint[];
  /** The checkpoint of the file that is there now, if it has one. */
  readonly active: Checkpoint | undefined;
  /** That file was written while it was closed, or while it had no more than a header. */
  readonly isWrittenUnwatched: boolean;
  /** Since when an entry has covered the path. */
  readonly coveredSinceMs: () => number | undefined;
}): number | undefined {
  const { checkpoints, active, isWrittenUnwatched } = path;
  const seen = checkpoints.filter(wasAtPath);
  // A truncation leaves no trace in a file that was empty, or had only the header that each content begins with.
  const mayBeTruncated = active?.seen === 0 || isWrittenUnwatched;
  if (active !== undefined && seen.includes(active) && active.leftAtMs === undefined && !mayBeTruncated)
    return undefined;
  if (seen.length > 0)
    return seen.reduce((latestMs, checkpoint) => Math.max(latestMs, lastAtPathMs(checkpoint)), 0);
  const coveredMs = path.coveredSinceMs();
  if (coveredMs !== undefined) return Math.floor(coveredMs) - KERNEL_TICK_MS;
  // Exactly once: a lost data folder may leave only the position of a rotated file, and no mark of the entry.
  const rotated = checkpoints.filter(
    ({ committed, isPacked }) => committed !== undefined && isPacked !== true,
  );
  return rotated.length === 0 ? undefined : Math.max(...rotated.map(neverAtPathMs));
}

/** Did a look see the file at its path, and not only where it went? */
export function wasAtPath(checkpoint: Checkpoint): boolean {
  return (
    checkpoint.isPacked !== true && (checkpoint.leftAtMs ?? checkpoint.seenAtMs) > neverAtPathMs(checkpoint)
  );
}

/** The `leftAtMs` of a file that no look saw at its path: a time before its birth. */
export function neverAtPathMs({ birthtimeNs }: FileIdentity): number {
  return Number(birthtimeNs / NS_PER_MS) - 1;
}

/** The file has not left its path before this time, by the kernel's clock. */
export function lastAtPathMs({ birthtimeNs, seenAtMs, leftAtMs }: Checkpoint): number {
  return Math.max(Math.floor(leftAtMs ?? seenAtMs) - KERNEL_TICK_MS, msOf(birthtimeNs));
}

/** Was a file born at or after this time? An old log may be compressed or unpacked late, so its last write has to be as recent. */
export function isCreatedSince({ stats }: NamedFile, sinceMs: number): boolean {
  return msOf(createdNs(stats)) >= sinceMs && msOf(stats.mtimeNs) >= sinceMs;
}
