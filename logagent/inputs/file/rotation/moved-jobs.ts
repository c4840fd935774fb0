// A job's log may be moved to `done/` under its own name. If it came and went during a stop, nothing is left at its path, and no
// rotated name leads to that path.

import { basename, dirname, join } from "node:path";
import { TimeSlice } from "../../../../base/async/slice.ts";
import { changingPartOf, uncompressedPath } from "../../../../base/patterns/rotated-names.ts";
import { hasChangedSince, type ListedFile, toListedFile } from "../../../files/directory-cache.ts";
import { isArchive, keepsMtime, msOf, type NamedFile, showsRename } from "../../../files/times.ts";
import type { CandidateSearch } from "./candidates.ts";
import { NEW } from "./origins.ts";
import { NOT_MOVED, WAS_ACTIVE } from "./other-names.ts";

/**
 * Finds such logs among the new files that `rotated` matches. That glob also matches copies, and it may match the files of other
 * directories or entries. So a file must be below the log's directory, and be named like a known log there.
 */
export async function findMovedJobs(search: CandidateSearch): Promise<void> {
  const { context, findings, options, paths, view } = search;
  if (context.entry.rotated === undefined) return;
  const slice = new TimeSlice(context.deps.clock);
  const decided = new Set(findings.candidates.map(({ path }) => path));
  const knownLogs = paths.values().filter(({ checkpoints }) => checkpoints.length > 0);
  for (const [logFolder, logs] of Map.groupBy(knownLogs, ({ path }) => dirname(path))) {
    if (logs[0] === undefined || !hasChangedSince(logFolder, options.searchedAtMs)) continue;
    const examples = new Map(logs.map(({ path }) => [changingPartOf(path).template, path]));
    for (const listed of await recentFilesOf(logs[0].path, search)) {
      if (slice.isOver) await slice.yieldTurn(options);
      const logPath = join(logFolder, basename(uncompressedPath(listed.path)));
      const example = examples.get(changingPartOf(logPath).template);
      if (example === undefined || decided.has(listed.path) || !mayBeOfJob(listed, logPath, search)) continue;
      const file = view.stat(listed);
      if (file === undefined) findings.racedPaths.add(logPath);
      else if (search.isNew(file)) await add(file, { logPath, example }, search);
    }
  }
}

/** The files below a log's directory that `rotated` matches, except those that were created before the last search. */
async function recentFilesOf(logPath: string, { view, options }: CandidateSearch): Promise<ListedFile[]> {
  const { paths, folders } = await view.declared.matches(logPath);
  const below = `${dirname(logPath)}/`;
  const found: ListedFile[] = [];
  for (const folder of folders.values().filter((one) => one.startsWith(below)))
    for (const file of (await view.list(folder)).files) {
      const [, { path, birthtimeNs }] = file;
      const isOld = birthtimeNs !== 0n && msOf(birthtimeNs) < options.searchedAtMs;
      if (!isOld && paths.has(path)) found.push(toListedFile(file));
    }
  return found;
}

function mayBeOfJob(file: ListedFile, logPath: string, search: CandidateSearch): boolean {
  const { context, paths } = search;
  if (search.isKnown(file) || paths.has(logPath) || !context.matches(logPath)) return false;
  // `done/app.2.log` may be a copy of `app.log`, even if `app.1.log` is a log.
  if (search.isRotatedName(logPath) || search.eventsCover(logPath)) return false;
  return context.deps.owners.rotatingTo(file.path).every((entry) => entry === context.entry.path);
}

/** A file whose times show no move may be a copy, so it is only reported. */
async function add(
  file: NamedFile,
  { logPath, example }: { readonly logPath: string; readonly example: string },
  search: CandidateSearch,
): Promise<void> {
  const { stats } = file;
  if (isArchive(file) && keepsMtime(stats)) {
    const origin = await search.origins.of({ ...file, logPath, mayBeNew: true, mayBeUnrelated: false });
    search.add({ ...file, logPath, origin, classification: WAS_ACTIVE });
  } else if (!isArchive(file) && showsRename(stats) && !keepsMtime(stats))
    search.add({ ...file, logPath, origin: NEW, classification: WAS_ACTIVE });
  else search.add({ ...file, logPath: example, origin: NEW, classification: NOT_MOVED });
}
