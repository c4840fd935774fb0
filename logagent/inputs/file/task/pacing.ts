import { basename, dirname, join } from "node:path";
import { nextMultiple } from "../../../../base/async/clock.ts";
import { getOrCompute } from "../../../../base/memoize.ts";
import type { FlushSchedule } from "../../../outputs/flush-schedule.ts";
import { SMALL_CHUNK_BYTES } from "../../shared/chunk-pool.ts";
import { realPathOf } from "../fs/stat.ts";
import type { OpenFile } from "../registry/open-file.ts";
import { nextPollMs, POLL_IDLE_MS, POLL_MS } from "../registry/poll-schedule.ts";

/** After a name has appeared near a file, a `copytruncate` may take this long to copy, sync and truncate it. */
export const COPY_WARNING_MS = 30_000;
/** A name change this soon after a file was opened may be the file's own creation. */
const JUST_OPENED_MS = 1_000;
/** A write after a silence may be the start of `job > app.log`. A single line also costs less this way than a busy directory. */
const JOB = { afterSilenceMs: 5_000, eagerMs: 1_000 } as const;
/** A file that was truncated is read eagerly until it has not grown for this long. */
const TRUNCATED_EAGER_MS = 3_600_000;
/** A deleted file that has not grown for this long is polled this often. It can hardly be truncated, and rarely grows again. */
const ABANDONED_POLL_MS = 5_000;

/**
 * Decides how soon a task reads new bytes. They normally wait in their file until the next flush time. They are safe there,
 * because the file is open: only a truncation destroys them. So a file that may be truncated is read *eagerly*, at each
 * inotify event, and its lines wait in the sink instead. ADR 15 lists the signs. Times are monotonic milliseconds.
 */
export class Pacing {
  /** The interval between reads. It divides the flush interval. Undefined if that is so short that all reads are eager. */
  readonly everyMs: number | undefined;
  readonly #flush: FlushSchedule;
  /** The directories with a file that is read eagerly. The file's polls keep them here. */
  readonly #eagerFolders = new RecentFolders(POLL_IDLE_MS + POLL_MS);
  /** The directories whose files may just have been copied. */
  readonly #warnedFolders = new RecentFolders(COPY_WARNING_MS);
  readonly #jobStartedAtMs = new WeakMap<OpenFile, number>();
  readonly #isLinked = new WeakMap<OpenFile, boolean>();

  constructor(flush: FlushSchedule) {
    const { intervalMs } = flush;
    this.#flush = flush;
    // A longer pause would widen the window for a truncation, and save little.
    this.everyMs = intervalMs < POLL_MS ? undefined : intervalMs / Math.ceil(intervalMs / POLL_IDLE_MS);
  }

  /** Whether a write to the file is read at once. */
  readsAtOnce(file: OpenFile, nowMs: number): boolean {
    return this.everyMs === undefined || this.#flush.isIdle || this.#mayBeTruncated(file, nowMs);
  }

  /** Whether a write to any file in the directory is read at once. */
  readsAtOnceIn(folder: string, nowMs: number): boolean {
    if (this.everyMs === undefined || this.#flush.isIdle) return true;
    return this.#eagerFolders.addedAtMs(folder, nowMs) !== undefined;
  }

  /** Whether the file's next write would be read at once because it follows a silence. */
  isSilent(file: OpenFile, nowMs: number): boolean {
    return this.everyMs !== undefined && file.stream.isActive && nowMs - file.grownAtMs >= JOB.afterSilenceMs;
  }

  /** Whether a name has recently appeared that may be a copy of the file. A link's target is copied elsewhere, unnoticed. */
  isWarned(file: OpenFile, nowMs: number): boolean {
    if (this.#warnedFolders.isEmpty) return false;
    const atMs = this.#warnedFolders.addedAtMs(dirname(file.stream.logPath), nowMs);
    if (atMs === undefined || atMs - file.openedAtMs < JUST_OPENED_MS) return false;
    return !getOrCompute(this.#isLinked, file, isAwayFromItsPath);
  }

  /** The time of a new file's first poll. The first lines of small files wait too, and so share one write of their IDs. */
  opened(file: OpenFile, nowMs: number): number {
    const mayWait = file.stream.isActive && file.size <= SMALL_CHUNK_BYTES && !this.readsAtOnce(file, nowMs);
    return mayWait && this.everyMs !== undefined ? nextMultiple(nowMs, this.everyMs) : 0;
  }

  /** Call this after each poll. Returns the time of the next one. */
  polled(file: OpenFile, nowMs: number): number {
    const { isActive, state, logPath } = file.stream;
    if (this.everyMs === undefined) return nextPollMs(file, nowMs);
    if (this.#mayBeTruncated(file, nowMs)) {
      this.#eagerFolders.add(dirname(logPath), nowMs);
      return nextPollMs(file, nowMs);
    }
    // Other files wait for a timeout or for their turn.
    const waitsForLines =
      (isActive || state === "lingering") && (file.grownAtMs === nowMs || file.size === file.cursor.offset);
    if (!waitsForLines) return nextPollMs(file, nowMs);
    const isAbandoned = file.isDeleted && nowMs - file.grownAtMs > ABANDONED_POLL_MS;
    return nextMultiple(nowMs, isAbandoned ? ABANDONED_POLL_MS : this.everyMs);
  }

  /** Call this at an inotify event for a write. Returns whether to read the file at once. */
  written(file: OpenFile, nowMs: number): boolean {
    if (this.isSilent(file, nowMs)) {
      this.#jobStartedAtMs.set(file, nowMs);
      this.#eagerFolders.add(dirname(file.stream.logPath), nowMs);
    }
    return this.readsAtOnce(file, nowMs);
  }

  /** A name has appeared that may be a copy of a log in this directory. Its truncation would follow. */
  warn(folder: string, files: Iterable<OpenFile>, nowMs: number): void {
    if (this.everyMs === undefined) return;
    this.#warnedFolders.add(folder, nowMs);
    for (const file of files) {
      const { isActive, logPath } = file.stream;
      const mayBeInFolder = isActive && logPath.lastIndexOf("/") <= folder.length;
      if (!mayBeInFolder || this.isSilent(file, nowMs) || !this.isWarned(file, nowMs)) continue;
      this.#eagerFolders.add(dirname(logPath), nowMs);
      file.pollAt(0);
    }
  }

  #mayBeTruncated(file: OpenFile, nowMs: number): boolean {
    if (!file.stream.isActive) return false;
    if (file.checkpoint.followsTruncation === true && nowMs - file.grownAtMs < TRUNCATED_EAGER_MS)
      return true;
    const jobStartedAtMs = this.#jobStartedAtMs.get(file) ?? Number.NEGATIVE_INFINITY;
    return nowMs - jobStartedAtMs < JOB.eagerMs || this.isWarned(file, nowMs);
  }
}

/** Whether the path is a link to the file, or the file has just been renamed. */
function isAwayFromItsPath({ path, stream: { logPath } }: OpenFile): boolean {
  return path !== logPath && path !== join(realPathOf(dirname(logPath)) ?? "", basename(logPath));
}

/** A set of directories, each of which expires some time after it was last added. */
class RecentFolders {
  /** Oldest first. */
  readonly #addedAtMs = new Map<string, number>();
  readonly #keptMs: number;

  constructor(keptMs: number) {
    this.#keptMs = keptMs;
  }

  get isEmpty(): boolean {
    return this.#addedAtMs.size === 0;
  }

  add(folder: string, nowMs: number): void {
    this.#expire(nowMs);
    this.#addedAtMs.delete(folder);
    this.#addedAtMs.set(folder, nowMs);
  }

  addedAtMs(folder: string, nowMs: number): number | undefined {
    this.#expire(nowMs);
    return this.#addedAtMs.get(folder);
  }

  #expire(nowMs: number): void {
    for (const [folder, atMs] of this.#addedAtMs) {
      if (nowMs - atMs < this.#keptMs) return;
      this.#addedAtMs.delete(folder);
    }
  }
}
