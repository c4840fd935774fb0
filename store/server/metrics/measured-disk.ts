import type { Clock } from "../../../base/async/clock.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import type { Backend } from "../../backend/backend.ts";
import { wrappedDisk } from "../bootstrap/wrapped-disk.ts";

/** Wraps a disk to report the duration of each file sync, in seconds. */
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

/**
 * Reports the duration of each backend commit, in seconds. Patches the one method, because wrapping the whole backend
 * would slow every read and write.
 */
export function measureCommits(
  backend: Pick<Backend, "commit">,
  options: { readonly clock: Clock; readonly onCommit: (seconds: number) => void },
): void {
  const { clock, onCommit } = options;
  const commit = backend.commit.bind(backend);
  backend.commit = async () => {
    const startMs = clock.monotonicMs();
    await commit();
    onCommit((clock.monotonicMs() - startMs) / 1_000);
  };
}
