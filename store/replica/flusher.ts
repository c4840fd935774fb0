import type { StateMachine } from "../apply/types.ts";
import type { RaftCore } from "../raft/types.ts";
import type { Wal } from "../wal/wal.ts";

/**
 * Flushes the applied state in the background, triggered by size or age. Then compacts the Raft log and purges the WAL,
 * never beyond the flushed index.
 */
export class Flusher {
  readonly #state: Pick<StateMachine, "flush" | "flushedIndex">;
  readonly #core: Pick<RaftCore, "compact" | "status">;
  readonly #wal: Pick<Wal, "purge">;
  readonly #limits: FlushLimits;
  readonly #onError: (error: unknown) => void;
  /** The time of the oldest unflushed change, if any. */
  #dirtySinceMs: number | undefined;
  #dirtyBytes = 0;
  #flushingBytes = 0;
  #flushing: Promise<void> | undefined;
  #isPaused = false;

  constructor(options: {
    readonly state: Pick<StateMachine, "flush" | "flushedIndex">;
    readonly core: Pick<RaftCore, "compact" | "status">;
    readonly wal: Pick<Wal, "purge">;
    readonly limits: FlushLimits;
    readonly onError: (error: unknown) => void;
  }) {
    this.#state = options.state;
    this.#core = options.core;
    this.#wal = options.wal;
    this.#limits = options.limits;
    this.#onError = options.onError;
  }

  /** Records a state change. `bytes` is the payload size of the applied entries. */
  changed(bytes: number, nowMs: number): void {
    this.#dirtySinceMs ??= nowMs;
    this.#dirtyBytes += bytes;
  }

  /** Whether unflushed bytes exceed the limit. This is the backpressure that bounds memory if the backend is slow. */
  get isBehind(): boolean {
    return this.#dirtyBytes + this.#flushingBytes > this.#limits.unflushedBytes;
  }

  /** Starts a flush if one is due and none is running. */
  flushIfDue(nowMs: number): void {
    if (this.#isPaused || this.#flushing !== undefined || this.#dirtySinceMs === undefined) return;
    const isDue =
      this.#dirtyBytes >= this.#limits.flushBytes || nowMs - this.#dirtySinceMs >= this.#limits.flushMs;
    if (!isDue) return;
    this.#dirtySinceMs = undefined;
    this.#flushingBytes = this.#dirtyBytes;
    this.#dirtyBytes = 0;
    this.#flushing = this.#flush().then(
      () => {
        this.#flushing = undefined;
        this.#flushingBytes = 0;
      },
      (error: unknown) => this.#onError(error),
    );
  }

  /** Waits for the running flush, then flushes the rest. */
  async flushAll(): Promise<void> {
    await this.#flushing;
    await this.#flush();
  }

  /** Waits for the running flush, then runs `work` (a snapshot install) with flushing paused. */
  async whilePaused(work: () => Promise<void>): Promise<void> {
    this.#isPaused = true;
    try {
      await this.#flushing;
      await work();
    } finally {
      this.#isPaused = false;
    }
  }

  /** Waits for the running flush. Its error goes to `onError`. */
  async settled(): Promise<void> {
    await this.#flushing;
  }

  async #flush(): Promise<void> {
    await this.#state.flush();
    const { keptEntries: entries, keptBytes: bytes } = this.#limits;
    // After a snapshot install, flushedIndex is briefly ahead of the Raft core's applied index.
    const index = Math.min(this.#state.flushedIndex, this.#core.status.applied);
    await this.#wal.purge(this.#core.compact(index, { entries, bytes }));
  }
}

export interface FlushLimits {
  /** A flush starts after this many payload bytes are applied. */
  readonly flushBytes: number;
  /** A flush also starts when the oldest unflushed change reaches this age. Checked every tick. */
  readonly flushMs: number;
  /** Proposals are rejected above this many applied but unflushed bytes. */
  readonly unflushedBytes: number;
  /** Flushed entries, and their bytes, to retain in the log for slow followers (etcd SnapshotCatchUpEntries). */
  readonly keptEntries: number;
  readonly keptBytes: number;
}
