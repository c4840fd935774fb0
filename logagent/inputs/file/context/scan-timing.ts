/** The interval between two scans for new names. */
export const SCAN_MS = 1_000;
/** A hint starts a scan early, but at least this long after the last one. */
export const SCAN_MIN_MS = 100;
/** The pause after a scan is at least this many times its duration. */
const REST_FACTOR = 4;
/** The limit of that pause. A scan also takes long if the agent was stopped in the middle of it. */
export const REST_MAX_MS = 30_000;

/** Files that have left the pattern are searched for this often, unless something has changed. */
export const SEARCH_MS = 10_000;

/** Schedules the scans of a task, and its searches for rotated files. Times are monotonic milliseconds. */
export class ScanTiming {
  nextMs = 0;
  nextSearchMs = 0;
  /** How many have begun. */
  scans = 0;
  #endedAtMs = 0;
  #restMs = 0;
  #leftOutMs = 0;

  /** Excludes the time spent opening files from the pause. Otherwise thousands of new files would delay the next scan by a minute. */
  leaveOut(ms: number): void {
    this.#leftOutMs += ms;
  }

  /** Schedules the next scan. `isStale`: files were renamed during this one. */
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
    this.#restMs = Math.min((endedAtMs - beganAtMs - this.#leftOutMs) * REST_FACTOR, REST_MAX_MS);
    this.#leftOutMs = 0;
    // Scans lie on the grid of the looks, so an idle agent wakes once for both.
    const gridMs = SCAN_MS - (endedAtMs % SCAN_MS);
    this.nextMs = endedAtMs + Math.max(SCAN_MIN_MS, isStale ? 0 : gridMs, this.#restMs);
  }

  searchSoon(): void {
    this.nextSearchMs = 0;
    this.hurry();
  }

  /** Starts the next scan as early as the pause allows. */
  hurry(): void {
    this.nextMs = Math.min(this.nextMs, this.#endedAtMs + Math.max(SCAN_MIN_MS, this.#restMs));
  }
}
