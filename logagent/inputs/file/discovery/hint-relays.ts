// An entry's task is replaced when its config changes, or its exactly-once session does. That can take as long as a drain.
// Without watches, a log that came and went meanwhile would leave no trace. So the old task follows the names until the new one starts.

import type { HintTarget } from "./hints.ts";
import type { NameLog } from "./name-log.ts";
import type { NewFolders } from "./new-folders.ts";

/** What inotify has shown of the files and directories that no scan has found yet. */
export interface NameEvents {
  readonly names: NameLog;
  readonly newFolders: NewFolders;
}

/** A task that has begun to stop, and still gets hints. */
interface Predecessor {
  readonly target: HintTarget;
  readonly events: NameEvents;
  /** Called if no task follows. */
  readonly onDropped: () => void;
}

interface FolderWatches {
  transfer(from: HintTarget, to: HintTarget): void;
  forget(target: HintTarget): void;
}

/** Passes the watches of an entry from one task to the next. An entry is identified by its `path`. */
export class HintRelays {
  readonly #watcher: FolderWatches;
  readonly #predecessors = new Map<string, Predecessor>();

  constructor(watcher: FolderWatches) {
    this.#watcher = watcher;
  }

  keep(entry: string, predecessor: Predecessor): void {
    this.#predecessors.set(entry, predecessor);
  }

  /** Gives a task that has no watches yet those of its predecessor, if it has one. */
  passTo(task: HintTarget, entry: string): NameEvents | undefined {
    const predecessor = this.#predecessors.get(entry);
    this.#predecessors.delete(entry);
    if (predecessor !== undefined) this.#watcher.transfer(predecessor.target, task);
    return predecessor?.events;
  }

  /** Ends the watches of the entries that get no further task. */
  drop(isGone: (entry: string) => boolean): void {
    for (const [entry, { target, onDropped }] of this.#predecessors) {
      if (!isGone(entry)) continue;
      this.#predecessors.delete(entry);
      onDropped();
      this.#watcher.forget(target);
    }
  }
}
