// An entry's task is replaced when its config changes, or its exactly-once session does. That can take as long as a drain.
// Without watches, a log that came and went meanwhile would leave no trace.

import { TRACKED_FILES_MAX } from "./name-log.ts";
import type { Hint, HintTarget, Watcher } from "./watcher.ts";

/** Stands in for a task, and keeps its hints. */
class Relay implements HintTarget {
  readonly hints: Hint[] = [];

  hint(hint: Hint): void {
    if (this.hints.length < TRACKED_FILES_MAX) this.hints.push(hint);
    else this.hints[TRACKED_FILES_MAX] = { kind: "overflow" };
  }
}

/** Keeps the directories of entries watched from one task to the next. An entry is identified by its `path`. */
export class HintRelays {
  readonly #watcher: Pick<Watcher, "transfer" | "forget">;
  readonly #relays = new Map<string, Relay>();

  constructor(watcher: Pick<Watcher, "transfer" | "forget">) {
    this.#watcher = watcher;
  }

  /** Takes the watches of a task that stops. */
  takeFrom(task: HintTarget, entry: string): void {
    const relay = new Relay();
    this.#watcher.transfer(task, relay);
    this.#relays.set(entry, relay);
  }

  /** Gives a task that has no watches yet those of its predecessor, and the hints since that one stopped. */
  passTo(task: HintTarget, entry: string): void {
    const relay = this.#relays.get(entry);
    if (relay === undefined) return;
    this.#relays.delete(entry);
    this.#watcher.transfer(relay, task);
    for (const hint of relay.hints) task.hint(hint);
  }

  /** Ends the watches of the entries that get no further task. */
  drop(isGone: (entry: string) => boolean): void {
    for (const [entry, relay] of this.#relays) {
      if (!isGone(entry)) continue;
      this.#relays.delete(entry);
      this.#watcher.forget(relay);
    }
  }
}
