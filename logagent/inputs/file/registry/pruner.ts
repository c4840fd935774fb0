import type { Clock } from "../../../../base/async/clock.ts";
import type { Logger } from "../../../../base/log/logger.ts";
import { isInPersistentVolume } from "../../../../conf/collect/pod-volumes.ts";
import { isInEmptyContainerFolder } from "../../../files/container-folder.ts";
import type { Folders } from "../../../files/directory-cache.ts";
import { streamLocator } from "../../../files/locate.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import type { CheckpointStore } from "../../../state/checkpoints/checkpoint-store.ts";
import { commitWithoutTask } from "./commit.ts";

/** A checkpoint is removed once its file has not been seen for this long and is confirmed gone. */
export const CHECKPOINT_RETENTION_MS = 24 * 3600 * 1000;
/** A file in a persistent volume returns with the next pod that mounts it, such as that of a monthly job. */
export const VOLUME_RETENTION_MS = 35 * CHECKPOINT_RETENTION_MS;
/** Also delays the first pruning, so that every entry has had time to find its files. */
export const PRUNE_INTERVAL_MS = 10 * 60 * 1000;

interface PrunerDeps {
  readonly checkpoints: CheckpointStore;
  readonly folders: Folders;
  /** Such a checkpoint is kept, however long its file has been gone. */
  readonly isInUse?: (checkpoint: Checkpoint) => boolean;
  /** Whether a file's unread bytes came after the last read of a removed entry. They are not owed, so they are not lost. */
  readonly isRestNotOwed?: ((checkpoint: Checkpoint) => boolean) | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** No checkpoint has expired for a file that was seen since this time, however long the agent was stopped. In milliseconds since the Unix epoch. */
export function retainedSinceMs({ checkpoints, clock }: Pick<PrunerDeps, "checkpoints" | "clock">): number {
  return Math.min(checkpoints.prunedAtMs, clock.wallMs()) - CHECKPOINT_RETENTION_MS;
}

/** Makes the store remove the checkpoints of files that are long gone, when it is written anyway. */
export function startPruning(deps: PrunerDeps): void {
  const { checkpoints, clock, logger } = deps;
  const startedAtMs = clock.wallMs();
  let lastPassMs = clock.monotonicMs();
  checkpoints.beforeWrite.push(async () => {
    if (clock.monotonicMs() - lastPassMs < PRUNE_INTERVAL_MS) return;
    lastPassMs = clock.monotonicMs();
    const retentionMs = (path: string) =>
      isInPersistentVolume(path) ? VOLUME_RETENTION_MS : CHECKPOINT_RETENTION_MS;
    const nowMs = clock.wallMs();
    // A deleted file that this run watches may still get a loss record.
    const isStale = ({ path, seenAtMs, mayHaveWriter }: Checkpoint) =>
      seenAtMs < nowMs - retentionMs(path) && (mayHaveWriter !== true || seenAtMs < startedAtMs);
    const locate = streamLocator(deps.folders);
    const gone: Checkpoint[] = [];
    const mayExpire = (one: Checkpoint) => isStale(one) && deps.isInUse?.(one) !== true;
    for (const checkpoint of [...checkpoints.all()].filter(mayExpire))
      if ((await locate(checkpoint)).kind === "gone" && !isInEmptyContainerFolder(checkpoint.path))
        gone.push(checkpoint);
    checkpoints.prunedAtMs = nowMs;
    // Some may have been seen again while the directories were listed.
    for (const checkpoint of gone.filter(mayExpire)) {
      commitWithoutTask(deps, checkpoint, {
        kind: deps.isRestNotOwed?.(checkpoint) ? "forgotten" : "expired",
      });
      logger.info({ file: checkpoint.id, path: checkpoint.path }, "pruned the checkpoint of a missing file");
    }
  });
}
