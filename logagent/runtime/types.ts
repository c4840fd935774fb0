import type { AgentConfig } from "../../conf/agent/config.ts";
import type { Entry } from "../../conf/collect/entry.ts";
import type { Problem } from "../../conf/diagnostics/problems.ts";
import type { FileProgress, RotatedFile } from "../../conf/fleet/tasks-query.ts";
import type { TailDeps } from "../inputs/file/context/tail-deps.ts";

export type { TailDeps };

/** What the supervisor has for a task of any kind. */
export type TaskDeps = TailDeps & Sender & { readonly config: AgentConfig };

/** Returns at once. Trouble is shown in the task's status. */
export type StartTask<Kind extends Entry, Deps = TaskDeps> = (entry: Kind, deps: Deps) => TailTask;

/** Whom a task ships as. */
export interface Sender {
  /** The agent's identity. */
  readonly ip: string;
  /** With a file's path, it chooses the partition. */
  readonly partitionBy: string;
}

/** One running entry of the collect config. It never fails for good: trouble is shown in its status and retried. */
export interface TailTask {
  readonly entry: Entry;
  readonly status: TaskStatus;
  /** How far each of its files is shipped. Absent: it reads no files. */
  files?(): readonly FileProgress[];
  /** Those that have nothing left to ship, the newest first. */
  rotatedFiles?(): readonly RotatedFile[];
  /**
   * Stops reading at once. With `drain`, waits for the acknowledgement of what was read until the signal is aborted.
   * Checkpoints of what was acknowledged are written in both cases. Idempotent.
   */
  stop(options: { readonly drain: boolean; readonly signal: AbortSignal }): Promise<void>;
}

/**
 * - `waiting`: the topic takes nothing.
 * - `waiting for file`: nothing has matched the path for a minute. That may be as it should be: it is no problem.
 */
export type TaskState = "starting" | "running" | "waiting" | "waiting for file" | "stopped";

/** Figures of one task; counters since the agent started. Bytes are of the files, newlines included. */
export interface TaskStatus {
  readonly path: string;
  /** As the entry has it. */
  readonly topic: string;
  /** Those that its lines go to. */
  readonly topics: readonly string[];
  readonly state: TaskState;
  /** Empty if the task is healthy. */
  readonly problems: readonly Problem[];
  /** Reading waits for the entry's `rateLimit`. */
  readonly isHeldByRate?: true;
  readonly files: number;
  readonly bytesRead: number;
  readonly bytesAcked: number;
  readonly linesAcked: number;
  readonly bytesLost: number;
  /** Changes of files of which nobody can say how many bytes they took along. */
  readonly lossesUnknown: number;
  /** Those of `lossesUnknown` that are ordinary copytruncate rotations, which have no loss record. */
  readonly copyTruncations: number;
  /** Size of the files minus what is acknowledged, and what was sent of replaced contents and is not. */
  readonly bytesBehind: number;
  /** Age of the oldest byte that was read and not acknowledged; 0 when there is none. */
  readonly oldestUnackedAgeMs: number;
  readonly openFiles: number;
  /** Not open, and watched by their names: nothing is left to ship, or they wait. */
  readonly closedFiles: number;
  /** Of the closed ones: have something to ship, and wait for others to be closed. */
  readonly waitingFiles: number;
  /** Disk that deleted files take up because something of them is not acknowledged yet. */
  readonly heldDeletedBytes: number;
  /** Lines that the destination refused for good. */
  readonly linesRejected: number;
  /** Parts that do not end where their line, or their group of lines, ends. */
  readonly linesCut: number;
  readonly linesTruncated: number;
  /** Bytes of truncated lines that are not shipped. */
  readonly bytesTruncated: number;
  /** Records that the entry's rules leave out. */
  readonly linesDropped: number;
}
