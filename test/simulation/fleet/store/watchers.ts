import type { WatchEvent } from "../../../../store/client/types.ts";
import { isIn, keyOf, type Span } from "./key-versions.ts";

export interface Watcher {
  readonly span: Span;
  /** Receives the events of one revision. */
  readonly tell: (events: readonly WatchEvent[]) => void;
}

/** An index of watchers by key prefix. A large fleet has tens of thousands, too many to scan. */
export class Watchers {
  /** Keyed by the common prefix of the keys in the watcher's span. */
  readonly #byStem = new Map<string, Set<Watcher>>();
  readonly #stemLengths = new Set<number>();

  add(watcher: Watcher): void {
    const stem = stemOf(watcher.span);
    this.#stemLengths.add(stem.length);
    this.#byStem.set(stem, (this.#byStem.get(stem) ?? new Set<Watcher>()).add(watcher));
  }

  delete(watcher: Watcher): void {
    this.#byStem.get(stemOf(watcher.span))?.delete(watcher);
  }

  tell(events: readonly WatchEvent[]): void {
    const told = new Map<Watcher, WatchEvent[]>();
    for (const event of events) {
      for (const watcher of this.#of(keyOf(event.kv))) {
        const own = told.get(watcher);
        if (own === undefined) told.set(watcher, [event]);
        else own.push(event);
      }
    }
    for (const [watcher, own] of told) watcher.tell(own);
  }

  #of(key: string): readonly Watcher[] {
    return [...this.#stemLengths]
      .flatMap((length) => (length > key.length ? [] : [...(this.#byStem.get(key.slice(0, length)) ?? [])]))
      .filter(({ span }) => isIn(key, span));
  }
}

function stemOf({ from, to = from }: Span): string {
  let length = 0;
  while (length < from.length && from[length] === to[length]) length += 1;
  const isPrefix = to.length === length + 1 && to.charCodeAt(length) === from.charCodeAt(length) + 1;
  return from.slice(0, isPrefix ? length + 1 : length);
}
