// On a host with short-lived containers, nearly every scan finds a new or a deleted log. A search for rotated files visits
// every path of the entry. It is not needed if the changed logs have no neighbor that could be a rotated file.

import { dirname } from "node:path";
import { FOLDER_DATE, formerPaths, isCompressedName } from "../../../../base/patterns/rotated-names.ts";
import { foldersOf } from "../../../files/directory-cache.ts";
import type { ScanResult } from "../rotation/findings.ts";
import { mayBeOfOtherEntry } from "../rotation/other-entries.ts";
import type { Stream } from "../stream/stream.ts";
import type { Known } from "../task/neighbors.ts";
import type { Streams } from "../task/streams.ts";

/** With more changes, one search costs less than these checks. */
const CHANGES_MAX = 128;

/** Whether the matches of a scan differ from the streams that it `covered`, in a way that a search may explain. If in doubt, they do. */
export async function needsSearch(
  known: Known<ScanResult>,
  covered: readonly Stream[],
  streams: Streams,
): Promise<boolean> {
  const { matches } = known;
  const hasChanged = ({ key, checkpoint, place }: ScanResult) => {
    const { isActive, ignoredAs } = streams.find(key, checkpoint) ?? {};
    if (place.kind !== "live") return isActive !== false;
    return isActive !== true || (ignoredAs !== undefined && ignoredAs.mtimeNs !== place.stats.mtimeNs);
  };
  const isMissing = ({ key, isMatched, state }: Stream) =>
    (isMatched || state === "queued") && !matches.has(key);
  const found = [...matches.values().filter(hasChanged)];
  const missing = covered.filter(isMissing);
  const changes = found.length + missing.length;
  if (changes === 0) return false;
  if (changes > CHANGES_MAX || streams.context.entry.rotated !== undefined) return true;
  for (const result of found) if (!(await isIsolatedNewFile(result, known, streams))) return true;
  for (const stream of missing) if (!(await isIsolatedDeletion(stream, known, streams))) return true;
  return false;
}

/** Whether one of these new directories may have a log that was rotated before a scan entered it. */
export async function mayHaveRotatedFiles(
  newFolders: readonly string[],
  { context }: Streams,
): Promise<boolean> {
  if (newFolders.length > CHANGES_MAX) return true;
  const isRotated = ({ path }: { readonly path: string }) =>
    formerPaths(path).some((log) => context.matches(log));
  for (const folder of newFolders)
    if ((await context.deps.scans.folders.list(folder)).files.values().some(isRotated)) return true;
  return false;
}

/** Whether it is the first file at its path, has no rotated files, and is not named like a rotated file of another log. */
async function isIsolatedNewFile(
  { checkpoint, place, logPath }: ScanResult,
  known: Known,
  streams: Streams,
): Promise<boolean> {
  const { context, neighbors } = streams;
  const { entry, deps } = context;
  if (checkpoint !== undefined || place.kind !== "live" || isCompressedName(logPath)) return false;
  // Without creation times, it may be a known file or reuse the inode of one.
  if (place.stats.birthtimeNs === 0n) return false;
  const target = deps.scans.mounts.linkTarget(logPath) ?? logPath;
  if (target !== logPath && FOLDER_DATE.test(dirname(target))) return false;
  const names = new Set([logPath, target]);
  const earlier = [...names].flatMap((name) => [...deps.checkpoints.ofPath(name)]);
  if (earlier.some((other) => other.entry === entry.path) || mayBeOfOtherEntry(place, context)) return false;
  for (const folder of names.values().map(dirname)) {
    if (!(await neighbors.isIsolatedIn(folder, names, known))) return false;
    // A log's rotated files may also be in a subdirectory.
    if (neighbors.hasRelatedLog(dirname(folder), names)) return false;
  }
  return true;
}

/** Whether its file is deleted but open, and has left no copy or archive. The next periodic search covers its path. */
async function isIsolatedDeletion(stream: Stream, known: Known, streams: Streams): Promise<boolean> {
  const { files, neighbors } = streams;
  const file = files.get(stream);
  if (file === undefined || file.isDecompressed || stream.path.streams.length > 1) return false;
  if (file.path !== undefined) return false;
  const names = new Set([stream.logPath]);
  for (const folder of foldersOf(file.checkpoint))
    if (!(await neighbors.isIsolatedIn(folder, names, known))) return false;
  return true;
}
