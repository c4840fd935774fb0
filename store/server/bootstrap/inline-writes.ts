import type { Clock } from "../../../base/async/clock.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import { wrappedDisk } from "./wrapped-disk.ts";

/** A write of this size touches at most two pages of the page cache. */
const SMALL_WRITE_BYTES_MAX = 4096;
/** A slower sync or inline write marks the disk as busy for ten times its duration. */
const FAST_MS_MAX = 10;
const BUSY_FACTOR = 10;

/**
 * Wraps a disk to do small writes on the main thread, because waking a worker takes about as long as the sync. A frozen
 * file system would then block the event loop, so this applies only while the disk is fast and the member has no peers
 * that expect heartbeats. Syncs always run on the thread pool.
 */
export function withInlineWrites(
  disk: Disk,
  { clock, isAlone }: { readonly clock: Clock; readonly isAlone: () => boolean },
): Disk {
  let busyUntilMs = 0;
  const noteEnd = (startMs: number) => {
    const tookMs = clock.monotonicMs() - startMs;
    if (tookMs > FAST_MS_MAX) busyUntilMs = Math.max(busyUntilMs, startMs + tookMs * BUSY_FACTOR);
  };
  return wrappedDisk(disk, (file) => ({
    write: async (buffers, position) => {
      const bytes = buffers.length === 1 ? buffers[0] : undefined;
      const startMs = clock.monotonicMs();
      const isSmall = bytes !== undefined && bytes.length <= SMALL_WRITE_BYTES_MAX;
      if (!isSmall || file.writeNow === undefined || startMs < busyUntilMs || !isAlone())
        return file.write(buffers, position);
      const written = file.writeNow(bytes, position);
      noteEnd(startMs);
      if (written < bytes.length) await file.write([bytes.subarray(written)], position + written);
    },
    sync: async () => {
      const startMs = clock.monotonicMs();
      await file.sync();
      noteEnd(startMs);
    },
  }));
}
