import { invariant } from "../../base/invariant.ts";
import type { Revision } from "./revision.ts";

/** The state of a key at some revision: its last modification, and its KeyValue counters. */
export interface KeyState extends Revision {
  readonly createRevision: number;
  readonly version: number;
}

/** One lifetime of a key, from creation to deletion. The tombstone is the last of `revisions`. */
interface Generation {
  /** The number of changes in this generation, including compacted ones. */
  version: number;
  /** 0 if only the tombstone was restored. */
  readonly createRevision: number;
  /** The retained revisions in order, as flat (main, sub) pairs. */
  revisions: number[];
}

/**
 * The retained revisions of one key, by generation (etcd mvcc keyIndex). Every generation but the last ends with a
 * tombstone. The last one is empty while the key is deleted.
 */
export class KeyIndex {
  readonly key: string;
  #modifiedMain = 0;
  #modifiedSub = 0;
  #generations: Generation[] = [];
  /** The last generation, or undefined if the key is deleted. Saves two cache misses per put. */
  #current: Generation | undefined;

  constructor(key: string) {
    this.key = key;
  }

  /** Restores a key whose earliest retained record is a put. Its version accounts for the compacted changes. */
  static restored(key: string, state: KeyState): KeyIndex {
    const index = new KeyIndex(key);
    const { main, sub, createRevision, version } = state;
    index.#current = { version, createRevision, revisions: [main, sub] };
    index.#generations = [index.#current];
    index.#modifiedMain = main;
    index.#modifiedSub = sub;
    return index;
  }

  /** Restores a key whose earliest retained record is a tombstone. */
  static restoredTombstone(key: string, { main, sub }: Revision): KeyIndex {
    const index = KeyIndex.restored(key, { main, sub, createRevision: 0, version: 1 });
    index.#endGeneration();
    return index;
  }

  /** Returns the key's counters, which are valid until its next change. */
  put(main: number, sub: number): Pick<KeyState, "createRevision" | "version"> {
    if (main < this.#modifiedMain || (main === this.#modifiedMain && sub <= this.#modifiedSub)) {
      invariant(false, `revision ${main}.${sub} is above ${this.#modifiedMain}.${this.#modifiedSub}`);
    }
    if (this.#current === undefined) this.#current = this.#startGeneration(main, sub);
    else {
      this.#current.revisions.push(main, sub);
      this.#current.version += 1;
    }
    this.#modifiedMain = main;
    this.#modifiedSub = sub;
    return this.#current;
  }

  /** Ends the current generation. Returns false if the key is already deleted. */
  tombstone(main: number, sub: number): boolean {
    if (this.#generations.at(-1)?.revisions.length === 0) return false;
    this.put(main, sub);
    this.#endGeneration();
    return true;
  }

  /** Returns undefined if the key didn't exist at `revision`. */
  at(revision: number): KeyState | undefined {
    // Fast path for the latest state, which avoids the cache misses of searching the generations.
    if (revision >= this.#modifiedMain) {
      if (this.#current === undefined) return undefined;
      const { createRevision, version } = this.#current;
      return { main: this.#modifiedMain, sub: this.#modifiedSub, createRevision, version };
    }
    const generation = this.#generationAt(revision);
    if (generation === undefined) return undefined;
    const position = lastAtOrBelow(generation.revisions, revision);
    if (position === -1) return undefined;
    const later = generation.revisions.length / 2 - position - 1;
    return {
      main: generation.revisions[position * 2] as number,
      sub: generation.revisions[position * 2 + 1] as number,
      createRevision: generation.createRevision,
      version: generation.version - later,
    };
  }

  /** Drops what no read at or above `revision` can see. Keeps a tombstone at exactly `revision` (etcd ≥ 3.5.16). */
  compact(revision: number): void {
    const { first, position } = this.#keptFrom(revision);
    if (first > 0) this.#generations = this.#generations.slice(first);
    const generation = this.#generations[0];
    if (generation !== undefined && position > 0) {
      generation.revisions = generation.revisions.slice(position * 2);
    }
  }

  /** The change at or below `revision` that a compaction to `revision` would retain, if any. */
  retainedAt(revision: number): (Revision & { readonly tombstone: boolean }) | undefined {
    const { first, position } = this.#keptFrom(revision);
    const revisions = this.#generations[first]?.revisions ?? [];
    if (position === -1) return undefined;
    const tombstone = first !== this.#generations.length - 1 && position === revisions.length / 2 - 1;
    const { main, sub } = revisionAt(revisions, position);
    return { main, sub, tombstone };
  }

  has({ main, sub }: Revision): boolean {
    return this.#generations.some(({ revisions }) => {
      for (let i = lastAtOrBelow(revisions, main) * 2; i >= 0 && revisions[i] === main; i -= 2) {
        if (revisions[i + 1] === sub) return true;
      }
      return false;
    });
  }

  /** Whether no revisions remain, so that the key can be removed from the index. */
  get isEmpty(): boolean {
    return this.#generations.length === 1 && this.#generations[0]?.revisions.length === 0;
  }

  /** The retained revisions by generation, for tests. */
  describe(): readonly { readonly version: number; readonly revisions: readonly Revision[] }[] {
    return this.#generations.map(({ version, revisions }) => ({
      version,
      revisions: Array.from({ length: revisions.length / 2 }, (_, i) => revisionAt(revisions, i)),
    }));
  }

  /** Replaces the empty generation after a tombstone. Avoids push(), which makes V8 reserve 16 spare slots. */
  #startGeneration(main: number, sub: number): Generation {
    const generation = { version: 1, createRevision: main, revisions: [main, sub] };
    this.#generations =
      this.#generations.length === 0 ? [generation] : this.#generations.with(-1, generation);
    return generation;
  }

  #endGeneration(): void {
    this.#current = undefined;
    this.#generations = [...this.#generations, emptyGeneration()];
  }

  #generationAt(revision: number): Generation | undefined {
    const lastIndex = this.#generations.length - 1;
    for (let i = lastIndex; i >= 0; i--) {
      const generation = this.#generations[i] as Generation;
      const { revisions } = generation;
      if (revisions.length === 0) continue;
      if (i !== lastIndex && (revisions.at(-2) as number) <= revision) return undefined;
      if ((revisions[0] as number) <= revision) return generation;
    }
    return undefined;
  }

  /** The first generation, and the position in it, that a compaction to `revision` retains. -1 means all of it. */
  #keptFrom(revision: number): { readonly first: number; readonly position: number } {
    let first = 0;
    while (first < this.#generations.length - 1) {
      const ended = this.#generations[first]?.revisions.at(-2) as number;
      if (ended >= revision) break;
      first += 1;
    }
    return { first, position: lastAtOrBelow(this.#generations[first]?.revisions ?? [], revision) };
  }
}

function emptyGeneration(): Generation {
  return { version: 0, createRevision: 0, revisions: [] };
}

function revisionAt(revisions: readonly number[], position: number): Revision {
  return { main: revisions[position * 2] as number, sub: revisions[position * 2 + 1] as number };
}

/** Returns the position of the last pair with main ≤ `revision`, or -1. Checks the common case, the last pair, first. */
function lastAtOrBelow(revisions: readonly number[], revision: number): number {
  let low = 0;
  let high = revisions.length / 2;
  if (high > 0 && (revisions[high * 2 - 2] as number) <= revision) return high - 1;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((revisions[middle * 2] as number) <= revision) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}
