import { PLAIN } from "../framing/types.ts";

const STDOUT = 1;
const STDERR = 2;

/**
 * A row is one physical line of a container log: the runtime's envelope around all or part of a line of one stream.
 * Positions are indexes into the chunk. The parsers overwrite a single Row, to avoid an allocation per row.
 */
export interface Row {
  stream: number;
  textStart: number;
  textEnd: number;
  /** The text contains JSON escapes. */
  isEscaped: boolean;
  /** The stream's line ends with this row. */
  isLast: boolean;
  /** An RFC 3339 timestamp. Empty for a row that is not in a runtime's format. */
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

/** For a row that is not in a runtime's format: the whole row is the text. */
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

/** The stream named by the bytes [start, end), or PLAIN if they name none. */
export function streamNamed(bytes: Buffer, start: number, end: number): number {
  if (end - start !== STDOUT_NAME.length) return PLAIN;
  if (hasText(bytes, start, STDOUT_NAME)) return STDOUT;
  return hasText(bytes, start, STDERR_NAME) ? STDERR : PLAIN;
}

export function hasText(bytes: Buffer, at: number, text: Uint8Array): boolean {
  for (let i = 0; i < text.length; i++) if (bytes[at + i] !== text[i]) return false;
  return true;
}
