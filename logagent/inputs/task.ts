import type { AgentConfig } from "../../conf/agent/config.ts";
import type { Entry } from "../../conf/collect/entry.ts";
import type { StatusTask } from "../../conf/diagnostics/agent-status.ts";
import type { Problem } from "../../conf/diagnostics/problems.ts";
import type { FileProgress, RotatedFile } from "../../conf/fleet/tasks-query.ts";
import type { Barrier, TaskWatermark } from "./barrier.ts";
import type { TailDeps } from "./file/task/context.ts";
import type { Backlog, EntryBacklog } from "./stop-goal.ts";

export type { TailDeps };

/** The dependencies of every kind of task. */
export type TaskDeps = TailDeps & Sender & { readonly config: AgentConfig };

/** The dependencies of a journal or syslog task. */
export type MessageDeps = Pick<
  TailDeps,
  | "ip"
  | "machineName"
  | "partitionBy"
  | "sink"
  | "flush"
  | "meter"
  | "chunks"
  | "workers"
  | "hashKey"
  | "stopGoal"
  | "onMissing"
  | "clock"
  | "logger"
>;

/** Returns immediately. Errors are reported in the task's status. */
export type StartTask<Kind extends Entry, Deps = TaskDeps> = (entry: Kind, deps: Deps) => InputTask;

/** The identity under which a task ships. */
export interface Sender {
  /** The agent's identity. */
  readonly ip: string;
  /** Combined with a file's path to choose the partition. */
  readonly partitionBy: string;
  /** Random, and replaced whenever the file IDs are renewed. Inputs that derive the ID in `pos` include it. Undefined until then. */
  readonly idSalt?: string | undefined;
}

/** A running entry of the collect config. It never fails permanently: errors are shown in its status and retried. */
export interface InputTask {
  readonly entry: Entry;
  readonly status: TaskStatus;
  /** The progress of each file. Absent for inputs without files. */
  files?(): readonly FileProgress[];
  /** Rotated files that are fully shipped, newest first. */
  rotatedFiles?(): readonly RotatedFile[];
  /**
   * Works toward `TailDeps.stopGoal`, and returns how far away it is. Call this repeatedly. After `stop()` it returns what
   * the task has left behind.
   */
  catchUp(): Backlog;
  /** Works toward the agent's newest barrier, and returns which it has passed. If this is absent, its topics never become complete. */
  watermark?(newest: Barrier): TaskWatermark;
  /**
   * Stops reading immediately. With `drain`, waits for outstanding acks until the signal is aborted. Either way, the
   * acknowledged progress is checkpointed. Idempotent.
   */
  stop(options: { readonly drain: boolean; readonly signal: AbortSignal }): Promise<void>;
}

/** A task, or detached work, as the watermarks see it. */
export type Shipper = Pick<InputTask, "entry" | "status" | "watermark">;

/** Work that outlives its entry, such as draining a syslog buffer that holds the only copy of its messages. */
export interface DetachedWork {
  readonly statuses: readonly TaskStatus[];
  /** Undefined while there may be work whose entry is unknown. */
  readonly shippers: readonly Shipper[] | undefined;
  /** Counters of work that is no longer in `statuses`. */
  readonly endedCounts: TaskCounts;
  /** Called with the full list before any task starts or stops. Afterwards, `settled` resolves when no task is stopping. */
  setEntries(entries: readonly Entry[], sender: Sender, settled: () => Promise<void>): void;
  /** The file IDs were renewed: see `Sender.idSalt`. */
  renewIds(): void;
  /** See `InputTask`. */
  catchUp(): readonly EntryBacklog[];
  /** Called at shutdown, before the tasks are stopped. Never rejects. */
  close(options: { readonly signal: AbortSignal }): Promise<void>;
}

/**
 * - `waiting`: the topic accepts no records.
 * - `waiting for file`: no file has matched the path for a minute. This may be expected, so it is not a problem.
 */
export type TaskState = "starting" | "running" | "waiting" | "waiting for file" | "stopped";

/** A task's stats. Counters are cumulative, and byte counts are file bytes, including newlines. */
export interface TaskStatus {
  readonly path: string;
  /** As configured, possibly with variables. */
  readonly topic: string;
  /** The resolved topics. */
  readonly topics: readonly string[];
  readonly state: TaskState;
  /** Empty if the task is healthy. */
  readonly problems: readonly Problem[];
  /** Shown after the problems. A healthy task may have them for as long as it runs. */
  readonly notes?: readonly Problem[];
  /** Reading is throttled by the entry's `rateLimit`. */
  readonly isHeldByRate?: true;
  readonly heldBy?: StatusTask["heldBy"];
  readonly files: number;
  readonly bytesRead: number;
  readonly bytesAcked: number;
  readonly linesAcked: number;
  readonly bytesLost: number;
  /** Loss events of unknown size. */
  readonly lossesUnknown: number;
  /** The part of `lossesUnknown` caused by ordinary copytruncate rotations, which have no loss record. */
  readonly copyTruncations: number;
  /** Unacknowledged bytes of the files, plus in-flight bytes of contents that have since been replaced. */
  readonly bytesBehind: number;
  /** Age of the oldest byte that is read but unacknowledged, or 0. */
  readonly oldestUnackedAgeMs: number;
  readonly openFiles: number;
  /** How a file entry notices changes. See ADR 16. */
  readonly mode?: "watched" | "polled";
  /** Files that are tracked by name only, because they are fully shipped or waiting. */
  readonly closedFiles: number;
  /** Closed files that have data to ship and are waiting to be opened. */
  readonly waitingFiles: number;
  /** Disk space held by deleted files that still have unacknowledged data. */
  readonly heldDeletedBytes: number;
  /** Disk space of the task's files in the disk buffer. Absent for inputs without files, like the next field. */
  readonly bufferedBytes?: number;
  /** Unshipped bytes of deleted files that the disk buffer could not take. A stop would lose them. */
  readonly unbufferedBytes?: number;
  /** Lines that the destination rejected permanently. */
  readonly linesRejected: number;
  /** Parts that end in the middle of a line or multiline group. */
  readonly linesCut: number;
  readonly linesTruncated: number;
  /** Bytes of truncated lines that are not shipped. */
  readonly bytesTruncated: number;
  /** Records that filters dropped, that `sample` left out, and that `rateLimit` skipped. */
  readonly linesDropped: number;
  readonly linesSampled: number;
  readonly linesSkipped: number;
  /** The size of all three. */
  readonly bytesWithheld: number;
  /** Records that failed to parse. They are shipped whole, or without their text if `parse.omitUnparsed` is set. */
  readonly parseFailures: number;
  /** Records that passed the rules, whether or not they are acknowledged yet. */
  readonly recordsEmitted: number;
  /** The matches of each `redact` rule, in the entry's order. Names may repeat. Absent if the entry has no rule. */
  readonly redactions?: readonly { readonly rule: string; readonly matches: number }[];
  readonly inputStats?: InputStats;
}

/** Stats that only some kinds of input have. */
export interface InputStats {
  /** An estimate of the backlog, for an input that counts it in entries. */
  readonly entriesBehind?: number;
  /** Losses that have no byte range and are not in the loss journal, newest first. */
  readonly losses?: readonly { readonly reason: string; readonly noticedAtMs: number }[];
  readonly metrics?: readonly (Metric & { readonly value: number })[];
}

export interface Metric {
  readonly name: string;
  readonly help: string;
  readonly kind: "counter" | "gauge";
}

/** The task counters that are also summed for the whole agent. */
export type TaskCounts = Pick<
  TaskStatus,
  | "bytesRead"
  | "bytesAcked"
  | "linesAcked"
  | "bytesLost"
  | "lossesUnknown"
  | "copyTruncations"
  | "linesRejected"
>;

export const NO_COUNTS: TaskCounts = {
  bytesRead: 0,
  bytesAcked: 0,
  linesAcked: 0,
  bytesLost: 0,
  lossesUnknown: 0,
  copyTruncations: 0,
  linesRejected: 0,
};

/** The loss records of unknown size. A `copytruncate` whose copy was found has none, although `lossesUnknown` counts it. */
export function unknownLossRecords({ lossesUnknown, copyTruncations }: TaskCounts): number {
  return lossesUnknown - copyTruncations;
}

export function addCounts(sum: TaskCounts, more: TaskCounts): TaskCounts {
  return {
    bytesRead: sum.bytesRead + more.bytesRead,
    bytesAcked: sum.bytesAcked + more.bytesAcked,
    linesAcked: sum.linesAcked + more.linesAcked,
    bytesLost: sum.bytesLost + more.bytesLost,
    lossesUnknown: sum.lossesUnknown + more.lossesUnknown,
    copyTruncations: sum.copyTruncations + more.copyTruncations,
    linesRejected: sum.linesRejected + more.linesRejected,
  };
}
