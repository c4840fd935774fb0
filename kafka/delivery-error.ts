import { CodedError } from "../base/errors.ts";
import type { SinkProblemCode } from "../conf/diagnostics/problems.ts";

/**
 * What a sink does after a failed attempt. No error makes a sink drop lines; only `Sink.abandon` does.
 *
 * - `retry`: retry with fresh metadata or a new connection.
 * - `too-large`: split the batch in half and retry. A single line is dead-lettered.
 * - `rewrite`: retry with another timestamp or compression.
 * - `next-epoch`, `new-producer`: bump the epoch or get a new producer id, and retry from sequence 0.
 * - `dead-letter`: dead-letter the lines that the error names. If it names none, bisect the batch to find them.
 * - `wait`: an operator must act, for example create the topic or grant an ACL. Retry slowly until then.
 */
export type DeliveryRemedy =
  "retry" | "too-large" | "rewrite" | "next-epoch" | "new-producer" | "dead-letter" | "wait";

/** A failed send or metadata request. The message is shown to operators. */
export class DeliveryError extends CodedError {
  readonly remedy: DeliveryRemedy;
  /** The topic's metadata may be stale, and must be refreshed before the next attempt. */
  readonly isTopicStale: boolean;
  /** False if this attempt certainly wrote nothing. */
  readonly mayBeWritten: boolean;
  /** Reasons for permanently rejected lines, by index in the batch. */
  readonly refusedLines: ReadonlyMap<number, string>;
  /** Set when `code` alone does not determine the problem to report. Inherited from `cause`. */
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

  /** Retrying the batch unchanged can't succeed. */
  get needsFix(): boolean {
    return this.remedy === "too-large" || this.remedy === "rewrite" || this.remedy === "dead-letter";
  }
}
