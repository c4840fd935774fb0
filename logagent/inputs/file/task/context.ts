import { resolve } from "node:path";
import type { Clock } from "../../../../base/async/clock.ts";
import { errorCode, errorMessage, unlessSystemError } from "../../../../base/errors.ts";
import { statOpenFile } from "../../../../base/fs/file-stats.ts";
import type { Logger } from "../../../../base/log/logger.ts";
import type { FileEntry } from "../../../../conf/collect/entry.ts";
import { readsVolumes, withLinkedPaths } from "../../../../conf/collect/pod-volumes.ts";
import { problem } from "../../../../conf/diagnostics/problems.ts";
import type { VolumeBounds } from "../../../files/glob-walk.ts";
import { holdsBefore } from "../../../files/hash.ts";
import {
  type AllowList,
  type Confine,
  type OpenedFile,
  type OpenLimits,
  type OwnFiles,
  peek,
} from "../../../files/open.ts";
import { hasFile } from "../../../files/stat.ts";
import { isSystemBinary } from "../../../files/system-binaries.ts";
import { type FileStamp, msOf, type NamedFile } from "../../../files/times.ts";
import { FlushSchedule } from "../../../outputs/flush-schedule.ts";
import type { Sink } from "../../../outputs/output.ts";
import { isIgnoredByAge } from "../../../pipeline/rules/ignore-older.ts";
import { topicOfFile } from "../../../pipeline/rules/path-variables.ts";
import type { RuleWorkers } from "../../../pipeline/scheduling/rule-workers.ts";
import type { BytesHash, Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import type { CheckpointStore } from "../../../state/checkpoints/checkpoint-store.ts";
import type { DeliveryLog } from "../../../state/deliveries/delivery-log.ts";
import type { MissingLines } from "../../missing-lines.ts";
import type { ChunkPool } from "../../shared/chunk-pool.ts";
import { Problems } from "../../shared/problems.ts";
import { RefusedLines } from "../../shared/refused-lines.ts";
import { newTotals, type TailTotals } from "../../shared/totals.ts";
import type { VolumeMeter } from "../../shared/volume-meter.ts";
import type { StopGoal } from "../../stop-goal.ts";
import { EXCLUDED, type PathOwners } from "../discovery/owners.ts";
import { type ScanQueue, ScanSchedule } from "../discovery/scan-schedule.ts";
import type { HeldFiles } from "../registry/held-files.ts";
import type { FileRegistry } from "../registry/registry.ts";
import { FileSettingsTable, type MetadataSource } from "./file-settings.ts";
import { Pacing } from "./pacing.ts";

/** The dependencies of tail tasks. All tasks of an agent share one object. The supervisor owns its parts and closes them. */
export interface TailDeps {
  /** The address that identifies this agent. */
  readonly ip: string;
  /** Defaults to the kernel's host name, which in a container is not the server's. */
  readonly machineName?: string | undefined;
  /** See `ShippedFile`. */
  readonly partitionBy?: string;
  readonly sink: Pick<Sink, "deliver" | "topic" | "canAccept" | "abandon"> & {
    /** The exactly-once session whose transactions get the deliveries, as its positions name it. An offline task has none. */
    readonly writer?: string | undefined;
  };
  /** The schedule of `sink`. Undefined: lines are read and sent at once. */
  readonly flush?: FlushSchedule | undefined;
  /** The supervisor closes the store after the last task has stopped. */
  readonly checkpoints: CheckpointStore;
  /** The agent's other sinks. A new entry with `from: end` continues where they have stopped. */
  readonly otherSinks?: (() => readonly OtherSink[]) | undefined;
  /** Absent if nothing can ask for them, because the agent has no store. */
  readonly deliveries?: Pick<DeliveryLog, "prepare" | "add" | "sentWritten"> | undefined;
  /** Absent if nothing reports the volume. */
  readonly meter?: VolumeMeter | undefined;
  /** By entry path: the running tasks that have finished their first scan. Replays use their rules and metadata. */
  readonly scanned?: Map<string, SourceContext>;
  /** Decides which entry ships a file. Call `followPaths` with the whole config before its tasks start or stop. */
  readonly owners: PathOwners;
  readonly registry: FileRegistry;
  /** Undefined: no file stays open between two tasks. */
  readonly held?: HeldFiles | undefined;
  /** The standby has held a file that the last agent never opened, and may have reported as a possible loss. */
  readonly onFound?: ((checkpoint: Checkpoint, goneAtMs: number) => void) | undefined;
  /** Limits the memory of read buffers. */
  readonly chunks: ChunkPool;
  /** Runs rules that are too expensive for the event loop. Undefined: all rules run on this thread. */
  readonly workers?: RuleWorkers | undefined;
  readonly hashKey?: Uint8Array | undefined;
  /** Returns undefined until the agent is about to exit. */
  readonly stopGoal?: (() => StopGoal | undefined) | undefined;
  /** Gets the rejections and losses that are not in the loss journal. */
  readonly onMissing?: ((lines: MissingLines) => void) | undefined;
  /** By entry path. See `OwedSince`. Undefined if this process keeps no watermarks. */
  readonly owedSinceMs?: ((entry: string) => number | undefined) | undefined;
  /** See `AckTracker`. */
  readonly watchResent?:
    | ((checkpoint: Checkpoint) => ((from: number, to: number) => void) | undefined)
    | undefined;
  /** Limits the number of concurrent scans. */
  readonly scans: ScanQueue;
  /** The compiled `allow` option. */
  readonly allow: AllowList;
  /** Undefined: this process writes no files. */
  readonly own?: OwnFiles;
  /** Default: WIDE_FILES_MIN. The simulation lowers it, so that its few files exercise the fast paths. */
  readonly wideFilesMin?: number;
  /** Per task, for an entry with `kubernetes` or `docker`. The task closes the source. */
  readonly openMetadata?: (context: SourceContext) => MetadataSource;
  /** Per task, for an entry with `kubernetes.volumes`. */
  readonly volumes?: LinkedVolumes;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface OtherSink {
  readonly name: string;
  readonly config: { readonly dataDir: string };
  readonly checkpoints: Pick<CheckpointStore, "appliedAtMs" | "all">;
  readonly registry: Pick<FileRegistry, "isOnlyHeld">;
}

/** What a task needs of the pod volumes that are linked into the data directory. */
export interface LinkedVolumes extends VolumeBounds {
  /** Translates a real path in the volume of the log at `logPath`. Undefined if it is elsewhere. */
  resolve(
    real: string,
    logPath: string,
  ): { readonly linked: string; readonly inContainer: string } | undefined;
  /** Calls `close` if the log's volume is to be unmounted, until the result is disposed. */
  hold(logPath: string, close: () => void): Disposable;
}

/** The shared state of one task. It also identifies the task in the registry. */
export class SourceContext {
  readonly entry: FileEntry;
  /** The entry's `path` and `excludePaths` as this agent matches them. They differ for pod volumes. */
  readonly patterns: Pick<FileEntry, "path" | "excludePaths">;
  readonly confine: Confine | undefined;
  readonly deps: TailDeps;
  readonly logger: Logger;
  readonly totals: TailTotals = newTotals();
  readonly problems: Problems;
  readonly refusedLines: RefusedLines;
  readonly metadata: MetadataSource | undefined;
  readonly settings: FileSettingsTable;
  readonly timing = new ScanSchedule();
  readonly flush: FlushSchedule;
  readonly pacing: Pacing;
  /** In milliseconds since the Unix epoch. */
  readonly startedAtMs: number;
  /** When an earlier task last saw a file of the entry, in milliseconds since the Unix epoch. Undefined: it has left no checkpoint. */
  readonly lastRunMs: number | undefined;
  /** The matching paths that the agent writes itself, as of the last scan. */
  ownPaths: ReadonlySet<string> = new Set();
  /** The matching paths of binary system files, as of the last scan. */
  binaryPaths: ReadonlySet<string> = new Set();

  constructor(entry: FileEntry, deps: TailDeps) {
    this.entry = entry;
    this.patterns = withLinkedPaths(entry, deps.owners.links);
    this.confine = confinement(entry, deps.volumes);
    this.deps = deps;
    this.startedAtMs = deps.clock.wallMs();
    for (const { seenAtMs } of deps.checkpoints.ofEntry(entry.path))
      this.lastRunMs = Math.max(this.lastRunMs ?? 0, seenAtMs);
    this.flush = deps.flush ?? new FlushSchedule(deps.clock);
    this.pacing = new Pacing(this.flush, entry.container);
    this.logger = deps.logger.child({ entry: entry.path, topic: entry.topic });
    this.problems = new Problems(this.logger);
    const { logger, problems } = this;
    this.refusedLines = new RefusedLines({
      entry,
      clock: deps.clock,
      onMissing: deps.onMissing,
      logger,
      problems,
    });
    this.metadata = deps.openMetadata?.(this);
    this.settings = new FileSettingsTable(entry, this.metadata, deps.owners);
  }

  /** Whether `from: end` skips what a scan finds now, because the entry is new. */
  get startsAtEnd(): boolean {
    return this.entry.from === "end" && !this.deps.checkpoints.wasApplied(this.entry.path);
  }

  /**
   * Whether `ignoreOlderThanSeconds` skips a file that has no checkpoint. Lines that were written since the last complete search are owed,
   * however long a stop or an unreadable directory has hidden them. An older file's age counts at that time, or when it arrived.
   */
  isTooOld({ mtimeNs, ctimeNs }: Pick<FileStamp, "mtimeNs" | "ctimeNs">): boolean {
    const { entry, deps } = this;
    if (entry.ignoreOlderThanSeconds === undefined) return false;
    const nowMs = deps.clock.wallMs();
    const mtimeMs = msOf(mtimeNs);
    const owedSinceMs = deps.owedSinceMs?.(entry.path) ?? nowMs;
    const atMs = Math.min(nowMs, Math.max(owedSinceMs, msOf(ctimeNs)));
    return mtimeMs < owedSinceMs && isIgnoredByAge(entry, { mtimeMs, atMs });
  }

  get openLimits(): OpenLimits {
    const { allow, own, scans } = this.deps;
    return { allow, own, mounts: scans.mounts, confine: this.confine };
  }

  /** See {@link peek}. A live log that is open is not opened again, because `Overwrites` would take that for another program. */
  peek<T>(file: string | NamedFile, read: (file: OpenedFile) => T): T | undefined {
    if (typeof file === "string") return peek(file, this.openLimits, read);
    const open = this.deps.registry.fileOf(file.stats);
    if (open?.stream.isActive !== true || !hasFile(file.path, file.stats))
      return peek(file, this.openLimits, read);
    const { fd, path = file.path } = open;
    return unlessSystemError(() => {
      const stats = statOpenFile(fd);
      // Only a poll records the new bytes. Without one, a truncation would make their certain loss a possible one.
      if (stats.size > (open.paddedTo ?? open.size)) open.pollAt(0);
      return read({ fd, path, stats });
    });
  }

  /** Whether a plain file starts with these bytes. Undefined if it is unreadable. */
  startsWith(file: string | NamedFile, head: BytesHash): boolean | undefined {
    return this.peek(file, ({ fd }) => holdsBefore(fd, head, head.length));
  }

  /** Whether the config assigns this path to this entry. */
  matches(path: string): boolean {
    return this.deps.owners.ownerSeenBy(this.entry.path, path) === this.entry.path;
  }

  /** Whether the path belongs to another entry, is excluded, is one of the agent's own files, or is a binary system file. */
  isForeign(path: string): boolean {
    if (this.binaryPaths.has(path) || isSystemBinary(path, this.openLimits)) return true;
    const { path: entry } = this.entry;
    return this.ownPaths.has(path) || (this.deps.owners.ownerSeenBy(entry, path) ?? entry) !== entry;
  }

  /** Whether an entry matches the path, and no entry of any sink ships it. */
  isExcluded(path: string): boolean {
    const { owners } = this.deps;
    return owners.ownerOf(path) === EXCLUDED && owners.ownerInAnySink(path) === undefined;
  }

  /** Like `isForeign`, but a catch-all entry's file is not foreign to the log that it is named after. */
  isForeignTo(log: string, path: string): boolean {
    const { owners } = this.deps;
    return (
      this.isForeign(path) &&
      !owners.logsBehindCatchAll(path).some((one) => owners.pathsOf(one).includes(log))
    );
  }

  /** Whether this task owns the stream. A new config may reassign it at any time. */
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
  ownerFor({ path }: Pick<Checkpoint, "path">): Pick<Checkpoint, "entry" | "topic"> {
    return { entry: this.entry.path, topic: topicOfFile(this.entry, path) };
  }
}

function confinement(entry: FileEntry, volumes: LinkedVolumes | undefined): Confine | undefined {
  const { followSymlinks = true } = entry;
  if (followSymlinks && !readsVolumes(entry)) return undefined;
  return ({ path, logPath, real }) => {
    const found = readsVolumes(entry) ? volumes?.resolve(real, logPath) : { linked: real, inContainer: real };
    if (found === undefined) return problem("symlink-refused", { path, reason: "leads out of its volume" });
    // An archive that is held open is read through its descriptor.
    const isDirect = [found.linked, real].includes(resolve(path)) || path.startsWith("/proc/self/fd/");
    if (followSymlinks || isDirect) return found.inContainer;
    return problem("symlink-refused", {
      path,
      reason: "has a symlink in its path, and followSymlinks is false",
    });
  };
}
