// The interface of an input kind. kinds.ts lists the implementations.

import type { AgentConfig } from "../../conf/agent/config.ts";
import type { FileEntry } from "../../conf/collect/entry.ts";
import type { JournaledLoss } from "../state/losses/loss-codec.ts";
import type { StandbyPodsView } from "./file/metadata/pod-cache.ts";
import type { TaskScheduler } from "./file/scheduler.ts";
import type { DetachedWork, InputTask, Sender, TailDeps, TaskDeps, TaskStatus } from "./task.ts";

/** `E` is the kind's entry type. */
export interface InputKind<E> {
  /** Called once by every agent, even if it has no such entry, so it should load the input's code on demand. */
  open(deps: InputDeps): Input<E>;
  /** The kind's part of the CLI. A running agent never loads it. */
  commands?(): Promise<InputCommands<E>>;
}

/** One kind's input in a running agent. */
export interface Input<E> {
  /** Returns immediately. `sender` is the same object until the identity changes. */
  start(entry: E, sender: Sender): InputTask;
  readonly detachedWork?: DetachedWork;
}

/** Shared by all inputs of an agent. */
export interface InputDeps extends Omit<TaskDeps, keyof Sender> {
  readonly scheduler: TaskScheduler;
  readonly standbyPods?: StandbyPodsView | undefined;
  /** Loads the code for exactly-once delivery. */
  readonly loadExactlyOnce: () => Promise<StartExactlyOnce>;
  /** The process's file descriptor limit. */
  readonly descriptors: number;
}

/** Calls `start` with a transactional sink, and again whenever the task has to resume from the committed positions. */
type StartExactlyOnce = (
  entry: FileEntry,
  sender: Sender,
  start: (output: Pick<TailDeps, "sink" | "flush">) => InputTask,
) => InputTask;

export interface InputCommands<E> {
  /** `logagent check`: warnings for an entry that is valid, but can't work with this agent config. */
  check?(entry: E, config: AgentConfig): readonly string[];
  /** `logagent explain`: what a message entry ships, as in "all messages of this machine's journal". */
  explain?(entry: E): string;
  /** `logagent explain`: whether a message entry reads this file or folder. */
  readsPath?(entry: E, path: string): boolean;
  /** `logagent preview`: ships to `deps.sink` until the end of the input, and stores nothing. */
  preview?(entry: E, context: PreviewContext): Promise<RuleCounts>;
  /** The error for a `preview` command line that names this kind in the wrong way. */
  readonly previewUsage?: string;
  /** The error for a kind without `preview`. */
  readonly noPreviewReason?: string;
  /** `logagent audit`: reads the kind's own state, including that of removed entries. */
  audit?(context: AuditContext): Promise<InputAccounts>;
}

export interface PreviewContext {
  readonly deps: TailDeps;
  /** Wait for more data at the end of the input. */
  readonly follow: boolean;
  readonly signal: AbortSignal;
  /** Prints a line on stderr. */
  readonly note: (line: string) => void;
  /** Runs `ship`, and shows its last record as incomplete. */
  readonly showIncomplete: (ship: () => Promise<void>) => Promise<void>;
}

export type RuleCounts = Pick<
  TaskStatus,
  "linesCut" | "linesTruncated" | "linesDropped" | "linesSampled" | "parseFailures" | "redactions"
>;

export interface AuditContext {
  readonly dataDir: string;
  readonly checkpointFolder: string;
  /** Receives a message for each corrupt file. */
  readonly damaged: string[];
}

export interface InputAccounts {
  /** The kind has no state in the data folder. */
  readonly isEmpty: boolean;
  /** `losses` is the loss journal, which is read after all other state. */
  report(losses: ReadonlyMap<number, JournaledLoss>): AuditSection;
}

export interface AuditSection {
  /** The field of the JSON output that lists `accounts`. */
  readonly field: string;
  readonly accounts: readonly object[];
  /** The lines below the table of files. */
  readonly text: string;
}
