import type { Batch } from "../destination.ts";
import type { SinkDeps } from "../options.ts";
import type { PartitionResult } from "./protocol/produce.ts";

/** The header that has the time of reading, when the record's own time had to be replaced. */
export const READ_AT_HEADER = "readAt";
/** Kafka checks no limit on a record without a time. */
const NO_TIMESTAMP = -1;
/** A range that a broker has named is trusted for this long. */
const RANGE_KEPT_MS = 10_000;
const WARN_AGAIN_MS = 3_600_000;
/** So many new times are tried for a batch, if the broker names its range. Otherwise one is. */
const RETIMES_MAX = 3;
/** The default of message.timestamp.after.max.ms since Kafka 4.0. */
const AFTER_DEFAULT_MS = 3_600_000;
/** The value of a limit that is not set. The broker computes with it all the same, in 64 bits. */
const UNLIMITED = 2n ** 63n - 1n;

/** A batch whose records can get another time. Times are milliseconds since the Unix epoch. */
export interface TimedBatch extends Batch {
  readonly firstTimestampMs: number;
  /** How often its records have got another time. */
  readonly retimes: number;
  /** A copy with this time on all records. The first time of each is kept in {@link READ_AT_HEADER}. */
  retimed(timestampMs: number): Promise<Batch>;
}

/** The times that a topic takes, and a guess at the broker's clock. */
interface TimeRange {
  readonly fromMs: number;
  readonly toMs: number;
  readonly brokerMs: number;
}

/** Finds a time that a topic takes, after an outage or with a wrong clock. */
export class Timestamps {
  readonly #deps: SinkDeps;
  readonly #ranges = new Map<string, TimeRange & { readonly atMs: number }>();
  readonly #warnedAtMs = new Map<string, number>();

  constructor(deps: SinkDeps) {
    this.#deps = deps;
  }

  /** Looks for the topic's range in a refusal. */
  learn(topic: string, { recordErrors }: PartitionResult, aheadMaxMs: number = AFTER_DEFAULT_MS): void {
    const range = recordErrors
      .values()
      .map((text) => rangeIn(text, aheadMaxMs))
      .find(Boolean);
    if (range !== undefined) this.#ranges.set(topic, { ...range, atMs: this.#deps.clock.monotonicMs() });
  }

  /** Then the batch need not be sent first. */
  wouldRefuse(topic: string, { firstTimestampMs, retimes }: TimedBatch): boolean {
    const range = this.#rangeOf(topic);
    return range !== undefined && retimes === 0 && !isWithin(firstTimestampMs, range);
  }

  /** Undefined: nothing is left to try. */
  async retime(topic: string, batch: TimedBatch): Promise<Batch | undefined> {
    if (batch.firstTimestampMs === NO_TIMESTAMP) return undefined;
    const range = this.#rangeOf(topic);
    const ownMs = this.#deps.clock.wallMs();
    this.#warn(topic, batch, range);
    if (batch.retimes >= (range === undefined ? 1 : RETIMES_MAX)) return await batch.retimed(NO_TIMESTAMP);
    return await batch.retimed(
      Math.floor(
        range === undefined || (batch.retimes === 0 && isWithin(ownMs, range)) ? ownMs : range.brokerMs,
      ),
    );
  }

  /** As of now. */
  #rangeOf(topic: string): TimeRange | undefined {
    const range = this.#ranges.get(topic);
    if (range === undefined) return undefined;
    const ageMs = this.#deps.clock.monotonicMs() - range.atMs;
    return ageMs > RANGE_KEPT_MS
      ? undefined
      : { fromMs: range.fromMs + ageMs, toMs: range.toMs + ageMs, brokerMs: range.brokerMs + ageMs };
  }

  #warn(topic: string, { firstTimestampMs }: TimedBatch, range: TimeRange | undefined): void {
    const { clock, logger } = this.#deps;
    const side = range === undefined ? "*" : firstTimestampMs < range.fromMs ? "before" : "after";
    const about = `${topic} ${side}`;
    if (clock.monotonicMs() - (this.#warnedAtMs.get(about) ?? Number.NEGATIVE_INFINITY) < WARN_AGAIN_MS)
      return;
    this.#warnedAtMs.set(about, clock.monotonicMs());
    logger.warn(
      {
        topic,
        code: "INVALID_TIMESTAMP",
        limit: `message.timestamp.${side}.max.ms`,
        readAt: timeText(firstTimestampMs),
        clock: timeText(clock.wallMs()),
        ...(range !== undefined && { takesFrom: timeText(range.fromMs), takesTo: timeText(range.toMs) }),
      },
      "A topic refuses the time of lines, so they get another one. Check this machine's clock and the topic's limit",
    );
  }
}

/** Kafka names the range only in its text: "The timestamp should be within [1, 2]". */
function rangeIn(text: string, aheadMaxMs: number): TimeRange | undefined {
  const [from, to] = /within \[(-?\d{1,19}), (-?\d{1,19})\]/.exec(text)?.slice(1).map(BigInt) ?? [];
  if (from === undefined || to === undefined) return undefined;
  const [fromMs, toMs] = [Number(from), Number(to)];
  if (to < 0n)
    return { fromMs, toMs: Number.POSITIVE_INFINITY, brokerMs: Number(BigInt.asIntN(64, to - UNLIMITED)) };
  if (from < -UNLIMITED / 2n) return { fromMs, toMs, brokerMs: Math.min(toMs, Number(from + UNLIMITED)) };
  return { fromMs, toMs, brokerMs: toMs - aheadMaxMs > fromMs ? toMs - aheadMaxMs : (fromMs + toMs) / 2 };
}

function isWithin(timeMs: number, { fromMs, toMs }: TimeRange): boolean {
  return timeMs >= fromMs && timeMs <= toMs;
}

function timeText(timeMs: number): string {
  return new Date(timeMs).toJSON() ?? "any time";
}
