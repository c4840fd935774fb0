import type { Clock } from "../../../base/async/clock.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import { wrappedDisk } from "./wrapped-disk.ts";

/** A write up to this size only fills a page or two of the kernel's cache. */
const SMALL_WRITE_BYTES_MAX = 4096;
/** After a sync or a small write that took longer, the disk counts as busy for ten times as long. */
const QUICK_MS_MAX = 10;
const BUSY_FACTOR = 10;

/**
 * A disk on which this thread does the small writes itself, because waking another one takes about as long as the sync. If the
 * file system freezes, such a write holds up reads too. So only a member without peers does it, which owes nobody a heartbeat,
 * and only while the disk is quick. A sync is never done on this thread.
 */
export function withQuickWrites(
  disk: Disk,
  { clock, isAlone }: { readonly clock: Clock; readonly isAlone: () => boolean },
): Disk {
  let busyUntilMs = 0;
  const noteEnd = (startMs: number) => {
    const tookMs = clock.monotonicMs() - startMs;
    if (tookMs > QUICK_MS_MAX) busyUntilMs = Math.max(busyUntilMs, startMs + tookMs * BUSY_FACTOR);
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
