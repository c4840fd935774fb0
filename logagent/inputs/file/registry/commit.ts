import type { Logger } from "../../../../base/log/logger.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import type { CheckpointStore } from "../../../state/checkpoints/checkpoint-store.ts";
import { type LossRecord, lostBytes } from "../../../state/losses/loss.ts";
import type { TailTotals } from "../../shared/totals.ts";
import {
  restoredLocation,
  type StreamEvent,
  type StreamState,
  type Transition,
  transition,
} from "../stream/transitions.ts";

export interface Committed extends Pick<Transition, "location" | "isRemoved"> {
  readonly losses: readonly LossRecord[];
}

/** Runs a transition, and stores its result. */
export function commit(
  checkpoints: CheckpointStore,
  {
    checkpoint,
    location = restoredLocation(checkpoint),
  }: Partial<StreamState> & Pick<StreamState, "checkpoint">,
  event: StreamEvent,
): Committed {
  const next = transition({ checkpoint, location }, event);
  const losses = checkpoints.update(checkpoint, next.changes, next.losses);
  if (next.isRemoved) checkpoints.remove(checkpoint);
  return { location: next.location, isRemoved: next.isRemoved, losses };
}

/** Like {@link commit}, for a stream that no task owns. Its losses count for the host. */
export function commitWithoutTask(
  { checkpoints, logger }: { readonly checkpoints: CheckpointStore; readonly logger: Logger },
  checkpoint: Checkpoint,
  event: StreamEvent,
): void {
  for (const loss of commit(checkpoints, { checkpoint }, event).losses)
    reportLoss(loss, { totals: checkpoints.lossesWithoutTask, logger });
}

export function reportLoss(
  loss: LossRecord,
  {
    totals,
    logger,
  }: { readonly totals: Pick<TailTotals, "bytesLost" | "lossesUnknown">; readonly logger: Logger },
): void {
  totals.bytesLost += lostBytes(loss);
  if (loss.to !== "unknown") logger.error({ loss }, "bytes are lost");
  else {
    totals.lossesUnknown += 1;
    logger.warn({ loss }, "possible data loss");
  }
}
