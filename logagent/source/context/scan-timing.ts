/** Folders are read again for new names. */
export const SCAN_MS = 1_000;
/** A hint makes a scan earlier, but not sooner than this after the last. */
export const SCAN_MIN_MS = 100;
/** One that took long, among very many names, is followed by a rest of so many times that. */
const REST_FACTOR = 4;

/** Files that have left the pattern are searched for this often, unless something has changed. */
export const SEARCH_MS = 10_000;

/** When a task scans its pattern again, and when that scan also searches for rotated files. Times are monotonic milliseconds. */
export class ScanTiming {
  nextMs = 0;
  nextSearchMs = 0;
  #endedAtMs = 0;
  #restMs = 0;
  #leftOutMs = 0;

  /** The time in which a scan opens files earns no rest. After thousands of new files, the next one would else wait for a minute. */
  leaveOut(ms: number): void {
    this.#leftOutMs += ms;
  }

  /** `isStale`: files changed places meanwhile. */
  scanned({
    beganAtMs,
    endedAtMs,
    isStale,
  }: {
    readonly beganAtMs: number;
    readonly endedAtMs: number;
    readonly isStale: boolean;
  }): void {
    this.#endedAtMs = endedAtMs;
    this.#restMs = (endedAtMs - beganAtMs - this.#leftOutMs) * REST_FACTOR;
    this.#leftOutMs = 0;
    // Scans lie on the grid of the looks, so an idle agent wakes once for both.
    const gridMs = SCAN_MS - (endedAtMs % SCAN_MS);
    this.nextMs = endedAtMs + Math.max(SCAN_MIN_MS, isStale ? 0 : gridMs, this.#restMs);
  }

  searchSoon(): void {
    this.nextSearchMs = 0;
    this.hurry();
  }

  /** There is news. */
  hurry(): void {
    this.nextMs = Math.min(this.nextMs, this.#endedAtMs + Math.max(SCAN_MIN_MS, this.#restMs));
  }
}
