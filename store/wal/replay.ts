import { invariant } from "../../base/invariant.ts";
import type { Entry, EntryId, HardState, KeptEntries } from "../raft/types.ts";
import { corrupt, hex32, WalError } from "./format.ts";
import { decodeEntries, type FrameContext, type FrameHeader } from "./frame.ts";
import type { SegmentHeader } from "./segment.ts";

/**
 * Rebuilds the log from frames. Entries up to `after` are already in the backend: all are verified, but only the tail
 * that `keep` allows is retained, to bound memory.
 */
export class Replay {
  readonly #after: EntryId;
  readonly #keptBytesMax: number;
  /** Entries after this index are retained. */
  #keptFrom: number;
  /** Payload bytes of the retained entries up to `after`. */
  #keptBytes = 0;
  readonly #terms: TermRuns;
  #entries: Entry[] = [];
  #last: EntryId;
  #hardState: HardState;
  #nextFrame: number;
  #chain: number;

  /** Starts at the oldest segment. Throws WalError EWALMISMATCH if entries after `after` are missing. */
  constructor(
    oldest: SegmentHeader,
    path: string,
    { after, keep }: { readonly after: EntryId; readonly keep: KeptEntries },
  ) {
    if (oldest.previous.index > after.index) {
      throw new WalError(
        "EWALMISMATCH",
        `Cannot read WAL segment ${path}: the log starts after entry ${oldest.previous.index}, but the backend has only applied entry ${after.index}`,
      );
    }
    this.#after = after;
    this.#keptBytesMax = keep.bytes;
    this.#keptFrom = Math.max(oldest.previous.index, after.index - keep.entries);
    this.#terms = new TermRuns(oldest.previous);
    this.#last = oldest.previous;
    this.#hardState = oldest.hardState;
    this.#nextFrame = oldest.firstFrame;
    this.#chain = oldest.chain;
  }

  /** Verifies that a segment continues exactly where the previous one ended. */
  checkContinuity(
    header: SegmentHeader,
    path: string,
    before: { readonly path: string; readonly end: number },
  ): void {
    if (header.firstFrame !== this.#nextFrame || header.chain !== this.#chain) {
      const found = `the segment ends before frame ${this.#nextFrame} with CRC32C ${hex32(this.#chain)}`;
      const expected = `${path} continues at frame ${header.firstFrame} after CRC32C ${hex32(header.chain)}`;
      throw corrupt(before.path, before.end, `${found}, but ${expected}`);
    }
    if (header.previous.index !== this.#last.index || header.previous.term !== this.#last.term) {
      const found = `the header follows entry ${header.previous.index} of term ${header.previous.term}`;
      throw corrupt(path, 0, `${found}, expected entry ${this.#last.index} of term ${this.#last.term}`);
    }
  }

  /** Replays one frame. Retained entries are copied out of `payload`. */
  accept(
    header: FrameHeader,
    payload: Buffer,
    location: { readonly path: string; readonly offset: number },
  ): void {
    const entries = decodeEntries(payload, header.entryCount);
    const { term, commit } = header.hardState;
    if (entries === undefined || !Number.isSafeInteger(term) || !Number.isSafeInteger(commit)) {
      const expected = `expected a hard state and ${header.entryCount} entries`;
      throw corrupt(
        location.path,
        location.offset,
        `frame ${header.number} has a valid CRC32C but invalid content, ${expected}`,
      );
    }
    for (const entry of entries) {
      if (entry.index > this.#last.index + 1 || entry.index === 0) {
        throw corrupt(
          location.path,
          location.offset,
          `found entry ${entry.index}, expected ${this.#last.index + 1}`,
        );
      }
      const before = this.#terms.at(entry.index - 1);
      if (before !== undefined && entry.term < before) {
        const found = `entry ${entry.index} has term ${entry.term}, expected ${before} or more`;
        throw corrupt(location.path, location.offset, `${found} (the term of the previous entry)`);
      }
      this.#append(entry);
    }
    this.#hardState = header.hardState;
    this.#nextFrame = header.number + 1;
    this.#chain = header.chain;
  }

  /** The expected context of the next frame, in a segment with this `salt`. */
  frameContext(salt: number): FrameContext {
    return { number: this.#nextFrame, chain: this.#chain, salt };
  }

  get last(): EntryId {
    return this.#last;
  }

  get hardState(): HardState {
    return this.#hardState;
  }

  /**
   * Returns the retained entries, contiguous from `compacted`. Throws WalError EWALMISMATCH if the log doesn't contain
   * the backend's applied entry.
   */
  finish(folder: string): { readonly entries: readonly Entry[]; readonly compacted: EntryId } {
    const { index, term } = this.#after;
    if (this.#last.index < index) {
      throw new WalError(
        "EWALMISMATCH",
        `Cannot read WAL in ${folder}: it ends at entry ${this.#last.index}, but the backend has applied entry ${index}`,
      );
    }
    const found = this.#terms.at(index);
    if (found !== term) {
      throw new WalError(
        "EWALMISMATCH",
        `Cannot read WAL in ${folder}: entry ${index} has term ${found}, but the backend applied it with term ${term}`,
      );
    }
    this.#dropOldest();
    const compactedTerm = this.#terms.at(this.#keptFrom);
    invariant(compactedTerm !== undefined, `the term of entry ${this.#keptFrom} was read`);
    return { entries: this.#entries, compacted: { index: this.#keptFrom, term: compactedTerm } };
  }

  /** An entry at an existing index overwrites that entry and all later ones (Raft §5.3). */
  #append(entry: Entry): void {
    if (entry.index <= this.#last.index) {
      const replaced = this.#entries.splice(Math.max(0, entry.index - 1 - this.#keptFrom));
      for (const each of replaced) this.#keptBytes -= this.#bytesOf(each);
    }
    if (entry.index > this.#keptFrom) {
      this.#entries.push({ ...entry, data: Buffer.from(entry.data) });
      this.#keptBytes += this.#bytesOf(entry);
      if (this.#keptBytes > 2 * this.#keptBytesMax) this.#dropOldest();
    }
    this.#last = { term: entry.term, index: entry.index };
    this.#terms.append(this.#last);
  }

  /** Unapplied entries don't count towards the limit, because they are always retained. */
  #bytesOf({ index, data }: Entry): number {
    return index <= this.#after.index ? data.byteLength : 0;
  }

  /** Drops the oldest entries until the byte limit is met. */
  #dropOldest(): void {
    let dropped = 0;
    for (; this.#keptBytes > this.#keptBytesMax; dropped += 1) {
      this.#keptBytes -= this.#bytesOf(this.#entries[dropped] as Entry);
    }
    this.#entries.splice(0, dropped);
    this.#keptFrom += dropped;
  }
}

/** Run-length encoding of the terms in a log. */
class TermRuns {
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
