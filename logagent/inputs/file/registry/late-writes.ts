import { watch } from "node:fs";
import { dirname } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Clock } from "../../../../base/async/clock.ts";
import { unlessSystemError } from "../../../../base/errors.ts";
import type { Logger } from "../../../../base/log/logger.ts";
import type { WriterCheck } from "../../../files/leases.ts";
import type { MountTable } from "../../../files/mounts.ts";
import { mayExist, statOf } from "../../../files/stat.ts";
import { msOf } from "../../../files/times.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import type { CheckpointStore } from "../../../state/checkpoints/checkpoint-store.ts";
import type { StreamEvent } from "../stream/transitions.ts";
import { commitWithoutTask } from "./commit.ts";
import type { OpenFile } from "./open-file.ts";
import { CHECKPOINT_RETENTION_MS } from "./pruner.ts";
import { RotatedWriters, type RotatedWritersOptions } from "./rotated-writers.ts";

/** A program that keeps writing gets a loss record this often, which keeps the alert firing. */
export const LATE_WRITES_REPORT_MS = 600_000;

export interface LateWritesDeps {
  readonly checkpoints: CheckpointStore;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly openInotify?: RotatedWritersOptions["openInotify"];
  /** Without it, or if it rejects, any program that has a deleted file open may be a writer. */
  readonly loadWriterCheck?: (() => Promise<WriterCheck>) | undefined;
}

interface Watched extends Pick<Checkpoint, "id" | "entry" | "path"> {
  /** When a write was last reported, in monotonic milliseconds. */
  reportedAtMs?: number;
}

/** The path of a deleted file that gets lost writes. `isSuspected`: only an earlier run has seen them. */
export interface WrittenPath {
  readonly path: string;
  readonly isSuspected?: true;
}

/**
 * Whether the program that an earlier run saw writing to a deleted file may still do so. A later write at the log's path shows that it
 * has reopened its log. A path that loses its directory, or stays without a file, was probably a job's.
 */
export function mayStillWrite(
  { path, lateWriteAtMs }: Checkpoint,
  clock: Clock,
  mounts: MountTable,
): boolean {
  if (lateWriteAtMs === undefined || mounts.refusalBehind(path) !== undefined) return false;
  const ageMs = clock.wallMs() - lateWriteAtMs;
  if (ageMs > (clock.uptimeMs?.() ?? ageMs)) return false;
  const stats = statOf(path);
  if (stats === undefined) return ageMs < CHECKPOINT_RETENTION_MS && mayExist(dirname(path));
  return stats.size === 0n || msOf(stats.mtimeNs) <= lateWriteAtMs;
}

/**
 * Reports the writes to deleted files that the agent has closed, by a program that was never told to reopen its log.
 *
 * Keeping such a file open would keep its disk space forever. An inotify watch keeps none, and outlives the descriptor
 * that it was added through. It reports each write, and `IN_DELETE_SELF` when the last program closes the file. Until
 * then the checkpoint has `mayHaveWriter`, unless only readers are left, so that the next run knows that it has lost
 * track of the file. It uses `fs.watch`, which needs no rename cookie here, and also works if `koffi` doesn't load.
 */
export class LateWrites {
  /** The files that are deleted only after the agent has closed them. */
  readonly rotated: RotatedWriters;
  readonly #deps: LateWritesDeps;
  /** By checkpoint id. */
  readonly #watched = new Map<string, Watched>();
  /** The deleted files that were written during an earlier run. Nothing can find them again. */
  readonly #suspected = new Map<Checkpoint, Watched>();
  /** Resolves when it is known whether the files closed so far have a writer. Undefined until the first is closed. */
  #writersKnown: Promise<void> | undefined;
  #loadingCheck: Promise<unknown> | undefined;
  #mayHaveWriter: WriterCheck = () => true;

  constructor(deps: LateWritesDeps) {
    this.#deps = deps;
    this.rotated = new RotatedWriters({
      logger: deps.logger,
      openInotify: deps.openInotify,
      onLostWrite: ({ id, entry, path }) =>
        this.#reportWrite(this.#watched.getOrInsertComputed(id, () => ({ id, entry, path }))),
      onClose: ({ id }) => this.#writerGone(id),
    });
  }

  /** Call this when a file is opened. */
  opened(checkpoint: Checkpoint): void {
    this.rotated.opened(checkpoint);
    this.#loadingCheck ??= this.#deps.loadWriterCheck?.().then(
      (check) => (this.#mayHaveWriter = check),
      () => undefined,
    );
  }

  isWatching({ id }: Checkpoint): boolean {
    return this.#watched.has(id);
  }

  /** The paths of an entry whose deleted files have been written to, and are or may be still open in some program. */
  writtenPaths(entryPath: string): readonly WrittenPath[] {
    const paths = new Map<string, WrittenPath>();
    for (const checkpoint of this.#suspected.keys()) {
      const { id, entry, path } = checkpoint;
      if (this.#deps.checkpoints.get(id) !== checkpoint) this.#suspected.delete(checkpoint);
      else if (entry === entryPath) paths.set(path, { path, isSuspected: true });
    }
    for (const { entry, path, reportedAtMs } of this.#watched.values())
      if (entry === entryPath && reportedAtMs !== undefined) paths.set(path, { path });
    return [...paths.values()];
  }

  /** Call this at each search while {@link mayStillWrite} holds. It also keeps the checkpoint from being pruned. */
  suspect(checkpoint: Checkpoint): void {
    const { id, entry, path } = checkpoint;
    this.#report(
      this.#suspected.getOrInsertComputed(checkpoint, () => ({ id, entry, path })),
      {
        kind: "searched",
        isAtPath: false,
        atMs: this.#deps.clock.wallMs(),
      },
    );
  }

  /** Returns whether the file was suspected, and so has its loss record. */
  endSuspicion(checkpoint: Checkpoint): boolean {
    return this.#suspected.delete(checkpoint);
  }

  /** Call this right before a deleted file is closed. Does nothing if the host has no inotify watches left. */
  watch(file: OpenFile, { id, entry, path }: Checkpoint = file.checkpoint): void {
    const watcher = unlessSystemError(() => watch(`/proc/self/fd/${file.fd}`, { persistent: false }));
    if (watcher === undefined) return;
    const watched: Watched = { id, entry, path };
    // A watcher closes itself at an error.
    watcher.on("error", () => this.#watched.delete(id));
    watcher.on("change", (event) => {
      // libuv reports IN_DELETE_SELF as a rename.
      if (event !== "rename") return this.#reportWrite(watched);
      watcher.close();
      this.#writerGone(id);
    });
    this.#watched.set(id, watched);
    // Most files have no writer left. A stored `mayHaveWriter` would be a false alarm after a crash.
    if (this.#writersKnown === undefined)
      this.#deps.checkpoints.beforeWrite.push(async () => this.#writersKnown);
    this.#writersKnown = this.settled();
    // A reader, such as `less` or another shipper, delays `IN_DELETE_SELF` too.
    this.#commit(id, { kind: this.#mayHaveWriter(file.fd) ? "writerPresent" : "writerGone" });
    if (file.hasGrown()) this.#reportWrite(watched);
  }

  /** Resolves when the events of the files that were just closed are handled. `close(2)` has queued them already. */
  async settled(): Promise<void> {
    // Only the second turn is sure to follow a poll for I/O.
    await nextTurn();
    await nextTurn();
  }

  #writerGone(id: string): void {
    this.#watched.delete(id);
    this.#commit(id, { kind: "writerGone" });
  }

  #reportWrite(watched: Watched): void {
    this.#report(watched, { kind: "lateWrite", atMs: this.#deps.clock.wallMs() });
  }

  #report(watched: Watched, cause: StreamEvent): void {
    const nowMs = this.#deps.clock.monotonicMs();
    if (watched.reportedAtMs !== undefined && nowMs - watched.reportedAtMs < LATE_WRITES_REPORT_MS) return;
    watched.reportedAtMs = nowMs;
    this.#commit(watched.id, cause);
    this.#commit(watched.id, { kind: "writesMissed" });
  }

  #commit(id: string, event: StreamEvent): void {
    const checkpoint = this.#deps.checkpoints.get(id);
    if (checkpoint !== undefined) commitWithoutTask(this.#deps, checkpoint, event);
  }
}
