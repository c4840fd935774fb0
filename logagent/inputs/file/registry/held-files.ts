import { closeSync, fstatSync, watch } from "node:fs";
import { unlessSystemError } from "../../../../base/errors.ts";
import type { OpenedFile } from "../../../files/open.ts";
import { fileKeyOf } from "../../../files/times.ts";
import {
  type Checkpoint,
  type FileIdentity,
  isDone,
  stableKeyOf,
} from "../../../state/checkpoints/checkpoint.ts";
import type { CheckpointStore } from "../../../state/checkpoints/checkpoint-store.ts";
import type { PathOwners } from "../discovery/owners.ts";

export interface HeldFile extends Pick<OpenedFile, "fd" | "stats"> {
  readonly logPath: string;
  readonly owner: Pick<Checkpoint, "entry" | "topic">;
  /**
   * The checkpoint that it has had. A file that no longer has its `regular` one is finished. The merge may discard an offline task's
   * `provisional` one, and leave the file to the next scan of its path.
   */
  hadCheckpoint: "none" | "provisional" | "regular";
  /** A task's file counts against the open file limit, and is released before its pod's volume is unmounted. */
  readonly claims?: Disposable;
}

type Checkpoints = Pick<CheckpointStore, "get" | "find" | "ofPath">;

/** The files that a standby or a replaced task keeps open for one sink, so that they survive their deletion until a task takes them. See ADR 17. */
export class HeldFiles implements Disposable {
  /**
   * The file IDs of released files that no process has open any more. An agent that closed one just before the standby did takes
   * the standby for a writer.
   */
  readonly freed = new Set<string>();
  readonly #files = new Map<string, HeldFile>();
  /** The entries whose task has begun to scan. */
  readonly #taken = new Set<string>();
  /** This process's own config, once it has one. */
  #owners: PathOwners | undefined;

  get all(): IteratorObject<HeldFile> {
    return this.#files.values();
  }

  get size(): number {
    return this.#files.size;
  }

  has(file: FileIdentity): boolean {
    return this.#files.has(fileKeyOf(file));
  }

  /** Whether the standby has to look for the entry's new files, because no task does. */
  covers(entryPath: string): boolean {
    return (
      !this.#taken.has(entryPath) &&
      (this.#owners === undefined || this.#owners.known(entryPath) !== undefined)
    );
  }

  add(file: HeldFile): void {
    this.#files.set(fileKeyOf(file.stats), file);
  }

  /** From now on, the entry's task finds its new files. */
  handOver(entryPath: string): void {
    this.#taken.add(entryPath);
  }

  /** The caller now owns the descriptor. */
  take(file: HeldFile): void {
    this.#files.delete(fileKeyOf(file.stats));
    file.claims?.[Symbol.dispose]();
  }

  release(file: HeldFile): void {
    this.take(file);
    closeSync(file.fd);
  }

  /** Call this when a task has opened the file with this key. */
  opened(key: string): void {
    const file = this.#files.get(key);
    if (file !== undefined) this.release(file);
  }

  /** Closes the deleted files that the running agent has finished, which frees their disk space. */
  releaseFinished(checkpoints: Checkpoints): void {
    for (const file of this.#files.values()) {
      const checkpoint = checkpointOfHeld(file, checkpoints);
      if (checkpoint !== undefined && file.hadCheckpoint === "none") file.hadCheckpoint = "regular";
      const stats = file.hadCheckpoint !== "none" ? unlessSystemError(() => fstatSync(file.fd)) : undefined;
      if (stats?.nlink !== 0) continue;
      if (checkpoint !== undefined && (!isDone(checkpoint) || checkpoint.offset !== stats.size)) continue;
      if (checkpoint !== undefined) this.#watchUntilFreed(file, checkpoint.id);
      this.release(file);
    }
    for (const id of this.freed) if (checkpoints.get(id) === undefined) this.freed.delete(id);
  }

  /** libuv reports `IN_DELETE_SELF` as a rename. Any other event is a late write. */
  #watchUntilFreed({ fd }: HeldFile, id: string): void {
    const watcher = unlessSystemError(() => watch(`/proc/self/fd/${fd}`, { persistent: false }));
    watcher
      ?.on("error", () => watcher.close())
      .on("change", (event) => {
        watcher.close();
        if (event === "rename") this.freed.add(id);
      });
  }

  /** Closes the files that no entry of a config selects. */
  releaseUnowned(owners: PathOwners): void {
    for (const file of this.#files.values()) if (!owners.selects(file.logPath)) this.release(file);
  }

  /** Call this with each config that this process runs. */
  follow(owners: PathOwners): void {
    this.#owners = owners;
  }

  [Symbol.dispose](): void {
    for (const file of this.#files.values()) this.release(file);
  }
}

/** Call this for a file that has no checkpoint now. */
export function isFinished({ hadCheckpoint }: HeldFile): boolean {
  return hadCheckpoint === "regular";
}

/** The checkpoint of the file's last stream, even if an agent has taken the file for gone. */
export function checkpointOfHeld(
  { stats, logPath }: HeldFile,
  checkpoints: Checkpoints,
): Checkpoint | undefined {
  const isOfFile = (one: Checkpoint) =>
    one.dev === stats.dev && stableKeyOf(one) === stableKeyOf(stats) && one.truncatedBy === undefined;
  return [...checkpoints.ofPath(logPath), ...checkpoints.find(stats)].findLast(isOfFile);
}
