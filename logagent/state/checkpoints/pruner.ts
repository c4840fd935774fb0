import { dirname } from "node:path";
import type { Clock } from "../../../base/async/clock.ts";
import type { Logger } from "../../../base/log/logger.ts";
import { type Loss, type LossRecord, lossesOfRest } from "../losses/loss.ts";
import { type Checkpoint, isDetached } from "./checkpoint.ts";
import type { FolderInodes, Folders, FoundInode } from "./folder-inodes.ts";

/** A checkpoint is removed once its file has not been seen for this long and is confirmed gone. */
export const CHECKPOINT_RETENTION_MS = 24 * 3600 * 1000;
/** Also delays the first pruning, so that every entry has had time to find its files. */
export const PRUNE_INTERVAL_MS = 10 * 60 * 1000;

interface PrunableStore {
  all(): Iterable<Checkpoint>;
  recordLossWithoutTask(checkpoint: Checkpoint, loss: Loss): LossRecord;
  remove(checkpoint: Checkpoint): void;
}

/** Periodically removes the checkpoints of files that are long gone. */
export class Pruner {
  readonly #clock: Clock;
  readonly #folders: Folders;
  readonly #logger: Logger;
  #prunedAtMs: number;

  constructor({
    clock,
    folders,
    logger,
  }: { readonly clock: Clock; readonly folders: Folders; readonly logger: Logger }) {
    this.#clock = clock;
    this.#folders = folders;
    this.#logger = logger;
    this.#prunedAtMs = clock.monotonicMs();
  }

  async prune(store: PrunableStore): Promise<void> {
    for (const checkpoint of await this.#expired(store.all())) {
      for (const loss of lossesOfGone(checkpoint))
        this.#logger.error({ loss: store.recordLossWithoutTask(checkpoint, loss) }, "bytes are lost");
      this.#logger.info(
        { file: checkpoint.id, path: checkpoint.path },
        "pruned the checkpoint of a missing file",
      );
      store.remove(checkpoint);
    }
  }

  /** Empty if pruning is not due yet. */
  async #expired(checkpoints: Iterable<Checkpoint>): Promise<readonly Checkpoint[]> {
    if (this.#clock.monotonicMs() - this.#prunedAtMs < PRUNE_INTERVAL_MS) return [];
    this.#prunedAtMs = this.#clock.monotonicMs();
    const oldestMs = this.#clock.wallMs() - CHECKPOINT_RETENTION_MS;
    const stale = [...checkpoints].filter((checkpoint) => checkpoint.seenAtMs < oldestMs);
    const gone = await goneCheckpoints(stale, this.#folders);
    // Some may have been seen again while the folders were listed.
    return gone.filter((checkpoint) => checkpoint.seenAtMs < oldestMs);
  }
}

/** Unshipped bytes remain if the entry was removed first, or no task was following the file. */
function lossesOfGone(checkpoint: Checkpoint): readonly Loss[] {
  const { seen, offset } = checkpoint;
  return seen > offset ? lossesOfRest(checkpoint, offset, "gone while nobody held it") : [];
}

/** The folders in which the checkpoint's file has been found. */
export function foldersOf({ path, folder }: Checkpoint): readonly string[] {
  return folder === undefined ? [dirname(path)] : [dirname(path), folder];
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
