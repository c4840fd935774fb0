import type { FairBytes } from "../fair-bytes.ts";
import type { QueueDeps } from "../options.ts";
import type { TransactionLog } from "../transaction-log.ts";
import type { TransactionCounts } from "../transactional-port.ts";
import type { TroubleLog } from "../trouble-log.ts";
import type { Setbacks } from "./setbacks.ts";

export interface TransactionLimits {
  /** A line waits this long for others before its transaction begins. */
  readonly lingerMs: number;
  /** A transaction begins at once when its lines take this much memory, uncompressed. */
  readonly bytes: number;
  /** The destination aborts a transaction that is open for longer. Absent: it has no such limit. */
  readonly timeoutMs?: number;
}

/** What all sessions of a sink share. */
export interface SinkParts {
  readonly identity: string;
  readonly log: TransactionLog;
  readonly limits: TransactionLimits;
  /** The memory of the agent's lines, those of other sinks included. */
  readonly bytes: FairBytes;
  readonly deps: QueueDeps;
  readonly troubleLog: TroubleLog;
  readonly setbacks: Setbacks;
  /** The runs of this sink whose mark may be the last one. Empty while it has no claim: before its first session, and after a successor. */
  readonly ownRuns: Set<string>;
  readonly counts: { -readonly [K in keyof TransactionCounts]: number };
}

export interface SessionParts extends SinkParts {
  /** Aborted when the session ends. */
  readonly signal: AbortSignal;
}
