import type { Clock } from "../../../base/async/clock.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { Random } from "../../../base/random.ts";
import type { Folders } from "./folder-inodes.ts";

export interface CheckpointStoreOptions {
  readonly folder: string;
  readonly disk: Disk;
  /** Lists folders, so that pruning can confirm that a file is gone. */
  readonly folders: Folders;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}
