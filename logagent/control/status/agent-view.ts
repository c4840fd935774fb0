import type { ListRules } from "../../../conf/collect/list-checks.ts";
import type { AgentInstance } from "../../../conf/diagnostics/agent-status.ts";
import type { Condition } from "../../../conf/diagnostics/problems.ts";
import type { TaskStatus } from "../../inputs/task.ts";
import type { MemoryState } from "../../runtime/memory/memory-limit.ts";
import type { SinksView } from "../../runtime/sink-runtimes.ts";
import type { Watermarks } from "../watermark/watermarks.ts";
import type { ConfigState } from "./config-state.ts";

/** A live view of the agent for its status, metrics and probes. */
export interface AgentView extends SinksView {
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
  readonly watermarks?: Pick<Watermarks, "topics">;
  config(): ConfigState;
  /** What collect configs are validated against. */
  listRules(): ListRules;
  /** Failed delivery attempts since the agent started. */
  sinkErrors(): number;
  /** Undefined if `memory.max` is not set. */
  memory(): MemoryState | undefined;
  /** Another live agent has the same identity. */
  hasIdentityConflict(): boolean;
  /** Takes the result of `tasks()`, which is costly with many files. */
  conditions(tasks: readonly TaskStatus[]): readonly Condition[];
}
