import type {
  Entry,
  EntryId,
  RaftCore,
  RaftStart,
  Ready,
  SnapshotMeta,
} from "../../../../store/raft/types.ts";
import { Violation } from "../../../support/simulation/violation.ts";
import { DelegatingCore } from "./delegating-core.ts";

interface Known {
  readonly previousTerm: number | undefined;
  readonly entry: Entry;
}

interface Committed {
  readonly entry: Entry;
  /** The term of the first member to report the commit. The entry was committed in this term or earlier. */
  readonly inTerm: number;
}

/** Checks Raft's safety properties (Raft paper, figure 3) across all members, including crashed ones. */
export class RaftInvariants {
  readonly #leaders = new Map<number, bigint>();
  /** Keyed by index, then by term. */
  readonly #entries: Map<number, Known>[] = [];
  readonly #committed: (Committed | undefined)[] = [];
  readonly #onLeader = new Set<(id: bigint) => void>();

  /** The highest index that any member has reported as committed. */
  get committedIndex(): number {
    return Math.max(0, this.#committed.length - 1);
  }

  get leaderCount(): number {
    return this.#leaders.size;
  }

  /** Election Safety: at most one leader per term. */
  leads(id: bigint, term: number): void {
    const known = this.#leaders.get(term);
    if (known === id) return;
    if (known !== undefined) {
      throw new Violation("one leader by term", `${hex(known)} and ${hex(id)} lead in term ${term}`);
    }
    this.#leaders.set(term, id);
    for (const listener of [...this.#onLeader]) listener(id);
  }

  /** Calls `listener` for each new leader, from inside its `ready()`. Returns a function that unsubscribes. */
  onLeader(listener: (id: bigint) => void): () => void {
    this.#onLeader.add(listener);
    return () => this.#onLeader.delete(listener);
  }

  /** Leader Completeness: a leader's log contains every entry committed in an earlier term. */
  leaderHolds(id: bigint, term: number, log: LogMirror): void {
    for (let index = this.committedIndex; index > log.compactedIndex; index -= 1) {
      const committed = this.#committed[index];
      if (committed === undefined || committed.inTerm >= term) continue;
      const held = log.termAt(index);
      if (held === committed.entry.term) return;
      throw new Violation(
        "leader completeness",
        `${hex(id)} leads in term ${term} without the committed entry ${committed.entry.term}/${index}; ` +
          `it has ${held === undefined ? "nothing" : `one of term ${held}`} there`,
      );
    }
  }

  /** Log Matching: an index and a term identify an entry and the whole log before it. */
  holds(id: bigint, entry: Entry, previousTerm: number | undefined): void {
    const { index, term } = entry;
    const ofIndex = this.#entries[index] ?? new Map<number, Known>();
    this.#entries[index] = ofIndex;
    const known = ofIndex.get(term);
    if (known === undefined) {
      ofIndex.set(term, { entry, previousTerm });
      return;
    }
    if (!isSame(known.entry, entry)) {
      throw new Violation("log matching", `${hex(id)} holds another entry ${term}/${index} than others do`);
    }
    if (known.previousTerm === undefined) ofIndex.set(term, { entry, previousTerm });
    else if (previousTerm !== undefined && previousTerm !== known.previousTerm) {
      throw new Violation(
        "log matching",
        `${hex(id)} holds ${term}/${index} behind an entry of term ${previousTerm}, others behind one of ${known.previousTerm}`,
      );
    }
  }

  /** State Machine Safety: only one entry is ever committed at an index. */
  commits(id: bigint, entry: Entry, inTerm: number): void {
    const known = this.#committed[entry.index];
    if (known === undefined) {
      this.#committed[entry.index] = { entry, inTerm };
      return;
    }
    if (known.entry.term === entry.term && isSame(known.entry, entry)) return;
    throw new Violation(
      "state machine safety",
      `${hex(id)} commits ${entry.term}/${entry.index}, another committed ${known.entry.term}/${entry.index}`,
    );
  }
}

function isSame(one: Entry, other: Entry): boolean {
  if (one === other || one.data === other.data) return one.kind === other.kind;
  return one.kind === other.kind && Buffer.compare(one.data, other.data) === 0;
}

function hex(id: bigint): string {
  return id.toString(16);
}

/** Mirrors the terms of the entries that a member has handed to its disk, for comparison between members. */
class LogMirror {
  #compacted: EntryId;
  /** The terms of the entries after `#compacted`. */
  #terms: number[];

  constructor(start: { readonly compacted: EntryId; readonly entries: readonly Entry[] }) {
    this.#compacted = start.compacted;
    this.#terms = start.entries.map(({ term }) => term);
  }

  get lastIndex(): number {
    return this.#compacted.index + this.#terms.length;
  }

  /** Returns undefined if the index is compacted or beyond the end of the log. */
  termAt(index: number): number | undefined {
    if (index === this.#compacted.index) return this.#compacted.term;
    return this.#terms[index - this.#compacted.index - 1];
  }

  get compactedIndex(): number {
    return this.#compacted.index;
  }

  /** Truncates the log at the entry's index and appends it. Returns the previous entry's term, if known. */
  append({ index, term }: Entry): number | undefined {
    const position = index - this.#compacted.index - 1;
    if (position < 0) return undefined;
    this.#terms.length = Math.min(this.#terms.length, position);
    this.#terms[position] = term;
    return this.termAt(index - 1);
  }

  reset({ term, index }: SnapshotMeta): void {
    this.#compacted = { term, index };
    this.#terms = [];
  }
}

/** Wraps a core and checks the Raft invariants on every Ready. */
export class ObservedCore extends DelegatingCore {
  readonly #invariants: RaftInvariants;
  readonly #id: bigint;
  readonly #log: LogMirror;
  /** The last term for which leader completeness was checked. */
  #checkedTerm = 0;

  constructor(core: RaftCore, start: RaftStart, invariants: RaftInvariants) {
    super(core);
    this.#invariants = invariants;
    this.#id = start.id;
    this.#log = new LogMirror(start);
  }

  override ready(): Ready | undefined {
    const ready = super.ready();
    if (ready === undefined) return undefined;
    const { write, committed } = ready;
    if (write?.snapshot !== undefined) this.#log.reset(write.snapshot);
    for (const entry of write?.entries ?? [])
      this.#invariants.holds(this.#id, entry, this.#log.append(entry));
    const { role, term } = this.status;
    if (role === "leader" && term > this.#checkedTerm) {
      this.#invariants.leads(this.#id, term);
      this.#invariants.leaderHolds(this.#id, term, this.#log);
      this.#checkedTerm = term;
    }
    for (const entry of committed) this.#invariants.commits(this.#id, entry, term);
    return ready;
  }
}
