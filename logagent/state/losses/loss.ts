import type { Checkpoint, LossReason } from "../checkpoints/checkpoint.ts";

/** A byte range that the agent saw in a file and can no longer ship. */
export interface LossRecord {
  readonly file: string;
  readonly path: string;
  /** Path and topic of the entry that shipped the file last. */
  readonly entry: string;
  readonly topic: string;
  readonly from: number;
  /** "unknown": the file changed between two polls, so bytes may or may not be lost. */
  readonly to: number | "unknown";
  readonly reason: LossReason;
  /** Milliseconds since the Unix epoch. */
  readonly noticedAtMs: number;
}

/** A known range ends at the checkpoint's `seen`, unless it is damage in the disk buffer. */
export type Loss = Pick<LossRecord, "from" | "to" | "reason">;

/** Bytes known to be lost. */
export function lostBytes(loss: Pick<LossRecord, "from" | "to">): number {
  return loss.to === "unknown" ? 0 : loss.to - loss.from;
}

/** Adds a loss to a checkpoint's account. The seen size drops to the start of a loss of known extent. */
export function countLoss(checkpoint: Pick<Checkpoint, "account" | "seen">, loss: Loss): void {
  checkpoint.account.lost += lostBytes(loss);
  if (loss.to === "unknown") checkpoint.account.lossesUnknown += 1;
  else Object.assign(checkpoint, { seen: loss.from });
}

/** Whether `later` is the same loss record, or reports the same bytes again. */
export function repeats(later: LossRecord, { file, from, to, noticedAtMs, reason }: LossRecord): boolean {
  // One possible loss may be about the end of the file, and another about a file after it.
  if (to === "unknown" && later.reason !== reason) return false;
  const isSameRange = later.file === file && later.from === from && later.to === to;
  return isSameRange && later.noticedAtMs >= Math.floor(noticedAtMs);
}
