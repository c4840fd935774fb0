import { fstatSync } from "node:fs";
import type { CheckpointRecord } from "../../checkpoint/record.ts";
import { mayBeMadeOf, mayBeMadeOfGone } from "../compressed/packed-times.ts";
import type { FileStamp } from "../disk/file-stamp.ts";
import { KERNEL_TICK_MS } from "../disk/kernel-tick.ts";
import { copiedAtMs, mayBeCopyByTime } from "../identity/cut.ts";
import type { Digest } from "../identity/digest.ts";
import { beginsWith, holdsRecord } from "../identity/digest.ts";
import { writtenSize } from "../identity/written-end.ts";

/** Logs of one program begin alike. A record that knows fewer bytes counts only for files that are named after its path. */
export const KNOWN_BYTES_MIN = 64;

/** A compressed file, or a plain copy. `digest` is undefined if it can not be unpacked. */
export interface Copy {
  readonly stats: FileStamp;
  readonly digest: Digest | undefined;
}

/** Was a compressed file made of this open one? A program may have gone on writing after the file was deleted. */
export function isMadeOf({ stats, digest }: Copy, fd: number): boolean {
  const original = fstatSync(fd, { bigint: true });
  if (digest === undefined) return mayBeMadeOf(stats, original, { hasGrown: false });
  const hasGrown = digest.size < writtenSize(fd, Number(original.size));
  if (hasGrown && (original.nlink > 0n || digest.size < KNOWN_BYTES_MIN)) return false;
  return mayBeMadeOf(stats, original, { hasGrown }) && beginsWith(fd, digest);
}

export function isMadeOfGone({ stats, digest }: Copy, record: CheckpointRecord): boolean {
  const isCut = record.cutBy !== undefined;
  const isInTime = isCut
    ? mayBeCopyByTime(stats, record)
    : mayBeMadeOfGone(stats, record, { hasMore: (digest?.size ?? 0) > record.seen });
  // Little can be compared of a short content, or of a shorter copy. Then the copy has to be younger than the record.
  const mayBeShorter = isCut && copiedAtMs(stats) >= (record.foundAtMs ?? 0) - KERNEL_TICK_MS;
  if (isCut && !mayBeShorter && record.fingerprint.length < KNOWN_BYTES_MIN) return false;
  return isInTime && (digest === undefined || holdsRecord(digest, record, { mayBeShorter }));
}
