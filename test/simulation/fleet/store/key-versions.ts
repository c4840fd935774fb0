import BTreeModule from "sorted-btree";
import { keyRange } from "../../../../store/client/key-range.ts";
import type { Bytes, KeyRange, KeyValue, WatchEvent } from "../../../../store/client/types.ts";

/** A key range. Keys are latin1 strings, so that string order equals byte order. */
export interface Span {
  readonly from: string;
  /** The exclusive end. Undefined for a single key. */
  readonly to: string | undefined;
}

/** Sorts after every key. */
const NO_END = "\u0100";

export function spanOf({ key, ...range }: { readonly key: Bytes } & KeyRange): Span {
  const bytes = keyRange(key, range);
  const to = bytes.rangeEnd.toString("latin1");
  return { from: bytes.key.toString("latin1"), to: to === "" ? undefined : to === "\0" ? NO_END : to };
}

export function isIn(key: string, { from, to }: Span): boolean {
  return to === undefined ? key === from : key >= from && key < to;
}

export function keyOf({ key }: KeyValue): string {
  return key.toString("latin1");
}

/** All versions of all keys, sorted by key. */
export class KeyVersions {
  /** Each key's changes, oldest first. */
  readonly #changes = new BTreeModule.default<string, WatchEvent[]>();

  /** Reads the latest revision by default. */
  read({ from, to }: Span, revision = Number.POSITIVE_INFINITY): KeyValue[] {
    const kvs: KeyValue[] = [];
    this.#changes.forRange(from, to ?? from, to === undefined, (_, changes) => {
      const change = changes.findLast(({ kv }) => kv.modRevision <= revision);
      if (change?.type === "put") kvs.push(change.kv);
    });
    return kvs;
  }

  /** Returns the last change of a key at or before `revision`. */
  lastChange(key: string, revision: number): WatchEvent | undefined {
    return this.#changes.get(key)?.findLast(({ kv }) => kv.modRevision <= revision);
  }

  add(change: WatchEvent): void {
    const changes = this.#changes.get(keyOf(change.kv));
    if (changes === undefined) this.#changes.set(keyOf(change.kv), [change]);
    else changes.push(change);
  }

  copy(): KeyVersions {
    const copy = new KeyVersions();
    for (const [key, changes] of this.#changes.entries()) copy.#changes.set(key, [...changes]);
    return copy;
  }
}
