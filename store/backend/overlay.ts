import { invariant } from "../../base/invariant.ts";
import type { BackendKey, BackendPair, Bucket } from "./backend.ts";
import { bytesFromLatin1, latin1FromBytes } from "./encoding.ts";
import { type SortedWrites, type Write, WriteLayer } from "./write-layer.ts";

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
