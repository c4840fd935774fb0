/** Finds line starts and timestamps in a log, without reading all of it. */
import { containerFormat } from "../../conf/collect/containers.ts";
import { UTF_8 } from "../../conf/collect/encodings.ts";
import type { FileEntry } from "../../conf/collect/entry.ts";
import { Text } from "../pipeline/encode/byte-writer.ts";
import { encodingOfFile, HEAD_BYTES } from "../pipeline/framing/file-encoding.ts";
import { type LineCoding, lineCoding } from "../pipeline/framing/line-coding.ts";
import { Fields, type Parser } from "../pipeline/parse/fields.ts";
import { compileParser } from "../pipeline/parse/parser.ts";
import { JsonLine } from "../pipeline/rules/json-line.ts";
import { HourCache } from "../pipeline/rules/time/hour-cache.ts";
import { Timestamp } from "../pipeline/rules/time/instant.ts";
import { AHEAD_MAX_MS, LineTimes } from "../pipeline/rules/time/line-times.ts";
import { mayBeJson } from "../pipeline/rules/time/record-times.ts";
import { UNLIMITED } from "../pipeline/rules/work-budget.ts";

/** A line is found even if it is this much out of order in its file. */
export const DISORDER_MS = 5 * 60_000;
/** An earlier timestamp is a zero value, or comes from a clock that was not set. */
const EARLIEST_MS = Date.UTC(1971, 0);
const BLOCK_BYTES = 64 * 1024;
/** A search for a timestamp gives up after this many bytes. */
const SEARCH_BYTES_MAX = 16 * BLOCK_BYTES;
/** A probe takes the median of this many timestamps, so that a date in a message can't mislead it. */
const PROBE_LINES = 5;
/** Only this much of a line is searched. Docker writes its timestamp after up to 16 KiB of escaped text. */
const LINE_BYTES_MAX = 128 * 1024;

/** The longest time that any zone repeats at the end of DST. */
const REPEATED_MAX_MS = 2 * 3_600_000;

const sharedFields = new Fields();

export interface SearchedFile {
  /** Returns fewer bytes at the end of the file. */
  readonly read: (position: number, length: number) => Buffer;
  readonly size: number;
  readonly logPath: string;
  readonly mtimeMs: number;
}

/** One way to turn timestamps into instants. */
interface Reading {
  readonly times: LineTimes;
  /** Absent if only the full search applies. */
  readonly hours: HourCache | undefined;
}

/** A local time in the hour that repeats at the end of DST stands for two instants. Otherwise they are equal. */
interface TimedLine {
  readonly offset: number;
  readonly ms: number;
  readonly firstPassMs: number;
}

export class LineSearch {
  /** The file's encoding, by the entry or its byte order mark. */
  readonly encoding: string;
  readonly #file: SearchedFile;
  readonly #coding: LineCoding;
  readonly #decoder: InstanceType<typeof TextDecoder>;
  readonly #usual: Reading;
  readonly #firstPass: Reading;
  /** Set if the timestamp is in a field that the entry's `parse` produces. */
  readonly #parser: Parser | undefined;
  readonly #line = new Text();
  readonly #time = new Timestamp();
  readonly #nowMs: number;
  #first: { readonly line: TimedLine | undefined } | undefined;

  constructor(file: SearchedFile, entry: FileEntry, nowMs: number) {
    this.#file = file;
    this.#nowMs = nowMs;
    this.encoding = encodingOfFile(entry.encoding, file.read(0, HEAD_BYTES));
    this.#coding = lineCoding(this.encoding);
    this.#decoder = new TextDecoder(this.encoding);
    // A container runtime's timestamp is exact, and the entry's time rules are for the text inside.
    const rules: Pick<FileEntry, "timeField" | "timePattern" | "timeZone" | "parse"> =
      containerFormat(entry.container, file.logPath) === "none" ? entry : {};
    const { parse, timeField } = rules;
    if (parse !== undefined && timeField !== undefined) this.#parser = compileParser(parse, [timeField]);
    const isCacheable = this.encoding === UTF_8 && timeField === undefined && rules.timePattern === undefined;
    const readingBy = (times: LineTimes): Reading => ({
      times,
      hours: isCacheable ? new HourCache((parts) => times.instantOf(parts, nowMs, file.mtimeMs)) : undefined,
    });
    this.#usual = readingBy(new LineTimes(rules));
    this.#firstPass = readingBy(new LineTimes(rules, { takesFirstPass: true }));
  }

  /** The time of the first lines. Undefined if they have none. */
  firstMs(): number | undefined {
    return this.#firstLine?.ms;
  }

  /** Like `firstMs`, but the earlier instant if the file begins in a repeated hour. */
  earliestMs(): number | undefined {
    return this.#firstLine?.firstPassMs;
  }

  get #firstLine(): TimedLine | undefined {
    this.#first ??= { line: this.#timedLines(0).next().value };
    return this.#first.line;
  }

  /** Whether the line at `bytes[start]` may be from this range. Undefined if it has no plausible timestamp. */
  isInRange(
    bytes: Buffer,
    start: number,
    { sinceMs, untilMs }: { readonly sinceMs: number; readonly untilMs: number },
  ): boolean | undefined {
    const ms = this.timeAt(bytes, start);
    if (ms === undefined) return undefined;
    const mayFitEarlier = ms >= untilMs && ms < untilMs + REPEATED_MAX_MS;
    const bestMs = mayFitEarlier ? (this.#parseTimeAt(bytes, start, this.#firstPass) ?? ms) : ms;
    if (bestMs >= sinceMs && bestMs < untilMs) return true;
    return this.isPlausible(ms) ? false : undefined;
  }

  /** Whether the lines around this time have timestamps that stand for two instants. */
  repeatsAround(timeMs: number): boolean {
    // The search begins with the line after a newline.
    const [line] = this.#plausibleLines(Math.max(0, this.offsetOf(timeMs, "early") - 1));
    return line !== undefined && line.ms > line.firstPassMs && boundOf(line, "late") < timeMs;
  }

  /** A time from before the file's first line, or after its last write, is probably a date in a message. */
  isPlausible(ms: number): boolean {
    const [firstMs = ms, lastMs] = [this.earliestMs(), this.#file.mtimeMs + DISORDER_MS];
    return ms >= firstMs - DISORDER_MS && (ms <= lastMs || firstMs > lastMs);
  }

  #plausibleLines(offset: number): IteratorObject<TimedLine> {
    return this.#timedLines(offset).filter(({ ms }) => this.isPlausible(ms));
  }

  /** The time of the line that starts at `bytes[start]`. */
  timeAt(bytes: Buffer, start: number): number | undefined {
    const ms = this.#parseTimeAt(bytes, start, this.#usual);
    return ms !== undefined && ms >= EARLIEST_MS ? ms : undefined;
  }

  #parseTimeAt(bytes: Buffer, start: number, { times, hours }: Reading): number | undefined {
    const limit = Math.min(bytes.length, start + LINE_BYTES_MAX);
    const newline = this.#coding.newline(bytes, start, limit);
    const end = newline === -1 ? limit : newline;
    const [line, time] = [this.#line, this.#time];
    line.moveTo(bytes, start, end);
    const cached = mayBeJson(line) ? undefined : hours?.find(line, start, end, time);
    if (cached === "none") return undefined;
    if (cached === "found" && time.seconds * 1000 <= this.#nowMs + AHEAD_MAX_MS)
      return time.seconds * 1000 + Math.floor(time.nanos / 1e6);
    const text = this.#decoder.decode(bytes.subarray(start, end));
    const instant = times.of(text, this.#fieldsOf(text), this.#nowMs, this.#file.mtimeMs);
    return instant && instant.seconds * 1000 + Number(instant.fraction.padEnd(3, "0").slice(0, 3));
  }

  /** The result is valid until the next call. */
  #fieldsOf(text: string): Pick<Fields, "textAt"> | undefined {
    if (this.#parser === undefined) return JsonLine.parse(text);
    const bytes = Buffer.from(text.replace(/\r$/, ""));
    this.#line.moveTo(bytes, 0, bytes.length);
    return this.#parser(this.#line, sharedFields, UNLIMITED) === undefined ? sharedFields : undefined;
  }

  /**
   * Bisects for the first line at or after a time. Where long stretches have no timestamp, or an hour repeats, the result
   * errs to the side that `bias` names.
   */
  offsetOf(timeMs: number, bias: "early" | "late"): number {
    const { size } = this.#file;
    let [low, high] = [0, size];
    // The result is not after this offset, which a probe can find far behind `high`.
    let latest = size;
    while (high - low > BLOCK_BYTES) {
      const middle = Math.floor((low + high) / 2);
      const lines = [...this.#plausibleLines(middle).take(PROBE_LINES)].sort((a, b) => a.ms - b.ms);
      const median = lines[lines.length >> 1];
      if (median === undefined ? bias === "late" : boundOf(median, bias) < timeMs) low = middle;
      else [high, latest] = [middle, median?.offset ?? latest];
    }
    const found = this.#plausibleLines(low).find((line) => boundOf(line, bias) >= timeMs);
    return (
      found?.offset ?? (bias === "late" || low + SEARCH_BYTES_MAX >= size ? latest : this.lineStart(low))
    );
  }

  /** The start of the line that contains `offset`. */
  lineStart(offset: number): number {
    const { unitBytes } = this.#coding;
    for (let to = offset - (offset % unitBytes); to > 0; to -= BLOCK_BYTES) {
      const from = Math.max(0, to - BLOCK_BYTES);
      const bytes = this.#file.read(from, to - from);
      // A hole ends a line.
      if (bytes.length === BLOCK_BYTES && !bytes.some(Boolean)) return to;
      const last = [...this.#lineStarts(bytes)].at(-1);
      if (last !== undefined) return from + last;
    }
    return 0;
  }

  /** The lines with a timestamp that start in the SEARCH_BYTES_MAX from `offset` on. */
  *#timedLines(offset: number): Generator<TimedLine, undefined> {
    const first = offset - (offset % this.#coding.unitBytes);
    const end = Math.min(this.#file.size, first + SEARCH_BYTES_MAX);
    for (let base = first; base < end; base += BLOCK_BYTES) {
      const bytes = this.#file.read(base, BLOCK_BYTES + LINE_BYTES_MAX);
      for (const start of [...(base === 0 ? [0] : []), ...this.#lineStarts(bytes.subarray(0, BLOCK_BYTES))]) {
        const ms = this.timeAt(bytes, start);
        if (ms === undefined) continue;
        yield {
          offset: base + start,
          ms,
          firstPassMs: this.#parseTimeAt(bytes, start, this.#firstPass) ?? ms,
        };
      }
    }
  }

  /** The positions after the newlines. */
  *#lineStarts(bytes: Buffer): Generator<number> {
    const { newline, unitBytes } = this.#coding;
    for (
      let at = newline(bytes, 0, bytes.length);
      at !== -1;
      at = newline(bytes, at + unitBytes, bytes.length)
    )
      yield at + unitBytes;
  }
}

/**
 * For `early`, a time that no line up to this one exceeds. For `late`, one that no line from this one on precedes. A line of a
 * repeated hour may have any other minute of that hour on both sides.
 */
function boundOf({ ms, firstPassMs }: TimedLine, bias: "early" | "late"): number {
  const repeatedMs = ms - firstPassMs;
  return bias === "early" ? ms + repeatedMs : firstPassMs - repeatedMs;
}
