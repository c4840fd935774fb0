import type { Entry } from "../../conf/collect/entry.ts";
import type { Problem, SinkProblemCode } from "../../conf/diagnostics/problems.ts";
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
  flows?(topic: string, file: ShippedFile, key: Uint8Array | undefined): boolean;
  /**
   * Called when a task ends. Drops the lines of its files without acknowledging them, unless they are already in
   * flight. Stops refreshing the metadata of its topics, unless other lines are waiting for them.
   */
  letGo?(task: { readonly topics: readonly string[]; readonly files: readonly ShippedFile[] }): void;
  /** File bytes that are accepted but not yet acknowledged. */
  readonly inFlightBytes: number;
  /** Stops immediately, without waiting for acknowledgements. Idempotent. */
  close(): Promise<void>;
}

export interface Delivery {
  readonly topic: string;
  readonly file: ShippedFile;
  readonly spans: LineSpans;
  /** When the chunk was read, in milliseconds since the Unix epoch. Becomes the record timestamp. */
  readonly readAtMs: number;
  /** Whether records get the headers `ip`, `path` and `pos`. */
  readonly headers: boolean;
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
  /** The bytes [from, to), which made `lines` records, are durable at the destination. */
  acked(from: number, to: number, lines: number): void;
  /** The destination rejected these bytes permanently. They count as settled; the error goes to the status and the log. */
  rejected(from: number, to: number, lines: number, error: Rejection): void;
}

export interface Rejection {
  /** A Kafka error name. */
  readonly code: string;
  readonly message: string;
}

export type TopicStatus =
  | { readonly kind: "unknown" }
  | { readonly kind: "ready"; readonly warnings: readonly TopicWarning[] }
  /** Deliveries are blocked. `sinceMs` is the wall-clock time of the first failure. */
  | { readonly kind: "waiting"; readonly problem: Problem<SinkProblemCode>; readonly sinceMs: number };

/** Topic settings that make acks=all weaker than an operator may expect. */
export type TopicWarning = "one replica" | "min.insync.replicas 1";
