import { ENTRIES_MAX } from "../../../conf/collect/parse-config.ts";

/** Room for the current entries and as many former ones. */
export const APPLIED_ENTRIES_MAX = 2 * ENTRIES_MAX;

/** When each config entry was last applied, by its `path`. Evicts the least recently applied when full. */
export class AppliedEntries {
  /** Oldest first; milliseconds since the Unix epoch. */
  readonly #atMs: Map<string, number>;
  /** Cached, so that all tasks started by one config share a copy. */
  #snapshot: ReadonlyMap<string, number> | undefined;

  constructor(entries: ReadonlyMap<string, number>) {
    this.#atMs = new Map([...entries].sort(([, a], [, b]) => a - b));
  }

  has(entryPath: string): boolean {
    return this.#atMs.has(entryPath);
  }

  atMs(entryPath: string): number | undefined {
    return this.#atMs.get(entryPath);
  }

  /** Returns a snapshot that later calls to `mark` do not change. */
  all(): ReadonlyMap<string, number> {
    this.#snapshot ??= new Map(this.#atMs);
    return this.#snapshot;
  }

  mark(entryPath: string, nowMs: number): void {
    this.#atMs.delete(entryPath);
    this.#atMs.set(entryPath, nowMs);
    this.#snapshot = undefined;
    for (const oldest of this.#atMs.keys()) {
      if (this.#atMs.size <= APPLIED_ENTRIES_MAX) break;
      this.#atMs.delete(oldest);
    }
  }
}
