import { StoreError } from "../proto/errors.ts";
import type { ReadState } from "../raft/types.ts";
import type { Cancellable } from "./cancellation.ts";
import { PendingCall } from "./pending-call.ts";

type Readers = Set<PendingCall<void>>;

/** RaftCore.readIndex. */
type RequestReadIndex = (context: bigint) => "accepted" | "noLeader" | "tooMany";

/**
 * Batches linearizable reads, with one ReadIndex request in flight at a time. New readers join the next batch, because
 * an index obtained before they arrived may be stale. A retry uses a new context, so that a late response to the
 * earlier request is ignored.
 */
export class WaitingReads {
  readonly #nextContext: () => bigint;
  #queued: Readers = new Set();
  #inflight: { readonly context: bigint; readonly sentMs: number; readonly readers: Readers } | undefined;
  /** Batches that are waiting for their read index to be applied. */
  #indexed: { readonly index: number; readonly readers: Readers }[] = [];

  /** `nextContext` must be unique across members and restarts. */
  constructor(nextContext: () => bigint) {
    this.#nextContext = nextContext;
  }

  get size(): number {
    let size = this.#queued.size + (this.#inflight?.readers.size ?? 0);
    for (const { readers } of this.#indexed) size += readers.size;
    return size;
  }

  add({ deadlineMs, caller }: { readonly deadlineMs: number; readonly caller: Cancellable }): Promise<void> {
    const call: PendingCall<void> = new PendingCall({
      deadlineMs,
      caller,
      onAbort: () => this.#remove(call),
    });
    this.#queued.add(call);
    return call.promise;
  }

  /** Requests an index for the next batch, unless a request is in flight. If Raft declines, the batch stays queued. */
  requestIndex(requestIndex: RequestReadIndex, nowMs: number): void {
    if (this.#inflight !== undefined || this.#queued.size === 0) return;
    const context = this.#nextContext();
    if (requestIndex(context) !== "accepted") return;
    this.#inflight = { context, sentMs: nowMs, readers: this.#queued };
    this.#queued = new Set();
  }

  handleReadState(state: ReadState): void {
    if (this.#inflight?.context !== state.context) return;
    this.#indexed.push({ index: state.index, readers: this.#inflight.readers });
    this.#inflight = undefined;
  }

  /** Requeues the in-flight batch if it was sent before `beforeMs`, or unconditionally by default. */
  retry(beforeMs = Number.POSITIVE_INFINITY): void {
    if (this.#inflight === undefined || this.#inflight.sentMs >= beforeMs) return;
    const { readers } = this.#inflight;
    for (const reader of this.#queued) readers.add(reader);
    this.#queued = readers;
    this.#inflight = undefined;
  }

  /** Resolves the readers whose read index is at most `index`. */
  appliedTo(index: number): void {
    const isDue = this.#indexed.some((batch) => batch.index <= index);
    if (!isDue) return;
    const due = this.#indexed.filter((batch) => batch.index <= index);
    this.#indexed = this.#indexed.filter((batch) => batch.index > index);
    for (const { readers } of due) for (const reader of readers) reader.resolve();
  }

  /** Rejects overdue readers with Timeout. */
  expire(nowMs: number): void {
    for (const readers of this.#batches()) {
      for (const reader of readers) {
        if (reader.deadlineMs > nowMs) continue;
        readers.delete(reader);
        reader.reject(new StoreError("Timeout"));
      }
    }
  }

  rejectAll(error: StoreError): void {
    const batches = this.#batches();
    this.#queued = new Set();
    this.#inflight = undefined;
    this.#indexed = [];
    for (const readers of batches) for (const reader of readers) reader.reject(error);
  }

  /** Searches all batches, because a retry merges them. */
  #remove(call: PendingCall<void>): void {
    for (const readers of this.#batches()) readers.delete(call);
  }

  #batches(): readonly Readers[] {
    const inflight = this.#inflight === undefined ? [] : [this.#inflight.readers];
    return [this.#queued, ...inflight, ...this.#indexed.map((batch) => batch.readers)];
  }
}
