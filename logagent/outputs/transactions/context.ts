import type { FailureLog } from "../batching/failure-log.ts";
import type { MemoryBudget } from "../batching/memory-budget.ts";
import type { QueueDeps } from "../options.ts";
import type { TransactionCounts } from "../output.ts";
import type { FailureHistory } from "./failure-history.ts";
import type { TransactionalDestination } from "./transactional-destination.ts";

export interface TransactionLimits {
  /** How long a line waits for more lines before its transaction begins. */
  readonly lingerMs: number;
  /** A transaction begins immediately once its lines reach this uncompressed size. */
  readonly bytes: number;
  /** `transaction.timeout.ms`. Absent if the destination has no timeout. */
  readonly timeoutMs?: number;
  /** Slow start: transactions grow to `bytes` only as the link proves fast enough. */
  readonly startsSmall?: boolean;
}

/** State shared by all sessions of a sink. */
export interface SinkContext {
  readonly identity: string;
  readonly destination: TransactionalDestination;
  readonly limits: TransactionLimits;
  /** Shared with the agent's other sinks. */
  readonly budget: MemoryBudget;
  readonly deps: QueueDeps;
  readonly failureLog: FailureLog;
  readonly history: FailureHistory;
  /** This sink's runs that may have written the latest mark. Empty before the first session and after being superseded. */
  readonly ownRuns: Set<string>;
  readonly counts: { -readonly [K in keyof TransactionCounts]: number };
}

export interface SessionContext extends SinkContext {
  /** Aborted when the session ends. */
  readonly signal: AbortSignal;
}
