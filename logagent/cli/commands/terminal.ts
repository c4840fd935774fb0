/** All output for people goes through here, so a file name cannot control the terminal or forge a line. */
import { CodedError, errorMessage } from "../../../base/errors.ts";
import { printable } from "../../../base/text/printable.ts";
import { redactUrls } from "../../../base/text/redact.ts";

/** A failure that takes several lines to report. The message of any other error is printed as one line. */
export class MultilineError extends CodedError {
  readonly lines: readonly string[];

  constructor(code: string, lines: readonly string[]) {
    super(code, lines.join("\n"));
    this.lines = lines;
  }
}

export function printLines(lines: readonly string[]): void {
  process.stdout.write(lines.map((line) => `${printable(line)}\n`).join(""));
}

/** Prints a warning or a remark on stderr. */
export function printNote(line: string): void {
  process.stderr.write(`${printable(redactUrls(line))}\n`);
}

export function printError(error: unknown): void {
  for (const line of error instanceof MultilineError ? error.lines : [errorMessage(error)]) printNote(line);
}
