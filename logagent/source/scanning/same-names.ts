import { foldersStamp } from "../disk/folders-stamp.ts";
import type { HeldFiles } from "../held/held-files.ts";
import { IN_FULL_MS } from "../held/quiet-files.ts";

/** The stamps of so many folders are taken in one turn of the event loop. A pattern with more is always scanned in full. */
export const STAMPED_FOLDERS_MAX = 2_000;

/** Tells a wide task that a scan would find what the last one found. It goes by the times of folders and files, not by events. */
export class SameNames {
  readonly #held: HeldFiles;
  #known: { readonly stamp: string; readonly atMs: number } | undefined;

  constructor(held: HeldFiles) {
    this.#held = held;
  }

  /** Of all that the result of a scan depends on. Take it before the scan. Undefined: a scan can't be left out. */
  stampOf(folders: readonly string[]): string | undefined {
    const { changes, context } = this.#held;
    const { clock, own, claims, scans } = context.deps;
    if (context.problems.list().length > 0) return undefined;
    const stamp = foldersStamp(folders, clock.wallMs());
    return stamp === undefined
      ? undefined
      : `${changes} ${own?.version} ${claims.version} ${scans.mounts.version} ${stamp}`;
  }

  /** Under this stamp a scan has found just the open live files. Undefined: it has found something else. */
  remember(stamp: string | undefined): void {
    this.#known =
      stamp === undefined ? undefined : { stamp, atMs: this.#held.context.deps.clock.monotonicMs() };
  }

  holds(stamp: string | undefined): boolean {
    const nowMs = this.#held.context.deps.clock.monotonicMs();
    return stamp !== undefined && stamp === this.#known?.stamp && nowMs - this.#known.atMs < IN_FULL_MS;
  }

  /**
   * While the stamp holds: does a search's work if each record belongs to an open, unchanged file without a gap. A search would then
   * only note that they were seen. False: a search is needed.
   */
  async sweepInPlaceOfSearch(atMs: number): Promise<boolean> {
    const { quiet, files, context } = this.#held;
    const { checkpoints } = context.deps;
    if (quiet.size !== files.size) return false;
    await quiet.sweepAll();
    const records = [...checkpoints.recordsOf(context.entry.path)];
    if (quiet.size !== files.size || records.length !== files.size) return false;
    if (records.some(({ leftAtMs }) => leftAtMs !== undefined)) return false;
    for (const record of records) checkpoints.note(record, { kind: "seen", atMs });
    return true;
  }
}
