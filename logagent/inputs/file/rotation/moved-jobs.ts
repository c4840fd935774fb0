// A job's log may be moved to `done/`, or get a suffix such as `.ok`. If it came and went unseen, nothing is left at its path, and
// only the entry's `rotated` glob leads to it.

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
import { EXCLUDED } from "../discovery/owners.ts";
import { isFuture } from "../stream/blind-window.ts";
import type { CandidateSearch } from "./candidates.ts";
import type { Classification } from "./classify.ts";
import type { PathFacts } from "./findings.ts";
import { NEW } from "./origins.ts";
import { WAS_ACTIVE } from "./other-names.ts";

const MAY_BE_OF_JOB: Classification = {
  kind: "ambiguous",
  why: "the entry matches its name, but it may be a copy or another program's file",
};

/** A new file, with the path that it would have had in the log directory. */
interface JobFile extends NamedFile {
  readonly logPath: string;
}

/**
 * Finds such logs among the new files that `rotated` matches. That glob also matches copies, and files that were moved from
 * elsewhere. So a file is shipped only if it is within the log's directory, is named like a known log, and its times show a move.
 * Any other is a possible loss.
 */
export async function findMovedJobs(search: CandidateSearch): Promise<void> {
  const { context, findings, options, paths, view } = search;
  if (context.entry.rotated === undefined) return;
  const slice = new TimeSlice(context.deps.clock);
  const sinceMs = isFuture(options.searchedAtMs, context.deps.clock.wallMs()) ? 0 : options.searchedAtMs;
  const decided = new Set(
    findings.candidates.flatMap((file) => (file.classification?.kind === "ambiguous" ? [] : file.path)),
  );
  const knownLogs = Map.groupBy(
    paths.values().filter(({ checkpoints }) => checkpoints.length > 0),
    ({ path }) => dirname(path),
  );
  const changed = [...options.patternFolders].filter((folder) => hasChangedSince(folder, sinceMs));
  // A file belongs to the deepest log directory above it.
  for (const logFolder of changed.sort((a, b) => b.length - a.length)) {
    const logs = knownLogs.get(logFolder) ?? [];
    const templates = new Set(logs.map(({ path }) => changingPartOf(path).template));
    for (const { checkpoints } of logs)
      for (const path of checkpoints.flatMap((one) => one.unclear ?? [])) decided.add(path);
    for (const listed of await filesCreatedSince(sinceMs, logFolder, search)) {
      if (slice.isOver) await slice.yieldTurn(options);
      const logPath = decided.has(listed.path) ? undefined : logPathOf(listed, logFolder, search);
      if (logPath === undefined) continue;
      decided.add(listed.path);
      if (isLeftToOthers(listed, logPath, search)) continue;
      const file = view.stat(listed);
      if (file === undefined) findings.racedPaths.add(logPath);
      else if (search.isNew(file)) await shipOrReport({ ...file, logPath }, { logs, templates }, search);
    }
  }
}

/** The files that `rotated` matches, and that may be from a log directory. Without creation times, also the older ones. */
async function filesCreatedSince(
  sinceMs: number,
  logFolder: string,
  { view, context }: CandidateSearch,
): Promise<ListedFile[]> {
  const { paths, folders } = await view.declared.matches(join(logFolder, "any"));
  // Several log directories may share one outside them, and several hosts may share one on another file system.
  const mayGetLogs = (folder: string) =>
    isWithin(folder, logFolder) ||
    (logFolder === dirname(context.entry.path) && statOf(folder)?.dev === statOf(logFolder)?.dev);
  const found: ListedFile[] = [];
  for (const folder of folders.values().filter(mayGetLogs))
    for (const file of (await view.list(folder)).files) {
      const [, { path, birthtimeNs }] = file;
      const isOld = birthtimeNs !== 0n && msOf(birthtimeNs) < sinceMs;
      if (!isOld && paths.has(path)) found.push(toListedFile(file));
    }
  return found;
}

function isWithin(path: string, folder: string): boolean {
  return `${path}/`.startsWith(`${folder}/`);
}

/** The file's name in the log directory, if need be without its suffix. Undefined unless that path is the entry's. */
function logPathOf(
  { path }: ListedFile,
  logFolder: string,
  { context }: CandidateSearch,
): string | undefined {
  const beside = join(logFolder, basename(uncompressedPath(path)));
  const logPath = [beside, ...possibleFormerPaths(beside)].find(
    (one) => context.matches(one) || context.isForeign(one),
  );
  return logPath !== undefined && context.matches(logPath) ? logPath : undefined;
}

/** Whether a checkpoint, an event, a glob or an archive's original accounts for the file, or it may be from another entry's directory. */
function isLeftToOthers(file: ListedFile, logPath: string, search: CandidateSearch): boolean {
  const { entry, deps } = search.context;
  if (search.isKnown(file) || search.paths.has(logPath) || search.eventsCover(logPath)) return true;
  const original = uncompressedPath(file.path);
  if ((deps.owners.ownerOf(original) ?? EXCLUDED) !== EXCLUDED) return true;
  if ([logPath, original].some((path) => path !== file.path && statOf(path) !== undefined)) return true;
  return deps.owners.rotatingTo(file.path).some((other) => dirname(other) !== dirname(entry.path));
}

/** `logs` are the known logs of the file's log directory, and `templates` are those of their names. */
async function shipOrReport(
  file: JobFile,
  { logs, templates }: { readonly logs: readonly PathFacts[]; readonly templates: ReadonlySet<string> },
  search: CandidateSearch,
): Promise<void> {
  const { logPath, path } = file;
  // Some programs write only to names with a suffix, and the entry doesn't select those.
  if (dirname(path) === dirname(logPath) && !showsMove(file)) return;
  const origin = isArchive(file)
    ? await search.origins.of({ ...file, mayBeNew: true, mayBeUnrelated: false })
    : NEW;
  if (origin.kind === "changing") return void search.findings.racedPaths.add(logPath);
  const isLikeJob = templates.has(changingPartOf(logPath).template) && showsMove(file);
  const isOfOtherLog = isNamedAfterExisting(logPath, search);
  const mayShip = isWithin(path, dirname(logPath)) && !search.context.isForeign(uncompressedPath(path));
  if (isLikeJob && !isOfOtherLog && mayShip) search.add({ ...file, origin, classification: WAS_ACTIVE });
  else if ((isLikeJob || !isOfOtherLog) && origin.kind !== "copy" && needsLossRecord(file, search)) {
    // A known log's checkpoint remembers the ambiguous file.
    search.add({ ...file, logPath: logs[0]?.path ?? logPath, origin: NEW, classification: MAY_BE_OF_JOB });
    search.findings.missedJobs.set(path, logPath);
  }
}

/** A move in the kernel tick of the last write leaves no trace. An archive shows only that it was made from a file. */
function showsMove(file: NamedFile): boolean {
  return isArchive(file) ? keepsMtime(file.stats) : showsRename(file.stats) && !keepsMtime(file.stats);
}

/** `done/app.2.log` may be a rotated file or a backup of `app.log`, even if `app.1.log` is a log. */
function isNamedAfterExisting(logPath: string, search: CandidateSearch): boolean {
  const originals = [...possibleFormerPaths(logPath), ...pathsBeforeBackup(logPath)];
  return search.isRotatedName(logPath) || originals.some((path) => statOf(path) !== undefined);
}

function needsLossRecord(file: JobFile, { context, options }: CandidateSearch): boolean {
  const { logPath, stats } = file;
  const isReported = context.deps.checkpoints.newestLosses.some(
    ({ path, noticedAtMs }) => path === logPath && noticedAtMs >= msOf(createdNs(stats)) - KERNEL_TICK_MS,
  );
  // An older file may have been shipped, and its checkpoint pruned.
  const isInWindow = options.blindWindowOf({ path: logPath, checkpoints: [], active: undefined });
  return stats.size > 0n && !isReported && isInWindow?.(file) === true;
}
