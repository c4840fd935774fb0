import type { Entry } from "../../conf/collect/entry.ts";
import type { Problem, SinkProblemCode } from "../../conf/diagnostics/problems.ts";
import type { PositionWrite } from "../../kafka/records/committed-records.ts";
import type { LineSpans } from "../pipeline/framing/types.ts";

/**
 * An output. It batches lines by partition, sends them, and retries in order without limit. It acknowledges bytes only
 * once they are durable (Kafka: acks=all; file: fdatasync). To add a driver, implement `Destination` in
 * batching/destination.ts. One contract test suite runs against all drivers.
 */
export interface Sink extends AsyncDisposable {
  /**
   * Accepts all lines of `spans`. Resolves when `spans.bytes` can be reused and there is room for more, which is the
   * backpressure; it does not wait for the acknowledgement. It blocks while the destination is unavailable or the topic
   * is missing. If the signal aborts, it rejects and has accepted none of the lines.
   */
  deliver(delivery: Delivery, options: { readonly signal: AbortSignal }): Promise<void>;
  /** Sends pending batches now. Resolves when everything accepted so far is settled, or rejects when the signal aborts. */
  flush(options: { readonly signal: AbortSignal }): Promise<void>;
  /** The status is "unknown" until the first delivery to the topic. */
  topic(name: string): TopicStatus;
  /** For a topic whose status is "waiting": does the partition for this file and key still accept lines? */
  canAccept?(topic: string, file: ShippedFile, key: Uint8Array | undefined): boolean;
  /**
   * Called when a task ends. Drops the lines of its files without acknowledging them, unless they are already in
   * flight. Stops refreshing the metadata of its topics, unless other lines are waiting for them.
   */
  abandon?(task: StoppedTask): void;
  /** File bytes that are accepted but not yet acknowledged. */
  readonly inFlightBytes: number;
  /** Stops immediately, without waiting for acknowledgements. Idempotent. */
  close(): Promise<void>;
}

export interface Delivery {
  readonly topic: string;
  /** For an entry with routes: `topic`, and then the topic of each route. The delivery waits until all these topics exist. */
  readonly topics?: readonly string[];
  readonly file: ShippedFile;
  readonly spans: LineSpans;
  /** When the chunk was read, in milliseconds since the Unix epoch. Becomes the record timestamp. */
  readonly readAtMs: number;
  /** Whether records get the headers `ip`, `path` and `pos`. */
  readonly headers: boolean;
  /** Further headers for each record, whatever `headers` says. Pass the same object while they don't change. */
  readonly customHeaders?: Entry["customHeaders"];
  /** For round-robin: records without a key move on to the next partition at each multiple of this many offsets. */
  readonly stripeSize?: number | undefined;
  /** Records without a key go to a partition whose preferred leader is in the agent's rack, if there is one. */
  readonly isRackAware?: boolean;
  /** Defaults to `sink.compression`. */
  readonly compression?: Entry["compression"];
}

/** The sink's view of a source file. A delivery may be settled in pieces, and in any order across partitions. */
export interface ShippedFile {
  /** Fleet-wide unique ASCII id: the part of the `pos` header before the colon. */
  readonly id: string;
  /** The agent's identity, for the `ip` header. */
  readonly ip: string;
  /** Replaces `ip` in the partition hash, so that the partition survives a change of address. */
  readonly partitionBy?: string | undefined;
  /** The path where the file was found. Used for the `path` header and the partition hash. */
  readonly path: string;
  /** The path of the entry that ships the file. Written to dead letters. */
  readonly entry?: string;
  /** A repair writes no dead letters: repeated attempts would fill their file, which blocks the topic. */
  readonly isRepair?: boolean;
  /** The bytes [from, to), which made `lines` records, are durable at the destination. */
  acked(from: number, to: number, lines: number): void;
  /** The destination rejected these bytes permanently. They count as settled; the error goes to the status and the log. */
  rejected(from: number, to: number, lines: number, error: Rejection): void;
  /** A transaction will pass these bytes without sending them. `rejected()` follows only if this process sees the commit. */
  willReject?(from: number, to: number, error: Rejection): void;
}

export interface Rejection {
  /** A Kafka error name. */
  readonly code: string;
  readonly message: string;
  /** Absent if the sink has only the file's own topic. */
  readonly topic?: string;
}

export type TopicStatus =
  | { readonly kind: "unknown" }
  | { readonly kind: "ready"; readonly warnings: readonly TopicWarning[] }
  /** Deliveries are blocked. `sinceMs` is the wall-clock time of the first failure. */
  | { readonly kind: "waiting"; readonly problem: Problem<SinkProblemCode>; readonly sinceMs: number };

/** Topic settings that make acks=all weaker than an operator may expect. */
export type TopicWarning = "one replica" | "min.insync.replicas 1";

/**
 * An exactly-once output: it commits lines and their files' positions in one transaction. It accepts lines during a
 * session, which lasts from `open()` until it is lost. In addition to the contract of {@link Sink}:
 *
 * - Each delivery's file is a {@link PositionedFile}, and its deliveries arrive in order, without gaps.
 * - A delivery is settled as a whole, after its commit, even if it has no lines.
 * - Outside a session, or for a file from an earlier session, `deliver()` accepts nothing and waits for its signal.
 * - After `abandon()` no line of the abandoned files is committed. If their commit was already requested, the session is lost.
 */
export interface TransactionalSink extends Sink {
  /**
   * Fences all earlier producers of this identity, and resolves with its committed positions. It retries until it
   * succeeds, with the current error in `state`, and rejects if the signal aborts or the sink closes. A running session
   * ends silently. If a successor has taken over since the last session, nothing is fenced and the new session is
   * `superseded` immediately. The call after a `superseded` session always fences.
   */
  open(options: SessionOptions): Promise<Session>;
  deliver(
    delivery: Delivery & { readonly file: PositionedFile },
    options: { readonly signal: AbortSignal },
  ): Promise<void>;
  /** Adds the changes to the next transaction. Staging the same object twice is a no-op. `flush()` waits for them. */
  stage(changes: StagedChanges): void;
  abandon(task: StoppedTask): void;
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

export interface PositionedFile extends ShippedFile {
  /**
   * The writes that record everything before `to` as shipped: a put, plus a tombstone if the key has changed. `to` is
   * the end of an unsettled delivery. Called for each attempt, after all earlier transactions are acknowledged. The
   * attempt may still abort.
   */
  positionAt(to: number): readonly PositionWrite[];
}

export interface SessionOptions {
  readonly signal: AbortSignal;
  /**
   * Called right before a transaction takes its positions. If it returns a promise, the transaction waits and then asks
   * again. The promise must not reject.
   */
  readonly barrier?: (() => Promise<void> | undefined) | undefined;
}

/** Position changes that are not tied to a line. */
export interface StagedChanges {
  /**
   * Called for each attempt, at the same time as `positionAt()`, so its offsets never lag the committed ones. In the
   * transaction these writes precede the writes of `positionAt()`.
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

/** The `topic` of a file whose lines are all dropped. Its deliveries only move its position, and need no topic. */
export const NO_TOPIC = "";

/** The distinct topics that a delivery needs, starting with `topic`. */
export function topicsOf({ topic, topics }: Delivery): readonly string[] {
  if (topic === NO_TOPIC) return [];
  return topics === undefined || topics.length === 1 ? [topic] : [...new Set(topics)];
}

/** The problem of each of these topics that blocks its deliveries. */
export function topicProblems(sink: Pick<Sink, "topic">, topics: readonly string[]): readonly Problem[] {
  return [...new Set(topics)].flatMap((name) => {
    const status = sink.topic(name);
    return status.kind === "waiting" ? [status.problem] : [];
  });
}

/** The prefix of all keys of an identity. Identities contain no slash. The sink reserves the key `<prefix>run`. */
export function keyPrefixOf(identity: string): string {
  return `${identity}/`;
}

export interface StoppedTask {
  readonly topics: readonly string[];
  readonly files: readonly ShippedFile[];
}
