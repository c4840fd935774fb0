import { PLAIN } from "../framing/runtime-stamps.ts";

const STDOUT = 1;
const STDERR = 2;

/**
 * One line of the file, a row, as its runtime wrote it: a piece of a line of one stream. Positions are indexes into the bytes that it was
 * found in. Every reader of rows writes into the same one, so that a row takes no object.
 */
export interface Row {
  stream: number;
  textStart: number;
  textEnd: number;
  /** The text is as it stands in a JSON string that has escapes. */
  isEscaped: boolean;
  /** The line of the stream ends here. */
  isLast: boolean;
  /** RFC 3339, in ASCII; empty for a row that is not in the format. */
  timeStart: number;
  timeEnd: number;
}

export function newRow(): Row {
  return {
    stream: PLAIN,
    textStart: 0,
    textEnd: 0,
    isEscaped: false,
    isLast: true,
    timeStart: 0,
    timeEnd: 0,
  };
}

/** A row that is not in the format: its text is all of it. */
export function readPlainRow(start: number, end: number, row: Row): void {
  row.stream = PLAIN;
  row.textStart = start;
  row.textEnd = end;
  row.isEscaped = false;
  row.isLast = true;
  row.timeStart = start;
  row.timeEnd = start;
}

const STDOUT_NAME = Buffer.from("stdout");
const STDERR_NAME = Buffer.from("stderr");

/** The stream whose name stands at [start, end); PLAIN: none. */
export function streamNamed(bytes: Buffer, start: number, end: number): number {
  if (end - start !== STDOUT_NAME.length) return PLAIN;
  if (hasText(bytes, start, STDOUT_NAME)) return STDOUT;
  return hasText(bytes, start, STDERR_NAME) ? STDERR : PLAIN;
}

/** Does `text` stand at `at`? */
export function hasText(bytes: Buffer, at: number, text: Uint8Array): boolean {
  for (let i = 0; i < text.length; i++) if (bytes[at + i] !== text[i]) return false;
  return true;
}
