import type { Entry, EntryId, SnapshotMeta } from "../../../store/raft/types.ts";

/** Mirrors the terms of the entries that a member has handed to its disk, for comparison between members. */
export class LogMirror {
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
