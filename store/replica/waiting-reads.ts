import { StoreError } from "../proto/errors.ts";
import type { ReadState } from "../raft/types.ts";
import type { Waits } from "./cancellation.ts";
import { PendingCall } from "./pending-call.ts";

type Readers = Set<PendingCall<void>>;

/** RaftCore.readIndex. */
type Ask = (context: bigint) => "accepted" | "noLeader" | "tooMany";

/**
 * Batches linearizable reads, with one ReadIndex request in flight at a time. New readers join the next batch, because
 * an index obtained before they arrived may be stale. A retry uses a new context, so that a late response to the
 * earlier request is ignored.
 */
export class WaitingReads {
  readonly #nextContext: () => bigint;
  #gathering: Readers = new Set();
  #asked: { readonly context: bigint; readonly askedMs: number; readonly readers: Readers } | undefined;
  /** Batches that are waiting for their read index to be applied. */
  #indexed: { readonly index: number; readonly readers: Readers }[] = [];

  /** `nextContext` must be unique across members and restarts. */
  constructor(nextContext: () => bigint) {
    this.#nextContext = nextContext;
  }

  get size(): number {
    let size = this.#gathering.size + (this.#asked?.readers.size ?? 0);
    for (const { readers } of this.#indexed) size += readers.size;
    return size;
  }

  add({ deadlineMs, caller }: { readonly deadlineMs: number; readonly caller: Waits }): Promise<void> {
    const call: PendingCall<void> = new PendingCall({
      deadlineMs,
      caller,
      onAbort: () => this.#forget(call),
    });
    this.#gathering.add(call);
    return call.promise;
  }

  /** Requests an index for the next batch, unless a request is in flight. If Raft declines, the batch stays queued. */
  ask(ask: Ask, nowMs: number): void {
    if (this.#asked !== undefined || this.#gathering.size === 0) return;
    const context = this.#nextContext();
    if (ask(context) !== "accepted") return;
    this.#asked = { context, askedMs: nowMs, readers: this.#gathering };
    this.#gathering = new Set();
  }

  answered(state: ReadState): void {
    if (this.#asked?.context !== state.context) return;
    this.#indexed.push({ index: state.index, readers: this.#asked.readers });
    this.#asked = undefined;
  }

  /** Requeues the in-flight batch if it was sent before `beforeMs`, or unconditionally by default. */
  askAgain(beforeMs = Number.POSITIVE_INFINITY): void {
    if (this.#asked === undefined || this.#asked.askedMs >= beforeMs) return;
    const { readers } = this.#asked;
    for (const reader of this.#gathering) readers.add(reader);
    this.#gathering = readers;
    this.#asked = undefined;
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
    this.#gathering = new Set();
    this.#asked = undefined;
    this.#indexed = [];
    for (const readers of batches) for (const reader of readers) reader.reject(error);
  }

  /** Searches all batches, because a retry merges them. */
  #forget(call: PendingCall<void>): void {
    for (const readers of this.#batches()) readers.delete(call);
  }

  #batches(): readonly Readers[] {
    const asked = this.#asked === undefined ? [] : [this.#asked.readers];
    return [this.#gathering, ...asked, ...this.#indexed.map((batch) => batch.readers)];
  }
}
