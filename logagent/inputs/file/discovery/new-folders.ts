// A new directory has no watch until a scan enters it. If it is gone before that, no event shows whether it had a log.

import { TRACKED_FILES_MAX } from "./name-log.ts";
import type { Hint } from "./watcher.ts";

/** Finds the directories of a glob that came and went between two scans, by their parents' inotify events. */
export class NewFolders {
  readonly #mayHaveLogs: (folder: string) => boolean;
  /** The directories that no scan has entered, with the sequence number of their last event. */
  readonly #present = new Map<string, number>();
  readonly #gone = new Map<string, number>();
  /** The first half of the last rename of a directory of the glob. */
  #rename:
    | { readonly cookie: number | undefined; readonly from: string; readonly isNew: boolean }
    | undefined;

  constructor(mayHaveLogs: (folder: string) => boolean) {
    this.#mayHaveLogs = mayHaveLogs;
  }

  /** `event` is the hint's sequence number in the name log. */
  add(hint: Hint, event: number): void {
    if (hint.kind !== "name" || hint.isFolder !== true || !this.#mayHaveLogs(hint.path)) return;
    const { path, change, cookie } = hint;
    if (change === "deleted" || change === "moved-from") {
      const isNew = this.#present.delete(path) && !this.#gone.has(path);
      if (isNew) this.#gone.set(path, event);
      if (change === "moved-from") this.#rename = { cookie, from: path, isNew };
      return;
    }
    const rename = change === "moved-to" && this.#rename?.cookie === cookie ? this.#rename : undefined;
    if (rename?.isNew === false) return;
    if (rename !== undefined) this.#gone.delete(rename.from);
    if (this.#present.size + this.#gone.size < TRACKED_FILES_MAX) this.#present.set(path, event);
  }

  /** Returns each missed directory once. `entered` are the scan's directories, and `scannedEvents` is the last event before it began. */
  takeMissed(entered: readonly string[], scannedEvents: number): readonly string[] {
    for (const [path, event] of this.#present)
      if (event <= scannedEvents || entered.includes(path)) this.#present.delete(path);
    const missed = [...this.#gone].filter(
      ([path, event]) => event <= scannedEvents || !entered.includes(path),
    );
    this.#gone.clear();
    return missed.map(([path]) => path);
  }
}
