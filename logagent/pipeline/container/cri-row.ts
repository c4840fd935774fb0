import type { ByteSource } from "../encode/byte-writer.ts";
import { PLAIN } from "../framing/types.ts";
import { type Row, streamNamed } from "./row.ts";
import { runtimeTimeEnd } from "./row-time.ts";

const SPACE = 32;
const COLON = 58;
const FULL = 70;
const PARTIAL = 80;
/** Length of "stdout" and "stderr". */
const STREAM_BYTES = 6;

/**
 * Parses a row of the CRI log format: `<time> <stream> <tags> <text>`. Tags are separated by colons; the first is `F`
 * (full: the line ends here) or `P` (partial). Returns false if the row is not in this format. Source:
 * kubernetes/cri-api, `LogTag`.
 */
export function readCriRow(source: ByteSource, start: number, end: number, row: Row): boolean {
  const { bytes } = source;
  const nameStart = runtimeTimeEnd(source, start) + 1;
  if (nameStart === 0 || bytes[nameStart - 1] !== SPACE) return false;
  const tag = nameStart + STREAM_BYTES + 1;
  // `runtimeTimeEnd` does not stop at `end`, so it may have read past the row.
  if (tag >= end) return false;
  const stream = streamNamed(bytes, nameStart, tag - 1);
  if (stream === PLAIN || bytes[tag - 1] !== SPACE) return false;
  if (bytes[tag] !== FULL && bytes[tag] !== PARTIAL) return false;
  let tagsEnd = tag + 1;
  if (tagsEnd < end && bytes[tagsEnd] === COLON) {
    while (tagsEnd < end && bytes[tagsEnd] !== SPACE) tagsEnd += 1;
  }
  // The space before an empty text may have been trimmed.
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
