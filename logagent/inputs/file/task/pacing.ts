import { lstatSync } from "node:fs";
import { dirname } from "node:path";
import { nextMultiple } from "../../../../base/async/clock.ts";
import { unlessSystemError } from "../../../../base/errors.ts";
import { type ContainerFormat, containerFormat } from "../../../../conf/collect/containers.ts";
import type { FlushSchedule } from "../../../outputs/flush-schedule.ts";
import { SMALL_CHUNK_BYTES } from "../../shared/chunk-pool.ts";
import type { NameHint } from "../discovery/hints.ts";
import type { OpenFile } from "../registry/open-file.ts";
import { nextPollMs, POLL_IDLE_AFTER_MS, POLL_IDLE_MS, POLL_MS } from "../registry/poll-schedule.ts";

/** After a name has appeared near a file, a `copytruncate` may take this long to copy, sync and truncate it. */
export const COPY_WARNING_MS = 30_000;
/** Of the name changes in a directory within this time, only the first makes its files due. They stay eager much longer. */
const WARN_AGAIN_MS = 1_000;
/** A name change this soon after a file was opened may be the file's own creation. */
const JUST_OPENED_MS = 1_000;
/** A write after a silence may be the start of `job > app.log`. */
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
  readonly #container: ContainerFormat | undefined;
  /** By directory: when its files may last have been copied, and the last such time that made them due. */
  readonly #warnings = new Map<string, { atMs: number; readonly walkedAtMs: number }>();
  /** When the last of those warnings expires. */
  #warnedUntilMs = 0;
  /** The cookie of the last rename that began in a watched directory. */
  #lastRename: number | undefined;
  readonly #jobStartedAtMs = new WeakMap<OpenFile, number>();
  readonly #isLinked = new WeakMap<OpenFile, boolean>();

  constructor(flush: FlushSchedule, container?: ContainerFormat) {
    const { intervalMs } = flush;
    this.#flush = flush;
    this.#container = container;
    // A longer pause would widen the window for a truncation, and save little.
    this.everyMs = intervalMs < POLL_MS ? undefined : intervalMs / Math.ceil(intervalMs / POLL_IDLE_MS);
  }

  /** Whether a write to any file is read at once. */
  get readsAllAtOnce(): boolean {
    return this.everyMs === undefined || this.#flush.isIdle;
  }

  /** Whether a write to the file is read at once. */
  readsAtOnce(file: OpenFile, nowMs: number): boolean {
    return this.readsAllAtOnce || this.mayBeTruncated(file, nowMs);
  }

  /** Whether it is an active log that no container runtime writes. Runtimes rotate by renaming, and never start a log over. */
  isPlainLog({ stream }: OpenFile): boolean {
    return stream.isActive && containerFormat(this.#container, stream.logPath) === "none";
  }

  /** Whether the file has not grown for so long that its next write may be the start of a job. */
  isSilent(file: OpenFile, nowMs: number): boolean {
    return file.stream.isActive && nowMs - file.grownAtMs >= JOB.afterSilenceMs;
  }

  /** The first time on the grid of polls at which the file is silent, unless it grows. */
  silentAtMs(file: OpenFile): number {
    return nextMultiple(file.grownAtMs + JOB.afterSilenceMs, POLL_IDLE_MS);
  }

  /** Whether the file shows a sign of a coming truncation. Without an interval, no sign is needed. */
  mayBeTruncated(file: OpenFile, nowMs: number): boolean {
    if (this.everyMs === undefined || !file.stream.isActive) return false;
    if (file.checkpoint.followsTruncation === true && nowMs - file.grownAtMs < TRUNCATED_EAGER_MS)
      return true;
    const jobStartedAtMs = this.#jobStartedAtMs.get(file) ?? Number.NEGATIVE_INFINITY;
    return nowMs - jobStartedAtMs < JOB.eagerMs || this.#isWarned(file, nowMs);
  }

  /** Whether the file must be polled more often than a wide task sweeps. */
  outpacesSweeps(file: OpenFile, nowMs: number): boolean {
    return nowMs - file.grownAtMs <= POLL_IDLE_AFTER_MS && this.mayBeTruncated(file, nowMs);
  }

  /** The time of a new file's first poll. The first lines of small files wait too, and so share one write of their IDs. */
  opened(file: OpenFile, nowMs: number): number {
    const mayWait = file.stream.isActive && file.size <= SMALL_CHUNK_BYTES && !this.readsAtOnce(file, nowMs);
    return mayWait && this.everyMs !== undefined ? nextMultiple(nowMs, this.everyMs) : 0;
  }

  /** Call this after each poll. Returns the time of the next one. */
  polled(file: OpenFile, nowMs: number): number {
    const { isActive, state, path } = file.stream;
    if (this.everyMs === undefined || this.mayBeTruncated(file, nowMs)) return nextPollMs(file, nowMs);
    // Other files wait for a timeout or for their turn.
    const delaysNoFile = isActive || state === "lingering" || (file.isDeleted && path.streams.length === 1);
    const waitsForLines = delaysNoFile && (file.grownAtMs === nowMs || file.size === file.cursor.offset);
    if (!waitsForLines) return nextPollMs(file, nowMs);
    const isAbandoned = file.isDeleted && nowMs - file.grownAtMs > ABANDONED_POLL_MS;
    return nextMultiple(nowMs, isAbandoned ? ABANDONED_POLL_MS : this.everyMs);
  }

  /** Call this when a silent file is written. */
  resumed(file: OpenFile, nowMs: number): void {
    if (this.isPlainLog(file)) this.#jobStartedAtMs.set(file, nowMs);
  }

  /** Call this at an inotify event for a write. Returns whether to read the file at once. */
  written(file: OpenFile, nowMs: number): boolean {
    if (this.isSilent(file, nowMs)) this.resumed(file, nowMs);
    return this.readsAtOnce(file, nowMs);
  }

  /**
   * Call this at each event for a name, with the open files of that path. Returns whether a copy of a log may have got the name.
   * No step of a rotation by rename makes one.
   */
  mayBeCopy({ change, cookie }: NameHint, atPath: readonly OpenFile[]): boolean {
    switch (change) {
      case "deleted":
        return false;
      case "moved-from":
        this.#lastRename = cookie;
        return false;
      case "moved-to":
        return cookie !== this.#lastRename;
      default:
        // A new file at the path of a written log is that log's next file.
        return !atPath.some(({ grownAtMs, openedAtMs }) => grownAtMs > openedAtMs);
    }
  }

  /**
   * A name appeared at `atMs` that may be a copy of a log in this directory. Its truncation would follow. Returns the files to
   * poll now.
   */
  warn(
    { folder, atMs }: { readonly folder: string; readonly atMs: number },
    files: Iterable<OpenFile>,
    nowMs: number,
  ): readonly OpenFile[] {
    if (nowMs - atMs >= COPY_WARNING_MS) return [];
    this.#warnedUntilMs = Math.max(this.#warnedUntilMs, atMs + COPY_WARNING_MS);
    const last = this.#warnings.get(folder);
    if (last !== undefined && atMs - last.walkedAtMs < WARN_AGAIN_MS) {
      last.atMs = Math.max(last.atMs, atMs);
      return [];
    }
    for (const [other, warning] of this.#warnings)
      if (nowMs - warning.atMs >= COPY_WARNING_MS) this.#warnings.delete(other);
    this.#warnings.set(folder, { atMs, walkedAtMs: atMs });
    const isInFolder = ({ stream }: OpenFile) => stream.isActive && dirname(stream.logPath) === folder;
    return [...files].filter(
      (file) => !this.isSilent(file, nowMs) && isInFolder(file) && this.#isWarned(file, nowMs),
    );
  }

  /** A silent file is left out until it grows, because a directory may hold thousands. A link's target is copied elsewhere, unnoticed. */
  #isWarned(file: OpenFile, nowMs: number): boolean {
    if (nowMs >= this.#warnedUntilMs || this.isSilent(file, nowMs)) return false;
    const atMs = this.#warnings.get(dirname(file.stream.logPath))?.atMs ?? Number.NEGATIVE_INFINITY;
    if (nowMs - atMs >= COPY_WARNING_MS || atMs - file.openedAtMs < JUST_OPENED_MS) return false;
    return !this.#isLinked.getOrInsertComputed(file, isLinked);
  }
}

function isLinked({ stream }: OpenFile): boolean {
  return unlessSystemError(() => lstatSync(stream.logPath).isSymbolicLink()) === true;
}
