import type { Clock } from "../../base/clock.ts";
import type { Disk } from "../../base/disk.ts";
import { wrappedDisk } from "./wrapped-disk.ts";

/** A disk that tells how long each sync of a file took, in seconds. */
export function measuredDisk(
  disk: Disk,
  options: { readonly clock: Clock; readonly onSync: (seconds: number) => void },
): Disk {
  const { clock, onSync } = options;
  return wrappedDisk(disk, (file) => ({
    sync: async () => {
      const startMs = clock.monotonicMs();
      await file.sync();
      onSync((clock.monotonicMs() - startMs) / 1_000);
    },
  }));
}
