import { CLEAR_LINE } from "../../../base/log/logger.ts";
import type { Progress } from "../../control/shutdown.ts";

const REDRAW_MS = 200;

/** The progress of `run --once` on stderr, which must be a terminal. Each update overwrites the last one. */
export class ProgressLine implements Disposable {
  #drawnAtMs = Number.NEGATIVE_INFINITY;

  constructor() {
    // Writes fail once the terminal is closed, and the run goes on.
    process.stderr.on("error", () => undefined);
  }

  update({ bytesAcked, bytesLeft }: Progress): void {
    if (bytesLeft === 0 || performance.now() - this.#drawnAtMs < REDRAW_MS) return;
    this.#drawnAtMs = performance.now();
    const total = bytesAcked + bytesLeft;
    const percent = Math.floor((100 * bytesAcked) / total);
    process.stderr.write(
      `${CLEAR_LINE}Shipped ${megabytes(bytesAcked)} of ${megabytes(total)} MB (${percent}%)`,
    );
  }

  [Symbol.dispose](): void {
    process.stderr.write(CLEAR_LINE);
  }
}

function megabytes(bytes: number): string {
  return (bytes / 1e6).toFixed(2);
}
