import {
  compareSuffixes,
  isDate,
  mayBePort,
  parseRotatedName,
} from "../../../../base/patterns/rotated-names.ts";
import { isArchive, lastWriteNs, msOf, type NamedFile } from "../../../files/times.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import { wasAtPath } from "./blind-window.ts";

/** Times that went through a floating-point number differ by this much at most. */
const ROUNDING_MS = 0.001;

/** Breaks ties: a file that the agent saw precedes those it missed, and rotation compresses the oldest files first. */
const RANK = { seen: 0, "unseen, compressed": 1, unseen: 2 } as const;

/** Where a scan found a stream. */
export type Place =
  /** At the path of its log. */
  | ({ readonly kind: "live" } & NamedFile)
  /** Under another name. */
  | ({ readonly kind: "moved" } & NamedFile)
  /** Inside this compressed file, or in this file of the disk buffer. */
  | ({ readonly kind: "compressed" } & NamedFile)
  /** In a copy of a file that still exists. If that is the active file, `copytruncate` may be between its two steps. */
  | ({ readonly kind: "copying"; readonly mayBeOwnLog: boolean } & NamedFile)
  /** In none of the directories that are searched. */
  | { readonly kind: "gone" }
  /** Another entry's task still has it open. */
  | { readonly kind: "taken" }
  /** A directory or a compressed file can't be read. */
  | { readonly kind: "unknown" };

/** What orders the files of one log. Times are milliseconds since the Unix epoch. */
export interface Age {
  /** 0 if the file system has no creation times, or the file's creation time is not the stream's. */
  readonly createdMs: number;
  readonly writtenMs: number;
  readonly rank: number;
  /** The file's current path, which has the rotation suffix. */
  readonly path: string;
  /** The number of the file's first inotify event, if it is known. */
  readonly firstEvent?: number | undefined;
  /** Caches the suffix, because a sort needs it many times. */
  suffix?: string;
}

export const UNKNOWN_AGE: Age = { createdMs: 0, writtenMs: 0, rank: RANK.seen, path: "" };

export function ageOf({
  place,
  checkpoint,
}: {
  readonly place: Place;
  readonly checkpoint: Checkpoint | undefined;
}): Age {
  // All streams of a truncated file share its creation time.
  const createdMs =
    checkpoint === undefined || checkpoint.isCompressed === true || checkpoint.truncatedBy !== undefined
      ? 0
      : msOf(checkpoint.birthtimeNs);
  if (!("stats" in place)) return { ...UNKNOWN_AGE, createdMs };
  const { kind, path, stats } = place;
  const isSeen = kind === "live" || (checkpoint !== undefined && wasAtPath(checkpoint));
  if (kind === "compressed") {
    const rank = isSeen ? RANK.seen : RANK["unseen, compressed"];
    return { createdMs, writtenMs: msOf(lastWriteNs(stats)), rank, path };
  }
  const rank = isSeen ? RANK.seen : RANK.unseen;
  return { createdMs: msOf(stats.birthtimeNs), writtenMs: msOf(stats.mtimeNs), rank, path };
}

/** Orders two streams by creation time, then by their events, then by the date in the name, then by mtime. Negative if `a` is older, 0 if unknown. */
export function compareAges(a: Age, b: Age): number {
  const byCreation = a.createdMs !== 0 && b.createdMs !== 0 ? a.createdMs - b.createdMs : 0;
  const isSameTick = a.createdMs !== 0 && a.createdMs === b.createdMs;
  const byEvent = a.firstEvent !== undefined && b.firstEvent !== undefined ? a.firstEvent - b.firstEvent : 0;
  if (isSameTick && byEvent !== 0) return byEvent;
  const byWrite = a.writtenMs - b.writtenMs;
  if (byCreation !== 0 && (byCreation * byWrite >= 0 || a.path === "" || b.path === "")) return byCreation;
  const suffixes = [suffixOfAge(a), suffixOfAge(b)] as const;
  // The file that was created first was written last. Either that was a late write, or the other file is a copy of it.
  if (byCreation !== 0)
    return suffixes.includes("") || compareSuffixes(...suffixes) * byWrite <= 0 ? byCreation : byWrite;
  // The kubelet compresses a file one rotation later and does not keep its mtime, but the date in its name is still right.
  const byDate = suffixes.every(isDate)
    ? compareSuffixes(withoutCounter(suffixes[0]), withoutCounter(suffixes[1]))
    : 0;
  if (byDate !== 0) return byDate;
  if (Math.abs(byWrite) > ROUNDING_MS) return byWrite;
  // Both files ended in the same clock tick. Counters may run either way, so they outrank `rank` only if a creation time agrees.
  const bySuffix = compareSuffixes(...suffixes);
  return bySuffix !== 0 && wasCreatedBeforeLastWrite(bySuffix < 0 ? a : b)
    ? bySuffix
    : a.rank - b.rank || bySuffix;
}

/** For sorting rotated files that have no checkpoint. */
export function byAge(a: NamedFile, b: NamedFile): number {
  const age = (file: NamedFile) =>
    ageOf({
      place: { ...file, kind: isArchive(file) ? "compressed" : "moved" },
      checkpoint: undefined,
    });
  return compareAges(age(a), age(b));
}

/** Whether the suffixes, mtimes and ctimes all show that a plain file is older than another file. */
export function wasRotatedBefore(plain: NamedFile, { path, stats }: NamedFile): boolean {
  return (
    !isArchive(plain) &&
    plain.stats.size > 0n &&
    !mayBePort(suffixOf(plain.path)) &&
    parseRotatedName(plain.path).at(-1)?.template === parseRotatedName(path).at(-1)?.template &&
    compareSuffixes(suffixOf(plain.path), suffixOf(path)) < 0 &&
    plain.stats.mtimeNs <= stats.mtimeNs &&
    plain.stats.ctimeNs <= stats.ctimeNs
  );
}

function wasCreatedBeforeLastWrite({ createdMs, writtenMs }: Age): boolean {
  return createdMs !== 0 && writtenMs - createdMs > ROUNDING_MS;
}

/** Strips a counter after a date, because it is reused as soon as its file is deleted. */
function withoutCounter(suffix: string): string {
  const date = suffix.replace(/[._-]\d{1,3}$/, "");
  return date.replaceAll(/\D/g, "").length >= "YYYYMMDD".length ? date : suffix;
}

function suffixOfAge(age: Age): string {
  // UNKNOWN_AGE is shared, and must not get a cached value.
  if (age.path === "") return "";
  age.suffix ??= suffixOf(age.path);
  return age.suffix;
}

function suffixOf(path: string): string {
  return parseRotatedName(path).at(-1)?.suffix ?? "";
}
