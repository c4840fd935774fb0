import type { EntryId } from "../raft/types.ts";

/** Run-length encoding of the terms in a log. */
export class TermRuns {
  /** Ascending. Each run ends where the next starts. */
  readonly #runs: { readonly from: number; readonly term: number }[];

  /** `before` is the entry that precedes the log. */
  constructor(before: EntryId) {
    this.#runs = [{ from: before.index, term: before.term }];
  }

  /** Adds the next entry, or one that overwrites a suffix. */
  append({ index, term }: EntryId): void {
    while ((this.#runs.at(-1)?.from ?? -1) >= index) this.#runs.pop();
    if (this.#runs.at(-1)?.term !== term) this.#runs.push({ from: index, term });
  }

  /** `index` must not exceed the last entry. Returns undefined if it precedes the first run. */
  at(index: number): number | undefined {
    return this.#runs.findLast(({ from }) => from <= index)?.term;
  }
}
