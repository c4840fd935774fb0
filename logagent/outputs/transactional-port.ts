import type { Problem, SinkProblemCode } from "../../conf/diagnostics/problems.ts";
import type { Delivery, ShippedFile, Sink } from "./port.ts";

/**
 * A sink that commits lines together with the positions of their files. It takes lines within a session, which lasts from `open()` until
 * it is lost. Beyond what {@link Sink} says:
 *
 * - The file of each delivery is a {@link PositionedFile}, and its deliveries come in order, without a gap.
 * - A delivery is settled whole, and only after its commit. That holds for a delivery without lines too.
 * - Outside a session `deliver()` waits for its signal and takes nothing. So does a delivery of a file from an earlier session.
 * - After `letGo()` no line of these files is committed. If the commit of some was asked for already, the session is lost instead.
 */
export interface TransactionalSink extends Sink {
  /**
   * Fences every former producer of this identity, and resolves with the committed positions of the identity. It tries until it succeeds,
   * and `state` says why it waits. It rejects with the signal's reason, or when the sink is closed. A session that still lasts ends without
   * a notice. If a successor has come since the last session, it fences nobody, and the new session is `superseded` at once. The call
   * after a `superseded` session always fences.
   */
  open(options: { readonly signal: AbortSignal }): Promise<Session>;
  deliver(
    delivery: Delivery & { readonly file: PositionedFile },
    options: { readonly signal: AbortSignal },
  ): Promise<void>;
  /** Has the changes written by the next transaction. Staging the same object again before that adds nothing. `flush()` waits for it. */
  stage(changes: StagedChanges): void;
  letGo(task: { readonly topics: readonly string[]; readonly files: readonly ShippedFile[] }): void;
  readonly state: SessionState;
  readonly counts: TransactionCounts;
}

export interface Session {
  /** The last value of each key that begins with {@link keyPrefixOf} the identity. Deleted keys are left out. */
  readonly positions: readonly Position[];
  /** Resolves when the session is lost. Nothing of it is acknowledged after that, and its lines and staged changes are dropped. */
  readonly lost: Promise<SessionLoss>;
}

export interface Position {
  readonly key: Buffer;
  readonly value: Buffer;
}

/** A put, or without a value a delete. Of two writes of a key in one transaction the later one counts. */
export interface PositionWrite {
  readonly key: Buffer;
  readonly value: Buffer | undefined;
}

export interface PositionedFile extends ShippedFile {
  /**
   * The writes that say that all before `to` is shipped: a put, and a delete if the key has changed. `to` is the end of a delivery that is
   * not settled. It is asked anew for each attempt, after all earlier transactions are acknowledged. The attempt may be aborted.
   */
  positionAt(to: number): readonly PositionWrite[];
}

/** Changes of positions that come without a line. */
export interface StagedChanges {
  /**
   * It is asked as late as `positionAt()`, and anew for each attempt, so an offset in it is never behind a committed one. In the
   * transaction these writes stand before those of `positionAt()`.
   */
  writes(): readonly PositionWrite[];
  /** What `writes()` returned last is committed. The lines of that transaction are acknowledged right after this call. */
  committed(): void;
}

export interface SessionLoss {
  /**
   * - `superseded`: another run has taken the transactional id. To open again would fence that run.
   * - `in-doubt`: only the topic knows what is committed. Open again at once.
   */
  readonly kind: "superseded" | "in-doubt";
  /** A sentence for people. */
  readonly reason: string;
}

export type SessionState =
  /** Before the first `open()`, and after a loss. */
  | { readonly kind: "closed"; readonly loss: SessionLoss | undefined }
  | { readonly kind: "opening" | "open"; readonly trouble: SessionTrouble | undefined };

/** What holds up all transactions. `topic()` reports it for each topic too. */
export interface SessionTrouble {
  readonly problem: Problem<SinkProblemCode>;
  /** Milliseconds since the Unix epoch. */
  readonly sinceMs: number;
}

/** Since the sink was made. */
export interface TransactionCounts {
  readonly committed: number;
  readonly aborted: number;
  /** How often the producer was lost: to a timeout, to a successor, or with the connection. */
  readonly fenced: number;
  /** From the first request of each committed transaction to its commit, summed up. */
  readonly commitSeconds: number;
}

/** Every key of an identity begins with this. No identity has a slash. The sink keeps the key `<prefix>run` for itself. */
export function keyPrefixOf(identity: string): string {
  return `${identity}/`;
}
