import { runAtOnce } from "../../base/async/steps.ts";
import { invariant } from "../../base/invariant.ts";
import type { Backend } from "../backend/backend.ts";
import { latin1FromBytes } from "../backend/encoding.ts";
import { StoreError } from "../proto/errors.ts";
import { KeyValue } from "../proto/gen/kv.ts";
import type { RangeRequest } from "../proto/gen/rpc.ts";
import { Compaction } from "./compaction.ts";
import { type CompactionHash, hashRecords } from "./hash.ts";
import type { KeyRange } from "./key-range.ts";
import { isSingleKeyGet, type RangeResult, readKey, readRange } from "./read-range.ts";
import { readPage, readRecord } from "./records.ts";
import { restoreIndex } from "./restore-index.ts";
import { decodeRevisionKey, encodeMainRevision } from "./revision.ts";
import { type STOP, TreeIndex } from "./tree-index.ts";
import type { Change, LeaseBindings } from "./types.ts";
import { WriteTxn } from "./write-txn.ts";

/** Lease attachments, and keys compared, between yields: a few milliseconds each. */
const BINDINGS_PER_STEP = 1000;
const COMPARES_PER_STEP = 500;

/** The fields of one key that a Txn comparison can test. */
export interface KeyMeta {
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  /** Reads and decodes the record. */
  record(): KeyValue;
}

/** Soft limits: a page of history always ends at a revision boundary. */
export interface HistoryLimits {
  readonly changesMax: number;
  readonly bytesMax: number;
}

export interface HistoryPage {
  readonly changes: readonly Change[];
  /** The last revision that the page covers. */
  readonly through: number;
}

/**
 * The multi-version key-value store: an in-memory index over records in the backend (etcd mvcc/kvstore.go). Writes go
 * through one {@link WriteTxn} at a time. Long operations are generators that yield after each bounded step, so that
 * the caller can let the event loop run.
 */
export class MvccStore {
  readonly #backend: Backend;
  readonly #leases: LeaseBindings;
  #index = new TreeIndex();
  #compaction: Compaction;
  #pins = new ReadPins();
  #revision = 1;

  /** Rebuilds the index from the backend and attaches keys to their leases, which must already be loaded. */
  constructor(backend: Backend, leases: LeaseBindings) {
    this.#backend = backend;
    this.#leases = leases;
    this.#compaction = new Compaction({ index: this.#index, backend });
    runAtOnce(this.reload());
  }

  /**
   * Makes running reads throw InstallingSnapshot at their next step. Call it before replacing the backend's content.
   * The store is unusable until {@link reload}.
   */
  abortReads(): void {
    this.#pins = new ReadPins();
    this.#index = new TreeIndex();
  }

  /**
   * Rebuilds the index and attaches keys to their leases, which must already be loaded. The revision changes only in
   * the last step.
   */
  *reload(): Generator<undefined, void> {
    const { index, revision, leases } = yield* restoreIndex(this.#backend);
    let bound = 0;
    for (const [key, lease] of leases) {
      this.#leases.attach(lease, key);
      bound += 1;
      if (bound % BINDINGS_PER_STEP === 0) yield;
    }
    const compaction = new Compaction({ index, backend: this.#backend });
    // Compaction never deletes the latest record, even a tombstone, so the records determine the revision.
    invariant(compaction.revision <= revision, "no compaction is ahead of the records");
    this.#index = index;
    this.#compaction = compaction;
    this.#revision = revision;
  }

  /** The revision of the last write transaction, or 1 in an empty store. */
  get revision(): number {
    return this.#revision;
  }

  /** The revision of the last scheduled compaction, or -1. */
  get compactRevision(): number {
    return this.#compaction.revision;
  }

  /** Hashes of the recent compactions since the last load, oldest first. */
  get compactionHashes(): readonly CompactionHash[] {
    return this.#compaction.hashes;
  }

  /**
   * Reads at `request.revision`, or at `newest` if that is <= 0. The caller guarantees that `newest` is readable.
   * Throws Compacted or FutureRev for other revisions.
   */
  *range(request: RangeRequest, newest = this.#revision): Generator<undefined, RangeResult> {
    const revision = request.revision > 0 ? request.revision : newest;
    if (revision !== newest) this.#assertReadable(revision, newest);
    const deps = { index: this.#index, backend: this.#backend };
    if (isSingleKeyGet(request)) return readKey(request, revision, deps);
    return yield* this.withPinnedRevision(revision, readRange(request, revision, deps));
  }

  /**
   * Runs `reads` with `revision` pinned, so that a compaction past it waits. Throws InstallingSnapshot if the state is
   * replaced between steps.
   */
  *withPinnedRevision<T>(revision: number, reads: Generator<undefined, T>): Generator<undefined, T> {
    const pins = this.#pins;
    pins.add(revision);
    try {
      for (;;) {
        const step = reads.next();
        if (step.done === true) return step.value;
        yield;
        if (pins !== this.#pins) throw new StoreError("InstallingSnapshot");
      }
    } finally {
      reads.return(undefined as never);
      pins.remove(revision);
    }
  }

  /** Throws Compacted or FutureRev unless `revision` is readable. 0 means the latest. */
  assertReadable(revision: number): void {
    if (revision !== 0) this.#assertReadable(revision, this.#revision);
  }

  /** Visits the keys of a range in order until `visit` returns STOP. `revision` must stay readable throughout. */
  *visitKeyMeta(
    range: KeyRange,
    revision: number,
    visit: (meta: KeyMeta) => typeof STOP | undefined,
  ): Generator<undefined, void> {
    for (let rest: KeyRange | undefined = range; rest !== undefined;) {
      if (rest !== range) yield;
      rest = this.#visitKeyMetaBatch(rest, revision, visit);
    }
  }

  #visitKeyMetaBatch(
    range: KeyRange,
    revision: number,
    visit: (meta: KeyMeta) => typeof STOP | undefined,
  ): KeyRange | undefined {
    return this.#index.visit(range, COMPARES_PER_STEP, (keyIndex) => {
      const state = keyIndex.at(revision);
      if (state === undefined) return undefined;
      const { main, createRevision, version } = state;
      const record = () => KeyValue.decode(readRecord(this.#backend, state));
      return visit({ createRevision, modRevision: main, version, record });
    });
  }

  /** Returns the record of a latin1 key at `revision`, or undefined if it didn't exist or is compacted. */
  recordAt(key: string, revision: number): Uint8Array | undefined {
    if (revision < this.compactRevision) return undefined;
    const state = this.#index.stateAt(key, revision);
    return state === undefined ? undefined : readRecord(this.#backend, state);
  }

  /**
   * Reads a page of changes starting at revision `from`, which must not be compacted and is pinned meanwhile. Returns
   * whole revisions only, and at least one if there is any.
   */
  history(from: number, limits: HistoryLimits): Generator<undefined, HistoryPage> {
    return this.withPinnedRevision(from, this.#history(from, limits));
  }

  *#history(from: number, limits: HistoryLimits): Generator<undefined, HistoryPage> {
    // Later records belong to a write transaction that is still open.
    const newest = this.#revision;
    const end = encodeMainRevision(newest + 1);
    const changes: Change[] = [];
    let bytes = 0;
    let last = from;
    for (let cursor = encodeMainRevision(from); ;) {
      const { pairs, rest } = readPage(this.#backend, cursor, end);
      for (const { key, value } of pairs) {
        const { main, tombstone } = decodeRevisionKey(key);
        const isFull = changes.length >= limits.changesMax || bytes >= limits.bytesMax;
        if (isFull && main !== last) return { changes, through: last };
        changes.push(changeOf(main, tombstone, value));
        bytes += value.byteLength;
        last = main;
      }
      if (rest === undefined) return { changes, through: newest };
      const isFull = changes.length >= limits.changesMax || bytes >= limits.bytesMax;
      if (isFull && !this.#hasMoreOf(last, rest)) return { changes, through: last };
      cursor = rest;
      yield;
    }
  }

  #hasMoreOf(revision: number, from: Uint8Array): boolean {
    const [pair] = this.#backend.range("key", from, encodeMainRevision(revision + 1), 1);
    return pair !== undefined;
  }

  /** HashKV. As in etcd, revision 0 means the latest and a negative one hashes nothing. Throws Compacted, FutureRev. */
  *hash(revision: number): Generator<undefined, { readonly hash: number; readonly revision: number }> {
    if (revision > 0) this.assertReadable(revision);
    const at = revision === 0 ? this.#revision : revision;
    const { compactRevision } = this;
    const deps = { index: this.#index, backend: this.#backend };
    // The hash reads all history back to compactRevision, so pin that.
    const hash = yield* this.withPinnedRevision(
      compactRevision,
      hashRecords({ revision: at, compactRevision }, deps),
    );
    return { hash, revision: at };
  }

  /** Call {@link endWrite} before beginning another transaction. */
  beginWrite(): WriteTxn {
    return new WriteTxn(this.#revision, {
      index: this.#index,
      backend: this.#backend,
      leases: this.#leases,
    });
  }

  /** Publishes the transaction's changes, if any, as the latest revision, and returns them. */
  endWrite(txn: WriteTxn): readonly Change[] {
    invariant(txn.beginRevision === this.#revision, "write transactions do not overlap");
    this.#revision = txn.revision;
    return txn.changes;
  }

  /** Schedules a compaction for {@link compactStep} to perform. Throws Compacted, FutureRev. */
  compact(revision: number): void {
    if (revision <= this.compactRevision) throw new StoreError("Compacted");
    if (revision > this.#revision) throw new StoreError("FutureRev");
    this.#compaction.schedule(revision);
  }

  /** Does one compaction step, unless a read pins an older revision. Returns whether work remains. */
  compactStep(): boolean {
    const { target } = this.#compaction;
    if (target === undefined) return false;
    return this.#pins.below(target) || this.#compaction.step();
  }

  #assertReadable(revision: number, newest: number): void {
    if (revision > newest) throw new StoreError("FutureRev");
    if (revision < this.compactRevision) throw new StoreError("Compacted");
  }
}

function changeOf(revision: number, tombstone: boolean, record: Uint8Array): Change {
  const { key, createRevision, modRevision } = KeyValue.decode(record);
  const kind = tombstone ? "delete" : createRevision === modRevision ? "create" : "update";
  return { key: latin1FromBytes(key), revision, kind, record };
}

/** Reference counts of the revisions that running reads use. Compaction past them waits. */
class ReadPins {
  readonly #counts = new Map<number, number>();

  add(revision: number): void {
    this.#counts.set(revision, (this.#counts.get(revision) ?? 0) + 1);
  }

  remove(revision: number): void {
    const count = this.#counts.get(revision) ?? 0;
    if (count <= 1) this.#counts.delete(revision);
    else this.#counts.set(revision, count - 1);
  }

  /** Whether any pinned revision is below `revision`. */
  below(revision: number): boolean {
    for (const pinned of this.#counts.keys()) if (pinned < revision) return true;
    return false;
  }
}
