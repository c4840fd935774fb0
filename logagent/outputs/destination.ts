import { CodedError } from "../../base/errors.ts";
import type { SinkProblemCode } from "../../conf/diagnostics/problems.ts";
import type { ProducerIdentity, ProducerStamp } from "../pipeline/encode/producer-stamp.ts";
import type { BatchLedger } from "./batch-ledger.ts";
import type { Delivery, TopicWarning } from "./port.ts";

/**
 * What differs between the drivers: how lines are encoded into a batch, and how a batch is made durable. Everything they
 * share (order, retries, limits, acknowledgements) is in BatchedSink.
 */
export interface Destination {
  /**
   * Finds out whether a topic can be written to, and opens what it needs. Rejects with DeliveryError while it cannot;
   * asked again after a back-off.
   */
  describe(topic: string, options: { readonly signal: AbortSignal }): Promise<TopicInfo>;
  newBatch(topic: TopicInfo, compression?: Delivery["compression"]): Batch;
  /** Keeps no more than `bytes` of memory for later batches from now on. */
  limitSpares?(bytes: number): void;
  /** Memory that a line of this delivery takes beyond value, key and ledger, for framing and headers; an upper bound. */
  lineOverheadBytes(delivery: Delivery): number;
  /**
   * Who sends: present where the destination drops repeats by their numbers (KIP-98). Then several batches of a partition
   * are on their way at one time, handed over in order, each with a stamp. `isFresh`: an identity that nobody else has.
   */
  readonly identify?: (options: { readonly isFresh: boolean }) => Promise<ProducerIdentity>;
  /**
   * Resolves once the batch is durable. Without `identify`, called for one batch at a time of a partition, and never again for
   * one that became durable. Rejects with DeliveryError when that is unknown or did not happen.
   */
  send(target: SendTarget, batch: Batch, stamp?: ProducerStamp): Promise<void>;
  /** For the remedy `rewrite`: a prepared copy of the batch that the topic may take. Undefined: nothing is left to try. */
  rewrite?(topic: string, batch: Batch, error: DeliveryError): Promise<Batch | undefined>;
  close(): Promise<void>;
}

export type { ProducerIdentity, ProducerStamp };

export interface SendTarget {
  readonly topic: string;
  readonly partition: number;
}

export interface TopicInfo {
  readonly name: string;
  readonly partitions: number;
  /** A batch is closed before it grows beyond; a longer line gets one of its own. */
  readonly batchBytesMax: number;
  readonly warnings: readonly TopicWarning[];
}

/** Encoded lines of one partition, of any number of files. Whoever holds it owns its memory until `release()`. */
export interface Batch {
  readonly ledger: BatchLedger;
  /** The size of a prepared batch, where compression makes it smaller. Its buffer is twice as large at most, or 1 KiB. */
  readonly recordsBytes?: number;
  /**
   * Encodes lines of the delivery from line `first` on, as many as fit (at least one when the batch is empty), enters them
   * in the ledger with what each is charged beyond its bytes in the file, and returns the index behind the last one. `first`
   * itself means that the batch is full.
   */
  append(delivery: Delivery, lines: { readonly first: number; readonly lineOverheadBytes: number }): number;
  /** Called once, after the last append: compression happens here. */
  prepare(): Promise<void>;
  /** A prepared copy with only these lines. The indexes ascend, and there is at least one. */
  select(lines: readonly number[]): Promise<Batch>;
  /** The lines of a prepared batch. They stay valid after `release()`. */
  lines(): Promise<readonly Buffer[]>;
  /** Gives the memory back. Idempotent. */
  release(): void;
}

/**
 * What follows a failed attempt. There are four outcomes.
 *
 * Again, with something changed:
 * - `again`: with newer metadata or a new connection.
 * - `too-large`: in two halves. A single line is set aside.
 * - `rewrite`: with another time stamp or compression.
 * - `next-epoch`, `new-producer`: with sequence numbers that begin at 0.
 *
 * Set aside:
 * - `set-aside`: the lines that the error names go to the dead letters. If it names none, halving finds them.
 *
 * Wait, and name the cause:
 * - `wait`: a person has to do something, such as create the topic or grant a right.
 *
 * Let go: no error leads to it, only `Sink.letGo`.
 */
export type DeliveryRemedy =
  | "again"
  | "too-large"
  | "rewrite"
  | "next-epoch"
  | "new-producer"
  | "set-aside"
  | "wait";

/** A failed attempt to deliver or to describe; the message is a sentence for people. */
export class DeliveryError extends CodedError {
  readonly remedy: DeliveryRemedy;
  /** What is known of the topic may be out of date: it is described again before the next attempt. */
  readonly isTopicStale: boolean;
  /** False: this attempt has surely written nothing. */
  readonly mayBeWritten: boolean;
  /** The reason for each line that will never be taken, by its index in the batch. */
  readonly refusedLines: ReadonlyMap<number, string>;
  /** Set where `code` alone does not tell which problem to report. A wrapping error inherits it from its cause. */
  readonly problemCode: SinkProblemCode | undefined;

  constructor(
    code: string,
    message: string,
    options: {
      readonly remedy: DeliveryRemedy;
      readonly isTopicStale?: boolean;
      readonly mayBeWritten?: boolean;
      readonly refusedLines?: ReadonlyMap<number, string>;
      readonly problemCode?: SinkProblemCode | undefined;
      readonly option?: string | undefined;
      readonly cause?: unknown;
    },
  ) {
    super(code, message, {
      option: options.option,
      ...(options.cause !== undefined && { cause: options.cause }),
    });
    this.remedy = options.remedy;
    this.isTopicStale = options.isTopicStale ?? false;
    this.mayBeWritten = options.mayBeWritten ?? true;
    this.refusedLines = options.refusedLines ?? new Map();
    this.problemCode =
      options.problemCode ?? (options.cause instanceof DeliveryError ? options.cause.problemCode : undefined);
  }

  /** The batch itself has to change. Waiting would not help. */
  get needsMending(): boolean {
    return this.remedy === "too-large" || this.remedy === "rewrite" || this.remedy === "set-aside";
  }
}
