import { errorCode } from "../../../base/errors.ts";
import type { CheckpointStore } from "../../checkpoint/checkpoint-store.ts";
import type { CheckpointRecord } from "../../checkpoint/record.ts";
import { isDistinct } from "../../checkpoint/record.ts";
import type { SourceContext } from "../context/source-context.ts";
import type { TailedFile } from "../held/tailed-file.ts";
import { FINGERPRINT_BYTES, hashBefore, longerHead } from "../identity/file-hash.ts";
import { writtenSize } from "../identity/written-end.ts";
import { readFailed } from "./read-trouble.ts";

/** An open file, as far as it goes now. */
interface Seen {
  readonly fd: number;
  readonly size: number;
}

/**
 * Enters what is seen of a file, with its head, which grows with it: it may wait long for its turn, and of content that replaces
 * it unread only the head tells. False: its head is another by now. Throws what `read` throws.
 */
export function noteSeen(
  { fd, size }: Seen,
  record: CheckpointRecord,
  checkpoints: CheckpointStore,
): boolean {
  const headBytes = Math.min(size, FINGERPRINT_BYTES);
  if (headBytes > record.fingerprint.length) {
    const head = longerHead(fd, record.fingerprint, headBytes);
    if (head === undefined) return false;
    checkpoints.setFingerprint(record, head);
  }
  checkpoints.saw(record, size);
  return true;
}

/** Enters what a file has that is closed again to wait for its turn. So a later look can tell whether that was replaced unread. */
export function noteWaiting(
  { fd, size }: Seen,
  record: CheckpointRecord,
  checkpoints: CheckpointStore,
): void {
  const file = { fd, size: writtenSize(fd, size) };
  try {
    if (noteSeen(file, record, checkpoints)) noteEnd(file, record, checkpoints);
  } catch (error) {
    // The failure is reported when the file has its turn.
    if (errorCode(error) === undefined) throw error;
  }
  // A record that could be any file's is kept only if no pattern would find its bytes again.
  if (isDistinct(record) || (record.seen > 0 && record.leftAtMs !== undefined)) return;
  checkpoints.unwritten(record, record.offset);
  checkpoints.remove(record);
}

/** Of a held file that has to wait: what is there now is told from what may replace it unread. */
export function rememberUnread(file: TailedFile, context: SourceContext): void {
  try {
    noteEnd(file, file.recordOnDisk, context.deps.checkpoints);
  } catch (error) {
    readFailed(file, error, context);
  }
}

function noteEnd({ fd, size }: Seen, record: CheckpointRecord, checkpoints: CheckpointStore): void {
  if (size > (record.furthest?.to ?? 0)) checkpoints.reached(record, size, hashBefore(fd, size));
}
