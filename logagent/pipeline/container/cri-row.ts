import { PLAIN } from "../framing/runtime-stamps.ts";
import { type Row, streamNamed } from "./row.ts";
import { timeEnd } from "./row-time.ts";

const SPACE = 32;
const COLON = 58;
const FULL = 70;
const PARTIAL = 80;
/** Of the name of a stream. */
const STREAM_BYTES = 6;

/**
 * Reads a line of CRI's log format: `<time> <stream> <tags> <text>`. Of the tags, with colons between them, the first says whether the
 * line of the stream ends here (`F`) or goes on (`P`). False: it is none. Source: kubernetes/cri-api, `LogTag`.
 */
export function readCriRow(bytes: Buffer, start: number, end: number, row: Row): boolean {
  const nameStart = timeEnd(bytes, start) + 1;
  if (nameStart === 0 || bytes[nameStart - 1] !== SPACE) return false;
  const tag = nameStart + STREAM_BYTES + 1;
  // The bytes that were looked at may be of what comes behind the row.
  if (tag >= end) return false;
  const stream = streamNamed(bytes, nameStart, tag - 1);
  if (stream === PLAIN || bytes[tag - 1] !== SPACE) return false;
  if (bytes[tag] !== FULL && bytes[tag] !== PARTIAL) return false;
  let tagsEnd = tag + 1;
  if (tagsEnd < end && bytes[tagsEnd] === COLON) {
    while (tagsEnd < end && bytes[tagsEnd] !== SPACE) tagsEnd += 1;
  }
  // Somebody may have cut off the space before an empty text.
  if (tagsEnd < end && bytes[tagsEnd] !== SPACE) return false;
  row.stream = stream;
  row.textStart = Math.min(tagsEnd + 1, end);
  row.textEnd = end;
  row.isEscaped = false;
  row.isLast = bytes[tag] === FULL;
  row.timeStart = start;
  row.timeEnd = nameStart - 1;
  return true;
}
