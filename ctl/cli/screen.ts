import { printable } from "../../base/text/printable.ts";
import type { Io } from "./io.ts";

export type ScreenIo = Pick<Io, "out" | "isTerminal" | "screenSize"> & Partial<Pick<Io, "env">>;

/** The usual size, for a terminal that tells none. */
const COLUMNS = 80;
const ROWS = 24;

/** Whether the output can be drawn again in place. */
export function canRedraw({ isTerminal, env }: ScreenIo): boolean {
  return isTerminal && env?.TERM !== "dumb";
}

/** Lines at the end of a terminal that are drawn again in place. No mode is set, so a command that is killed leaves none behind. */
export class Screen {
  readonly #io: ScreenIo;
  #shown: readonly string[] = [];

  constructor(io: ScreenIo) {
    this.#io = io;
  }

  /** How many lines fit. The cursor needs the last row. */
  get rows(): number {
    return Math.max(1, (this.#io.screenSize?.().rows || ROWS) - 1);
  }

  get columns(): number {
    return this.#io.screenSize?.().columns || COLUMNS;
  }

  /** Replaces what was drawn before. What does not fit is cut, because the cursor could not find its way back over it. */
  draw(lines: readonly string[]): void {
    const { rows, columns } = this;
    const fitting = lines.slice(0, rows).map((line) => cut(printable(line), columns));
    if (fitting.join("\n") === this.#shown.join("\n")) return;
    const up = this.#shown.length === 0 ? "" : `\x1b[${this.#shown.length}F`;
    // A terminal may draw a character two columns wide: wrapping is off for the time of this one write.
    const frame = `${up}\x1b[?7l${fitting.map((line) => `\x1b[2K${line}\n`).join("")}\x1b[?7h\x1b[J`;
    // As bytes, because control characters in a string are escaped.
    this.#io.out(Buffer.from(frame));
    this.#shown = fitting;
  }
}

function cut(line: string, columns: number): string {
  const characters = [...line];
  return characters.length <= columns ? line : `${characters.slice(0, columns - 1).join("")}…`;
}
