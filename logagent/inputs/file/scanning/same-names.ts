import { foldersStamp } from "../disk/folders-stamp.ts";
import type { HeldFiles } from "../held/held-files.ts";
import { IN_FULL_MS } from "../held/quiet-files.ts";

/** One turn of the event loop stamps at most this many folders. A pattern with more is always scanned in full. */
export const STAMPED_FOLDERS_MAX = 2_000;

/** Tells a wide task that a scan would find what the last one found. It goes by the times of folders and files, not by events. */
export class SameNames {
  readonly #held: HeldFiles;
  #known: { readonly stamp: string; readonly atMs: number } | undefined;

  constructor(held: HeldFiles) {
    this.#held = held;
  }

  /** Returns a stamp of all inputs of a scan. Take it before the scan. Undefined: the scan can't be skipped. */
  stampOf(folders: readonly string[]): string | undefined {
    const { changes, context } = this.#held;
    const { clock, own, claims, scans } = context.deps;
    if (context.problems.list().length > 0) return undefined;
    const stamp = foldersStamp(folders, clock.wallMs());
    return stamp === undefined
      ? undefined
      : `${changes} ${own?.version} ${claims.version} ${scans.mounts.version} ${stamp}`;
  }

  /** Remembers the stamp of a scan that found only the open live files. Pass undefined if it found anything else. */
  remember(stamp: string | undefined): void {
    this.#known =
      stamp === undefined ? undefined : { stamp, atMs: this.#held.context.deps.clock.monotonicMs() };
  }

  holds(stamp: string | undefined): boolean {
    const nowMs = this.#held.context.deps.clock.monotonicMs();
    return stamp !== undefined && stamp === this.#known?.stamp && nowMs - this.#known.atMs < IN_FULL_MS;
  }

  /**
   * Replaces a search while the stamp holds. Each record must belong to an open, unchanged file without a gap. A search would then
   * only mark them as seen. Returns false if a search is needed.
   */
  async sweepInPlaceOfSearch(atMs: number): Promise<boolean> {
    const { quiet, files, context } = this.#held;
    const { checkpoints } = context.deps;
    if (quiet.size !== files.size) return false;
    await quiet.sweepAll();
    const records = [...checkpoints.ofEntry(context.entry.path)];
    if (quiet.size !== files.size || records.length !== files.size) return false;
    if (records.some(({ leftAtMs }) => leftAtMs !== undefined)) return false;
    for (const record of records) checkpoints.apply(record, { kind: "seen", atMs });
    return true;
  }
}
