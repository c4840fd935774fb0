// On a host with short-lived containers, nearly every scan finds a new or a deleted log. A search for rotated files visits
// every path of the entry. It is not needed if the changed logs have no neighbor that could be a rotated file.

import { dirname } from "node:path";
import {
  FOLDER_DATE,
  formerPaths,
  isCompressedName,
  isNamedAfter,
} from "../../../../base/patterns/rotated-names.ts";
import { foldersOf } from "../../../files/directory-cache.ts";
import { fileKeyOf } from "../../../files/times.ts";
import type { Findings, ScanResult } from "../rotation/findings.ts";
import type { Stream } from "../stream/stream.ts";
import type { Streams } from "../task/streams.ts";

/** With more changes, or more files in a directory, one search costs less than these checks. */
const CHANGES_MAX = 128;
const NEIGHBORS_MAX = 1_000;

/** Whether the matches of a scan differ from the streams that it `covered`, in a way that a search may explain. If in doubt, they do. */
export async function needsSearch(
  findings: Findings,
  covered: readonly Stream[],
  streams: Streams,
): Promise<boolean> {
  const { scanResults } = findings;
  const hasChanged = ({ key, checkpoint, place }: ScanResult) =>
    streams.find(key, checkpoint)?.isActive !== (place.kind === "live");
  const isMissing = ({ key, isMatched, state }: Stream) =>
    (isMatched || state === "queued") && !scanResults.has(key);
  const found = [...scanResults.values().filter(hasChanged)];
  const missing = covered.filter(isMissing);
  const changes = found.length + missing.length;
  if (changes === 0) return false;
  if (changes > CHANGES_MAX || streams.context.entry.rotated !== undefined) return true;
  for (const result of found) if (!(await isIsolatedNewFile(result, findings, streams))) return true;
  for (const stream of missing) if (!(await isIsolatedDeletion(stream, findings, streams))) return true;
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
  findings: Findings,
  streams: Streams,
): Promise<boolean> {
  const { entry, deps } = streams.context;
  if (checkpoint !== undefined || place.kind !== "live" || isCompressedName(logPath)) return false;
  // Without creation times, it may be a known file or reuse the inode of one.
  if (place.stats.birthtimeNs === 0n) return false;
  const target = deps.scans.mounts.linkTarget(logPath) ?? logPath;
  if (target !== logPath && FOLDER_DATE.test(dirname(target))) return false;
  const names = new Set([logPath, target]);
  const folders = new Set(names.values().map(dirname));
  const neighbors = await matchedFilesIn(folders, findings, streams);
  if (neighbors === undefined) return false;
  // A log's rotated files may also be in a subdirectory.
  const near = [...folders, ...folders.values().map(dirname)]
    .values()
    .flatMap((folder) => deps.checkpoints.ofFolder(folder))
    .take(NEIGHBORS_MAX + 1)
    .toArray();
  if (near.length > NEIGHBORS_MAX) return false;
  const logs = near.flatMap((other) => (other.entry === entry.path ? other.path : []));
  const others = [...neighbors.filter((path) => !names.has(path)), ...logs];
  const isRelated = (other: string, name: string) =>
    other === name || isNamedAfter(name, { log: other }) || isNamedAfter(other, { log: name });
  return !others.some((other) => names.values().some((name) => isRelated(other, name)));
}

/** Whether its file is deleted but open, and has left no copy or archive. The next periodic search covers its path. */
async function isIsolatedDeletion(stream: Stream, findings: Findings, streams: Streams): Promise<boolean> {
  const file = streams.files.get(stream);
  if (file === undefined || file.isDecompressed || stream.path.streams.length > 1) return false;
  if (file.path !== undefined) return false;
  return (await matchedFilesIn(foldersOf(file.checkpoint), findings, streams)) !== undefined;
}

/** The paths in these directories. Undefined unless all of them are files that the scan has matched, or active logs. */
async function matchedFilesIn(
  folders: Iterable<string>,
  { scanResults }: Findings,
  streams: Streams,
): Promise<readonly string[] | undefined> {
  const paths: string[] = [];
  for (const folder of folders) {
    const {
      files,
      folders: below,
      isComplete,
      vanished = [],
    } = await streams.context.deps.scans.folders.list(folder);
    if (!isComplete || below.length + vanished.length > 0 || files.size > NEIGHBORS_MAX) return undefined;
    for (const [ino, file] of files) {
      const key = fileKeyOf({ ...file, ino });
      const open = streams.openAs(key);
      if (!scanResults.has(key) && !(open?.isActive === true && open.logPath === file.path)) return undefined;
      paths.push(file.path, ...(file.otherPaths ?? []));
    }
  }
  return paths;
}
