import type { Clock } from "../../../../base/async/clock.ts";
import { watchedFilesMax } from "./watch-limits.ts";

/** A ranking leaves this share of the watches free, so that a file that was just written gets one at once. */
const SPARE_SHARE = 1 / 8;
/** Files are ranked at most this often, because that sorts all of them. */
const RANK_MS = 5_000;
/** A file that could not be watched is tried again after this long. */
const RETRY_MS = 1_000;
/** After the system has run out of watches, the agent makes do with half of its own for this long. */
const SHORTAGE_MS = 300_000;

/** An inotify watch that ends at its first event, or why there is none. */
export type Started = { close(): void } | "failed" | "exhausted";

export interface FileWatchesOptions {
  readonly clock: Clock;
  readonly watchOnce: (fd: number, ended: () => void) => Started;
  readonly filesMax?: number | undefined;
}

/** A request for events about the writes to one file. Only `FileWatches` changes it. */
export interface FileWatch {
  readonly fd: number;
  readonly onEnd: (cause: "changed" | "revoked") => void;
  priority: number;
  watcher?: { close(): void } | undefined;
}

/** Shares an agent's file watches among its tasks. The files with the highest priority get them. Times are monotonic. */
export class FileWatches {
  readonly #options: FileWatchesOptions;
  readonly #granted = new Set<FileWatch>();
  /** The granted requests whose watch has ended, each with the time from which `watchAgain` restarts it. */
  readonly #ended = new Map<FileWatch, number>();
  readonly #waiting = new Set<FileWatch>();
  #filesMax: number | undefined;
  /** The highest priority that got no watch in the last ranking. */
  #cutoff = Number.NEGATIVE_INFINITY;
  #rankedAtMs = Number.NEGATIVE_INFINITY;
  #isRankingStale = false;
  #shortage: { readonly limit: number; readonly untilMs: number } | undefined;

  constructor(options: FileWatchesOptions) {
    this.#options = options;
  }

  /** Calls `onEnd` at the first change after each `watchAgain`, if the file gets a watch. Delete the request before closing `fd`. */
  add(fd: number, priority: number, onEnd: FileWatch["onEnd"]): FileWatch {
    const request = { fd, priority, onEnd };
    this.#admit(request);
    return request;
  }

  setPriority(request: FileWatch, priority: number): void {
    if (request.priority === priority) return;
    request.priority = priority;
    if (this.#granted.has(request)) this.#isRankingStale ||= priority < this.#cutoff;
    else this.#admit(request);
  }

  delete(request: FileWatch): void {
    this.#isRankingStale ||= this.#granted.has(request);
    this.#release(request);
  }

  /** False while the file waits for a watch, or can't be watched. */
  isGranted(request: FileWatch): boolean {
    return this.#granted.has(request) && (this.#ended.get(request) ?? 0) === 0;
  }

  /** Call it if the system has no watch left for a directory. */
  makeRoom(): void {
    if (this.#shortage === undefined) this.#beginShortage();
  }

  /** Restarts the watches that have ended, and moves watches to the files with the highest priority. */
  watchAgain(): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (this.#shortage !== undefined && nowMs >= this.#shortage.untilMs) {
      this.#shortage = undefined;
      this.#isRankingStale = true;
    }
    for (const [request, fromMs] of this.#ended) if (nowMs >= fromMs) this.#start(request);
    if (this.#waiting.size === 0 && this.#granted.size <= this.#limit)
      this.#cutoff = Number.NEGATIVE_INFINITY;
    else if (this.#isRankingStale && nowMs - this.#rankedAtMs >= RANK_MS) this.#rank(nowMs);
  }

  /** The next ranking frees watches for directories, and for other programs. */
  #beginShortage(): void {
    this.#shortage = {
      limit: this.#granted.size >> 1,
      untilMs: this.#options.clock.monotonicMs() + SHORTAGE_MS,
    };
    this.#isRankingStale = true;
  }

  get #limit(): number {
    this.#filesMax ??= this.#options.filesMax ?? watchedFilesMax();
    return this.#shortage?.limit ?? this.#filesMax;
  }

  #admit(request: FileWatch): void {
    const outranks = request.priority > this.#cutoff;
    if (outranks && this.#granted.size < this.#limit) this.#grant(request);
    else this.#wait(request);
    this.#isRankingStale ||= outranks;
  }

  #rank(nowMs: number): void {
    this.#rankedAtMs = nowMs;
    this.#isRankingStale = false;
    const all = [...this.#granted, ...this.#waiting];
    all.sort((a, b) => b.priority - a.priority);
    const count = all.length <= this.#limit ? all.length : Math.ceil(this.#limit * (1 - SPARE_SHARE));
    this.#cutoff = all[count]?.priority ?? Number.NEGATIVE_INFINITY;
    for (const request of all.slice(count)) if (this.#granted.has(request)) this.#wait(request);
    for (const request of all.slice(0, count))
      if (!this.#granted.has(request) && this.#granted.size < this.#limit) this.#grant(request);
  }

  #grant(request: FileWatch): void {
    this.#release(request);
    this.#granted.add(request);
    this.#start(request);
  }

  #wait(request: FileWatch): void {
    const wasWatched = request.watcher !== undefined;
    this.#release(request);
    this.#waiting.add(request);
    if (wasWatched) request.onEnd("revoked");
  }

  #release(request: FileWatch): void {
    request.watcher?.close();
    request.watcher = undefined;
    this.#ended.delete(request);
    this.#granted.delete(request);
    this.#waiting.delete(request);
  }

  #start(request: FileWatch): void {
    const { clock, watchOnce } = this.#options;
    this.#ended.delete(request);
    const started = watchOnce(request.fd, () => {
      request.watcher = undefined;
      this.#ended.set(request, 0);
      request.onEnd("changed");
    });
    if (started === "failed") this.#ended.set(request, clock.monotonicMs() + RETRY_MS);
    else if (started === "exhausted") {
      this.#wait(request);
      this.#beginShortage();
    } else request.watcher = started;
  }
}
