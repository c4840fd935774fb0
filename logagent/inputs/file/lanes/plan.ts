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

const SHIPPED: Decision = { action: "rest", why: "nothing is left to ship" };
const UNSHIPPED: Decision = { action: "open", why: "it has bytes that are not shipped yet" };

function decide(generation: Generation, scanResult: ScanResult, circumstances: Circumstances): Decision {
  const { place, record } = scanResult;
  switch (place.kind) {
    case "taken":
      return { action: "leave", why: "the task of another entry still holds it" };
    case "unknown":
      return { action: "leave", why: "it may be in a folder or a compressed file that can't be read now" };
    case "copying":
      return {
        action: "leave",
        why: "it is a fresh copy of the live file, whose lines are shipped from there",
      };
    case "gone":
      if (record === undefined || isDone(record)) return SHIPPED;
      if (circumstances.isInFlight(record))
        return { action: "leave", why: "acknowledgements will tell what is lost" };
      return { action: "write off", why: "it disappeared before the agent had seen its end" };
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
      return { action: "open", why: "its last line has waited long enough" };
    return { action: "rest", why: "it has not changed since it was closed" };
  }
  if (record !== undefined) {
    if (Number(stats.size) !== record.offset) return UNSHIPPED;
    if (!isMatched && !isDone(record) && Math.abs(wallMs - msOf(stats.ctimeNs)) < REOPEN_TAKES_MS)
      return { action: "open", why: "it was just rotated, and its writer may not have left it yet" };
    return isMatched ? { action: "open", why: "it is shipped to its end, and is watched for more" } : SHIPPED;
  }
  // It needs its record now, or the next lines would be skipped too.
  if (startsAtEnd)
    return {
      action: "open",
      why: 'it is older than its entry with "from": "end", so only new lines are shipped',
    };
  if (!isLive) return { action: "open", why: "it was rotated before the agent saw it" };
  if (isIgnoredByAge(entry, { mtimeMs: msOf(stats.mtimeNs), nowMs: wallMs, isKnown: false }))
    return { action: "leave", why: "its last write is longer ago than ignoreOlderThanSeconds" };
  return { action: "open", why: "it is new" };
}
