import { basename, dirname, join } from "node:path";
import { nextMultiple } from "../../../../base/async/clock.ts";
import type { FlushSchedule } from "../../../outputs/flush-schedule.ts";
import { SMALL_CHUNK_BYTES } from "../../shared/chunk-pool.ts";
import { realPathOf } from "../fs/stat.ts";
import type { OpenFile } from "../registry/open-file.ts";
import { nextPollMs, POLL_IDLE_MS, POLL_MS } from "../registry/poll-schedule.ts";

/** After a name has appeared next to a file, a `copytruncate` may take this long to copy, sync and truncate it. */
export const COPY_TAKES_MS = 30_000;
/** A write after a silence may be the start of `job > app.log`. A single line also costs less this way than a busy directory. */
const JOB = { afterSilenceMs: 5_000, eagerMs: 1_000 } as const;
/** A name change this soon after a file was opened may be the file's own creation. */
const JUST_OPENED_MS = 1_000;
/** A deleted file that has not grown for this long is polled this often. It can hardly be truncated, and rarely grows again. */
const ABANDONED_POLL_MS = 5_000;
/** A file that was truncated without a warning is read eagerly until it has not grown for this long. */
const TRUNCATED_EAGER_MS = 3_600_000;

/**
 * Decides how soon a task reads new bytes. They normally wait in their file until the next flush time. They are safe there,
 * because the file is open: only a truncation destroys them. So a file that may be truncated is read *eagerly*, at each
 * inotify event, and its lines wait in the sink instead. Times are monotonic milliseconds.
 */
export class Pacing {
  /** The interval between reads. It divides the flush interval. Undefined if that is so short that all reads are eager. */
  readonly everyMs: number | undefined;
  readonly #flush: FlushSchedule;
  /** The directories with a file that is read eagerly, each until a time that the file's polls keep extending. */
  readonly #eagerFolders = new Map<string, number>();
  readonly #eagerUntilMs = new WeakMap<OpenFile, number>();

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

  /** Whether the file's next write would be read at once only because it follows a silence. */
  isSilent(file: OpenFile, nowMs: number): boolean {
    return this.everyMs !== undefined && file.stream.isActive && nowMs - file.grownAtMs >= JOB.afterSilenceMs;
  }

  /** Call this at an inotify event for a write. Returns whether to read the file at once. */
  written(file: OpenFile, nowMs: number): boolean {
    if (this.isSilent(file, nowMs)) this.#readEagerly(file, { nowMs, forMs: JOB.eagerMs });
    return this.readsAtOnce(file, nowMs);
  }

  /** Whether a write to any file in the directory is read at once. */
  readsAtOnceIn(folder: string, nowMs: number): boolean {
    return this.everyMs === undefined || this.#flush.isIdle || nowMs < (this.#eagerFolders.get(folder) ?? 0);
  }

  /** Call this after each poll. Returns the time of the next one. */
  polled(file: OpenFile, nowMs: number): number {
    if (this.everyMs === undefined) return nextPollMs(file, nowMs);
    if (this.#mayBeTruncated(file, nowMs)) {
      this.#followWrites(file, nowMs);
      return nextPollMs(file, nowMs);
    }
    const { isActive, state } = file.stream;
    // Other files wait for a timeout or for their turn.
    const waitsForLines =
      (isActive || state === "lingering") && (file.grownAtMs === nowMs || file.size === file.cursor.offset);
    if (!waitsForLines) return nextPollMs(file, nowMs);
    const isAbandoned = file.isDeleted && nowMs - file.grownAtMs > ABANDONED_POLL_MS;
    return nextMultiple(nowMs, isAbandoned ? ABANDONED_POLL_MS : this.everyMs);
  }

  /** The time of a new file's first poll. The first lines of small files wait too, and so share one write of their IDs. */
  opened(file: OpenFile, nowMs: number): number {
    const mayWait = file.stream.isActive && file.size <= SMALL_CHUNK_BYTES && !this.readsAtOnce(file, nowMs);
    return mayWait && this.everyMs !== undefined ? nextMultiple(nowMs, this.everyMs) : 0;
  }

  /** A name was added to or removed from the directory. It may be a copy of one of these files, whose truncation follows. */
  namesChanged(folder: string, files: Iterable<OpenFile>, nowMs: number): void {
    if (this.everyMs === undefined) return;
    const realFolder = realPathOf(folder) ?? folder;
    for (const file of files) {
      const { logPath, isActive, sinceMs } = file.stream;
      if (!isActive || nowMs - sinceMs < JUST_OPENED_MS || dirname(logPath) !== folder) continue;
      // A link's target is copied in its own directory, and a renamed file is not copied at all.
      if (file.path !== join(realFolder, basename(logPath))) continue;
      this.#readEagerly(file, { nowMs, forMs: COPY_TAKES_MS });
      file.pollAt(0);
    }
  }

  #mayBeTruncated(file: OpenFile, nowMs: number): boolean {
    if (!file.stream.isActive) return false;
    if (file.checkpoint.followsTruncation === true) return nowMs - file.grownAtMs < TRUNCATED_EAGER_MS;
    return nowMs < (this.#eagerUntilMs.get(file) ?? 0);
  }

  #readEagerly(file: OpenFile, { nowMs, forMs }: { readonly nowMs: number; readonly forMs: number }): void {
    this.#eagerUntilMs.set(file, Math.max(nowMs + forMs, this.#eagerUntilMs.get(file) ?? 0));
    this.#followWrites(file, nowMs);
  }

  #followWrites({ stream }: OpenFile, nowMs: number): void {
    const own = dirname(stream.logPath);
    // The map stays sorted by time.
    this.#eagerFolders.delete(own);
    this.#eagerFolders.set(own, nowMs + POLL_IDLE_MS + POLL_MS);
    for (const [folder, untilMs] of this.#eagerFolders) {
      if (untilMs > nowMs) break;
      this.#eagerFolders.delete(folder);
    }
  }
}
