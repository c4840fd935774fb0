import { errorMessage } from "../../../../base/errors.ts";
import type { Cause, WriterInotify } from "../../../files/inotify.ts";
import type { LateWritesDeps } from "./late-writes.ts";
import type { OpenFile } from "./open-file.ts";

/** For one sink. */
const WATCHES_MAX = 1_024;
/** The idle rule covers the truncation of an idle log, so it needs a watch only for a run of the same size. */
const IDLE_WATCHES_MAX = 256;
/** `O_TRUNC` changes a file at once. A later change may come from a program that had the file open before. */
const TRUNCATES_WITHIN_MS = 2_000;
const DRAIN_EVERY_MS = 1_000;

/** What has happened to a file since its watch started. Programs that closed it unchanged don't count. */
type Activity =
  | "none"
  | "opened"
  /** By the program that has opened it, as `copytruncate` does. Another program may write while that one copies. */
  | "read"
  /** By the program that has opened it. */
  | "written"
  /** The writer has closed it, or a reader has come and gone. A further write may be a truncation after a copy. */
  | "finished"
  /** A second program has opened it since, and the event of its truncation may be yet to come. */
  | "reopened"
  /** Lines may have been written first, and then truncated. */
  | "unknown";

/** Any other event makes the activity unknown. The agent's own reads raise events too. */
const NEXT: Readonly<Record<Activity, Partial<Record<Cause, Activity>>>> = {
  none: { open: "opened", read: "none", close: "none", "close-read-only": "none" },
  opened: { write: "written", read: "read", close: "none", "close-read-only": "none" },
  read: { read: "read", close: "none", "close-read-only": "none" },
  written: { write: "written", read: "written", open: "reopened", close: "finished" },
  finished: { open: "reopened", read: "finished", close: "finished" },
  reopened: { read: "reopened", "close-read-only": "finished" },
  unknown: {},
};

type Options = Pick<LateWritesDeps, "clock" | "logger" | "openInotify">;

interface Watched {
  watch?: number;
  activity: Activity;
  /** When its last event was read, in monotonic milliseconds. */
  eventAtMs: number;
}

/**
 * Tells `job > app.log` from a write and a truncation that both came since the last poll. They leave the same file, and inotify reports
 * a truncation as a write. But the job's changes all follow a single open. Before Linux 6.5, the truncation is reported before its
 * open, so that it always looks like another program's write.
 *
 * Nothing listens to these watches. Their events wait in the kernel until the agent polls anyway.
 */
export class Overwrites {
  readonly #options: Options;
  readonly #files = new Map<OpenFile, Watched>();
  readonly #byWatch = new Map<number, Watched>();
  #opening: Promise<void> | undefined;
  #inotify: WriterInotify | undefined;
  #drainedAtMs = 0;

  constructor(options: Options) {
    this.#options = options;
  }

  /** Call this right after a poll, for a log whose size or times will show the next write. Idempotent. */
  watch(file: OpenFile, { isIdle }: { readonly isIdle: boolean }): void {
    const watchesMax = isIdle ? IDLE_WATCHES_MAX : WATCHES_MAX;
    // A log that has become idle makes room for the others.
    if (isIdle && this.#files.size > watchesMax) this.unwatch(file);
    const { openInotify, logger } = this.#options;
    if (openInotify === undefined || this.#files.has(file) || this.#files.size >= watchesMax) return;
    const watched: Watched = { activity: "unknown", eventAtMs: 0 };
    this.#files.set(file, watched);
    this.#opening ??= openInotify().then(
      (inotify) => {
        this.#inotify = inotify;
      },
      (error) => logger.warn({ reason: errorMessage(error) }, "cannot watch logs for overwrites"),
    );
    void this.#opening.then(() => this.#start(file, watched));
  }

  /** Call this when a poll has found a change, and before the file is closed. */
  unwatch(file: OpenFile): void {
    const watch = this.#files.get(file)?.watch;
    this.#files.delete(file);
    if (watch === undefined) return;
    this.#byWatch.delete(watch);
    this.#inotify?.remove(watch);
    this.#drain();
  }

  /** Call this at each round of polls. Events have no time, so this bounds their age. */
  tick(nowMs: number): void {
    if (this.#byWatch.size > 0 && nowMs - this.#drainedAtMs >= DRAIN_EVERY_MS) this.#drain();
  }

  /** Whether a truncation that a poll has found came right after the only open since the file was watched. */
  followsSingleOpen(file: OpenFile): boolean {
    const watched = this.#files.get(file);
    if (watched === undefined) return false;
    this.#drain();
    const { activity } = watched;
    // A poll can find the truncation before the kernel reports it.
    return activity === "opened"
      ? !this.#isStale(watched)
      : activity === "written" || activity === "finished";
  }

  /** Whether the only program that has opened the file since it was watched has also written to it. */
  isWrittenAfterSingleOpen(file: OpenFile): boolean {
    return this.followsSingleOpen(file) && this.#files.get(file)?.activity !== "opened";
  }

  async close(): Promise<void> {
    await this.#opening;
    this.#inotify?.close();
    this.#inotify = undefined;
  }

  #start(file: OpenFile, watched: Watched): void {
    if (this.#files.get(file) !== watched) return;
    const watch = this.#inotify?.watchReadersAndWriters(file.fd);
    if (typeof watch !== "number") return;
    watched.watch = watch;
    this.#byWatch.set(watch, watched);
    if (!file.hasChanged()) watched.activity = "none";
  }

  #isStale({ activity, eventAtMs }: Watched): boolean {
    return activity === "opened" && this.#drainedAtMs - eventAtMs > TRUNCATES_WITHIN_MS;
  }

  #drain(): void {
    this.#drainedAtMs = this.#options.clock.monotonicMs();
    for (const event of this.#inotify?.read() ?? []) {
      if (event.kind === "overflow")
        for (const watched of this.#byWatch.values()) watched.activity = "unknown";
      if (event.kind !== "self") continue;
      const watched = this.#byWatch.get(event.watch);
      if (watched === undefined) continue;
      const isLateWrite = event.cause === "write" && this.#isStale(watched);
      const next = isLateWrite ? undefined : event.cause && NEXT[watched.activity][event.cause];
      watched.activity = next ?? "unknown";
      watched.eventAtMs = this.#drainedAtMs;
    }
  }
}
