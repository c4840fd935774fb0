import { basename, dirname, join } from "node:path";
import { systemClock } from "../../../base/async/clock.ts";
import { TimeSlice } from "../../../base/async/slice.ts";
import { keysOfLog, keysOfRotated, uncompressedPath } from "../../../base/patterns/rotated-names.ts";
import type { FileEntry } from "../../../conf/collect/entry.ts";
import type { Problem } from "../../../conf/diagnostics/problems.ts";
import { DirectoryCache, type Folders, foldersToSearch } from "../../files/directory-cache.ts";
import { type DeclaredMatches, rotatedMatcher } from "../../files/glob-walk.ts";
import { streamLocator } from "../../files/locate.ts";
import { openProblem } from "../../files/open.ts";
import { statOf } from "../../files/stat.ts";
import { msOf } from "../../files/times.ts";
import { type Checkpoint, stableKeyOf } from "../../state/checkpoints/checkpoint.ts";
import type { EntryProbe } from "../examination.ts";

/** A rotated file that the agent needs, but may not open. */
export interface RefusedFile {
  readonly path: string;
  /** `unshipped`: a checkpoint shows unshipped bytes. `unknown`: it has no checkpoint, but was written after its log was found. */
  readonly kind: "unshipped" | "unknown";
  /** "file-permission-denied", or "path-not-allowed" for a file that the `rotated` glob matches. */
  readonly problem: Problem;
}

/** Checks the rotated files of one entry's checkpoints. Files from before the agent found their log don't matter. */
export async function refusedRotatedFiles(
  { rotated }: Partial<Pick<FileEntry, "rotated">>,
  checkpoints: readonly Checkpoint[],
  { limits, signal }: Pick<EntryProbe, "limits" | "signal">,
): Promise<readonly RefusedFile[]> {
  const folders = new DirectoryCache(limits.mounts);
  const locate = streamLocator(folders);
  const match = rotatedMatcher({ mounts: limits.mounts, signal });
  const slice = new TimeSlice(systemClock);
  const known = new Set<string>();
  const needed = new Map<string, RefusedFile["kind"]>();
  const foundAtMsByMatches = new Map<DeclaredMatches, number>();
  for (const checkpoint of checkpoints) {
    if (slice.isOver) await slice.yieldTurn({ signal });
    const matches = await match(rotated, checkpoint.path);
    keepEarliest(foundAtMsByMatches, matches, checkpoint);
    const location = await locate(checkpoint, matches.folders);
    if (!("path" in location)) continue;
    known.add(location.key);
    const size = location.kind === "file" ? Number(statOf(location.path)?.size ?? 0) : checkpoint.seen;
    if (size > checkpoint.offset) needed.set(location.path, "unshipped");
  }
  const declared = new Map(
    [...foundAtMsByMatches].flatMap(([{ paths }, sinceMs]) =>
      Array.from(paths, (path) => [path, sinceMs] as const),
    ),
  );
  for (const [path, sinceMs] of [...declared, ...(await namedAfterLogs(checkpoints, folders))]) {
    if (slice.isOver) await slice.yieldTurn({ signal });
    const stats = statOf(path);
    if (stats === undefined || known.has(stableKeyOf(stats))) continue;
    if (stats.size > 0n && msOf(stats.mtimeNs) >= sinceMs) needed.set(path, "unknown");
  }
  const refused: RefusedFile[] = [];
  for (const [path, kind] of needed) {
    if (slice.isOver) await slice.yieldTurn({ signal });
    const problem = openProblem(path, limits);
    if (
      problem?.code === "file-permission-denied" ||
      (problem?.code === "path-not-allowed" && declared.has(path))
    )
      refused.push({ path, kind, problem });
  }
  return refused;
}

/** The files that are named like rotated files of a checkpoint's log, with the time at which that log was found. */
async function namedAfterLogs(checkpoints: readonly Checkpoint[], folders: Folders) {
  const found: (readonly [path: string, sinceMs: number])[] = [];
  for (const [parent, logs] of Map.groupBy(checkpoints, ({ path }) => dirname(path))) {
    const foundAtMsByName = new Map<string, number>();
    for (const log of logs) for (const name of keysOfLog(log.path)) keepEarliest(foundAtMsByName, name, log);
    for (const folder of foldersToSearch(parent, await folders.list(parent))) {
      for (const { path } of (await folders.list(folder)).files.values()) {
        const name = [...keysOfRotated(path), basename(uncompressedPath(path))].find((one) =>
          foundAtMsByName.has(one),
        );
        // A subdirectory may have its own log of this name.
        if (name === undefined || (folder !== parent && statOf(join(folder, name)) !== undefined)) continue;
        found.push([path, foundAtMsByName.get(name) ?? 0]);
      }
    }
  }
  return found;
}

function keepEarliest<Key>(
  times: Map<Key, number>,
  key: Key,
  { seenAtMs, foundAtMs = seenAtMs }: Checkpoint,
): void {
  times.set(key, Math.min(foundAtMs, times.get(key) ?? foundAtMs));
}
