import type { Checkpoint, LossReason } from "../../../state/checkpoints/checkpoint.ts";
import type { SourceContext } from "../context/source-context.ts";
import type { Digest } from "../identity/digest.ts";

/** Reports the unshipped rest of a closed content as lost. Its record stays, in case the file turns up again. */
export function writeOff(record: Checkpoint, reason: LossReason, context: SourceContext): void {
  const { checkpoints } = context.deps;
  checkpoints.acceptUnverifiedSize(record);
  // The end of such a content is known.
  if (record.cutBy !== undefined && record.isResting === true)
    context.lostSeen(record, record.offset, reason);
  else context.lostRest(record, record.offset, reason);
  checkpoints.apply(record, { kind: "ended" });
}

/** Ends a content at the size of its copy. Seen bytes after that are lost. */
export function endWithCopy(record: Checkpoint, { size, tail }: Digest, context: SourceContext): void {
  const { checkpoints } = context.deps;
  checkpoints.acceptUnverifiedSize(record);
  context.lostSeen(record, size, record.cutBy ?? "shortened before it was read");
  checkpoints.rewindFurthest(record, size, { offset: size, tail });
  if (size < record.fingerprint.length) checkpoints.setFingerprint(record, tail);
  checkpoints.raiseSeen(record, size);
  checkpoints.advanceFurthest(record, size, tail);
}
