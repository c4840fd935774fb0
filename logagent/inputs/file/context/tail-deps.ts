import type { Clock } from "../../../../base/async/clock.ts";
import type { Logger } from "../../../../base/log/logger.ts";
import type { Sink } from "../../../outputs/output.ts";
import type { CheckpointStore } from "../../../state/checkpoints/checkpoint-store.ts";
import type { AllowList } from "../disk/allow-list.ts";
import type { OwnFiles } from "../disk/own-files.ts";
import type { ChunkPool } from "../shared/chunk-pool.ts";
import type { DeletedFiles } from "../shared/deleted-files.ts";
import type { FileClaims } from "../shared/file-claims.ts";
import type { LeftFiles } from "../shared/left-files.ts";
import type { OpenFiles } from "../shared/open-files.ts";
import type { RuleWorkers } from "../shared/rule-workers.ts";
import type { ScanQueue } from "../shared/scan-queue.ts";

/** The moment at which a new entry was applied, if its task starts later. */
export interface EntryBeginning {
  /** Milliseconds since the Unix epoch. */
  readonly atMs: number;
  /** The files that matched then, by `fileKeyOf`. `from: end` skips nothing of others. */
  readonly keys: ReadonlySet<string>;
}

/** The dependencies of tail tasks. All tasks of an agent share one object. The supervisor owns its parts and closes them. */
export interface TailDeps {
  /** The address that identifies this agent. */
  readonly ip: string;
  /** Absent: the name that the kernel has. In a container that is not the server's. */
  readonly machineName?: string | undefined;
  /** See `ShippedFile`. */
  readonly partitionBy?: string;
  readonly sink: Pick<Sink, "deliver" | "topic" | "canAccept" | "abandon">;
  /** The supervisor closes the store after the last task has stopped. */
  readonly checkpoints: CheckpointStore;
  /** Decides which entry ships a file. Call `followPaths` with the whole config before its tasks start or stop. */
  readonly claims: FileClaims;
  /** Limits the number of open files. */
  readonly openFiles: OpenFiles;
  /** Limits the memory of read buffers. */
  readonly chunks: ChunkPool;
  /** Runs rules that are too expensive for the event loop. Undefined: all rules run on this thread. */
  readonly workers?: RuleWorkers | undefined;
  /** Limits the disk space of deleted files that are still open. */
  readonly deletedFiles: DeletedFiles;
  /** Passes deleted files to the next task. Undefined: no task ever takes over from another. */
  readonly leftFiles?: LeftFiles;
  /** Limits the number of concurrent scans. */
  readonly scans: ScanQueue;
  /** The compiled `allow` option. */
  readonly allow: AllowList;
  /** Undefined: this process writes no files. */
  readonly own?: OwnFiles;
  /** Default: WIDE_FILES_MIN. The model test lowers it, so that its few files take the short cuts too. */
  readonly wideFilesMin?: number;
  /** Of this task alone. Undefined: a new entry begins with the task's first scan. */
  readonly beginning?: EntryBeginning | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
}
