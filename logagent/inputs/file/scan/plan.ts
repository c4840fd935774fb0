import { msOf, type NamedFile, sameStamp } from "../../../files/times.ts";
import { isDone, isWrittenUnseen } from "../../../state/checkpoints/checkpoint.ts";
import type { ScanResult } from "../rotation/findings.ts";
import { isCopyWrittenAgain } from "../stream/blind-window.ts";
import type { Stream } from "../stream/stream.ts";

/** A program opens its next log within this time of the rename. */
const REOPEN_TAKES_MS = 2_000;

export type Action =
  /** Open it when its path's order and the limit on open files allow. */
  | "open"
  /** The stream has nothing to ship. */
  | "rest"
  /** Do nothing for now. */
  | "leave"
  /** Write a loss record for its unshipped bytes. */
  | "write off";

export interface Decision {
  readonly action: Action;
  /** For `logagent explain`. */
  readonly why: string;
}

export interface Step extends Decision {
  readonly stream: Stream;
  readonly scanResult: ScanResult;
}

export interface Circumstances {
  /** See `SourceContext.isTooOld`. */
  readonly isTooOld: (stats: NamedFile["stats"]) => boolean;
  readonly monotonicMs: number;
  readonly wallMs: number;
}

const SHIPPED: Decision = { action: "rest", why: "nothing left to ship" };
const UNSHIPPED: Decision = { action: "open", why: "has unshipped bytes" };

/** Plans a step for each closed stream that a scan has found: path by path, oldest first. */
export function plan(closed: ReadonlyMap<Stream, ScanResult>, circumstances: Circumstances): Step[] {
  const paths = new Set(closed.keys().map(({ path }) => path));
  return [...paths].flatMap((path) =>
    path.streams.flatMap((stream) => {
      const scanResult = closed.get(stream);
      return scanResult === undefined
        ? []
        : { stream, scanResult, ...decide(stream, scanResult, circumstances) };
    }),
  );
}

function decide(stream: Stream, scanResult: ScanResult, circumstances: Circumstances): Decision {
  const { place, checkpoint } = scanResult;
  switch (place.kind) {
    case "taken":
      return { action: "leave", why: "still open in the task of another entry" };
    case "unknown":
      return {
        action: "leave",
        why: "may be in a directory or compressed file that is currently unreadable",
      };
    case "copying":
      return { action: "leave", why: "new copy of the active file, from which these lines are shipped" };
    case "gone":
      if (checkpoint === undefined || isDone(checkpoint)) return SHIPPED;
      if (stream.isInFlight)
        return { action: "leave", why: "waiting for acknowledgments to determine what was lost" };
      return { action: "write off", why: "disappeared before the agent read it to the end" };
    case "compressed":
      return checkpoint !== undefined && isDone(checkpoint) ? SHIPPED : UNSHIPPED;
    case "live":
    case "moved":
      return decideOnFile(stream, { ...scanResult, stats: place.stats }, circumstances);
    default:
      return place satisfies never;
  }
}

function decideOnFile(
  { isActive, lastClose, startsAtEnd }: Stream,
  { checkpoint, stats, isMatched }: ScanResult & Pick<NamedFile, "stats">,
  { isTooOld, monotonicMs, wallMs }: Circumstances,
): Decision {
  // The unfinished last line of a rotated file is complete.
  if (!isActive && checkpoint !== undefined && checkpoint.offset < checkpoint.seen) return UNSHIPPED;
  // Each rotation renames the older files, which changes their ctime.
  if (
    lastClose &&
    sameStamp(lastClose.stamp, isActive ? stats : { ...stats, ctimeNs: lastClose.stamp.ctimeNs })
  ) {
    if (monotonicMs >= lastClose.flushAtMs)
      return { action: "open", why: "the flush timeout of its last line has expired" };
    return { action: "rest", why: "unchanged since it was closed" };
  }
  if (checkpoint !== undefined) {
    if (Number(stats.size) !== checkpoint.offset) return UNSHIPPED;
    const isWritten = isDone(checkpoint)
      ? isCopyWrittenAgain(checkpoint, stats)
      : isWrittenUnseen(checkpoint, msOf(stats.mtimeNs));
    if (!isMatched && isWritten) return { action: "open", why: "written since it was last read" };
    if (!isMatched && !isDone(checkpoint) && Math.abs(wallMs - msOf(stats.ctimeNs)) < REOPEN_TAKES_MS)
      return { action: "open", why: "just rotated, so the application may still be writing to it" };
    return isMatched ? { action: "open", why: "fully shipped, watching for new lines" } : SHIPPED;
  }
  // The file needs a checkpoint now, or later lines would be skipped too.
  if (startsAtEnd)
    return {
      action: "open",
      why: 'existed before its entry, which has "from": "end", so only new lines are shipped',
    };
  if (!isActive) return { action: "open", why: "rotated before the agent saw it" };
  if (isTooOld(stats)) return { action: "leave", why: "last modified more than ignoreOlderThanSeconds ago" };
  return { action: "open", why: "new file" };
}
