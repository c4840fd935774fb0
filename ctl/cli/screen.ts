import { printable } from "../../base/text/printable.ts";
import type { Io } from "./io.ts";

export type ScreenIo = Pick<Io, "out" | "isTerminal" | "screenSize"> & Partial<Pick<Io, "env">>;

/** Defaults for a terminal that doesn't report its size. */
const COLUMNS = 80;
const ROWS = 24;

export function canRedraw({ isTerminal, env }: ScreenIo): boolean {
  return isTerminal && env?.TERM !== "dumb";
}

/** Redraws the last lines of a terminal in place. Leaves no terminal mode set, so a killed command needs no cleanup. */
export class Screen {
  readonly #io: ScreenIo;
  #shown: readonly string[] = [];

  constructor(io: ScreenIo) {
    this.#io = io;
  }

  /** Usable rows. The cursor occupies the last one. */
  get rows(): number {
    return Math.max(1, (this.#io.screenSize?.().rows || ROWS) - 1);
  }

  get columns(): number {
    return this.#io.screenSize?.().columns || COLUMNS;
  }

  /** Replaces the previous frame. Truncates to the screen size, because wrapping or scrolling would break the cursor move. */
  draw(lines: readonly string[]): void {
    const { rows, columns } = this;
    const fitting = lines.slice(0, rows).map((line) => cut(printable(line), columns));
    if (fitting.join("\n") === this.#shown.join("\n")) return;
    const up = this.#shown.length === 0 ? "" : `\x1b[${this.#shown.length}F`;
    // A character can be two columns wide, so auto-wrap is disabled during this write.
    const frame = `${up}\x1b[?7l${fitting.map((line) => `\x1b[2K${line}\n`).join("")}\x1b[?7h\x1b[J`;
    // Written as bytes, because control characters in a string would be escaped.
    this.#io.out(Buffer.from(frame));
    this.#shown = fitting;
  }
}

function cut(line: string, columns: number): string {
  const characters = [...line];
  return characters.length <= columns ? line : `${characters.slice(0, columns - 1).join("")}…`;
}
