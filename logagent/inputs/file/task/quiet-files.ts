import type { Clock } from "../../../../base/async/clock.ts";
import { TimeSlice } from "../../../../base/async/slice.ts";
import type { OpenFile } from "../registry/open-file.ts";
import { nextPollMs } from "../registry/poll-schedule.ts";
import type { WatchList } from "./watch-list.ts";

/** A task with at least this many open files is wide: it takes the short cuts of ADR 11. With fewer they would save nothing. */
export const WIDE_FILES_MIN = 256;
/** Watched files are swept this often, whatever the kernel reports. So a write without an event is only delayed. */
export const SWEEP_WATCHED_MS = 10_000;
/** A quiet file is polled in full, and a wide task scans in full, at least this often. */
export const IN_FULL_MS = 300_000;
/** After a write that the kernel has not reported, no watch is trusted for this long. */
const DISTRUST_MS = 3_600_000;

type Watches = Pick<WatchList, "verify" | "rulesOutWrite">;

/**
 * The files for which a poll would find nothing to do. A sweep only asks the kernel whether they have changed, and hands each one
 * that has back to the usual polls. Most sweeps leave out the files that have a watch. Times are monotonic milliseconds.
 */
export class QuietFiles {
  readonly #clock: Clock;
  readonly #watches: Watches;
  readonly #everyMs: number | undefined;
  readonly #polled = new Set<OpenFile>();
  /** These were unchanged after their watch had started. */
  readonly #watched = new Set<OpenFile>();
  #polledDueMs = Number.POSITIVE_INFINITY;
  #watchedDueMs = Number.POSITIVE_INFINITY;
  #sweptAtMs = 0;
  #distrustedUntilMs = 0;

  /** `everyMs` is the interval between sweeps of recently written files. */
  constructor(clock: Clock, watches: Watches, everyMs?: number) {
    this.#clock = clock;
    this.#watches = watches;
    this.#everyMs = everyMs;
  }

  get size(): number {
    return this.#polled.size + this.#watched.size;
  }

  get watched(): ReadonlySet<OpenFile> {
    return this.#watched;
  }

  get dueMs(): number {
    return Math.min(this.#polledDueMs, this.#watchedDueMs);
  }

  /** Leaves a file to its watch. Returns false if it has none that can be trusted, or has changed. */
  addWatched(file: OpenFile, nowMs: number): boolean {
    if (nowMs < this.#distrustedUntilMs || !this.#watches.verify(file)) return false;
    this.#polled.delete(file);
    this.#watched.add(file);
    this.#watchedDueMs = Math.min(this.#watchedDueMs, nowMs + SWEEP_WATCHED_MS);
    return true;
  }

  addPolled(file: OpenFile, nowMs: number): void {
    this.#polled.add(file);
    this.#polledDueMs = Math.min(this.#polledDueMs, nextPollMs(file, nowMs, this.#everyMs));
  }

  /** Call this when a file's watch has ended. */
  unwatch(file: OpenFile): void {
    if (this.#watched.delete(file)) this.addPolled(file, this.#clock.monotonicMs());
  }

  /** Returns whether the file was here. */
  delete(file: OpenFile): boolean {
    return this.#polled.delete(file) || this.#watched.delete(file);
  }

  /** Hands a file back to the usual polls, if it is here. */
  wake(file: OpenFile | undefined): void {
    if (file !== undefined && this.delete(file)) file.pollAt(0);
  }

  /** After a scan: hands back the files that it has found to be rotated, or another entry's. */
  review(): void {
    for (const file of [...this.#polled, ...this.#watched]) if (!file.isQuiet) this.wake(file);
  }

  unwatchAll(): void {
    for (const file of this.#watched) this.unwatch(file);
  }

  /** Hands back a watched file that has changed. */
  check(file: OpenFile): void {
    if (!this.#watched.has(file) || !file.hasChanged()) return;
    if (file.isWritten() && this.#watches.rulesOutWrite(file))
      this.#distrustedUntilMs = this.#clock.monotonicMs() + DISTRUST_MS;
    this.wake(file);
  }

  async sweepDue(): Promise<void> {
    if (this.#clock.monotonicMs() >= this.#watchedDueMs) await this.#sweepWatched();
    await this.#sweepPolled(this.#sweptAtMs);
  }

  async sweepAll(): Promise<void> {
    await this.#sweepWatched();
    await this.#sweepPolled(undefined);
  }

  /** With `lastMs`, only the files whose poll would have been due since then. */
  async #sweepPolled(lastMs: number | undefined): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    const slice = new TimeSlice(this.#clock);
    this.#sweptAtMs = nowMs;
    this.#polledDueMs = Number.POSITIVE_INFINITY;
    for (const file of this.#polled) {
      this.#polledDueMs = Math.min(this.#polledDueMs, nextPollMs(file, nowMs, this.#everyMs));
      if (lastMs !== undefined && nextPollMs(file, lastMs, this.#everyMs) > nowMs) continue;
      if (!this.addWatched(file, nowMs) && file.hasChanged()) this.wake(file);
      if (slice.isOver) await slice.yieldTurn();
    }
  }

  async #sweepWatched(): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    const slice = new TimeSlice(this.#clock);
    this.#watchedDueMs = this.#watched.size > 0 ? nowMs + SWEEP_WATCHED_MS : Number.POSITIVE_INFINITY;
    for (const file of this.#watched) {
      this.check(file);
      if (slice.isOver) await slice.yieldTurn();
    }
    if (nowMs < this.#distrustedUntilMs) this.unwatchAll();
  }
}
