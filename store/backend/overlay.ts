import { invariant } from "../../base/invariant.ts";
import { type BackendKey, type BackendPair, BUCKETS, type Bucket } from "./backend.ts";
import { bytesFromLatin1, compareLatin1, latin1FromBytes } from "./encoding.ts";

/**
 * The write buffer in front of the file: one mutable layer on top of frozen layers that are being committed. Reads
 * check the layers first, from newest to oldest.
 */
export class Overlay {
  #pending = new WriteLayer();
  /** Oldest first. */
  readonly #frozen: WriteLayer[] = [];

  get pendingBytes(): number {
    return this.#frozen.reduce((sum, layer) => sum + layer.bytes, this.#pending.bytes);
  }

  set(bucket: Bucket, key: BackendKey, write: Write): void {
    this.#pending.set(bucket, latin1FromBytes(key), write);
  }

  /** Returns the latest buffered write to a key, if any. */
  get(bucket: Bucket, key: BackendKey): Write | undefined {
    const text = latin1FromBytes(key);
    const write = this.#pending.in(bucket).get(text);
    if (write !== undefined) return write;
    for (let i = this.#frozen.length - 1; i >= 0; i--) {
      const older = this.#frozen[i]?.in(bucket).get(text);
      if (older !== undefined) return older;
    }
    return undefined;
  }

  /** Freezes and returns the mutable layer. It stays visible to reads until it is dropped. */
  freeze(): WriteLayer {
    const layer = this.#pending;
    this.#frozen.push(layer);
    this.#pending = new WriteLayer();
    return layer;
  }

  /** Discards the writes since the last freeze. */
  discardPending(): void {
    this.#pending = new WriteLayer();
  }

  /** Drops a committed layer. Layers must be dropped in the order they were frozen. */
  drop(layer: WriteLayer): void {
    invariant(this.#frozen[0] === layer, "layers leave the overlay in the order they were frozen");
    this.#frozen.shift();
  }

  /**
   * Merges the buffered writes into `filePairs` in key order, up to `limit` pairs (0 for no limit). Consume the result
   * synchronously, without writing.
   */
  *merge(
    bucket: Bucket,
    range: { readonly from: Uint8Array; readonly to: Uint8Array | undefined },
    limit: number,
    filePairs: Iterable<BackendPair>,
  ): Generator<BackendPair> {
    const layers = [this.#pending, ...this.#frozen.toReversed()].map((layer) => layer.in(bucket));
    const writes = new MergedWrites(
      layers,
      latin1FromBytes(range.from),
      range.to === undefined ? undefined : latin1FromBytes(range.to),
    );
    let count = 0;
    for (const pair of writes.key === undefined ? filePairs : mergePairs(writes, filePairs)) {
      yield pair;
      count += 1;
      if (count === limit) return;
    }
  }
}

function* mergePairs(writes: MergedWrites, filePairs: Iterable<BackendPair>): Generator<BackendPair> {
  for (const pair of filePairs) {
    const key = latin1FromBytes(pair.key);
    yield* writes.takeBelow(key);
    // A buffered write shadows the pair. The next takeBelow() emits it.
    if (writes.key !== key) yield pair;
  }
  yield* writes.takeBelow(undefined);
}

interface Cursor {
  readonly writes: SortedWrites;
  readonly keys: readonly string[];
  at: number;
}

/** A k-way merge of layers in key order. For equal keys the first layer wins. */
class MergedWrites {
  readonly #cursors: readonly Cursor[];
  readonly #to: string | undefined;
  #key: string | undefined;

  constructor(layers: readonly SortedWrites[], from: string, to: string | undefined) {
    this.#cursors = layers.map((writes) => {
      const { keys, start } = writes.from(from);
      return { writes, keys, at: start };
    });
    this.#to = to;
    this.#findNext();
  }

  /** The next key, or undefined at the end. */
  get key(): string | undefined {
    return this.#key;
  }

  /** Consumes the writes below `limitKey` (all if undefined), and yields those that aren't deletions. */
  *takeBelow(limitKey: string | undefined): Generator<BackendPair> {
    while (this.#key !== undefined && (limitKey === undefined || this.#key < limitKey)) {
      const key = this.#key;
      const write = this.#take(key);
      if (write !== null) yield { key: bytesFromLatin1(key), value: write };
    }
  }

  #take(key: string): Write {
    let write: Write | undefined;
    for (const cursor of this.#cursors) {
      if (cursor.keys[cursor.at] !== key) continue;
      cursor.at += 1;
      if (write === undefined) write = cursor.writes.get(key);
    }
    this.#findNext();
    return write ?? null;
  }

  #findNext(): void {
    let least: string | undefined;
    for (const { keys, at } of this.#cursors) {
      const key = keys[at];
      if (key === undefined || (this.#to !== undefined && key >= this.#to)) continue;
      if (least === undefined || key < least) least = key;
    }
    this.#key = least;
  }
}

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
class SortedWrites {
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
