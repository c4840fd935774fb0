// The idle rule. When a log is deleted or overwritten, nothing shows whether it got more lines after the agent last saw it, so
// that is a possible loss. Cleanups and daily jobs would raise that alarm on every host. It is therefore no loss if the log
//
//   1. was fully shipped,
//   2. had not been written for an hour, by its mtime, and
//   3. was last seen like that less than a minute ago.
//
// The same holds for a shipped log whose exclusion ended less than a minute ago, because what it got while excluded is not owed.

import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import { isFuture } from "./blind-window.ts";

export const IDLE_MS = 3_600_000;
export const UNOBSERVED_MAX_MS = 60_000;
/** The time at which an idle log was last seen is saved this often, so that the rule also holds after a crash. */
export const SAVE_IDLE_MS = UNOBSERVED_MAX_MS / 3;

/** Whether the rule holds for a stream at `nowMs`, in milliseconds since the Unix epoch. */
export function isIdle(checkpoint: Checkpoint, nowMs: number): boolean {
  const {
    offset,
    seen,
    doubted = seen,
    statSize = seen,
    writtenAtMs,
    seenAtMs,
    leftAtMs,
    excludedUntilMs,
  } = checkpoint;
  // Text may replace preallocated zeros through mmap, which need not update the mtime. So they count as unshipped.
  if (Math.max(seen, doubted, statSize) > offset) return false;
  const observedAtMs = Math.max(leftAtMs ?? seenAtMs, excludedUntilMs ?? 0);
  const wasQuiet = writtenAtMs !== undefined && observedAtMs - writtenAtMs >= IDLE_MS;
  const isUnseenSinceExclusion = observedAtMs === excludedUntilMs;
  if (!wasQuiet && !isUnseenSinceExclusion) return false;
  return nowMs - observedAtMs < UNOBSERVED_MAX_MS && !isFuture(observedAtMs, nowMs);
}
