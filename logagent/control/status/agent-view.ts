import type { ListRules } from "../../../conf/collect/list-checks.ts";
import type { AgentInstance } from "../../../conf/diagnostics/agent-status.ts";
import type { FlagCode, Problem } from "../../../conf/diagnostics/problems.ts";
import type { TopicStatus } from "../../outputs/port.ts";
import type { TransactionCounts } from "../../outputs/transactional-port.ts";
import type { MemoryState } from "../../runtime/memory/memory-limit.ts";
import type { TaskStatus } from "../../runtime/types.ts";
import type { LossRecord } from "../../state/checkpoints/loss.ts";
import type { ConfigState } from "./config-state.ts";

export interface InFlight {
  /** Of the files. */
  readonly inFlightBytes: number;
  /** Memory charged for them, framing included. */
  readonly heldBytes: number;
  /** At which reading waits, of `heldBytes`: as of now, since `memory.max` may lower it. */
  readonly limitBytes: number;
}

/** A flag of the status that comes with a message. */
export type Condition = Problem<FlagCode>;

/** The agent as its status, its metrics and its probes see it: always as of now. */
export interface AgentView {
  /** Of the logagent package. */
  readonly version: string;
  /** The identity. Empty while the agent waits for an address. */
  readonly ip: string;
  /** The machine's address, if `ip: auto` goes by another identity. */
  readonly address?: string | undefined;
  readonly instance: AgentInstance;
  /** Wall clock. */
  readonly startedAtMs: number;
  /** Wall clock. */
  nowMs(): number;
  config(): ConfigState;
  /** What it holds a collect config against. */
  listRules(): ListRules;
  tasks(): readonly TaskStatus[];
  topic(name: string): TopicStatus;
  /** Undefined: no exactly-once entry has started. */
  transactions?(): TransactionCounts | undefined;
  /** Failed tries to deliver, since the start. */
  sinkErrors(): number;
  /** What the last write of the checkpoints failed with; undefined when it did not. */
  checkpointFailure(): string | undefined;
  /** The checkpoints on disk were damaged when the agent started, and every file is read again. */
  readonly hasLostCheckpoints: boolean;
  /** A few of the losses, the newest first. */
  newestLosses(): readonly LossRecord[];
  /** The losses of files that belonged to no task any more. */
  lossesWithoutTask(): Pick<TaskStatus, "bytesLost" | "lossesUnknown">;
  /** Lines that the sink has accepted and that are not acknowledged. */
  inFlight(): InFlight;
  /** What `memory.max` does; undefined: the agent has no limit. */
  memory(): MemoryState | undefined;
  /** Another agent lives under the same identity. */
  hasIdentityConflict(): boolean;
  conditions(): readonly Condition[];
}
