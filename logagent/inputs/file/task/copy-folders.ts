import { dirname } from "node:path";
import type { Abortable } from "../../../../base/async/abort.ts";
import { getOrCompute } from "../../../../base/memoize.ts";
import { rotatedMatcher } from "../discovery/glob-walk.ts";
import { WATCHED_FOLDERS_MAX } from "../discovery/watcher.ts";
import type { Streams } from "./streams.ts";

/** Directories other than their own that logs may be copied to, each with the directories of those logs. */
export type CopyFolders = ReadonlyMap<string, readonly string[]>;

/**
 * Finds where a `copytruncate` with `olddir` would copy the steadily written logs of a task: to a subdirectory, or to where
 * `rotated` has matches. A watch on those gives a warning of the truncation. Rejects with the signal's reason.
 */
export async function findCopyFolders(
  { files, context }: Streams,
  { signal }: Abortable,
): Promise<CopyFolders> {
  const { entry, deps, pacing } = context;
  const nowMs = deps.clock.monotonicMs();
  const steady = files.values().filter((file) => file.stream.isActive && !pacing.isSilent(file, nowMs));
  const logs = new Map(steady.map(({ stream: { logPath } }) => [dirname(logPath), logPath]));
  const declared = rotatedMatcher({ signal, mounts: deps.scans.mounts });
  const found = new Map<string, string[]>();
  for (const [logFolder, logPath] of logs.entries().take(WATCHED_FOLDERS_MAX)) {
    const [{ folders }, rotated] = [
      await deps.scans.folders.list(logFolder),
      await declared(entry.rotated, logPath),
    ];
    for (const folder of new Set([...rotated.folders, ...folders.slice(0, WATCHED_FOLDERS_MAX)]))
      if (folder !== logFolder && deps.scans.mounts.refusalBehind(folder) === undefined)
        getOrCompute(found, folder, () => []).push(logFolder);
  }
  return found;
}
