import { invariant } from "../../base/invariant.ts";
import type { Entry, HardState, SnapshotMeta, Write } from "../raft/types.ts";
import type { Wal } from "../wal/wal.ts";

export interface WalWriterOptions {
  readonly wal: Pick<Wal, "append">;
  /** A batch accepts writes until it has this many payload bytes. */
  readonly batchBytes: number;
  /** Returning false delays a snapshot and all later writes, such as while entries are still being applied. */
  readonly canInstall: () => boolean;
  /** Replaces the log and the state with a received snapshot. Resolves when both are durable. */
  readonly install: (snapshot: SnapshotMeta, hardState: HardState) => Promise<void>;
  readonly onPersisted: (writes: readonly Write[]) => void;
  /** The writer stops after an error. */
  readonly onError: (error: unknown) => void;
}

/**
 * Group commit: runs one WAL append at a time, and batches the writes that arrive meanwhile. The queue is bounded by
 * Raft's limits on uncommitted and in-flight bytes.
 */
export class WalWriter {
  readonly #options: WalWriterOptions;
  readonly #queue: Write[] = [];
  #writing: Promise<void> | undefined;
  #isStopped = false;
  /** Hard state from writes that needed no sync. It is persisted with the next append. */
  #deferredHardState: HardState | undefined;

  constructor(options: WalWriterOptions) {
    this.#options = options;
  }

  get isIdle(): boolean {
    return this.#writing === undefined && this.#queue.length === 0;
  }

  add(write: Write): void {
    this.#queue.push(write);
  }

  /**
   * Starts the next batch, unless an append is running. If the batch needs no I/O, returns its writes as completed, and
   * the caller should call again.
   */
  start(): readonly Write[] {
    const first = this.#queue[0];
    if (this.#isStopped || this.#writing !== undefined || first === undefined) return [];
    if (first.snapshot !== undefined) {
      if (this.#options.canInstall()) this.#begin(this.#install(first, first.snapshot), [first]);
      return [];
    }
    const { writes, entries, mustSync } = this.#takeBatch();
    if (!mustSync) return writes;
    const hardState = this.#deferredHardState;
    this.#deferredHardState = undefined;
    this.#begin(this.#options.wal.append({ hardState, entries }), writes);
    return [];
  }

  /** Starts no more writes, and waits for the running one. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#writing;
  }

  #begin(work: Promise<void>, writes: readonly Write[]): void {
    this.#writing = work.then(
      () => {
        this.#writing = undefined;
        this.#options.onPersisted(writes);
      },
      (error: unknown) => {
        this.#isStopped = true;
        this.#options.onError(error);
      },
    );
  }

  /** Installs the snapshot, then appends the entries that follow it. */
  async #install(write: Write, snapshot: SnapshotMeta): Promise<void> {
    this.#queue.shift();
    const hardState = write.hardState ?? this.#deferredHardState;
    this.#deferredHardState = undefined;
    invariant(hardState !== undefined, "a snapshot moves the commit, and with it the hard state");
    await this.#options.install(snapshot, hardState);
    if (write.entries.length > 0) {
      await this.#options.wal.append({ hardState: undefined, entries: write.entries });
    }
  }

  #takeBatch(): {
    readonly writes: readonly Write[];
    readonly entries: readonly Entry[];
    readonly mustSync: boolean;
  } {
    const entries: Entry[] = [];
    const writes: Write[] = [];
    let mustSync = false;
    let bytes = 0;
    for (let write = this.#queue[0]; write !== undefined; write = this.#queue[0]) {
      const first = write.entries[0];
      const last = entries.at(-1);
      if (write.snapshot !== undefined) break;
      // A batch must be contiguous, so a write that overwrites a suffix starts a new one.
      if (first !== undefined && last !== undefined && first.index !== last.index + 1) break;
      if (bytes >= this.#options.batchBytes) break;
      this.#queue.shift();
      this.#deferredHardState = write.hardState ?? this.#deferredHardState;
      mustSync ||= write.mustSync;
      writes.push(write);
      for (const entry of write.entries) {
        entries.push(entry);
        bytes += entry.data.length;
      }
    }
    return { writes, entries, mustSync };
  }
}
