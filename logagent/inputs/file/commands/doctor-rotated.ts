import { basename, dirname, join } from "node:path";
import { systemClock } from "../../../../base/async/clock.ts";
import { TimeSlice } from "../../../../base/async/slice.ts";
import { keysOfLog, keysOfRotated, uncompressedPath } from "../../../../base/patterns/rotated-names.ts";
import { type Checkpoint, stableKeyOf } from "../../../state/checkpoints/checkpoint.ts";
import type { DoctorContext } from "../../input.ts";
import { DirectoryCache, type Folders, foldersToSearch } from "../fs/directory-cache.ts";
import { streamLocator } from "../fs/locate.ts";
import { openProblem } from "../fs/open.ts";
import { statOf } from "../fs/stat.ts";
import { msOf } from "../fs/times.ts";

/**
 * The rotated files that the agent needs but may not open. `unshipped`: a checkpoint shows unshipped bytes. `unknown`:
 * the file has no checkpoint, but was written after the agent found its log. Older files don't matter.
 */
export async function deniedRotatedFiles(
  checkpoints: readonly Checkpoint[],
  { limits, signal }: Pick<DoctorContext, "limits" | "signal">,
): Promise<Record<"unshipped" | "unknown", readonly string[]>> {
  const folders = new DirectoryCache(limits.mounts);
  const locate = streamLocator(folders);
  const slice = new TimeSlice(systemClock);
  const isDenied = (path: string) => openProblem(path, limits)?.code === "file-permission-denied";
  const known = new Set<string>();
  const unshipped = new Set<string>();
  for (const checkpoint of checkpoints) {
    if (slice.isOver) await slice.yieldTurn({ signal });
    const location = await locate(checkpoint);
    if (!("path" in location)) continue;
    known.add(location.key);
    const size = location.kind === "file" ? Number(statOf(location.path)?.size ?? 0) : checkpoint.seen;
    if (size > checkpoint.offset && isDenied(location.path)) unshipped.add(location.path);
  }
  const unknown = new Set<string>();
  for await (const { path, key, sinceMs } of candidates(checkpoints, folders)) {
    if (slice.isOver) await slice.yieldTurn({ signal });
    const stats = known.has(key) ? undefined : statOf(path);
    if (stats !== undefined && stats.size > 0n && msOf(stats.mtimeNs) >= sinceMs && isDenied(path))
      unknown.add(path);
  }
  return { unshipped: [...unshipped], unknown: [...unknown] };
}

/** The files that are named like rotated files of a checkpoint's log, with the time at which that log was found. */
async function* candidates(checkpoints: readonly Checkpoint[], folders: Folders) {
  for (const [parent, logs] of Map.groupBy(checkpoints, ({ path }) => dirname(path))) {
    const foundAtMsByName = new Map<string, number>();
    for (const { path, seenAtMs, foundAtMs = seenAtMs } of logs)
      for (const name of keysOfLog(path))
        foundAtMsByName.set(name, Math.min(foundAtMs, foundAtMsByName.get(name) ?? foundAtMs));
    for (const folder of foldersToSearch(parent, await folders.list(parent))) {
      for (const [ino, { path, birthtimeNs }] of (await folders.list(folder)).files) {
        const name = [...keysOfRotated(path), basename(uncompressedPath(path))].find((one) =>
          foundAtMsByName.has(one),
        );
        // A subdirectory may have its own log of this name.
        if (name === undefined || (folder !== parent && statOf(join(folder, name)) !== undefined)) continue;
        yield { path, key: stableKeyOf({ ino, birthtimeNs }), sinceMs: foundAtMsByName.get(name) ?? 0 };
      }
    }
  }
}
