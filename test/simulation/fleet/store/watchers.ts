import type { WatchEvent } from "../../../../store/client/types.ts";
import { isIn, keyOf, type Span } from "./key-versions.ts";

export interface Watcher {
  readonly span: Span;
  /** Receives the events of one revision. */
  readonly notify: (events: readonly WatchEvent[]) => void;
}

/** An index of watchers by key prefix. A large fleet has tens of thousands, too many to scan. */
export class Watchers {
  /** Keyed by the common prefix of the keys in the watcher's span. */
  readonly #byPrefix = new Map<string, Set<Watcher>>();
  readonly #prefixLengths = new Set<number>();

  add(watcher: Watcher): void {
    const prefix = commonPrefix(watcher.span);
    this.#prefixLengths.add(prefix.length);
    this.#byPrefix.set(prefix, (this.#byPrefix.get(prefix) ?? new Set<Watcher>()).add(watcher));
  }

  delete(watcher: Watcher): void {
    this.#byPrefix.get(commonPrefix(watcher.span))?.delete(watcher);
  }

  notify(events: readonly WatchEvent[]): void {
    const matches = new Map<Watcher, WatchEvent[]>();
    for (const event of events) {
      for (const watcher of this.#of(keyOf(event.kv))) {
        const own = matches.get(watcher);
        if (own === undefined) matches.set(watcher, [event]);
        else own.push(event);
      }
    }
    for (const [watcher, own] of matches) watcher.notify(own);
  }

  #of(key: string): readonly Watcher[] {
    return [...this.#prefixLengths]
      .flatMap((length) => (length > key.length ? [] : [...(this.#byPrefix.get(key.slice(0, length)) ?? [])]))
      .filter(({ span }) => isIn(key, span));
  }
}

function commonPrefix({ from, to = from }: Span): string {
  let length = 0;
  while (length < from.length && from[length] === to[length]) length += 1;
  const isPrefix = to.length === length + 1 && to.charCodeAt(length) === from.charCodeAt(length) + 1;
  return from.slice(0, isPrefix ? length + 1 : length);
}
