import { appendFileSync, existsSync, renameSync, truncateSync } from "node:fs";
import type { LogFile } from "./log-text.ts";
import { accessLog, BLOCK_LINES } from "./log-text.ts";

/** The writer stays this far ahead of the broker. It is less than a generation, so only lines that have arrived are deleted. */
const BACKLOG_LINES = 20 * BLOCK_LINES;
const GENERATION_LINES = 50 * BLOCK_LINES;

/** A log that always has a backlog. It rotates, and takes 1.5 GB of disk at most. */
export class EndlessLog implements LogFile {
  readonly path: string;
  lines = 0;
  readonly #block = accessLog();

  constructor(path: string) {
    this.path = path;
  }

  stayAheadOf(arrivedLines: number): void {
    while (this.lines < arrivedLines + BACKLOG_LINES) {
      if (this.lines > 0 && this.lines % GENERATION_LINES === 0) this.#rotate();
      appendFileSync(this.path, this.#block);
      this.lines += BLOCK_LINES;
    }
  }

  #rotate(): void {
    const rotated = `${this.path}.1`;
    // The agent holds a deleted file open for a while, and with it the disk.
    if (existsSync(rotated)) truncateSync(rotated);
    renameSync(this.path, rotated);
  }
}
