import { CodedError } from "../../base/errors.ts";
import type { Backend } from "../backend/backend.ts";
import { readLogId, writeLogId } from "../backend/log-id.ts";
import type { WalStart } from "../wal/wal.ts";
import type { ReadSnapshotMeta, SnapshotFolder } from "./snapshot-folder.ts";

/**
 * Completes a snapshot installation that crashed after resetting the WAL but before replacing the backend, then removes
 * all received snapshots. Call it at startup, before reading the backend. `walStart` is undefined if there is no WAL.
 * Throws CodedError ESNAPSHOT if the required snapshot is missing.
 */
export async function recoverSnapshot(options: {
  readonly snapshots: SnapshotFolder;
  readonly walStart: Pick<WalStart, "after" | "logId"> | undefined;
  readonly backend: Backend;
  readonly readMeta: ReadSnapshotMeta;
}): Promise<void> {
  const { snapshots, walStart, backend, readMeta } = options;
  if (walStart !== undefined && belongsToWal(backend, walStart)) {
    const applied = readMeta(backend);
    const { after, logId } = walStart;
    if (applied.index < after.index) {
      const path = snapshots.find(after);
      if (path === undefined) {
        throw new CodedError(
          "ESNAPSHOT",
          `Cannot open the store: the WAL starts after entry ${after.index} of term ${after.term}, the backend has ` +
            `applied entry ${applied.index}, and there is no snapshot up to that entry`,
        );
      }
      await backend.install(path);
      writeLogId(backend, logId);
    }
  }
  await snapshots.removeUpTo(Number.POSITIVE_INFINITY);
}

/** A backend that belongs to another WAL is left alone. `Wal.open` reports the mismatch. */
function belongsToWal(backend: Backend, { logId }: Pick<WalStart, "logId">): boolean {
  const own = readLogId(backend);
  return own === undefined || own === logId;
}
