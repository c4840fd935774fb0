import { BUCKETS, type Bucket } from "./backend.ts";
import { compareLatin1 } from "./encoding.ts";

/** The new value of a key, or null for a deletion. */
export type Write = Uint8Array | null;

/** The writes of one commit, by bucket. Keys are latin1 strings. */
export class WriteLayer {
  readonly #buckets = new Map<Bucket, SortedWrites>(BUCKETS.map((bucket) => [bucket, new SortedWrites()]));
  #bytes = 0;

  /** Total key and value bytes written, including overwritten ones. */
  get bytes(): number {
    return this.#bytes;
  }

  get isEmpty(): boolean {
    return this.#bytes === 0;
  }

  set(bucket: Bucket, key: string, write: Write): void {
    this.in(bucket).set(key, write);
    this.#bytes += key.length + (write?.byteLength ?? 0);
  }

  in(bucket: Bucket): SortedWrites {
    return this.#buckets.get(bucket) as SortedWrites;
  }
}

/**
 * A map that iterates in key order. Most writes append, because revisions ascend, so it starts as two arrays and builds
 * a hash index only on the first out-of-order write.
 */
export class SortedWrites {
  /** Parallel arrays, in insertion order. */
  readonly #keys: string[] = [];
  readonly #writes: Write[] = [];
  /** The array index of each key. Undefined while all keys were inserted in order. */
  #positions: Map<string, number> | undefined;
  #sorted: string[] = [];

  get(key: string): Write | undefined {
    const at = this.#positions === undefined ? firstAtOrAbove(this.#keys, key) : this.#positions.get(key);
    return at !== undefined && this.#keys[at] === key ? this.#writes[at] : undefined;
  }

  set(key: string, write: Write): void {
    const at = this.#positionFor(key);
    this.#keys[at] = key;
    this.#writes[at] = write;
  }

  visit(visit: (key: string, write: Write) => void): void {
    for (let at = 0; at < this.#keys.length; at++) visit(this.#keys[at] as string, this.#writes[at] as Write);
  }

  /** Returns the sorted keys (not a copy), and the index of the first key at or above `from`. */
  from(from: string): { readonly keys: readonly string[]; readonly start: number } {
    if (this.#positions !== undefined && this.#sorted.length < this.#keys.length) {
      this.#sorted = this.#sorted.concat(this.#keys.slice(this.#sorted.length)).sort(compareLatin1);
    }
    const keys = this.#positions === undefined ? this.#keys : this.#sorted;
    return { keys, start: firstAtOrAbove(keys, from) };
  }

  #positionFor(key: string): number {
    const end = this.#keys.length;
    if (this.#positions === undefined) {
      const last = this.#keys.at(-1);
      if (last === undefined || key > last) return end;
      if (key === last) return end - 1;
      this.#positions = new Map(this.#keys.map((known, at) => [known, at]));
    }
    const at = this.#positions.get(key);
    if (at === undefined) this.#positions.set(key, end);
    return at ?? end;
  }
}

function firstAtOrAbove(keys: readonly string[], key: string): number {
  let low = 0;
  let high = keys.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((keys[middle] as string) < key) low = middle + 1;
    else high = middle;
  }
  return low;
}
