import type { Entry } from "../../../../conf/collect/entry.ts";
import { isIgnoredByAge } from "../../../pipeline/rules/ignore-older.ts";
import { type Checkpoint, isDone } from "../../../state/checkpoints/checkpoint.ts";
import { sameStamp } from "../disk/file-stamp.ts";
import { msOf } from "../disk/kernel-tick.ts";
import type { Generation } from "./generation.ts";
import type { Lane } from "./lane.ts";
import type { NamedFile, ScanResult } from "./scan-result.ts";

/**
 * - `open`: open it when its lane and the limit of open files allow that.
 * - `rest`: it has nothing to ship.
 * - `leave`: do nothing now.
 * - `write off`: write a loss record for its rest.
 */
export type Action = "open" | "rest" | "leave" | "write off";

export interface Decision {
  readonly action: Action;
  /** For people: `logagent explain` prints it. */
  readonly why: string;
}

export interface Step extends Decision {
  readonly generation: Generation;
  readonly scanResult: ScanResult;
}

export interface Circumstances {
  readonly entry: Pick<Entry, "ignoreOlderThanSeconds">;
  readonly monotonicMs: number;
  readonly wallMs: number;
  /** Does the destination still owe an answer for bytes of this content? */
  readonly isInFlight: (record: Checkpoint) => boolean;
}

/** Plans a step for each sighted generation of a lane that is not open, the oldest first. */
export function planLane(
  lane: Lane,
  scanResults: ReadonlyMap<string, ScanResult>,
  circumstances: Circumstances,
): Step[] {
  return lane.generations.flatMap((generation) => {
    const scanResult = generation.isHeld ? undefined : scanResults.get(generation.key);
    return scanResult === undefined
      ? []
      : { generation, scanResult, ...decide(generation, scanResult, circumstances) };
  });
}

/** A program opens its next log within this time of the rename. */
const REOPEN_TAKES_MS = 2_000;

const SHIPPED: Decision = { action: "rest", why: "nothing left to ship" };
const UNSHIPPED: Decision = { action: "open", why: "has unshipped bytes" };

function decide(generation: Generation, scanResult: ScanResult, circumstances: Circumstances): Decision {
  const { place, record } = scanResult;
  switch (place.kind) {
    case "taken":
      return { action: "leave", why: "still open in the task of another entry" };
    case "unknown":
      return {
        action: "leave",
        why: "may be in a directory or compressed file that is currently unreadable",
      };
    case "copying":
      return {
        action: "leave",
        why: "new copy of the active file, from which these lines are shipped",
      };
    case "gone":
      if (record === undefined || isDone(record)) return SHIPPED;
      if (circumstances.isInFlight(record))
        return { action: "leave", why: "waiting for acknowledgments to determine what was lost" };
      return { action: "write off", why: "disappeared before the agent read it to the end" };
    case "compressed":
      return record !== undefined && isDone(record) ? SHIPPED : UNSHIPPED;
    case "live":
    case "moved":
      return decideOnFile(generation, { ...scanResult, stats: place.stats }, circumstances);
    default:
      return place satisfies never;
  }
}

function decideOnFile(
  { isLive, lastClose, startsAtEnd }: Generation,
  { record, stats, isMatched }: ScanResult & Pick<NamedFile, "stats">,
  { entry, monotonicMs, wallMs }: Circumstances,
): Decision {
  // The unfinished last line of a rotated file is complete.
  if (!isLive && record !== undefined && record.offset < record.seen) return UNSHIPPED;
  // Each rotation renames the older files, which sets their change time.
  if (
    lastClose !== undefined &&
    sameStamp(lastClose.stamp, isLive ? stats : { ...stats, ctimeNs: lastClose.stamp.ctimeNs })
  ) {
    if (monotonicMs >= lastClose.flushAtMs)
      return { action: "open", why: "the flush timeout of its last line has expired" };
    return { action: "rest", why: "unchanged since it was closed" };
  }
  if (record !== undefined) {
    if (Number(stats.size) !== record.offset) return UNSHIPPED;
    if (!isMatched && !isDone(record) && Math.abs(wallMs - msOf(stats.ctimeNs)) < REOPEN_TAKES_MS)
      return { action: "open", why: "just rotated, so the application may still be writing to it" };
    return isMatched ? { action: "open", why: "fully shipped, watching for new lines" } : SHIPPED;
  }
  // It needs its record now, or the next lines would be skipped too.
  if (startsAtEnd)
    return {
      action: "open",
      why: 'existed before its entry, which has "from": "end", so only new lines are shipped',
    };
  if (!isLive) return { action: "open", why: "rotated before the agent saw it" };
  if (isIgnoredByAge(entry, { mtimeMs: msOf(stats.mtimeNs), nowMs: wallMs, isKnown: false }))
    return { action: "leave", why: "last modified more than ignoreOlderThanSeconds ago" };
  return { action: "open", why: "new file" };
}
