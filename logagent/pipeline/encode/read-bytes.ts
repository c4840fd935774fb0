import { read, readSync } from "node:fs";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Clock } from "../../../base/async/clock.ts";

/** A full read within this time holds up little. It allows for a wait for the processor on a busy server. */
export const PROMPT_MS = 20;
/** After so many prompt reads in a row, the next one is expected to be prompt too. */
export const PROMPT_READS_MIN = 8;

/**
 * The large reads of one file. They begin in the thread pool, where a slow disk holds up nothing else. But the way through
 * the pool adds about a tenth to the cost of an uncompressed line. So a file that answers promptly is read on this thread.
 */
export class LargeReads {
  readonly #clock: Pick<Clock, "monotonicMs">;
  #promptReads = 0;

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  get usesPool(): boolean {
    return this.#promptReads < PROMPT_READS_MIN;
  }

  /** Reads once, and returns the number of bytes. The event loop has a turn either way. */
  async read(fd: number, bytes: Buffer, position: number): Promise<number> {
    const { usesPool } = this;
    const before = this.#promptReads;
    this.#promptReads = 0;
    if (!usesPool) await nextTurn();
    const beganMs = this.#clock.monotonicMs();
    const got = usesPool ? await readInPool(fd, bytes, position) : readNow(fd, bytes, position);
    if (got === bytes.byteLength && this.#clock.monotonicMs() - beganMs <= PROMPT_MS)
      this.#promptReads = before + 1;
    return got;
  }
}

export function readNow(fd: number, bytes: Buffer, position: number): number {
  return readSync(fd, bytes, 0, bytes.byteLength, position);
}

export function readInPool(fd: number, bytes: Buffer, position: number): Promise<number> {
  return new Promise((resolve, reject) => {
    read(fd, bytes, 0, bytes.byteLength, position, (error, got) => (error ? reject(error) : resolve(got)));
  });
}
