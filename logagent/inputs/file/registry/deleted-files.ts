import type { Logger } from "../../../../base/log/logger.ts";

/** A WARN is logged when deleted files use this much disk space, and again each time the amount doubles. */
export const HELD_WARN_BYTES = 1024 ** 3;

/** The fields of an open file that this module needs. */
export interface DiskHolder {
  /** The disk space of the file if it is deleted and has unacknowledged bytes. Otherwise 0. */
  readonly heldDeletedBytes: number;
  readonly checkpoint: { readonly path: string };
}

/**
 * Tracks the deleted files that stay open because the destination has not accepted their lines. It counts their disk space.
 * If that space is limited, it picks the files to give up. All tasks of an agent share one instance.
 */
export class DeletedFiles {
  #bytesMax: number;
  /** The space in use when the limit was last lowered, or the least since then. It is allowed even above the limit. */
  #toleratedBytes = 0;
  readonly #logger: Logger;
  /** The bytes of each file, in order of deletion. */
  readonly #files = new Map<DiskHolder, number>();
  #heldBytes = 0;
  #warnFromBytes = HELD_WARN_BYTES;

  constructor(options: { readonly bytesMax?: number | undefined; readonly logger: Logger }) {
    this.#bytesMax = options.bytesMax ?? Number.POSITIVE_INFINITY;
    this.#logger = options.logger;
  }

  get heldBytes(): number {
    return this.#heldBytes;
  }

  /** A lower limit gives up no file by itself: the space in use only may not grow until it is within the limit. */
  setLimit(bytesMax: number = Number.POSITIVE_INFINITY): void {
    if (bytesMax < this.#bytesMax) this.#toleratedBytes = this.#heldBytes;
    this.#bytesMax = bytesMax;
  }

  /** Call this after each poll of a file, whether it is deleted or not. */
  note(file: DiskHolder): void {
    const bytes = file.heldDeletedBytes;
    const before = this.#files.get(file) ?? 0;
    if (bytes === before) return;
    this.#heldBytes += bytes - before;
    if (bytes > 0) this.#files.set(file, bytes);
    else this.#files.delete(file);
    this.#warn();
  }

  /** Call this when the file is closed. */
  forget(file: DiskHolder): void {
    this.#heldBytes -= this.#files.get(file) ?? 0;
    this.#files.delete(file);
    this.#warn();
  }

  /** The oldest files, across all tasks, that must be closed to get within the limit. */
  mustGo(): readonly DiskHolder[] {
    const going: DiskHolder[] = [];
    this.#toleratedBytes = Math.min(this.#toleratedBytes, this.#heldBytes);
    let excessBytes = this.#heldBytes - Math.max(this.#bytesMax, this.#toleratedBytes);
    for (const [file, bytes] of this.#files) {
      if (excessBytes <= 0) break;
      // The file may have been acknowledged since the last poll.
      if (file.heldDeletedBytes > 0) going.push(file);
      excessBytes -= bytes;
    }
    return going;
  }

  #warn(): void {
    if (this.#heldBytes < HELD_WARN_BYTES / 2) this.#warnFromBytes = HELD_WARN_BYTES;
    if (this.#heldBytes < this.#warnFromBytes) return;
    while (this.#warnFromBytes <= this.#heldBytes) this.#warnFromBytes *= 2;
    const [oldest] = this.#files.keys();
    this.#logger.warn(
      { heldBytes: this.#heldBytes, files: this.#files.size, oldest: oldest?.checkpoint.path },
      "deleted files are kept open until the sink acknowledges them, and still use disk space",
    );
  }
}
