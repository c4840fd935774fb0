// A new directory has no watch until a scan enters it. If it is gone before that, no event shows whether it had a log.

import { TRACKED_FILES_MAX } from "./name-log.ts";
import type { Hint } from "./watcher.ts";

/** Finds the directories of a glob that came and went between two scans, by their parents' inotify events. */
export class NewFolders {
  readonly #logsIn: (folder: string) => string | undefined;
  #scans = 0;
  /** The directories that no scan has entered, with the number of scans that began before their last event. */
  readonly #present = new Map<string, number>();
  readonly #gone = new Map<string, number>();
  /** The first half of the last rename of a directory of the glob. */
  #rename:
    | { readonly cookie: number | undefined; readonly from: string; readonly isNew: boolean }
    | undefined;

  /** `logsIn` returns the pattern of a directory's logs, or undefined if it is not meant to have any. */
  constructor(logsIn: (folder: string) => string | undefined) {
    this.#logsIn = logsIn;
  }

  add(hint: Hint): void {
    if (hint.kind !== "name" || hint.isFolder !== true || this.#logsIn(hint.path) === undefined) return;
    const { path, change, cookie } = hint;
    if (change === "deleted" || change === "moved-from") {
      const isNew = this.#present.delete(path) && !this.#gone.has(path);
      if (isNew) this.#gone.set(path, this.#scans);
      if (change === "moved-from") this.#rename = { cookie, from: path, isNew };
      return;
    }
    const rename = change === "moved-to" && this.#rename?.cookie === cookie ? this.#rename : undefined;
    if (rename?.isNew === false) return;
    if (rename !== undefined) this.#gone.delete(rename.from);
    if (this.#present.size + this.#gone.size < TRACKED_FILES_MAX) this.#present.set(path, this.#scans);
  }

  beforeScan(): void {
    this.#scans += 1;
  }

  /** Returns the pattern of each missed directory's logs, once. `entered` are the directories of the scan. */
  takeMissed(entered: readonly string[]): readonly string[] {
    for (const [path, scans] of this.#present)
      if (scans < this.#scans || entered.includes(path)) this.#present.delete(path);
    const missed = [...this.#gone].filter(([path, scans]) => scans < this.#scans || !entered.includes(path));
    this.#gone.clear();
    return missed.flatMap(([path]) => this.#logsIn(path) ?? []);
  }
}
