import { errorMessage } from "../../../../base/errors.ts";
import type { Logger } from "../../../../base/log/logger.ts";
import type { Cause, WriterInotify } from "../../../files/inotify.ts";
import { statOf } from "../../../files/stat.ts";
import { type Checkpoint, stableKeyOf } from "../../../state/checkpoints/checkpoint.ts";
import type { OpenFile } from "./open-file.ts";

/** For one sink. */
const WATCHES_MAX = 1_024;

export interface RotatedWritersOptions {
  readonly logger: Logger;
  /** Without it, or if it rejects, nothing is watched. */
  readonly openInotify: (() => Promise<WriterInotify>) | undefined;
  /** A program has written to the stream's file, which no search finds any more. */
  readonly onLostWrite: (checkpoint: Checkpoint) => void;
  /** That program has closed the file. */
  readonly onClose: (checkpoint: Checkpoint) => void;
}

interface Watched {
  readonly key: string;
  checkpoint: Checkpoint;
  /** Where it was last found. */
  path: string;
  watch?: number;
  isGone: boolean;
  /** It was written since the agent closed it, by a program that has not closed it yet. */
  hasWriter: boolean;
  sharing?: Sharing | undefined;
}

/**
 * Other programs have opened a file after it was gone, such as `shred` or a backup. If all of them turn out to be readers, the writes
 * since then were those of the log's program.
 */
interface Sharing {
  /** Those that no close without a write has matched. */
  opens: number;
  writer: "none" | "open" | "closed";
}

/**
 * Watches the rotated files that the agent has closed. A quiet program that was never told to reopen its log may still have one open when
 * a later rotation deletes it. A search finds its writes until then. Afterwards only a watch that started earlier can show them.
 */
export class RotatedWriters {
  readonly #options: RotatedWritersOptions;
  /** By {@link stableKeyOf}, oldest first. */
  readonly #byKey = new Map<string, Watched>();
  readonly #byWatch = new Map<number, Watched>();
  #opening: Promise<void> | undefined;
  #inotify: WriterInotify | undefined;

  constructor(options: RotatedWritersOptions) {
    this.#options = options;
  }

  /** Call this right before a rotated file is closed. At the limit, it takes the place of the oldest one. */
  closed(file: OpenFile, checkpoint: Checkpoint, path: string): void {
    if (this.#byKey.size >= WATCHES_MAX) this.#remove(this.#byKey.values().find((one) => !one.hasWriter));
    this.found(checkpoint, path, file);
  }

  /** Call this when a scan has found a closed rotated file that is fully shipped. */
  found(checkpoint: Checkpoint, path: string, file?: OpenFile): void {
    const { openInotify, logger } = this.#options;
    const key = stableKeyOf(checkpoint);
    const known = this.#byKey.get(key);
    if (known?.isGone === true) this.#endWriter(known);
    if (known !== undefined) Object.assign(known, { checkpoint, path, isGone: false, sharing: undefined });
    if (known !== undefined || openInotify === undefined || this.#byKey.size >= WATCHES_MAX) return;
    const isHidden = file !== undefined && file.statAt(path) === undefined;
    const watched = { key, checkpoint, path, isGone: isHidden, hasWriter: false };
    this.#byKey.set(key, watched);
    this.#opening ??= openInotify().then(
      (inotify) => {
        this.#inotify = inotify;
        inotify.listen(() => this.#drain());
      },
      (error) =>
        logger.warn({ reason: errorMessage(error) }, "cannot watch closed rotated files for late writes"),
    );
    // A mount may have hidden the path, so only the descriptor is sure to lead to the file.
    const via = file === undefined ? path : `/proc/self/fd/${file.fd}`;
    file?.retain();
    void this.#opening.then(() => this.#start(watched, via)).finally(() => file?.release());
  }

  /** Call this when a search has not found a stream, or only its archive. */
  gone(checkpoint: Checkpoint): void {
    const watched = this.#byKey.get(stableKeyOf(checkpoint));
    if (watched?.checkpoint.id !== checkpoint.id || watched.isGone) return;
    this.#drain();
    const stats = statOf(watched.path);
    // A file that is still there has other content now, such as the next copy of its log.
    if (stats !== undefined && stableKeyOf(stats) === watched.key) this.#remove(watched);
    watched.isGone = true;
    if (watched.hasWriter) this.#options.onLostWrite(checkpoint);
  }

  isWatching(checkpoint: Checkpoint): boolean {
    return this.#byKey.get(stableKeyOf(checkpoint))?.checkpoint.id === checkpoint.id;
  }

  /** Call this when a file is opened. */
  opened(checkpoint: Checkpoint): void {
    if (this.#byKey.size > 0) this.#remove(this.#byKey.get(stableKeyOf(checkpoint)));
  }

  /** Reports the last writes, and ends all watches. */
  async close(): Promise<void> {
    await this.#opening;
    this.#drain();
    for (const watched of this.#byKey.values())
      if (watched.sharing?.writer === "open") this.#written(watched);
    this.#inotify?.close();
    this.#inotify = undefined;
  }

  #start(watched: Watched, via: string): void {
    if (this.#byKey.get(watched.key) !== watched) return;
    const watch = this.#inotify?.watchWriters(via);
    // A rename may have put another watched file at the path. The next search tries again.
    if (typeof watch !== "number" || this.#byWatch.has(watch)) this.#remove(watched);
    else this.#byWatch.set(watch, Object.assign(watched, { watch }));
  }

  #drain(): void {
    const events = (this.#inotify?.read() ?? []).filter((event) => event.kind === "self");
    // The kernel may report the truncation of `O_TRUNC` before its open.
    for (const { watch, cause } of events) if (cause === "open") sharingOf(this.#byWatch.get(watch));
    for (const { watch, cause } of events) {
      const watched = this.#byWatch.get(watch);
      const sharing = cause === "open" ? sharingOf(watched) : watched?.sharing;
      if (watched === undefined || cause === undefined) this.#remove(watched);
      else if (sharing !== undefined) this.#whileShared(watched, sharing, cause);
      else if (cause === "write") this.#written(watched);
      else if (cause === "close") this.#endWriter(watched);
    }
  }

  #whileShared(watched: Watched, sharing: Sharing, cause: Cause): void {
    if (cause === "open") sharing.opens += 1;
    else if (cause === "write") sharing.writer = "open";
    // `touch` opens a file for writing too, and its close counts as a reader's.
    else if (cause === "close" && sharing.writer !== "none") sharing.writer = "closed";
    else if (sharing.opens > 0 && --sharing.opens === 0) {
      watched.sharing = undefined;
      if (sharing.writer !== "none") this.#written(watched);
      if (sharing.writer === "closed") this.#endWriter(watched);
    }
  }

  #written(watched: Watched): void {
    watched.hasWriter = true;
    if (watched.isGone) this.#options.onLostWrite(watched.checkpoint);
  }

  #remove(watched: Watched | undefined): void {
    if (watched === undefined) return;
    this.#endWriter(watched);
    this.#byKey.delete(watched.key);
    if (watched.watch !== undefined && this.#byWatch.delete(watched.watch))
      this.#inotify?.remove(watched.watch);
  }

  #endWriter(watched: Watched): void {
    if (watched.isGone && watched.hasWriter) this.#options.onClose(watched.checkpoint);
    watched.hasWriter = false;
  }
}

function sharingOf(watched: Watched | undefined): Sharing | undefined {
  if (watched?.isGone === true && !watched.hasWriter) watched.sharing ??= { opens: 0, writer: "none" };
  return watched?.sharing;
}
