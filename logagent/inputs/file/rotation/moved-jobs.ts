// A job's log may be moved to `done/` under its own name. If it came and went unseen, nothing is left at its path, and no rotated
// name leads to that path.

import { basename, dirname, join } from "node:path";
import { TimeSlice } from "../../../../base/async/slice.ts";
import {
  changingPartOf,
  pathsBeforeBackup,
  possibleFormerPaths,
  uncompressedPath,
} from "../../../../base/patterns/rotated-names.ts";
import { hasChangedSince, type ListedFile, toListedFile } from "../../../files/directory-cache.ts";
import { statOf } from "../../../files/stat.ts";
import {
  createdNs,
  isArchive,
  KERNEL_TICK_MS,
  keepsMtime,
  msOf,
  type NamedFile,
  showsRename,
} from "../../../files/times.ts";
import type { CandidateSearch } from "./candidates.ts";
import type { Classification } from "./classify.ts";
import { NEW } from "./origins.ts";
import { WAS_ACTIVE } from "./other-names.ts";

const MAY_BE_OF_JOB: Classification = {
  kind: "ambiguous",
  why: "the entry matches its name, but its name or its times don't show that it was moved from there",
};

/**
 * Finds such logs among the new files below a log directory that `rotated` matches. That glob also matches copies, and files
 * that were moved from elsewhere. So a file is shipped only if it is named like a known log, and its times show a move. Any other
 * is a possible loss.
 */
export async function findMovedJobs(search: CandidateSearch): Promise<void> {
  const { context, findings, options, paths, view } = search;
  if (context.entry.rotated === undefined) return;
  const slice = new TimeSlice(context.deps.clock);
  const decided = new Set(
    findings.candidates.flatMap(({ path, classification }) =>
      classification?.kind === "ambiguous" ? [] : path,
    ),
  );
  const knownLogs = Map.groupBy(
    paths.values().filter(({ checkpoints }) => checkpoints.length > 0),
    ({ path }) => dirname(path),
  );
  for (const logFolder of options.patternFolders) {
    if (!hasChangedSince(logFolder, options.searchedAtMs)) continue;
    const logs = knownLogs.get(logFolder) ?? [];
    const templates = new Set(logs.map(({ path }) => changingPartOf(path).template));
    const reported = new Set(logs.flatMap((log) => log.checkpoints.flatMap(({ unclear }) => unclear ?? [])));
    for (const listed of await recentFilesIn(logFolder, search)) {
      if (slice.isOver) await slice.yieldTurn(options);
      const logPath = join(logFolder, basename(uncompressedPath(listed.path)));
      if (decided.has(listed.path) || reported.has(listed.path) || !mayBeOfJob(listed, logPath, search))
        continue;
      const file = view.stat(listed);
      if (file === undefined) findings.racedPaths.add(logPath);
      if (file === undefined || !search.isNew(file)) continue;
      const origin = isArchive(file)
        ? await search.origins.of({ ...file, logPath, mayBeNew: true, mayBeUnrelated: false })
        : NEW;
      if (origin.kind === "changing") findings.racedPaths.add(logPath);
      else if (templates.has(changingPartOf(logPath).template) && showsMove(file))
        search.add({ ...file, logPath, origin, classification: WAS_ACTIVE });
      else if (origin.kind !== "copy" && mayBeLost(file, logPath, search)) {
        search.add({
          ...file,
          logPath: logs[0]?.path ?? logPath,
          origin: NEW,
          classification: MAY_BE_OF_JOB,
        });
        findings.missedLogs.push(logPath);
      }
    }
  }
}

/** The files below a log directory that `rotated` matches, except those that were created before the last search. */
async function recentFilesIn(logFolder: string, { view, options }: CandidateSearch): Promise<ListedFile[]> {
  const { paths, folders } = await view.declared.matches(join(logFolder, "any"));
  const found: ListedFile[] = [];
  for (const folder of folders.values().filter((one) => one.startsWith(`${logFolder}/`)))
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

/** A move in the kernel tick of the last write leaves no trace. */
function showsMove(file: NamedFile): boolean {
  return isArchive(file) ? keepsMtime(file.stats) : showsRename(file.stats) && !keepsMtime(file.stats);
}

/** False if the file is empty, is named after a log that still exists, or has a loss record already. */
function mayBeLost(file: NamedFile, logPath: string, { context, options }: CandidateSearch): boolean {
  const originals = [logPath, ...possibleFormerPaths(logPath), ...pathsBeforeBackup(logPath)];
  if (file.stats.size === 0n || originals.some(statOf)) return false;
  const isReported = context.deps.checkpoints.newestLosses.some(
    ({ path, noticedAtMs }) =>
      path === logPath && noticedAtMs >= msOf(createdNs(file.stats)) - KERNEL_TICK_MS,
  );
  // An older file may have been shipped, and its checkpoint pruned.
  const isInWindow = options.blindWindowOf({ path: logPath, checkpoints: [], active: undefined });
  return !isReported && isInWindow?.(file) === true;
}
