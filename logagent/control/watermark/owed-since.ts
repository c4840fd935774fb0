/**
 * For each entry, the time before which it has found every file that it owes: the time at which it was added, or its watermark if that
 * is later. Times are milliseconds since the Unix epoch.
 */
export class OwedSince {
  #byEntry: ReadonlyMap<string, number>;
  readonly #isRemoved: (entry: string) => boolean;
  /** The earliest time of the entries that were removed since the last `advance()`. */
  #removedMs: number | undefined;

  constructor(saved: Iterable<readonly [string, number]>, isRemoved: (entry: string) => boolean) {
    this.#byEntry = new Map(saved);
    this.#isRemoved = isRemoved;
  }

  get saved(): [string, number][] {
    return [...this.#byEntry];
  }

  /** A new entry may be a removed one with an edited `path`, so it takes that entry's time. */
  of(entry: string, nowMs: number): number {
    return Math.min(nowMs, this.#byEntry.get(entry) ?? this.#earliestRemovedMs());
  }

  /** Takes the watermarks of all running entries. */
  advance(watermarks: Iterable<readonly [string, number]>, nowMs: number): void {
    this.#removedMs = undefined;
    this.#byEntry = new Map(
      Array.from(watermarks, ([entry, watermarkMs]) => [entry, Math.max(watermarkMs, this.of(entry, nowMs))]),
    );
    this.#removedMs = undefined;
  }

  #earliestRemovedMs(): number {
    this.#removedMs ??= this.#byEntry
      .entries()
      .filter(([entry]) => this.#isRemoved(entry))
      .reduce((earliestMs, [, ms]) => Math.min(earliestMs, ms), Number.POSITIVE_INFINITY);
    return this.#removedMs;
  }
}
