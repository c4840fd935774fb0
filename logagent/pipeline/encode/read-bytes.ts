import { read, readSync } from "node:fs";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Clock } from "../../../base/async/clock.ts";

/** A full read within this time counts as fast. It allows for scheduling delay on a busy server. */
export const FAST_READ_MS = 20;
/** After this many consecutive fast reads, the next one is expected to be fast too. */
export const FAST_READS_MIN = 8;

/**
 * Does the large reads of one file. They start in the thread pool, so a slow disk can't block the event loop. But the
 * pool adds about 10% to the cost of an uncompressed line, so a consistently fast file is read synchronously.
 */
export class LargeReads {
  readonly #clock: Pick<Clock, "monotonicMs">;
  #fastReads = 0;

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  get usesPool(): boolean {
    return this.#fastReads < FAST_READS_MIN;
  }

  /** Reads once and returns the byte count. Always yields to the event loop. */
  async read(fd: number, bytes: Buffer, position: number): Promise<number> {
    const { usesPool } = this;
    const before = this.#fastReads;
    this.#fastReads = 0;
    if (!usesPool) await nextTurn();
    const beganMs = this.#clock.monotonicMs();
    const got = usesPool ? await readInPool(fd, bytes, position) : readNow(fd, bytes, position);
    if (got === bytes.byteLength && this.#clock.monotonicMs() - beganMs <= FAST_READ_MS)
      this.#fastReads = before + 1;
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
