import type { CheckpointRecord } from "../../checkpoint/record.ts";
import { msOf, NS_PER_MS } from "../disk/kernel-tick.ts";

/** Some programs hand a time on in seconds, and zip in steps of two. */
const STEP_NS = 2_000_000_000n;
/** A file may have grown, and have been read, for so long after its record last said that it was seen. */
const SEEN_LATER_NS = 30_000_000_000n;

/** A compressed file that was written this recently may not be complete yet. */
const WRITING_MS = 10_000;

/** The times of a compressed file, in nanoseconds since the Unix epoch. */
export interface PackedTimes {
  readonly birthtimeNs: bigint;
  readonly mtimeNs: bigint;
}

/** When the content of a compressed file was written last, or later: most programs hand a file's modification time on. */
export function endedNs(packed: PackedTimes): bigint {
  return isHandedOn(packed) ? packed.mtimeNs : packed.birthtimeNs || packed.mtimeNs;
}

/** May a program still be writing it? */
export function mayBeGrowing(packed: PackedTimes, wallMs: number): boolean {
  return !isHandedOn(packed) && wallMs - msOf(packed.mtimeNs) < WRITING_MS;
}

/** Does its modification time tell when its content was written last? Else that is the time of the compression. */
function isHandedOn({ birthtimeNs, mtimeNs }: PackedTimes): boolean {
  return mtimeNs < birthtimeNs;
}

/**
 * May a program have made a compressed file of this one, which is still open, or has a name? Logs of one program may be the same each
 * night: only their times tell them apart. `hasGrown`: since then something was written to the file.
 */
export function mayBeMadeOf(
  packed: PackedTimes,
  file: { readonly mtimeNs: bigint; readonly ctimeNs: bigint; readonly nlink: bigint },
  { hasGrown }: { readonly hasGrown: boolean },
): boolean {
  if (isHandedOn(packed)) {
    const sinceNs = file.mtimeNs - packed.mtimeNs;
    return sinceNs >= -STEP_NS && (hasGrown || sinceNs <= STEP_NS);
  }
  // A program deletes a file when it has compressed it, and no sooner.
  return file.nlink > 0n || packed.birthtimeNs <= file.ctimeNs;
}

/** May it be made of the file of a record, which is gone? `hasMore`: there is more in it than was seen of that file. */
export function mayBeMadeOfGone(
  packed: PackedTimes,
  { birthtimeNs, seenAtMs }: Pick<CheckpointRecord, "birthtimeNs" | "seenAtMs">,
  { hasMore }: { readonly hasMore: boolean },
): boolean {
  const writtenNs = endedNs(packed);
  if (writtenNs + STEP_NS < birthtimeNs) return false;
  // What was seen whole cannot have been written last after that.
  return (
    hasMore || !isHandedOn(packed) || writtenNs <= BigInt(Math.floor(seenAtMs)) * NS_PER_MS + SEEN_LATER_NS
  );
}
