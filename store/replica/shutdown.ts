import { StoreError } from "../proto/errors.ts";
import type { Wal } from "../wal/wal.ts";
import type { ApplyQueue } from "./apply-queue.ts";
import type { CompactionScheduler } from "./compaction-scheduler.ts";
import type { Flusher } from "./flusher.ts";
import type { Leadership } from "./leadership.ts";
import type { SnapshotExchange } from "./snapshot-exchange.ts";
import type { Ticker } from "./ticker.ts";
import type { WaitingCalls } from "./waiting-calls.ts";
import type { WalWriter } from "./wal-writer.ts";

type Phase = "running" | "closing" | "closed" | "failed";

/** The components of a ReadyLoop that need to be stopped. */
export interface LoopComponents {
  readonly calls: Pick<WaitingCalls, "stop" | "abort">;
  readonly applyQueue: Pick<ApplyQueue, "abandon">;
  readonly compaction: Pick<CompactionScheduler, "rejectAll">;
  readonly leadership: Pick<Leadership, "handOver">;
  readonly ticker: Pick<Ticker, "stop">;
  readonly snapshots: Pick<SnapshotExchange, "close">;
  readonly flusher: Pick<Flusher, "flushAll" | "settled">;
  readonly writer: Pick<WalWriter, "stop">;
  readonly wal: Pick<Wal, "close">;
}

/** The lifecycle of a ReadyLoop: a graceful close that drains accepted requests, or an immediate failure. */
export class Shutdown {
  readonly #components: LoopComponents;
  readonly #onFatal: (error: unknown) => void;
  #phase: Phase = "running";
  #failure: unknown;
  readonly #drained = Promise.withResolvers<void>();
  #closing: Promise<void> | undefined;

  constructor(components: LoopComponents, options: { readonly onFatal: (error: unknown) => void }) {
    this.#components = components;
    this.#onFatal = options.onFatal;
  }

  get isRunning(): boolean {
    return this.#phase === "running";
  }

  get isStopped(): boolean {
    return this.#phase === "failed" || this.#phase === "closed";
  }

  /** Undefined unless the loop has failed. */
  get failure(): unknown {
    return this.#failure;
  }

  /** Call this when all accepted work is done. It lets a pending close proceed. */
  idle(): void {
    if (this.#phase === "closing") this.#drained.resolve();
  }

  fail(error: unknown): void {
    if (this.isStopped) return;
    this.#phase = "failed";
    this.#failure = error;
    const { calls, applyQueue, compaction, ticker } = this.#components;
    calls.abort();
    applyQueue.abandon();
    compaction.rejectAll(new StoreError("Stopped"));
    void ticker.stop();
    this.#drained.resolve();
    this.#onFatal(error);
  }

  /** Drains or rejects the requests, transfers leadership, flushes the state and closes the WAL. Idempotent. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    const { calls, compaction, leadership, ticker, snapshots, flusher, writer, wal } = this.#components;
    if (this.#phase === "running") {
      this.#phase = "closing";
      calls.stop();
    }
    compaction.rejectAll(new StoreError("Stopped"));
    await this.#drained.promise;
    if (this.#phase === "closing") await leadership.handOver();
    await ticker.stop();
    await snapshots.close();
    try {
      if (this.#phase === "closing") await flusher.flushAll();
    } finally {
      this.#phase = this.#phase === "failed" ? "failed" : "closed";
      await writer.stop();
      await flusher.settled();
      await wal.close();
    }
  }
}
