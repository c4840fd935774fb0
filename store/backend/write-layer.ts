import { compareLatin1 } from "./latin1.ts";
import { BUCKETS, type Bucket } from "./port.ts";

/** A write to one key: the value, or null for "deleted". */
export type Write = Uint8Array | null;

/** Writes that become durable together, by bucket; keys are latin1 strings (latin1.ts). */
export class WriteLayer {
  readonly #buckets = new Map<Bucket, SortedWrites>(BUCKETS.map((bucket) => [bucket, new SortedWrites()]));
  #bytes = 0;

  /** Bytes of keys and values written, each time they were. */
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
 * A map that can be walked in key order. Almost every write appends (revisions grow), and then it is two lists without a hash
 * table. The table is made at the first write elsewhere.
 */
export class SortedWrites {
  /** Both in the order of the first write to each key. */
  readonly #keys: string[] = [];
  readonly #writes: Write[] = [];
  /** Undefined while the keys ascend. */
  #places: Map<string, number> | undefined;
  #sorted: string[] = [];

  get(key: string): Write | undefined {
    const at = this.#places === undefined ? firstAtOrAbove(this.#keys, key) : this.#places.get(key);
    return at !== undefined && this.#keys[at] === key ? this.#writes[at] : undefined;
  }

  set(key: string, write: Write): void {
    const at = this.#placeFor(key);
    this.#keys[at] = key;
    this.#writes[at] = write;
  }

  visit(visit: (key: string, write: Write) => void): void {
    for (let at = 0; at < this.#keys.length; at++) visit(this.#keys[at] as string, this.#writes[at] as Write);
  }

  /** Keys in order, and the position of the first one at or above `from`; the list is the layer's own. */
  from(from: string): { readonly keys: readonly string[]; readonly start: number } {
    if (this.#places !== undefined && this.#sorted.length < this.#keys.length) {
      this.#sorted = this.#sorted.concat(this.#keys.slice(this.#sorted.length)).sort(compareLatin1);
    }
    const keys = this.#places === undefined ? this.#keys : this.#sorted;
    return { keys, start: firstAtOrAbove(keys, from) };
  }

  #placeFor(key: string): number {
    const end = this.#keys.length;
    if (this.#places === undefined) {
      const last = this.#keys.at(-1);
      if (last === undefined || key > last) return end;
      if (key === last) return end - 1;
      this.#places = new Map(this.#keys.map((known, at) => [known, at]));
    }
    const at = this.#places.get(key);
    if (at === undefined) this.#places.set(key, end);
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
