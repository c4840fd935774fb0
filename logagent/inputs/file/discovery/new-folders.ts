// A new directory has no watch until a scan enters it. If it is gone before that, no event shows whether it had a log.

import { dirname } from "node:path";
import { memoize } from "../../../../base/memoize.ts";
import type { Hint } from "./hints.ts";
import { TRACKED_FILES_MAX } from "./name-log.ts";

/** A scan normally enters a new directory much sooner. */
const ENTERED_WITHIN_MS = 500;

export interface MissedFolder {
  readonly path: string;
  /** It was there for longer than a lock or a scratch directory is, but the agent was too busy to enter it, or not permitted to. */
  readonly wasOverdue: boolean;
}

/** Finds the directories of a glob that came and went between two scans, by their parents' inotify events. */
export class NewFolders {
  /** The next task of the entry replaces it. */
  mayHaveLogs: (folder: string) => boolean;
  /** The directories that no scan has entered. `event` is the sequence number of the last event, and `atMs` when it was read. */
  readonly #present = new Map<string, { readonly event: number; readonly atMs: number }>();
  readonly #gone = new Map<string, MissedFolder & { readonly event: number }>();
  /** The former paths of the directories that were renamed within the glob since the last scan. */
  readonly #renamed = new Set<string>();
  /** The first half of the last rename of a directory of the glob. */
  #rename:
    | { readonly cookie: number | undefined; readonly from: string; readonly isNew: boolean }
    | undefined;

  constructor(mayHaveLogs: (folder: string) => boolean) {
    this.mayHaveLogs = mayHaveLogs;
  }

  /** `event` is the hint's sequence number in the name log. `atMs` is monotonic. */
  add(hint: Hint, { event, atMs }: { readonly event: number; readonly atMs: number }): void {
    if (hint.kind !== "name" || hint.isFolder !== true || !this.mayHaveLogs(hint.path)) return;
    const { path, change, cookie } = hint;
    if (change === "deleted" || change === "moved-from") {
      const wasOverdue = atMs - (this.#present.get(path)?.atMs ?? atMs) >= ENTERED_WITHIN_MS;
      const earlier = this.#gone.get(path);
      const isNew = this.#present.delete(path) && earlier === undefined;
      if (isNew || wasOverdue) this.#gone.set(path, { path, event, ...earlier, wasOverdue });
      if (change === "moved-from") this.#rename = { cookie, from: path, isNew };
      return;
    }
    const rename = change === "moved-to" && this.#rename?.cookie === cookie ? this.#rename : undefined;
    this.#renamed.delete(path);
    if (rename !== undefined && this.#renamed.size < TRACKED_FILES_MAX) this.#renamed.add(rename.from);
    if (rename?.isNew === false) return;
    if (rename !== undefined) this.#gone.delete(rename.from);
    if (this.#present.size + this.#gone.size < TRACKED_FILES_MAX) this.#present.set(path, { event, atMs });
  }

  /** The paths that are below a directory which no earlier scan has entered. */
  belowNew(paths: readonly string[]): readonly string[] {
    if (this.#present.size + this.#gone.size === 0) return [];
    const isNew: (folder: string) => boolean = memoize((folder: string) => {
      if (folder === "/" || this.#renamed.has(folder)) return false;
      return this.#present.has(folder) || this.#gone.has(folder) || isNew(dirname(folder));
    });
    return paths.filter((path) => isNew(dirname(path)));
  }

  /** Returns each missed directory once. `entered` are the scan's directories, and `scannedEvents` is the last event before it began. */
  takeMissed(entered: ReadonlySet<string>, scannedEvents: number): readonly MissedFolder[] {
    this.#renamed.clear();
    for (const [path, { event }] of this.#present)
      if (event <= scannedEvents || entered.has(path)) this.#present.delete(path);
    const missed = [...this.#gone.values()].filter(
      ({ path, event }) => event <= scannedEvents || !entered.has(path),
    );
    this.#gone.clear();
    return missed;
  }
}
