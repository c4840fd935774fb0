import type {
  ConfState,
  Entry,
  EntryId,
  HardState,
  RaftStart,
  SnapshotMeta,
  Write,
} from "../../../../store/raft/types.ts";

const NOTHING: EntryId = { term: 0, index: 0 };

/** A snapshot of the list state machine: the values applied up to `meta.index`. */
export interface ListSnapshot {
  readonly meta: SnapshotMeta;
  readonly values: readonly string[];
}

/** The stable storage of a bare core: hard state, log and snapshot. */
export class CoreDisk {
  #hardState: HardState;
  /** The last compacted entry. */
  #compacted = NOTHING;
  #entries: Entry[];
  #snapshot: ListSnapshot;

  /** `bootstrap` holds the committed entries that add the initial members. It is empty for a joining member. */
  constructor(bootstrap: readonly Entry[]) {
    this.#entries = [...bootstrap];
    this.#hardState = { term: bootstrap.length > 0 ? 1 : 0, vote: 0n, commit: bootstrap.length };
    this.#snapshot = { meta: { ...NOTHING, confState: EMPTY_CONF_STATE }, values: [] };
  }

  get snapshot(): ListSnapshot {
    return this.#snapshot;
  }

  /** Persists a write. `content` is the data of its snapshot, if it has one. */
  write({ hardState, entries, snapshot }: Write, content: ListSnapshot | undefined): void {
    if (snapshot !== undefined && content !== undefined) {
      this.#snapshot = content;
      this.#compacted = { term: snapshot.term, index: snapshot.index };
      this.#entries = [];
    }
    for (const entry of entries) {
      const position = entry.index - this.#compacted.index - 1;
      if (position < 0) continue;
      this.#entries.length = Math.min(this.#entries.length, position);
      this.#entries.push(entry);
    }
    this.#hardState = hardState ?? this.#hardState;
  }

  /** Persists the applied state. */
  flush(snapshot: ListSnapshot): void {
    this.#snapshot = snapshot;
  }

  /** Discards the log up to and including `index`. */
  compact(index: number): void {
    const last = this.#entries[index - this.#compacted.index - 1];
    if (last === undefined) return;
    this.#entries.splice(0, index - this.#compacted.index);
    this.#compacted = { term: last.term, index };
  }

  start(id: bigint): RaftStart {
    const { meta } = this.#snapshot;
    return {
      id,
      confState: meta.confState,
      hardState: this.#hardState,
      entries: this.#entries,
      compacted: this.#compacted,
      applied: meta.index,
    };
  }
}

const EMPTY_CONF_STATE: ConfState = {
  voters: [],
  votersOutgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
};
