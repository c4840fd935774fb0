// The interface of an input kind. kinds.ts lists the implementations.
import type { AgentConfig } from "../../conf/agent/config.ts";
import type { Taps } from "../control/queries/taps.ts";
import type { Finding } from "../diagnostics/checks/finding.ts";
import type { Target } from "../diagnostics/checks/target.ts";
import type { LazyExactlyOnce } from "../runtime/lazy-exactly-once.ts";
import type { Scheduler } from "../runtime/scheduler.ts";
import type { DetachedWork } from "../runtime/supervisor.ts";
import type { InputTask, Sender, TailDeps, TaskDeps, TaskStatus } from "../runtime/task.ts";
import type { Checkpoint } from "../state/checkpoints/checkpoint.ts";
import type { JournaledLoss } from "../state/losses/loss-codec.ts";
import type { OpenLimits } from "./file/fs/open.ts";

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
  readonly scheduler: Scheduler;
  readonly exactlyOnce: LazyExactlyOnce;
  readonly taps: Pick<Taps, "wrap">;
  /** The process's file descriptor limit. */
  readonly descriptors: number;
}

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
  /** `logagent doctor`. Runs after privileges are dropped, when our code may be unreadable: don't use `import()`. */
  diagnose?(entry: E, context: DoctorContext): Promise<Diagnosis>;
  /** `logagent doctor`: how many more bytes the entry may store in the data folder. */
  diskGrowth?(entry: E, dataDir: string): number;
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
  "linesCut" | "linesTruncated" | "linesDropped" | "parseFailures" | "redactions"
>;

export interface DoctorContext {
  readonly config: AgentConfig;
  readonly target: Target;
  readonly limits: OpenLimits;
  /** By entry path. */
  readonly checkpoints: ReadonlyMap<string, readonly Checkpoint[]>;
  /** Collects the keys of readable files. Shared across entries, because a file is shipped only once. */
  readonly seen: Set<string>;
  readonly signal: AbortSignal;
}

export interface Diagnosis {
  readonly findings: readonly Finding[];
  /** The resolved topics, if they depend on what the input finds. */
  readonly topics?: readonly string[];
  /** The folders that the agent would watch with inotify. */
  readonly folders?: readonly string[];
}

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
