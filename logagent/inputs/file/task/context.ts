import type { Clock } from "../../../../base/async/clock.ts";
import { errorCode, errorMessage } from "../../../../base/errors.ts";
import type { Logger } from "../../../../base/log/logger.ts";
import type { FileEntry } from "../../../../conf/collect/entry.ts";
import { problem } from "../../../../conf/diagnostics/problems.ts";
import type { Sink } from "../../../outputs/output.ts";
import { topicOfFile } from "../../../pipeline/rules/path-variables.ts";
import type { RuleWorkers } from "../../../runtime/rules/rule-workers.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import type { CheckpointStore } from "../../../state/checkpoints/checkpoint-store.ts";
import type { ChunkPool } from "../../shared/chunk-pool.ts";
import { Problems } from "../../shared/problems.ts";
import { RefusedLines } from "../../shared/refused-lines.ts";
import { newTotals, type TailTotals } from "../../shared/totals.ts";
import type { PathOwners } from "../discovery/owners.ts";
import { type ScanQueue, ScanSchedule } from "../discovery/scan-schedule.ts";
import type { AllowList, OpenLimits, OwnFiles } from "../fs/open.ts";
import type { FileRegistry } from "../registry/registry.ts";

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
  readonly owners: PathOwners;
  readonly registry: FileRegistry;
  /** Limits the memory of read buffers. */
  readonly chunks: ChunkPool;
  /** Runs rules that are too expensive for the event loop. Undefined: all rules run on this thread. */
  readonly workers?: RuleWorkers | undefined;
  /** Limits the number of concurrent scans. */
  readonly scans: ScanQueue;
  /** The compiled `allow` option. */
  readonly allow: AllowList;
  /** Undefined: this process writes no files. */
  readonly own?: OwnFiles;
  /** Default: WIDE_FILES_MIN. The model test lowers it, so that its few files take the short cuts too. */
  readonly wideFilesMin?: number;
  /** Of this task alone. Undefined: a new entry begins with the task's first scan. */
  readonly beginning?: InitialSnapshot | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The moment at which a new entry was applied, if its task starts later. */
export interface InitialSnapshot {
  /** Milliseconds since the Unix epoch. */
  readonly atMs: number;
  /** The files that matched then, by `fileKeyOf`. `from: end` skips nothing of others. */
  readonly keys: ReadonlySet<string>;
}

/** The shared state of one task. It also identifies the task in the registry. */
export class SourceContext {
  readonly entry: FileEntry;
  readonly deps: TailDeps;
  readonly logger: Logger;
  readonly totals: TailTotals = newTotals();
  readonly problems: Problems;
  readonly refusedLines: RefusedLines;
  readonly timing = new ScanSchedule();
  /** The matching paths that the agent writes itself, as of the last scan. */
  ownPaths: ReadonlySet<string> = new Set();

  constructor(entry: FileEntry, deps: TailDeps) {
    this.entry = entry;
    this.deps = deps;
    this.logger = deps.logger.child({ entry: entry.path, topic: entry.topic });
    this.problems = new Problems(this.logger);
    const { logger, problems } = this;
    this.refusedLines = new RefusedLines({ entry, clock: deps.clock, logger, problems });
  }

  /** The limits on the files that the task may open. */
  get openLimits(): OpenLimits {
    const { allow, own, scans } = this.deps;
    return { allow, own, mounts: scans.mounts };
  }

  /** Does the config give this path to this entry? */
  matches(path: string): boolean {
    return this.deps.owners.ownerOf(path) === this.entry.path;
  }

  /** Does the config give this path to another entry, or leave it out? The agent's own files are left out too. */
  isForeign(path: string): boolean {
    return this.ownPaths.has(path) || (this.deps.owners.ownerOf(path) ?? this.entry.path) !== this.entry.path;
  }

  /** Does this task own the content? A new config may give it to another task at any time. */
  owns(checkpoint: Checkpoint): boolean {
    return checkpoint.entry === this.entry.path && !this.deps.registry.isBusyElsewhere(checkpoint, this);
  }

  /** An error without a code is a bug, and is logged with its stack. */
  scanFailed(about: string, error: unknown): void {
    const reason = errorMessage(error);
    if (errorCode(error) !== undefined) this.problems.set(about, problem("scan-failed", { reason }));
    else this.problems.set(about, problem("internal-error", { path: this.entry.path, reason }), error);
  }

  /** The fields of a checkpoint that this task resumes. */
  ownerFor({ path }: Checkpoint): Pick<Checkpoint, "entry" | "topic"> {
    return { entry: this.entry.path, topic: topicOfFile(this.entry, path) };
  }
}
