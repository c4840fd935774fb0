import { invariant } from "../../base/invariant.ts";
import type { Entry, EntryId, KeptEntries, SnapshotMeta } from "./types.ts";

/**
 * The in-memory Raft log (etcd raftLog). Its indexes only grow, except when a new leader overwrites a conflicting
 * suffix:
 *
 *     compacted ≤ applied ≤ applying ≤ committed ≤ last     (state machine)
 *     compacted ≤ stable ≤ writing ≤ last                   (disk)
 *
 * Storage is asynchronous: entries up to `writing` have been submitted, and {@link stableTo} reports them as persisted.
 * `applying` never exceeds `stable`, so the backend never contains the effect of an entry that a crash could lose.
 * While a snapshot is being installed, `applied` is below `compacted` and no entries are released for applying.
 */
export class RaftLog {
  #compacted: EntryId;
  /** #entries[0] has index #compacted.index + 1. */
  #entries: Entry[];
  #stable: number;
  /** Payload bytes of the entries after #stable. */
  #unstableBytes = 0;
  #writing: number;
  #committed: number;
  readonly #window: ApplyWindow;
  /** The pending snapshot, until it is installed. */
  #snapshot: { readonly meta: SnapshotMeta; readonly isTaken: boolean } | undefined;

  /** `entries` must be persisted and contiguous from `compacted`, and must cover `commit` and `applied`. */
  constructor(start: {
    readonly entries: readonly Entry[];
    readonly compacted: EntryId;
    readonly commit: number;
    readonly applied: number;
    /** See `RaftLimits.applyingBytes`. */
    readonly applyingBytes: number;
  }) {
    this.#compacted = start.compacted;
    this.#entries = [...start.entries];
    let next = start.compacted.index;
    for (const entry of this.#entries) {
      next += 1;
      invariant(entry.index === next, `entry ${entry.index} at the start of the log has index ${next}`);
    }
    this.#stable = this.#writing = next;
    this.#window = new ApplyWindow({ applied: start.applied, bytesMax: start.applyingBytes });
    // The persisted commit index may lag (it is volatile in figure 2), but every applied entry was committed.
    this.#committed = Math.max(start.commit, start.applied);
    invariant(
      start.applied >= start.compacted.index && this.#committed <= next,
      `compacted ${start.compacted.index} ≤ applied ${start.applied} ≤ committed ${this.#committed} ≤ last ${next}`,
    );
  }

  get lastIndex(): number {
    return this.#compacted.index + this.#entries.length;
  }

  get last(): EntryId {
    const entry = this.#entries.at(-1);
    return entry === undefined ? this.#compacted : { term: entry.term, index: entry.index };
  }

  get committed(): number {
    return this.#committed;
  }

  get applied(): number {
    return this.#window.applied;
  }

  get compacted(): EntryId {
    return this.#compacted;
  }

  /** Returns undefined if `index` is compacted or beyond the last entry. */
  term(index: number): number | undefined {
    if (index === this.#compacted.index) return this.#compacted.term;
    return this.#entries[index - this.#compacted.index - 1]?.term;
  }

  matchTerm(entry: EntryId): boolean {
    return this.term(entry.index) === entry.term;
  }

  /** Whether a log that ends with `their` is at least as up-to-date as this one (Raft §5.4.1). */
  isUpToDate(their: EntryId): boolean {
    const own = this.last;
    return their.term > own.term || (their.term === own.term && their.index >= own.index);
  }

  /** Appends entries, first truncating any existing suffix from their first index (Raft §5.3). It must be uncommitted. */
  append(entries: readonly Entry[]): void {
    const first = entries[0];
    if (first === undefined) return;
    invariant(
      first.index <= this.lastIndex + 1,
      `entry ${first.index} follows the last one, ${this.lastIndex}`,
    );
    invariant(
      first.index > this.#committed,
      `entry ${first.index} is after the commit index, ${this.#committed}`,
    );
    this.#unstableBytes -= this.dataBytes(Math.max(this.#stable, first.index - 1), this.lastIndex);
    this.#entries.length = first.index - 1 - this.#compacted.index;
    this.#stable = Math.min(this.#stable, first.index - 1);
    this.#writing = Math.min(this.#writing, first.index - 1);
    for (const entry of entries) this.push(entry);
  }

  push(entry: Entry): void {
    if (entry.index !== this.lastIndex + 1)
      invariant(false, `entry ${entry.index} follows the last one, ${this.lastIndex}`);
    this.#entries.push(entry);
    this.#unstableBytes += entry.data.length;
  }

  /**
   * The receiver side of AppendEntries (Raft figure 2). Returns the last index known to match the leader's log, or
   * undefined if the consistency check on `prev` fails.
   */
  maybeAppend(prev: EntryId, entries: readonly Entry[]): number | undefined {
    if (!this.matchTerm(prev)) return undefined;
    // Skip entries that already match, so that a delayed message doesn't truncate newer entries.
    const conflict = entries.findIndex((entry) => !this.matchTerm(entry));
    if (conflict !== -1) this.append(entries.slice(conflict));
    return prev.index + entries.length;
  }

  /**
   * Finds the last possible match with a log that has `term` at `index`: the highest index ≤ `index` whose term is ≤
   * `term`. The returned term is 0 if it is unknown.
   */
  findConflictByTerm(index: number, term: number): EntryId {
    for (let at = index; at > 0; at -= 1) {
      const own = this.term(at);
      if (own === undefined) return { index: at, term: 0 };
      if (own <= term) return { index: at, term: own };
    }
    return { index: 0, term: 0 };
  }

  /** Returns entries starting at `index`, limited to `bytes` of payload but at least one if there is any. */
  entriesFrom(index: number, bytes: number): readonly Entry[] {
    return this.#slice(index - 1, this.lastIndex, bytes);
  }

  /** Returns the entries that haven't been submitted to storage, and marks them as submitted. */
  takeUnwritten(): readonly Entry[] {
    const taken = this.#entries.slice(this.#writing - this.#compacted.index);
    this.#writing = this.lastIndex;
    return taken;
  }

  get unstableBytes(): number {
    return this.#unstableBytes;
  }

  /** Whether all entries are persisted. */
  get isStable(): boolean {
    return this.#stable === this.lastIndex;
  }

  /** Marks the log as persisted up to `entry`. Ignores a stale report, such as one for an overwritten entry. */
  stableTo(entry: EntryId): void {
    if (entry.index <= this.#stable || this.term(entry.index) !== entry.term) return;
    invariant(
      entry.index <= this.#writing,
      `entry ${entry.index} on disk was handed out, up to ${this.#writing}`,
    );
    this.#unstableBytes -= this.dataBytes(this.#stable, entry.index);
    this.#stable = entry.index;
  }

  /** Never decreases the commit index. */
  commitTo(index: number): void {
    if (index <= this.#committed) return;
    invariant(index <= this.lastIndex, `commit ${index} is in the log, which ends at ${this.lastIndex}`);
    this.#committed = index;
  }

  /** Releases the next entries to apply: committed, persisted locally, and within the byte limit. */
  takeCommitted(): readonly Entry[] {
    if (!this.hasCommitted) return [];
    const last = this.#maxAppliableIndex();
    const taken = this.#slice(this.#window.applying, last, this.#window.availableBytes);
    this.#window.acceptApplying(taken, last);
    return taken;
  }

  get hasCommitted(): boolean {
    return this.#snapshot === undefined && this.#window.canReleaseUpTo(this.#maxAppliableIndex());
  }

  appliedTo(index: number): void {
    if (index > this.applied) this.#window.appliedTo(index, this.dataBytes(this.applied, index));
  }

  /** Whether there is a committed but unapplied entry of this kind. */
  hasUnapplied(kind: Entry["kind"]): boolean {
    for (let index = this.applied + 1; index <= this.#committed; index += 1) {
      if (this.#entries[index - this.#compacted.index - 1]?.kind === kind) return true;
    }
    return false;
  }

  /** Discards applied entries up to `index`, except the tail that `keep` retains. Returns the compacted index. */
  compactTo(index: number, keep: KeptEntries): number {
    invariant(index <= this.applied, `compacted ${index} is applied, up to ${this.applied}`);
    let [to, bytes] = [index, 0];
    for (; to > this.#compacted.index && index - to < keep.entries; to -= 1) {
      bytes += this.#entries[to - this.#compacted.index - 1]?.data.length ?? 0;
      if (bytes > keep.bytes) break;
    }
    const term = this.term(to);
    if (to <= this.#compacted.index || term === undefined) return this.#compacted.index;
    this.#entries.splice(0, to - this.#compacted.index);
    this.#compacted = { term, index: to };
    return to;
  }

  /** Replaces the whole log with a snapshot that is ahead of the commit index. */
  restore(snapshot: SnapshotMeta): void {
    invariant(
      snapshot.index > this.#committed,
      `snapshot ${snapshot.index} is ahead of the commit, ${this.#committed}`,
    );
    this.#snapshot = { meta: snapshot, isTaken: false };
    this.#compacted = { term: snapshot.term, index: snapshot.index };
    this.#entries = [];
    this.#stable = snapshot.index;
    this.#unstableBytes = 0;
    this.#writing = snapshot.index;
    this.#committed = snapshot.index;
  }

  /** Whether a snapshot is pending. Until it is installed, this member can't campaign or apply entries. */
  get hasSnapshot(): boolean {
    return this.#snapshot !== undefined;
  }

  /** Returns the pending snapshot once, and marks it as submitted to storage. */
  takeSnapshot(): SnapshotMeta | undefined {
    if (this.#snapshot === undefined || this.#snapshot.isTaken) return undefined;
    const { meta } = this.#snapshot;
    this.#snapshot = { meta, isTaken: true };
    return meta;
  }

  /** Reports that the state machine has durably installed the snapshot. */
  snapshotInstalled(index: number): void {
    if (this.#snapshot?.meta.index === index) this.#snapshot = undefined;
    this.#window.skipTo(index);
  }

  /** Payload bytes of the entries in (from, to]. */
  dataBytes(from: number, to: number): number {
    let bytes = 0;
    for (let index = from + 1; index <= to; index += 1) {
      bytes += this.#entries[index - this.#compacted.index - 1]?.data.length ?? 0;
    }
    return bytes;
  }

  #maxAppliableIndex(): number {
    return Math.min(this.#committed, this.#stable);
  }

  /** Entries in (from, to], limited to `bytes` of payload. The first entry is always included. */
  #slice(from: number, to: number, bytes: number): readonly Entry[] {
    const start = from - this.#compacted.index;
    const stop = to - this.#compacted.index;
    let sum = 0;
    let end = start;
    for (; end < stop; end += 1) {
      sum += this.#entries[end]?.data.length ?? 0;
      if (sum > bytes && end > start) break;
    }
    return this.#entries.slice(start, end);
  }
}

/** Flow control for applying: tracks the committed entries that were returned in a Ready but are not applied yet. */
class ApplyWindow {
  readonly #bytesMax: number;
  #applied: number;
  #applying: number;
  /** Payload bytes of the entries in (applied, applying]. */
  #bytes = 0;
  /** If set, no more entries are released until the next `appliedTo`. */
  #isPaused = false;

  /** `bytesMax` limits the outstanding bytes. A single entry may exceed it. */
  constructor(start: { readonly applied: number; readonly bytesMax: number }) {
    this.#applied = start.applied;
    this.#applying = start.applied;
    this.#bytesMax = start.bytesMax;
  }

  get applied(): number {
    return this.#applied;
  }

  get applying(): number {
    return this.#applying;
  }

  get availableBytes(): number {
    return this.#bytesMax - this.#bytes;
  }

  /** Whether any entry up to index `last` can be released now. */
  canReleaseUpTo(last: number): boolean {
    return !this.#isPaused && this.#applying < last;
  }

  acceptApplying(entries: readonly Entry[], last: number): void {
    this.#applying += entries.length;
    this.#bytes += payloadSize(entries);
    this.#isPaused = this.#bytes >= this.#bytesMax || this.#applying < last;
  }

  /** `bytes` is the payload size of the newly applied entries. */
  appliedTo(index: number, bytes: number): void {
    invariant(index <= this.#applying, `applied ${index} was handed out, up to ${this.#applying}`);
    this.#bytes -= bytes;
    this.#applied = index;
    this.#isPaused = this.#bytes >= this.#bytesMax;
  }

  /** Advances to the index of an installed snapshot, which supersedes all outstanding entries. */
  skipTo(index: number): void {
    if (index <= this.#applied) return;
    this.#applied = index;
    this.#applying = Math.max(this.#applying, index);
    this.#bytes = 0;
    this.#isPaused = false;
  }
}

/** Total payload size, which is what all byte limits in the Raft core count. */
export function payloadSize(entries: Iterable<Entry>): number {
  let bytes = 0;
  for (const { data } of entries) bytes += data.length;
  return bytes;
}
