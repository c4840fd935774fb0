import type { Clock } from "../../../base/async/clock.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import type { Backend } from "../../backend/port.ts";
import { wrappedDisk } from "../bootstrap/wrapped-disk.ts";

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

/**
 * Makes a backend tell how long each commit took, in seconds. It replaces the one method, because a wrapper around the
 * whole backend would cost each read and each write.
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
