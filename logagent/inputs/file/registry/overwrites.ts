import { errorMessage } from "../../../../base/errors.ts";
import type { Cause, WriterInotify } from "../../../files/inotify.ts";
import type { LateWritesDeps } from "./late-writes.ts";
import type { OpenFile } from "./open-file.ts";

/** For one sink. */
const WATCHES_MAX = 1_024;

/** What has happened to a file since its watch started. Programs that closed it unchanged don't count. */
type Activity =
  | "none"
  | "opened"
  /** By the program that has opened it, as `copytruncate` does. Another program may write while that one copies. */
  | "read"
  /** By the program that has opened it. */
  | "written"
  /** That program has closed it. */
  | "closed"
  /** A second program has it open, and the event of its truncation may be yet to come. */
  | "reopened"
  /** Lines may have been written first, and then truncated. */
  | "unknown";

/** Any other event makes the activity unknown. The agent's own reads raise events too. */
const NEXT: Readonly<Record<Activity, Partial<Record<Cause, Activity>>>> = {
  none: { open: "opened", read: "none", close: "none", "close-read-only": "none" },
  opened: { write: "written", read: "read", close: "none", "close-read-only": "none" },
  read: { read: "read", close: "none", "close-read-only": "none" },
  written: { write: "written", read: "written", close: "closed" },
  closed: { open: "reopened", read: "closed" },
  reopened: { read: "reopened", "close-read-only": "closed" },
  unknown: {},
};

type Options = Pick<LateWritesDeps, "logger" | "openInotify">;

interface Watched {
  watch?: number;
  activity: Activity;
}

/**
 * Tells `job > app.log` from a write and a truncation that both came since the last poll. They leave the same file, and inotify reports
 * a truncation as a write. But the job's changes all follow a single open. Before Linux 6.5, the truncation is reported before its
 * open, so that it always looks like another program's write.
 *
 * Nothing listens to these watches. Their events wait in the kernel until a file changes.
 */
export class Overwrites {
  readonly #options: Options;
  readonly #files = new Map<OpenFile, Watched>();
  readonly #byWatch = new Map<number, Watched>();
  #opening: Promise<void> | undefined;
  #inotify: WriterInotify | undefined;

  constructor(options: Options) {
    this.#options = options;
  }

  /** Call this for a log that is read to its end, and whose size or times will show the next write. Idempotent. */
  watch(file: OpenFile): void {
    const { openInotify, logger } = this.#options;
    if (openInotify === undefined || this.#files.has(file) || this.#files.size >= WATCHES_MAX) return;
    const watched: Watched = { activity: "unknown" };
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

  /** Whether a single program has opened and changed the file since it was read to its end. */
  isOverwrittenOnce(file: OpenFile): boolean {
    const watched = this.#files.get(file);
    if (watched === undefined) return false;
    this.#drain();
    // A poll can find the truncation before the kernel reports it.
    return ["opened", "written", "closed"].includes(watched.activity);
  }

  async close(): Promise<void> {
    await this.#opening;
    this.#inotify?.close();
    this.#inotify = undefined;
  }

  #start(file: OpenFile, watched: Watched): void {
    if (this.#files.get(file) !== watched) return;
    const watch = this.#inotify?.watchUsers(file.fd);
    if (typeof watch !== "number") return;
    watched.watch = watch;
    this.#byWatch.set(watch, watched);
    if (!file.hasChanged()) watched.activity = "none";
  }

  #drain(): void {
    for (const event of this.#inotify?.read() ?? []) {
      if (event.kind === "overflow")
        for (const watched of this.#byWatch.values()) watched.activity = "unknown";
      if (event.kind !== "self") continue;
      const watched = this.#byWatch.get(event.watch);
      if (watched !== undefined)
        watched.activity = (event.cause && NEXT[watched.activity][event.cause]) ?? "unknown";
    }
  }
}
