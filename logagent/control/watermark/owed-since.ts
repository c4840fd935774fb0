/**
 * For each entry with `ignoreOlderThanSeconds`, the time since which no write is skipped for its age: when the entry was added, or the
 * last barrier for which it has found all files. Times are milliseconds since the Unix epoch.
 */
export class OwedSince {
  /** The entries of the last run that have not started in this one. */
  readonly #lastRun: Map<string, number>;
  readonly #running = new Map<string, number>();
  readonly #overlaps: (a: string, b: string) => boolean;

  /** `overlaps` says whether two entries may select the same file. */
  constructor(saved: Iterable<readonly [string, number]>, overlaps: (a: string, b: string) => boolean) {
    this.#lastRun = new Map(saved);
    this.#overlaps = overlaps;
  }

  get saved(): [string, number][] {
    return [...this.#lastRun, ...this.#running];
  }

  of(entry: string, nowMs: number): number {
    return this.#running.getOrInsertComputed(entry, () => {
      const ownMs = this.#lastRun.get(entry);
      this.#lastRun.delete(entry);
      if (ownMs !== undefined) return ownMs;
      // Its `path` may have been edited during the stop.
      const predecessors = this.#lastRun.entries().filter(([other]) => this.#overlaps(entry, other));
      return predecessors.reduce((earliestMs, [, ms]) => Math.min(earliestMs, ms), nowMs);
    });
  }

  advance(entry: string, { scannedMs, nowMs }: { readonly scannedMs: number; readonly nowMs: number }): void {
    this.#running.set(entry, Math.max(scannedMs, this.of(entry, nowMs)));
  }

  /** Forgets all other entries, so that one that returns starts anew. */
  keepOnly(isKept: (entry: string) => boolean): void {
    this.#lastRun.clear();
    for (const entry of this.#running.keys()) if (!isKept(entry)) this.#running.delete(entry);
  }
}
