import { errorCode } from "../../../../base/errors.ts";
import { type Checkpoint, isDistinct } from "../../../state/checkpoints/checkpoint.ts";
import type { CheckpointStore } from "../../../state/checkpoints/checkpoint-store.ts";
import type { SourceContext } from "../context/source-context.ts";
import { descriptorOf, type FileBytes, type Probe } from "../disk/probe.ts";
import type { TailedFile } from "../held/tailed-file.ts";
import { FINGERPRINT_BYTES, hashBefore, holdsBefore, longerHead, TAIL_BYTES } from "../identity/file-hash.ts";
import { firstSize } from "../identity/first-size.ts";
import { writtenSize } from "../identity/written-end.ts";
import { readFailed } from "./read-trouble.ts";

/** An open file with its current size. */
interface Seen {
  readonly bytes: FileBytes;
  readonly size: number;
}

/**
 * Records the size of a file and extends its fingerprint. The file may wait long, and only the fingerprint shows a replacement
 * meanwhile. Returns false if the head has changed. Throws what `read` throws.
 */
export function noteSeen({ bytes, size }: Seen, record: Checkpoint, checkpoints: CheckpointStore): boolean {
  const isFirst = record.fingerprint.length === 0;
  const headBytes = Math.min(size, FINGERPRINT_BYTES);
  if (headBytes > record.fingerprint.length) {
    const head = longerHead(bytes, record.fingerprint, headBytes);
    if (head === undefined) return false;
    checkpoints.setFingerprint(record, head);
    // The file was truncated since its stat.
    if (isFirst && head.length < headBytes)
      return noteSeen({ bytes, size: head.length }, record, checkpoints);
  }
  checkpoints.raiseSeen(record, isFirst ? firstSize(bytes, record.fingerprint, size) : size);
  return true;
}

/** Records the hashes of a file that is closed to wait for its turn, up to its seen size. A later look then notices a replacement. */
export function noteWaiting(probe: Probe, record: Checkpoint, checkpoints: CheckpointStore): void {
  const file = { bytes: probe, size: Math.min(writtenSize(probe, probe.size), record.seen) };
  try {
    if (noteSeen(file, record, checkpoints)) noteEnd(file, record, checkpoints);
  } catch (error) {
    // The failure is reported when the file has its turn.
    if (errorCode(error) === undefined) throw error;
  }
  // A record without a birth time or a fingerprint fits any file. It stays only if no pattern would find its bytes again.
  if (isDistinct(record) || (record.seen > 0 && record.leftAtMs !== undefined)) return;
  checkpoints.lowerSeen(record, record.offset);
  checkpoints.remove(record);
}

/** Hashes the end of a waiting file, so that a later look notices a replacement. */
export function rememberUnread(file: TailedFile, context: SourceContext): void {
  try {
    noteEnd({ bytes: file.fd, size: file.size }, file.recordOnDisk, context.deps.checkpoints);
  } catch (error) {
    readFailed(file, error, context);
  }
}

function noteEnd({ bytes, size }: Seen, record: Checkpoint, checkpoints: CheckpointStore): void {
  if (size <= (record.furthest?.to ?? 0)) return;
  const { fingerprint } = record;
  const tail = hashBefore(bytes, size);
  // After a truncation these bytes are of the next content. No copy of this one would match their hash.
  const isSame =
    tail.length === Math.min(size, TAIL_BYTES) &&
    holdsBefore(descriptorOf(bytes), fingerprint, fingerprint.length);
  if (isSame) checkpoints.advanceFurthest(record, size, tail);
}
