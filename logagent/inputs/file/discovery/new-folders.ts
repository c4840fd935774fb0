// A new directory has no watch until a scan enters it. If it is deleted before that, no event shows whether it had a log.

import { isTemporaryName, TRACKED_FILES_MAX } from "./name-log.ts";
import type { Hint } from "./watcher.ts";

/** Finds the directories that came and went between two scans, by their parents' inotify events. */
export class NewFolders {
  readonly #logsIn: (folder: string) => string | undefined;
  /** The directories that no scan has entered, and whether each existed when the current scan began. */
  readonly #present = new Map<string, boolean>();
  #deletedBeforeScan: readonly string[] = [];
  #deletedSince: string[] = [];

  /** `logsIn` returns the pattern of a directory's logs, or undefined if it is not meant to have any. */
  constructor(logsIn: (folder: string) => string | undefined) {
    this.#logsIn = logsIn;
  }

  add(hint: Hint): void {
    if (hint.kind !== "name" || hint.isFolder !== true) return;
    const { path, change } = hint;
    if (change === "created" || change === "moved-to") {
      const hasRoom = this.#present.size + this.#deletedSince.length < TRACKED_FILES_MAX;
      if (hasRoom && !isTemporaryName(path)) this.#present.set(path, false);
    } else if (this.#present.delete(path) && change === "deleted") this.#deletedSince.push(path);
  }

  beforeScan(): void {
    for (const path of this.#present.keys()) this.#present.set(path, true);
    this.#deletedBeforeScan = this.#deletedBeforeScan.concat(this.#deletedSince.splice(0));
  }

  /** Returns the pattern of each missed directory's logs, once. `entered` are the directories of the scan. */
  takeMissed(entered: readonly string[]): readonly string[] {
    if (this.#present.size + this.#deletedBeforeScan.length + this.#deletedSince.length === 0) return [];
    const seen = new Set(entered);
    for (const [path, wasScanned] of this.#present)
      if (wasScanned || seen.has(path)) this.#present.delete(path);
    const missed = this.#deletedBeforeScan.concat(this.#deletedSince.filter((path) => !seen.has(path)));
    this.#deletedBeforeScan = [];
    this.#deletedSince = [];
    return missed.flatMap((path) => this.#logsIn(path) ?? []);
  }
}
