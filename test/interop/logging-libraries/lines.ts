import { hash } from "node:crypto";

const LINE_CHARACTERS = 99;
const DIGITS = 7;
const FILLER =
  " of the service, with a text that is as long as in most logs, and that is the same in each of them";

/** The text of line `number`, from 1 on, as it is given to a writer. All are of one length. */
export function lineOf(number: number): string {
  return `line ${String(number).padStart(DIGITS, "0")}${FILLER}`.slice(0, LINE_CHARACTERS);
}

/** What a writer makes of a line. */
export interface Format {
  /** As it stands in the file, with its newline. All rows are of one length, so that an offset tells where its file began. */
  row(number: number): string;
  /** As the agent delivers it. */
  text(number: number): string;
}

export const PLAIN: Format = { row: (number) => `${lineOf(number)}\n`, text: lineOf };

/** The number of a line that came whole; undefined for everything else. */
export function numberIn(text: string, format: Format): number | undefined {
  const number = Number(/line (\d+)/.exec(text)?.[1]);
  return number > 0 && format.text(number) === text ? number : undefined;
}

/** The hash that a checkpoint has of the first `length` bytes of a file that begins with line `first`. */
export function headHash(format: Format, first: number, length: number): string {
  let text = "";
  for (let number = first; text.length < length; number += 1) text += format.row(number);
  return hash("sha256", text.slice(0, length), "hex").slice(0, 16);
}
