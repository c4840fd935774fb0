import type { Entry } from "../../../../conf/collect/entry.ts";
import { timeMs } from "../../container/row-time.ts";
import type { ByteSource, Text } from "../../encode/byte-writer.ts";
import { type Fields, JSON_STRING, STRING } from "../../parse/fields.ts";
import type { Shape } from "../../parse/shapes.ts";
import { JsonLine } from "../json-line.ts";
import type { LogRecord, RecordOrigin } from "../log-record.ts";
import { HourCache, type Lookup } from "./hour-cache.ts";
import { SECONDS_MAX } from "./instant.ts";
import { AHEAD_MAX_MS, COMMON_FIELDS, COMMON_PAIRS, LineTimes } from "./line-times.ts";

/** The length of `2006-01-02T15:04:05`. */
const SECONDS_BYTES = 19;
const SPACE = 0x20;
const OPENING_BRACE = 0x7b;

/** The fields in which a timestamp is looked for. */
export function timeFieldNames({ timeField }: Pick<Entry, "timeField">): readonly string[] {
  return timeField === undefined ? [...COMMON_FIELDS, ...COMMON_PAIRS.flat()] : [timeField];
}

/** Sets a record's `time` from the container runtime or the message. Returns false if neither gives one. */
export function readSourceTime({ message, stamp, time }: LogRecord): boolean {
  if (time.set(message?.time)) return true;
  if (stamp.start === stamp.end) return false;
  time.seconds = Math.floor(timeMs(stamp.bytes, stamp.start) / 1000);
  time.readFraction(stamp.bytes, stamp.start + SECONDS_BYTES, stamp.end);
  return time.seconds >= 0 && time.seconds < SECONDS_MAX;
}

/** Finds the timestamp that a program wrote into a record. {@link LineTimes} decides, with a cache in front of it. */
export class RecordTimes {
  readonly #entry: Entry;
  readonly #times: LineTimes;
  readonly #hours: HourCache;
  /** A container's zone often differs from its host's, so prefer the exact time from the runtime or the message. */
  readonly #trustsSource: boolean;
  readonly #timeIndexes = new WeakMap<Shape, number>();
  #origin: RecordOrigin | undefined;
  #readAtMs = 0;

  constructor(entry: Entry) {
    const { timeField, timePattern, timeZone } = entry;
    this.#entry = entry;
    this.#times = new LineTimes(entry);
    this.#hours = new HourCache((parts) =>
      this.#times.instantOf(parts, this.#readAtMs, this.#origin?.modifiedAtMs),
    );
    this.#trustsSource = [timeField, timePattern, timeZone].every((rule) => rule === undefined);
  }

  /** Sets `record.time`, or returns false. `json` is the line, if it has been parsed already. */
  find(record: LogRecord, json: JsonLine | undefined): boolean {
    const { origin, part, stamp, message, fields } = record;
    // A timestamp in a later part of a line is not the line's own.
    if (part !== undefined && part.part > 1) return false;
    if (this.#trustsSource && (stamp.start < stamp.end || message?.time !== undefined)) return false;
    if (origin !== this.#origin) {
      this.#origin = origin;
      this.#readAtMs = Date.parse(origin.readAt);
      this.#hours.expire();
    }
    const { timeField, timePattern, parse } = this.#entry;
    if (fields !== undefined && (timeField !== undefined || timePattern === undefined)) {
      if (this.#inFields(record, fields)) return true;
      if (timeField !== undefined || parse?.preset === "json") return false;
    }
    if (timeField === undefined && timePattern === undefined && !mayBeJson(record)) {
      const lookup = this.#cached(record, record, record.start, record.end);
      if (lookup !== "unknown") return lookup === "found";
    }
    const text = record.toString();
    const line = json ?? (part === undefined ? JsonLine.parse(record) : undefined);
    return record.time.set(this.#times.of(text, line, this.#readAtMs, origin.modifiedAtMs));
  }

  #inFields(record: LogRecord, fields: Fields): boolean {
    const index = this.#timeIndex(fields.shape);
    if (index === -1) return false;
    const isText = fields.kinds[index] === STRING || fields.kinds[index] === JSON_STRING;
    if (isText && this.#entry.timePattern === undefined) {
      if (
        this.#cached(record, fields.sourceOf(index), fields.starts[index]!, fields.ends[index]!) === "found"
      )
        return true;
    }
    return record.time.set(this.#times.of("", fields, this.#readAtMs, record.origin.modifiedAtMs));
  }

  /** The field that is tried first, or -1. */
  #timeIndex(shape: Shape): number {
    let index = this.#timeIndexes.get(shape);
    if (index === undefined) {
      const indexes = timeFieldNames(this.#entry).map((name) => shape.indexOf(name));
      index = indexes.find((one) => one !== undefined) ?? -1;
      this.#timeIndexes.set(shape, index);
    }
    return index;
  }

  #cached({ time }: LogRecord, source: ByteSource, start: number, end: number): Lookup {
    const lookup = this.#hours.find(source, start, end, time);
    return lookup === "found" && time.seconds * 1000 > this.#readAtMs + AHEAD_MAX_MS ? "unknown" : lookup;
  }
}

/** Some non-ASCII characters count as whitespace before an object. */
export function mayBeJson({ bytes, start, end }: Text): boolean {
  let at = start;
  while (at < end && bytes[at]! <= SPACE) at += 1;
  return at < end && (bytes[at] === OPENING_BRACE || bytes[at]! >= 0x80);
}
