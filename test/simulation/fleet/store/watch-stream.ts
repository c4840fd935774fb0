import type { Random } from "../../../../base/random.ts";
import type { WatchEvent, WatchItem, WatchOptions } from "../../../../store/client/types.ts";
import type { History } from "./history.ts";
import { isIn, keyOf, spanOf } from "./key-versions.ts";
import type { Watcher } from "./watchers.ts";

/** A watch stream over several ranges. Events are ordered within a range, but not across ranges. */
export class WatchStream implements Disposable {
  readonly #history: History;
  readonly #watchers: readonly Watcher[];
  /** The undelivered revisions of each range. */
  readonly #queues: WatchItem[][] = [];
  /** The highest revision delivered. */
  #newest = 0;

  constructor(history: History, options: WatchOptions, onEvents: () => void) {
    const { extraRanges = [], startRevision = 0, filters = [], prevKv } = options;
    const shown = (event: WatchEvent) =>
      filters.includes(`no${event.type}`) ? [] : [prevKv ? event : { ...event, prevKv: undefined }];
    const past = startRevision === 0 ? [] : history.commitsFrom(startRevision);
    this.#history = history;
    this.#watchers = [options, ...extraRanges].map((range) => {
      const queue: WatchItem[] = [];
      const span = spanOf(range);
      const notify = (all: readonly WatchEvent[]) => {
        const events = all.flatMap(shown);
        const revision = events[0]?.kv.modRevision;
        if (revision === undefined || revision < startRevision) return;
        queue.push({ kind: "events", revision, events, header: history.header });
        onEvents();
      };
      for (const { events } of past) notify(events.filter(({ kv }) => isIn(keyOf(kv), span)));
      this.#queues.push(queue);
      return { span, notify };
    });
    for (const watcher of this.#watchers) history.watchers.add(watcher);
  }

  get isEmpty(): boolean {
    return this.#queues.every((queue) => queue.length === 0);
  }

  /** Removes and returns the pending items of one random range. */
  take(random: Random): readonly WatchItem[] {
    const waiting = this.#queues.filter((queue) => queue.length > 0);
    const items = waiting[Math.floor(random.next() * waiting.length)]?.splice(0) ?? [];
    const last = items.at(-1);
    if (last?.kind !== "events") return items;
    this.#newest = Math.max(this.#newest, last.revision);
    // Odd revisions never get `isComplete`, which models a store without that extension.
    const isComplete =
      this.#queues.length > 1 && this.isEmpty && last.revision === this.#newest && last.revision % 2 === 0;
    return isComplete ? items.with(-1, { ...last, isComplete }) : items;
  }

  [Symbol.dispose](): void {
    for (const watcher of this.#watchers) this.#history.watchers.delete(watcher);
  }
}
