import type { Clock } from "../../../base/clock.ts";
import type { Logger } from "../../../base/log.ts";
import type { CheckpointStore } from "../../checkpoint/checkpoint-store.ts";
import type { Sink } from "../../sink/port.ts";
import type { AllowList } from "../disk/allow-list.ts";
import type { OwnFiles } from "../disk/own-files.ts";
import type { ChunkPool } from "../shared/chunk-pool.ts";
import type { DeletedFiles } from "../shared/deleted-files.ts";
import type { FileClaims } from "../shared/file-claims.ts";
import type { LeftFiles } from "../shared/left-files.ts";
import type { OpenFiles } from "../shared/open-files.ts";
import type { ScanQueue } from "../shared/scan-queue.ts";

/** The dependencies of tail tasks. All tasks of an agent share one object. The supervisor owns its parts and closes them. */
export interface TailDeps {
  /** The identity of this agent. */
  readonly ip: string;
  /** See `ShippedFile`. */
  readonly partitionBy?: string;
  readonly sink: Pick<Sink, "deliver" | "topic" | "flows" | "letGo">;
  /** `await CheckpointStore.open({ folder, disk, folders, clock, random, logger })`, closed after the last task has stopped. */
  readonly checkpoints: CheckpointStore;
  /** `new FileClaims()`. Call `followPaths(the whole config, deps)` before the tasks of a config start or stop. */
  readonly claims: FileClaims;
  /** `new OpenFiles(limit)`. */
  readonly openFiles: OpenFiles;
  /** `new ChunkPool()`. */
  readonly chunks: ChunkPool;
  /** `new DeletedFiles({ bytesMax, logger })`. */
  readonly deletedFiles: DeletedFiles;
  /** `new LeftFiles({ checkpoints, claims, openFiles, clock, logger })`. Undefined: no task ever takes over from another. */
  readonly leftFiles?: LeftFiles;
  /** `new ScanQueue()`. */
  readonly scans: ScanQueue;
  /** `compileAllowList(config.allow)`. */
  readonly allow: AllowList;
  /** Undefined: this process writes no files. */
  readonly own?: OwnFiles;
  /** Default: WIDE_FILES_MIN. The model test lowers it, so that its few files take the short cuts too. */
  readonly wideFilesMin?: number;
  readonly clock: Clock;
  readonly logger: Logger;
}
