import type { Clock } from "../../base/async/clock.ts";
import { mayOverlap } from "../../conf/fleet/replay.ts";

/**
 * For each entry with `ignoreOlderThanSeconds`, the time since which no write is skipped for its age: when the entry was added, or the
 * last barrier for which it has found all files. Times are milliseconds since the Unix epoch. All sinks share one instance.
 */
export class OwedSince {
  /** By {@link entryKey}: the entries of the last run that have not started in this one. */
  readonly #lastRun = new Map<string, { readonly path: string; readonly ms: number }>();
  readonly #running = new Map<string, number>();
  readonly #clock: Pick<Clock, "wallMs">;

  constructor(clock: Pick<Clock, "wallMs">) {
    this.#clock = clock;
  }

  get saved(): [string, number][] {
    return [...this.#lastRun.entries().map(([key, { ms }]): [string, number] => [key, ms]), ...this.#running];
  }

  /** Call this before a task starts. */
  restore(saved: Iterable<readonly [string, number]>): void {
    for (const [key, ms] of saved) this.#lastRun.set(key, { path: key.slice(key.indexOf(" ") + 1), ms });
  }

  of(sink: string, path: string): number {
    return this.#running.getOrInsertComputed(entryKey(sink, path), (key) => {
      const own = this.#lastRun.get(key);
      this.#lastRun.delete(key);
      if (own !== undefined) return own.ms;
      // Its `path` or its sink may have been edited during the stop.
      const predecessors = this.#lastRun.values().filter((other) => mayShareFiles(path, other.path));
      return predecessors.reduce((earliestMs, { ms }) => Math.min(earliestMs, ms), this.#clock.wallMs());
    });
  }

  advance(sink: string, path: string, scannedMs: number): void {
    this.#running.set(entryKey(sink, path), Math.max(scannedMs, this.of(sink, path)));
  }

  /** Forgets all other entries, so that one that returns starts anew. */
  keepOnly(isKept: (key: string) => boolean): void {
    this.#lastRun.clear();
    for (const key of this.#running.keys()) if (!isKept(key)) this.#running.delete(key);
  }
}

/** An entry's key in watermarks.json. A sink's name has no space. */
export function entryKey(sink: string, path: string): string {
  return `${sink} ${path}`;
}

/** Whether the `path`s of two entries may match the same file. */
export function mayShareFiles(a: string, b: string): boolean {
  return a === b || mayOverlap(a, b) || mayOverlap(b, a);
}
