import type { Clock } from "../../base/clock.ts";
import type { Disk, DiskFile } from "../../base/disk.ts";

/** A write up to this size only fills a page or two of the kernel's cache. */
const SMALL_WRITE_BYTES_MAX = 4096;
/** After a sync or a small write that took longer, the disk counts as busy for ten times as long. */
const QUICK_MS_MAX = 10;
const BUSY_FACTOR = 10;

/**
 * A disk that tells how long each sync of a file took, in seconds. While it is quick, this thread does the small writes itself:
 * waking another one takes about as long as the sync. A sync is never done on this thread.
 */
export function measuredDisk(
  disk: Disk,
  options: { readonly clock: Clock; readonly onSync: (seconds: number) => void },
): Disk {
  const { clock, onSync } = options;
  let busyUntilMs = 0;
  return {
    open: async (path, openOptions) => measuredFile(await disk.open(path, openOptions)),
    list: (folder) => disk.list(folder),
    makeFolder: (folder) => disk.makeFolder(folder),
    rename: (from, to) => disk.rename(from, to),
    remove: (path) => disk.remove(path),
    syncFolder: (folder) => disk.syncFolder(folder),
  };

  /** Returns how long it took. */
  function noteEnd(startMs: number): number {
    const tookMs = clock.monotonicMs() - startMs;
    if (tookMs > QUICK_MS_MAX) busyUntilMs = Math.max(busyUntilMs, startMs + tookMs * BUSY_FACTOR);
    return tookMs;
  }

  function measuredFile(file: DiskFile): DiskFile {
    return {
      size: () => file.size(),
      read: (target, position) => file.read(target, position),
      write: async (buffers, position) => {
        const bytes = buffers.length === 1 ? buffers[0] : undefined;
        const startMs = clock.monotonicMs();
        const isSmall = bytes !== undefined && bytes.length <= SMALL_WRITE_BYTES_MAX;
        if (!isSmall || file.writeNow === undefined || startMs < busyUntilMs)
          return file.write(buffers, position);
        const written = file.writeNow(bytes, position);
        noteEnd(startMs);
        if (written < bytes.length) await file.write([bytes.subarray(written)], position + written);
      },
      truncate: (length) => file.truncate(length),
      close: () => file.close(),
      sync: async () => {
        const startMs = clock.monotonicMs();
        await file.sync();
        onSync(noteEnd(startMs) / 1_000);
      },
    };
  }
}
