import type { LossTotals } from "../losses/loss-codec.ts";
import type { CheckpointContent } from "./checkpoint-codec.ts";

/** The losses that the checkpoints include. */
export interface LossState {
  /** Number of the last loss record. */
  readonly last: number;
  readonly totals: LossTotals;
}

/** Sums the losses of all accounts. The result equals the `totals` of the last loss record that they include. */
export function lossState({ files, removed, losses }: CheckpointContent): LossState {
  let { lost: bytes, lossesUnknown: unknown } = removed;
  for (const { account } of files) {
    bytes += account.lost;
    unknown += account.lossesUnknown;
  }
  return { last: losses, totals: { bytes, unknown } };
}
