import type { Clock } from "../../../../base/async/clock.ts";
import type { Logger } from "../../../../base/log/logger.ts";
import { type Checkpoint, isDetached } from "../../../state/checkpoints/checkpoint.ts";
import type { CheckpointStore } from "../../../state/checkpoints/checkpoint-store.ts";
import { type FolderInodes, type Folders, type FoundInode, foldersOf } from "../fs/directory-cache.ts";
import { commitWithoutTask } from "./commit.ts";

/** A checkpoint is removed once its file has not been seen for this long and is confirmed gone. */
export const CHECKPOINT_RETENTION_MS = 24 * 3600 * 1000;
/** Also delays the first pruning, so that every entry has had time to find its files. */
export const PRUNE_INTERVAL_MS = 10 * 60 * 1000;

interface PrunerDeps {
  readonly checkpoints: CheckpointStore;
  readonly folders: Folders;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Makes the store remove the checkpoints of files that are long gone, when it is written anyway. */
export function startPruning(deps: PrunerDeps): void {
  const { checkpoints, clock, logger } = deps;
  let prunedAtMs = clock.monotonicMs();
  checkpoints.beforeWrite = async () => {
    if (clock.monotonicMs() - prunedAtMs < PRUNE_INTERVAL_MS) return;
    prunedAtMs = clock.monotonicMs();
    const oldestMs = clock.wallMs() - CHECKPOINT_RETENTION_MS;
    const isStale = ({ seenAtMs }: Checkpoint) => seenAtMs < oldestMs;
    const gone = await goneCheckpoints([...checkpoints.all()].filter(isStale), deps.folders);
    // Some may have been seen again while the directories were listed.
    for (const checkpoint of gone.filter(isStale)) {
      commitWithoutTask(deps, checkpoint, { kind: "expired" });
      logger.info({ file: checkpoint.id, path: checkpoint.path }, "pruned the checkpoint of a missing file");
    }
  };
}

/**
 * The checkpoints whose inode is no longer in any of their folders, under any name. Files in a missing folder count as
 * gone; files in an unreadable one do not.
 */
async function goneCheckpoints(
  checkpoints: readonly Checkpoint[],
  folders: Folders,
): Promise<readonly Checkpoint[]> {
  const gone = new Set(checkpoints);
  const byFolder = new Map<string, FolderInodes>();
  for (const checkpoint of checkpoints.filter((one) => !isDetached(one))) {
    for (const folder of foldersOf(checkpoint)) {
      const inodes = byFolder.get(folder) ?? (await folders.list(folder));
      byFolder.set(folder, inodes);
      const file = inodes.files.get(checkpoint.ino);
      if (!inodes.isComplete || (file !== undefined && btimeMatches(file, checkpoint)))
        gone.delete(checkpoint);
    }
  }
  return [...gone];
}

/** A btime of 0 matches any: its availability depends on the kernel and on a container's seccomp profile. */
function btimeMatches(file: FoundInode, { birthtimeNs }: Checkpoint): boolean {
  return file.birthtimeNs === birthtimeNs || file.birthtimeNs === 0n || birthtimeNs === 0n;
}
