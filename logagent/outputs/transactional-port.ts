import type { Problem, SinkProblemCode } from "../../conf/diagnostics/problems.ts";
import type { Delivery, ShippedFile, Sink } from "./port.ts";

/**
 * An exactly-once output: it commits lines and their files' positions in one transaction. It accepts lines during a
 * session, which lasts from `open()` until it is lost. In addition to the contract of {@link Sink}:
 *
 * - Each delivery's file is a {@link PositionedFile}, and its deliveries arrive in order, without gaps.
 * - A delivery is settled as a whole, after its commit, even if it has no lines.
 * - Outside a session, or for a file from an earlier session, `deliver()` accepts nothing and waits for its signal.
 * - After `letGo()` no line of those files is committed. If their commit was already requested, the session is lost.
 */
export interface TransactionalSink extends Sink {
  /**
   * Fences all earlier producers of this identity, and resolves with its committed positions. It retries until it
   * succeeds, with the current error in `state`, and rejects if the signal aborts or the sink closes. A running session
   * ends silently. If a successor has taken over since the last session, nothing is fenced and the new session is
   * `superseded` immediately. The call after a `superseded` session always fences.
   */
  open(options: { readonly signal: AbortSignal }): Promise<Session>;
  deliver(
    delivery: Delivery & { readonly file: PositionedFile },
    options: { readonly signal: AbortSignal },
  ): Promise<void>;
  /** Adds the changes to the next transaction. Staging the same object twice is a no-op. `flush()` waits for them. */
  stage(changes: StagedChanges): void;
  letGo(task: { readonly topics: readonly string[]; readonly files: readonly ShippedFile[] }): void;
  readonly state: SessionState;
  readonly counts: TransactionCounts;
}

export interface Session {
  /** The last value of each live key with the identity's prefix ({@link keyPrefixOf}). */
  readonly positions: readonly Position[];
  /** Resolves when the session is lost. Its pending lines and staged changes are then dropped without acknowledgement. */
  readonly lost: Promise<SessionLoss>;
}

export interface Position {
  readonly key: Buffer;
  readonly value: Buffer;
}

/** A put, or a tombstone if `value` is undefined. Within a transaction the last write of a key wins. */
export interface PositionWrite {
  readonly key: Buffer;
  readonly value: Buffer | undefined;
}

export interface PositionedFile extends ShippedFile {
  /**
   * The writes that record everything before `to` as shipped: a put, plus a tombstone if the key has changed. `to` is
   * the end of an unsettled delivery. Called for each attempt, after all earlier transactions are acknowledged. The
   * attempt may still abort.
   */
  positionAt(to: number): readonly PositionWrite[];
}

/** Position changes that are not tied to a line. */
export interface StagedChanges {
  /**
   * Called for each attempt, at the same time as `positionAt()`, so its offsets never lag the committed ones. In the
   * transaction these writes precede those of `positionAt()`.
   */
  writes(): readonly PositionWrite[];
  /** The last result of `writes()` is committed. That transaction's lines are acknowledged right after this call. */
  committed(): void;
}

export interface SessionLoss {
  /**
   * - `superseded`: another run has taken the transactional id. Opening again would fence that run.
   * - `in-doubt`: only the positions topic shows what is committed. Open again immediately.
   */
  readonly kind: "superseded" | "in-doubt";
  /** Shown to operators. */
  readonly reason: string;
}

export type SessionState =
  /** Before the first `open()`, and after a loss. */
  | { readonly kind: "closed"; readonly loss: SessionLoss | undefined }
  | { readonly kind: "opening" | "open"; readonly failure: SessionFailure | undefined };

/** An error that blocks all transactions. `topic()` also reports it for every topic. */
export interface SessionFailure {
  readonly problem: Problem<SinkProblemCode>;
  /** Milliseconds since the Unix epoch. */
  readonly sinceMs: number;
}

/** Totals since the sink was created. */
export interface TransactionCounts {
  readonly committed: number;
  readonly aborted: number;
  /** Producers lost to a timeout, a successor or a connection failure. */
  readonly fenced: number;
  /** Total duration of committed transactions, from the first request to the commit. */
  readonly commitSeconds: number;
}

/** The prefix of all keys of an identity. Identities contain no slash. The sink reserves the key `<prefix>run`. */
export function keyPrefixOf(identity: string): string {
  return `${identity}/`;
}
