import type { Io } from "../../cli/io.ts";

const DRAW_EVERY_MS = 500;
const BAR_COLUMNS = 40;

/** Shows a person how far a check is, until the result is disposed of. A script gets nothing. */
export function showProgress(
  io: Pick<Io, "err" | "isTerminal">,
  total: number,
  done: () => number,
): Disposable {
  if (!io.isTerminal) return { [Symbol.dispose]: () => undefined };
  const draw = (): void => {
    const count = Math.min(total, Math.floor(done()));
    io.err(`\r${count} / ${total} [${"=".repeat((BAR_COLUMNS * count) / total).padEnd(BAR_COLUMNS)}]`);
  };
  const timer = setInterval(draw, DRAW_EVERY_MS);
  return {
    [Symbol.dispose]: () => {
      clearInterval(timer);
      draw();
      io.err("\n");
    },
  };
}
