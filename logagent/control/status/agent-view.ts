import type { ListRules } from "../../../conf/collect/list-checks.ts";
import type { AgentInstance } from "../../../conf/diagnostics/agent-status.ts";
import type { FlagCode, Problem } from "../../../conf/diagnostics/problems.ts";
import type { TopicStatus, TransactionCounts } from "../../outputs/output.ts";
import type { MemoryState } from "../../runtime/memory/memory-limit.ts";
import type { TaskCounts, TaskStatus } from "../../runtime/task.ts";
import type { LossRecord } from "../../state/losses/loss.ts";
import type { ConfigState } from "./config-state.ts";

interface InFlight {
  /** Bytes as they are in the files. */
  readonly inFlightBytes: number;
  /** Memory charged for them, framing included. */
  readonly heldBytes: number;
  /** Reading pauses when `heldBytes` reaches this. It varies, because `memory.max` may lower it. */
  readonly limitBytes: number;
}

/** A status flag with a message. */
export type Condition = Problem<FlagCode>;

/** A live view of the agent for its status, metrics and probes. */
export interface AgentView {
  readonly version: string;
  /** The identity. Empty while the agent waits for an address. */
  readonly ip: string;
  /** The machine's address, if `ip: auto` chose a different identity. */
  readonly address?: string | undefined;
  readonly instance: AgentInstance;
  /** Wall clock. */
  readonly startedAtMs: number;
  /** Wall clock. */
  nowMs(): number;
  config(): ConfigState;
  /** What collect configs are validated against. */
  listRules(): ListRules;
  tasks(): readonly TaskStatus[];
  topic(name: string): TopicStatus;
  /** Undefined until an exactly-once entry has started. */
  transactions?(): TransactionCounts | undefined;
  /** Failed delivery attempts since the agent started. */
  sinkErrors(): number;
  /** The error message of the last checkpoint write, if it failed. */
  checkpointFailure(): string | undefined;
  /** The checkpoints were corrupt at startup, so every file is read again. */
  readonly hasLostCheckpoints: boolean;
  /** The last few losses, newest first. */
  newestLosses(): readonly LossRecord[];
  /** The bytes lost in the last day, also in earlier runs. */
  recentBytesLost(): number;
  /** What the running tasks don't count: the counts of ended tasks, and losses of files that no task owned any more. */
  countsWithoutTask(): TaskCounts;
  /** Lines that the sink has accepted and that are not acknowledged. */
  inFlight(): InFlight;
  /** Undefined if `memory.max` is not set. */
  memory(): MemoryState | undefined;
  /** Another live agent has the same identity. */
  hasIdentityConflict(): boolean;
  /** Takes the result of `tasks()`, which is costly with many files. */
  conditions(tasks: readonly TaskStatus[]): readonly Condition[];
}
