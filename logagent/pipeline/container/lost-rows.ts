// After lost rows, the first row of a stream may be the rest of a line, and have the end of a secret. A runtime doesn't mark such a
// row. So it counts as a second part, which the rules mask, unless its text shows that it begins a line.
import { tryParseJson } from "../../../base/text/json.ts";
import { LINE_START, type LinePosition, STREAM_NAMES, type StreamName } from "../framing/types.ts";
import type { RowFormat } from "./find-rows.ts";
import type { LogInput } from "./read-log.ts";
import {
  FOLLOWING_BYTES,
  RUNTIME_STREAMS,
  rowsIn,
  rowsOfStream,
  SECOND_PART,
  withUnknownVerdict,
} from "./rotated-lines.ts";

/** How common formats begin a line. The rest of a line begins so only if it was split exactly where it quotes such text. */
const LINE_STARTS = [
  // Most logging libraries. A quote after the time would show that it is a value in the middle of a line.
  /^\[?\d{4}[-/]\d\d[-/]\d\d[T ]\d\d:[\d:.,+Z-]+[\s\]]/,
  /^\[?(?:TRACE|DEBUG|INFO|WARN|WARNING|ERROR|FATAL)[\s:\]]/,
  // logfmt, klog, syslog and the Common Log Format.
  /^(?:time|ts)="?\d{4}-\d\d-\d\dT/,
  /^[IWEF]\d{4} \d\d:/,
  /^[A-Z][a-z]{2} [ \d]\d \d\d:\d\d:\d\d /,
  /^[\da-f.:]+ - \S+ \[\d\d\//,
  // A crash of Go, Python or Java is often the first line on stderr.
  /^(?:panic: |fatal error: |Traceback \(most recent call last\):|Exception in thread ")/,
];

interface Chunk extends Pick<LogInput, "bytes" | "base" | "from" | "end"> {
  readonly format: RowFormat;
  /** Unwraps one stream's text from whole rows. */
  readonly textIn: (rows: Buffer, stream: number) => Buffer;
}

/** The position at `offset`, if the rows before it are lost. `known` has the streams whose state is certain. */
export function afterLostRows(offset: number, known: LinePosition = LINE_START): LinePosition {
  const names = RUNTIME_STREAMS.filter((name) => known.log?.streams?.[name] === undefined);
  const streams = { ...known.log?.streams, ...Object.fromEntries(names.map((name) => [name, SECOND_PART])) };
  const unsure = { streams: [...names, ...(known.log?.unsure?.streams ?? [])], to: offset + FOLLOWING_BYTES };
  return names.reduce(withUnknownVerdict, { ...known, log: { streams, unsure } });
}

/**
 * `start` is the position for a run over the chunk, without the streams that prove to begin with a whole line. `endOf` adds the streams
 * that are still unsure to the position at which that run has ended.
 */
export function resolveUnsure(
  position: LinePosition,
  { bytes, base, from, end, format, textIn }: Chunk,
): { readonly start: LinePosition; readonly endOf: (after: LinePosition, offset: number) => LinePosition } {
  const { streams = [], to = 0 } = position.log?.unsure ?? {};
  const rows = rowsIn(bytes.subarray(from, end), format);
  const beginsWithLine = (name: StreamName, own: readonly number[]) => {
    const last = own.find((row) => rows.isLast(row));
    if (last === undefined) return false;
    const ofLine = rows.bytes.subarray(rows.startOf(own[0] ?? last), rows.startOf(last + 1));
    return isWholeLine(textIn(ofLine, STREAM_NAMES.indexOf(name)).toString());
  };
  const found = streams.map((name) => {
    const own = rowsOfStream(rows, name);
    const firstOffset = base + from + rows.startOf(own[0] ?? rows.count);
    return { name, firstOffset, isWhole: firstOffset >= to || beginsWithLine(name, own) };
  });
  const whole = found.filter(({ isWhole }) => isWhole).map(({ name }) => name);
  return {
    start: whole.reduce(atLineStart, position),
    endOf(after, offset) {
      const unread = found.filter((one) => !one.isWhole && one.firstOffset >= offset).map(({ name }) => name);
      return unread.length === 0
        ? after
        : { ...after, log: { ...after.log, unsure: { streams: unread, to } } };
    },
  };
}

function isWholeLine(text: string): boolean {
  return (
    LINE_STARTS.some((start) => start.test(text)) ||
    (text.startsWith('{"') && tryParseJson(text) !== undefined)
  );
}

/** Its verdict can stay, because a verdict applies only to later parts. */
function atLineStart(position: LinePosition, name: StreamName): LinePosition {
  return { ...position, log: { ...position.log, streams: { ...position.log?.streams, [name]: LINE_START } } };
}
