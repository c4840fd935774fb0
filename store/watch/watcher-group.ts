import { invariant } from "../../base/invariant.ts";
import type { KeyRange } from "../mvcc/key-range.ts";
import { IntervalTree } from "./interval-tree.ts";

/** The watchers of one key or one range. */
export interface Target<W> {
  readonly range: KeyRange;
  readonly watchers: Set<W>;
}

/**
 * Indexes watchers by target (etcd watcherGroup): single keys in a Map, and ranges in an interval tree with one node
 * per distinct range. Iterates in insertion order.
 */
export class WatcherGroup<W extends { readonly range: KeyRange }> {
  readonly #all = new Set<W>();
  readonly #keys = new Map<string, Target<W>>();
  readonly #ranges = new IntervalTree<Target<W>>();

  get size(): number {
    return this.#all.size;
  }

  has(watcher: W): boolean {
    return this.#all.has(watcher);
  }

  add(watcher: W): void {
    this.#all.add(watcher);
    const target = this.#find(watcher.range) ?? this.#addTarget(watcher.range);
    target.watchers.add(watcher);
  }

  delete(watcher: W): void {
    if (!this.#all.delete(watcher)) return;
    const { range } = watcher;
    const target = this.#find(range);
    if (target === undefined) invariant(false, "a watcher that is in the set has a target");
    target.watchers.delete(watcher);
    if (target.watchers.size > 0) return;
    if (range.single) this.#keys.delete(range.start);
    else this.#ranges.delete(range);
  }

  /** Calls `visit` once for each target that contains `key`. */
  visit(key: string, visit: (target: Target<W>) => void): void {
    const single = this.#keys.get(key);
    if (single !== undefined) visit(single);
    if (this.#ranges.size > 0) this.#ranges.visit(key, visit);
  }

  [Symbol.iterator](): Iterator<W> {
    return this.#all[Symbol.iterator]();
  }

  #find(range: KeyRange): Target<W> | undefined {
    return range.single ? this.#keys.get(range.start) : this.#ranges.get(range);
  }

  #addTarget(range: KeyRange): Target<W> {
    const target: Target<W> = { range, watchers: new Set() };
    if (range.single) this.#keys.set(range.start, target);
    else this.#ranges.add(range, target);
    return target;
  }
}
