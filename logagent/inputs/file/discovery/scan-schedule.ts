import { setImmediate as nextTurn } from "node:timers/promises";
import PQueue from "p-queue";
import type { Abortable } from "../../../../base/async/abort.ts";
import { nextMultiple } from "../../../../base/async/clock.ts";
import { DirectoryCache } from "../../../files/directory-cache.ts";
import { MountTable } from "../../../files/mounts.ts";
import { Subtrees } from "../../../files/subtrees.ts";

/** The interval between two full scans of a polled task. A watched one has them only with its searches. */
export const SCAN_MS = 1_000;
/** A hint starts a scan early, but at least this long after the last one. */
export const SCAN_MIN_MS = 100;
/**
 * The pause after a scan is this many times its CPU time, and at least its duration. On an overloaded host a scan mostly waits for
 * a CPU, and a long pause would miss short-lived files.
 */
const PAUSE_FACTOR = 4;
/** Caps that pause, because a scan also seems slow if the process was suspended during it. */
export const REST_MAX_MS = 30_000;

/** With more changed names than this, a scan covers the whole glob. */
export const CHANGED_NAMES_MAX = 128;

/** The interval between searches for rotated files while nothing changes. */
export const SEARCH_MS = 10_000;

/** The limit on concurrent scans for all tasks of an agent. One turn of the event loop starts at most this many. */
export const SCANS_AT_ONCE_MAX = 4;

interface FinishedScan {
  readonly beganAtMs: number;
  readonly endedAtMs: number;
  /** The thread's CPU time meanwhile. By default, all of it. */
  readonly cpuMs?: number | undefined;
  /** Files were renamed during the scan. */
  readonly isStale: boolean;
}

/** Schedules the scans of a task, and its searches for rotated files. Times are monotonic milliseconds. */
export class ScanSchedule {
  nextMs = 0;
  nextSearchMs = 0;
  /** The number of scans that have started. */
  scans = 0;
  /** The number of scans that have ended. */
  ended = 0;
  /** The current scan covers only the changed names, and so does not postpone the next full one. */
  isPartial = false;
  #endedAtMs = 0;
  #pauseMs = 0;
  #excludedMs = 0;
  /** When a scan must cover the whole glob again. */
  #nextFullMs = 0;
  /** Something other than the interval has asked for a full scan, since the last one began. */
  #isFullOwed = true;
  /** The names that watches have reported since the last scan began. */
  readonly #names = new Set<string>();

  /** Call this when a scan begins. Returns what it has to cover, unless that is the whole glob. */
  begin(nowMs: number): Subtrees | undefined {
    this.scans += 1;
    this.isPartial = false;
    const { size } = this.#names;
    const isFull = size === 0 || size > CHANGED_NAMES_MAX || nowMs >= this.#nextFullMs;
    const names = isFull ? undefined : new Subtrees(this.#names);
    this.#names.clear();
    if (isFull) this.#isFullOwed = false;
    return names;
  }

  /** Excludes the time spent opening files from the pause. Otherwise thousands of new files would delay the next scan by a minute. */
  excludeFromPause(ms: number): void {
    this.#excludedMs += ms;
  }

  /** The pause for a periodic search delays only the next search. A short-lived file must not wait for it. */
  searchedPeriodically(span: { readonly beganAtMs: number; readonly endedAtMs: number }): void {
    const tookMs = span.endedAtMs - span.beganAtMs;
    this.excludeFromPause(tookMs);
    if (this.nextSearchMs > 0)
      this.nextSearchMs = Math.max(
        this.nextSearchMs,
        span.endedAtMs + Math.min(tookMs * PAUSE_FACTOR, REST_MAX_MS),
      );
  }

  /** Schedules the next scan. */
  scanned({ beganAtMs, endedAtMs, isStale, cpuMs = endedAtMs - beganAtMs }: FinishedScan): void {
    const tookMs = endedAtMs - beganAtMs;
    const factor = Math.max(1, PAUSE_FACTOR * (cpuMs < tookMs ? cpuMs / tookMs : 1));
    this.#endedAtMs = endedAtMs;
    this.ended = this.scans;
    this.#pauseMs = Math.min((tookMs - this.#excludedMs) * factor, REST_MAX_MS);
    this.#excludedMs = 0;
    // Scans are aligned with polls, so that an agent wakes once for both.
    if (!this.isPartial) this.#nextFullMs = nextMultiple(endedAtMs, SCAN_MS);
    if (isStale) this.#nextFullMs = 0;
    this.nextMs = Math.max(this.#earliestMs, this.#names.size > 0 ? 0 : this.#nextFullMs);
  }

  /** A watch has reported that this name, or names below it, were added or removed. */
  hinted(path: string): void {
    if (this.#names.size <= CHANGED_NAMES_MAX) this.#names.add(path);
    this.nextMs = Math.min(this.nextMs, this.#earliestMs);
  }

  searchSoon(): void {
    this.nextSearchMs = 0;
    this.hurry();
  }

  /** Brings the periodic search forward. Unlike after `searchSoon()`, a wide task may replace it with a sweep. */
  searchEarly(nowMs: number): void {
    this.nextSearchMs = Math.min(this.nextSearchMs, nowMs);
    this.hurry();
  }

  /** Starts a full scan as early as the pause allows. */
  hurry(): void {
    this.#isFullOwed = true;
    this.#nextFullMs = 0;
    this.nextMs = Math.min(this.nextMs, this.#earliestMs);
  }

  /** Skips a full scan that only the interval has made due, if events would have reported all that it could find. */
  skipPeriodic(nowMs: number, waitsForEvents: () => boolean): void {
    if (nowMs < this.#nextFullMs || this.#isFullOwed || this.#nextFullMs === 0 || !waitsForEvents()) return;
    this.#nextFullMs = nextMultiple(nowMs, SCAN_MS);
    if (this.#names.size === 0) this.nextMs = this.#nextFullMs;
  }

  /** Whether the next scan is more than a periodic check. */
  get isHurried(): boolean {
    return this.#isFullOwed || this.#nextFullMs === 0 || this.#names.size > 0;
  }

  get #earliestMs(): number {
    return this.#endedAtMs + Math.max(SCAN_MIN_MS, this.#pauseMs);
  }
}

/**
 * Lets only a few tasks of an agent scan at a time. A thousand scans at once would block the event loop, and so every delivery.
 * The queue holds at most one scan per task or open file, because each waits for its scan.
 */
export class ScanQueue {
  /** The directory listings that all scans share. */
  readonly folders: DirectoryCache;
  /** Tells which mounts scans must not touch. */
  readonly mounts: MountTable;
  readonly #queue = new PQueue({ concurrency: SCANS_AT_ONCE_MAX });
  /** Large tasks leave a place to the others, whose short-lived files can't wait. */
  readonly #largeTasks = new PQueue({ concurrency: SCANS_AT_ONCE_MAX - 1 });
  /** The number of running `runFirst` calls. New scans wait for them. */
  #pauses = 0;

  constructor(mounts: MountTable = new MountTable()) {
    this.mounts = mounts;
    this.folders = new DirectoryCache(mounts);
  }

  get waiting(): number {
    return this.#queue.size + this.#largeTasks.size;
  }

  /** Runs `work`. No new scan starts until it has ended. */
  async runFirst(work: () => Promise<void>): Promise<void> {
    this.#pauses += 1;
    this.#queue.pause();
    try {
      await work();
    } finally {
      this.#pauses -= 1;
      if (this.#pauses === 0) this.#queue.start();
    }
  }

  /**
   * Resolves when `scan` has ended. Rejects with the signal's reason if the signal aborts before the scan starts.
   * A running scan is awaited, and must check the signal itself.
   */
  async run<Result>(
    scan: () => Promise<Result>,
    options: Abortable & { readonly isLarge?: boolean },
  ): Promise<Result> {
    const { signal, isLarge = false } = options;
    signal.throwIfAborted();
    const waiting = new AbortController();
    const leave = () => waiting.abort(signal.reason);
    signal.addEventListener("abort", leave, { once: true });
    const begin = async () => {
      // A short scan never yields. Without this wait, all queued scans would run in one turn of the event loop.
      await nextTurn();
      signal.removeEventListener("abort", leave);
      signal.throwIfAborted();
      return await scan();
    };
    const enqueue = () => this.#queue.add(begin, { signal: waiting.signal });
    try {
      return await (isLarge ? this.#largeTasks.add(enqueue, { signal: waiting.signal }) : enqueue());
    } finally {
      signal.removeEventListener("abort", leave);
    }
  }
}
