import { setImmediate as nextTurn } from "node:timers/promises";
import PQueue from "p-queue";
import { FolderIndex } from "../disk/folder-index.ts";
import { MountTable } from "../disk/mount-table.ts";

/** The limit on concurrent scans for all tasks of an agent. One turn of the event loop starts at most this many. */
export const SCANS_AT_ONCE_MAX = 4;

/**
 * Lets only a few tasks of an agent scan at a time. A thousand scans at once would block the event loop, and so every delivery.
 * The queue holds at most one scan per task, because each task waits for its scan.
 */
export class ScanQueue {
  /** The folder listings that all scans share. */
  readonly folders: FolderIndex;
  /** Tells which mounts scans must not touch. */
  readonly mounts: MountTable;
  readonly #queue = new PQueue({ concurrency: SCANS_AT_ONCE_MAX });
  /** The number of running `runFirst` calls. New scans wait for them. */
  #holdUps = 0;

  constructor(mounts: MountTable = new MountTable()) {
    this.mounts = mounts;
    this.folders = new FolderIndex(mounts);
  }

  /** Scans that wait for their turn. */
  get waiting(): number {
    return this.#queue.size;
  }

  /** Runs `work`. No new scan starts until it has ended. */
  async runFirst(work: () => Promise<void>): Promise<void> {
    this.#holdUps += 1;
    this.#queue.pause();
    try {
      await work();
    } finally {
      this.#holdUps -= 1;
      if (this.#holdUps === 0) this.#queue.start();
    }
  }

  /**
   * Resolves when `scan` has ended. Rejects with the signal's reason if the signal aborts before the scan starts.
   * A running scan is awaited, and must check the signal itself.
   */
  async run(scan: () => Promise<void>, options: { readonly signal: AbortSignal }): Promise<void> {
    const { signal } = options;
    signal.throwIfAborted();
    const waiting = new AbortController();
    const leave = () => waiting.abort(signal.reason);
    signal.addEventListener("abort", leave, { once: true });
    const begin = async () => {
      // A short scan never yields. Without this wait, all queued scans would run in one turn of the event loop.
      await nextTurn();
      signal.removeEventListener("abort", leave);
      signal.throwIfAborted();
      await scan();
    };
    try {
      await this.#queue.add(begin, { signal: waiting.signal });
    } finally {
      signal.removeEventListener("abort", leave);
    }
  }
}
