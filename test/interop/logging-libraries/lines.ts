import { hash } from "node:crypto";

const LINE_CHARACTERS = 99;
const DIGITS = 7;
const FILLER =
  " of the service, with a text that is as long as in most logs, and that is the same in each of them";

/** The text of line `number`, counting from 1. All lines have the same length. */
export function lineOf(number: number): string {
  return `line ${String(number).padStart(DIGITS, "0")}${FILLER}`.slice(0, LINE_CHARACTERS);
}

/** How a writer formats a line. */
export interface Format {
  /** The row in the file, with its newline. Rows have a fixed length, so an offset reveals the file's first line. */
  row(number: number): string;
  /** The text that the agent delivers. */
  text(number: number): string;
}

export const PLAIN: Format = { row: (number) => `${lineOf(number)}\n`, text: lineOf };

/** The number of an intact line, or undefined for anything else. */
export function numberIn(text: string, format: Format): number | undefined {
  const number = Number(/line (\d+)/.exec(text)?.[1]);
  return number > 0 && format.text(number) === text ? number : undefined;
}

/** The checkpoint fingerprint of the first `length` bytes of a file that starts with line `first`. */
export function headHash(format: Format, first: number, length: number): string {
  let text = "";
  for (let number = first; text.length < length; number += 1) text += format.row(number);
  return hash("sha256", text.slice(0, length), "hex").slice(0, 16);
}
