import type { Clock } from "../../../../base/async/clock.ts";
import { unlessSystemError } from "../../../../base/errors.ts";
import type { Logger } from "../../../../base/log/logger.ts";
import { type KernelInotify, loadInotify } from "../../../files/inotify.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import type { CheckpointStore } from "../../../state/checkpoints/checkpoint-store.ts";
import type { StreamEvent } from "../stream/transitions.ts";
import { commitWithoutTask } from "./commit.ts";
import type { OpenFile } from "./open-file.ts";

/** A program that keeps writing gets a loss record this often, which keeps the alert firing. */
export const LATE_WRITES_REPORT_MS = 600_000;

interface LateWritesDeps {
  readonly checkpoints: CheckpointStore;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface Watched extends Pick<Checkpoint, "id" | "entry" | "path"> {
  /** When a write was last reported, in monotonic milliseconds. */
  reportedAtMs?: number;
}

/**
 * Reports the writes to deleted files that the agent has closed, by a program that was never told to reopen its log.
 *
 * Keeping such a file open would keep its disk space forever. An inotify watch keeps none, and outlives the descriptor
 * that it was added through. It reports each write, and ends when the last program closes the file. Until
 * then the checkpoint has `mayHaveWriter`, so that the next run knows that it has lost track of the file.
 *
 * These watches have an inotify instance of their own, because they outlive the tasks and their watcher.
 */
export class LateWrites {
  readonly #deps: LateWritesDeps;
  /** By watch descriptor. */
  readonly #watched = new Map<number, Watched>();
  #openInotify: (() => KernelInotify) | undefined;
  /** Opened for the first deleted file. */
  #inotify: KernelInotify | undefined;

  constructor(deps: LateWritesDeps) {
    this.#deps = deps;
  }

  /** Call this before files are read. Never rejects: the watcher warns if inotify is unavailable. */
  async load(): Promise<void> {
    this.#openInotify ??= await loadInotify().catch(() => undefined);
  }

  isWatching({ id }: Checkpoint): boolean {
    return this.#watched.values().some((watched) => watched.id === id);
  }

  /** The paths of an entry whose deleted files have been written to, and are still open in some program. */
  writtenPaths(entryPath: string): readonly string[] {
    const written = [...this.#watched.values()].filter(({ reportedAtMs }) => reportedAtMs !== undefined);
    return [...new Set(written.filter(({ entry }) => entry === entryPath).map(({ path }) => path))];
  }

  /** Releases a deleted file, and watches it unless the host has no inotify watch or instance left. */
  release(file: OpenFile, { id, entry, path }: Checkpoint): void {
    this.#inotify ??= this.#open();
    const watch = this.#inotify?.watchWrites(file.fd);
    if (typeof watch !== "number") {
      file.release();
      return;
    }
    const watched: Watched = { id, entry, path };
    this.#watched.set(watch, watched);
    this.#commit(id, { kind: "writerPresent" });
    if (file.hasGrown()) this.#report(watched);
    file.release();
    // Most files have no writer left, so `close(2)` has ended the watch. A stored `mayHaveWriter` would be a false alarm after a crash.
    this.drain();
  }

  /** Handles everything that has happened until now. */
  drain(): void {
    for (const event of this.#inotify?.read() ?? []) {
      if (event.kind === "overflow") for (const watched of this.#watched.values()) this.#report(watched);
      if (event.kind !== "self") continue;
      const watched = this.#watched.get(event.watch);
      if (watched === undefined) continue;
      if (event.isWrite === true) this.#report(watched);
      else {
        this.#watched.delete(event.watch);
        this.#commit(watched.id, { kind: "writerGone" });
      }
    }
  }

  close(): void {
    this.drain();
    this.#inotify?.close();
    this.#inotify = undefined;
    this.#openInotify = undefined;
  }

  #open(): KernelInotify | undefined {
    const inotify = unlessSystemError(() => this.#openInotify?.());
    // koffi would swallow an exception.
    inotify?.listen(() => queueMicrotask(() => this.drain()));
    return inotify;
  }

  #report(watched: Watched): void {
    const nowMs = this.#deps.clock.monotonicMs();
    if (watched.reportedAtMs !== undefined && nowMs - watched.reportedAtMs < LATE_WRITES_REPORT_MS) return;
    watched.reportedAtMs = nowMs;
    this.#commit(watched.id, { kind: "writesMissed" });
  }

  #commit(id: string, event: StreamEvent): void {
    const checkpoint = this.#deps.checkpoints.get(id);
    if (checkpoint !== undefined) commitWithoutTask(this.#deps, checkpoint, event);
  }
}
