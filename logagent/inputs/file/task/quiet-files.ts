import { setImmediate as nextTurn } from "node:timers/promises";
import type { Clock } from "../../../../base/async/clock.ts";
import { TimeSlice } from "../../../../base/async/slice.ts";
import type { OpenFile } from "../registry/open-file.ts";
import { nextPollMs } from "../registry/poll-schedule.ts";

/** A task with at least this many open files is wide: it takes the short cuts of ADR 11. With fewer they would save nothing. */
export const WIDE_FILES_MIN = 256;
/** Quiet files are swept at least this often, whatever the kernel reports. So a lost event only delays a line. */
export const SWEEP_SILENT_MS = 10_000;
/** A wide task polls each file in full, and scans in full, at least this often. */
export const IN_FULL_MS = 300_000;
/** After a change that the kernel has not reported, no sweep is left out for this long. */
const DISTRUST_MS = 3_600_000;

/** Returns the time since which the kernel has reported no write to the task's files. Undefined: it might not report one. */
export type Silence = () => number | undefined;

/**
 * The files of a wide task for which a poll would find nothing to do. A sweep only asks the kernel whether they have changed, and
 * hands each one that has back to the usual polls. Times are monotonic milliseconds.
 */
export class QuietFiles {
  readonly #clock: Clock;
  readonly #files = new Set<OpenFile>();
  #dueMs = Number.POSITIVE_INFINITY;
  /** When the last sweep began, and the last one that covered all files. */
  #sweptAtMs = 0;
  #allSweptAtMs = Number.NEGATIVE_INFINITY;

  readonly #silence: Silence | undefined;
  #distrustedUntilMs = 0;

  readonly #everyMs: number | undefined;

  /** `everyMs` is the interval between sweeps of recently written files. */
  constructor(clock: Clock, silence: Silence | undefined, everyMs?: number) {
    this.#everyMs = everyMs;
    this.#silence = silence;
    this.#clock = clock;
  }

  get size(): number {
    return this.#files.size;
  }

  get dueMs(): number {
    return this.#dueMs;
  }

  add(file: OpenFile, nowMs: number): void {
    this.#files.add(file);
    this.#dueMs = Math.min(this.#dueMs, nextPollMs(file, nowMs, this.#everyMs));
  }

  delete(file: OpenFile): void {
    this.#files.delete(file);
  }

  /** Hands a file back to the usual polls, if it is here. */
  wake(file: OpenFile | undefined): void {
    if (file !== undefined && this.#files.delete(file)) file.pollAt(0);
  }

  /** After a scan: hands back the files that it has found to be rotated, or another entry's. */
  review(): void {
    for (const file of this.#files) if (!file.isQuiet) this.wake(file);
  }

  /** Sweeps the files whose poll would be due, unless kernel events cover them. */
  async sweepDue(): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    const silentSinceMs = this.#silentSinceMs();
    if (
      silentSinceMs !== undefined &&
      nowMs >= this.#distrustedUntilMs &&
      nowMs - this.#allSweptAtMs < SWEEP_SILENT_MS
    )
      this.#dueMs = nextPollMs({ grownAtMs: silentSinceMs }, nowMs, this.#everyMs);
    else await this.#sweep(this.#sweptAtMs);
  }

  sweepAll(): Promise<void> {
    return this.#sweep(undefined);
  }

  /** Undefined: the silence has begun after the last sweep of all files, or there is none. */
  #silentSinceMs(): number | undefined {
    const sinceMs = this.#silence?.();
    return sinceMs !== undefined && sinceMs < this.#allSweptAtMs ? sinceMs : undefined;
  }

  async #sweep(lastMs: number | undefined): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    const slice = new TimeSlice(this.#clock);
    const changed: OpenFile[] = [];
    let isAll = true;
    this.#sweptAtMs = nowMs;
    this.#dueMs = Number.POSITIVE_INFINITY;
    for (const file of this.#files) {
      this.#dueMs = Math.min(this.#dueMs, nextPollMs(file, nowMs, this.#everyMs));
      if (lastMs !== undefined && nextPollMs(file, lastMs, this.#everyMs) > nowMs) {
        isAll = false;
        continue;
      }
      if (file.hasChanged()) changed.push(file);
      if (slice.isOver) await slice.yieldTurn();
    }
    if (changed.length > 0 && (await this.#staysSilent())) this.#distrustedUntilMs = nowMs + DISTRUST_MS;
    for (const file of changed) this.wake(file);
    if (isAll) this.#allSweptAtMs = nowMs;
  }

  /** An event may be on its way. The event loop asks the kernel between two turns. */
  async #staysSilent(): Promise<boolean> {
    if (this.#silentSinceMs() === undefined) return false;
    await nextTurn();
    await nextTurn();
    return this.#silentSinceMs() !== undefined;
  }
}
