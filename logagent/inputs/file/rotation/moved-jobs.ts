// A job's log may be moved to `done/`, or get a suffix such as `.ok`. If it came and went unseen, nothing is left at its path, and
// only that suffix or the entry's `rotated` glob leads to it.

import { basename, dirname, join, relative } from "node:path";
import { TimeSlice } from "../../../../base/async/slice.ts";
import { memoize } from "../../../../base/memoize.ts";
import {
  changingPartOf,
  likelyActivePaths,
  pathsBeforeBackup,
  possibleFormerPaths,
  unambiguousActivePaths,
  uncompressedPath,
} from "../../../../base/patterns/rotated-names.ts";
import { type ListedFile, toListedFile } from "../../../files/directory-cache.ts";
import type { DeclaredMatches } from "../../../files/glob-walk.ts";
import { statOf } from "../../../files/stat.ts";
import { isAtOrBelow } from "../../../files/subtrees.ts";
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
import { NEW } from "./origins.ts";
import { WAS_ACTIVE } from "./other-names.ts";

const MAY_BE_OF_JOB: Classification = {
  kind: "ambiguous",
  why: "the entry matches its name, but it may be a copy or another program's file",
};

/** Any other extension marks a file that accompanies the log, such as `job-7.log.md5`. */
const END_MARK = /\.(?:ok|done|finished|completed?|failed)$/;

/** A new file, with the path that it would have had in the log directory. */
interface JobFile extends NamedFile {
  readonly logPath: string;
  /** `rotated` matches it. */
  readonly isDeclared: boolean;
}

/**
 * Finds such logs among the new files that have an end mark, or that `rotated` matches. Those may also be markers, copies, and files
 * that were moved from elsewhere. So a file is shipped only if `rotated` names its directory, it is named like a known log, and its
 * times show a move. Any other is a possible loss.
 */
export async function findMovedJobs(search: CandidateSearch): Promise<void> {
  const { context, findings, options, paths, view } = search;
  const slice = new TimeSlice(context.deps.clock);
  const nowMs = context.deps.clock.wallMs();
  const sinceMsOf = (logFolder: string) => {
    const searchedAtMs = options.searchedAtMs(logFolder);
    return isFuture(searchedAtMs, nowMs) ? 0 : searchedAtMs;
  };
  const decided = new Set(
    findings.candidates.flatMap((file) => (file.classification?.kind === "ambiguous" ? [] : file.path)),
  );
  const foundLogs = new Set(findings.candidates.map(({ logPath }) => logPath));
  const knownLogs = Map.groupBy(
    paths.keys().filter((path) => paths.get(path)?.checkpoints.length),
    dirname,
  );
  const filesOf = movedFilesSince(sinceMsOf, search);
  const changed = [...options.patternFolders].filter((folder) =>
    view.hasChangedSince(folder, sinceMsOf(folder)),
  );
  // A file belongs to the deepest log directory above it.
  for (const logFolder of changed.sort((a, b) => b.length - a.length)) {
    if (slice.isOver) await slice.yieldTurn(options);
    const logs = knownLogs.get(logFolder) ?? [];
    const templates = new Set(logs.map((path) => changingPartOf(path).template));
    for (const listed of await filesOf(logFolder)) {
      if (slice.isOver) await slice.yieldTurn(options);
      const logPath = decided.has(listed.path) ? undefined : logPathOf(listed, logFolder, search);
      if (logPath === undefined) continue;
      decided.add(listed.path);
      const { isDeclared } = listed;
      // It may only mark the end of a log that was compressed.
      if ((!isDeclared && foundLogs.has(logPath)) || isLeftToOthers(listed, logPath, search)) continue;
      const file = view.stat(listed);
      if (file === undefined) findings.racedPaths.add(logPath);
      else if (search.isNewAt(logPath, file))
        await add({ ...file, logPath, isDeclared }, { templates, knownLog: logs[0] }, search);
    }
  }
}

/** Lists the files that may have been moved from a log directory, or marked in it. Without creation times, also the older ones. */
function movedFilesSince(
  sinceMsOf: (logFolder: string) => number,
  { view, context }: CandidateSearch,
): (logFolder: string) => Promise<readonly (ListedFile & Pick<JobFile, "isDeclared">)[]> {
  // Thousands of log directories may have the same matches.
  const byAncestor = memoize(({ folders }: DeclaredMatches) => {
    const index = new Map<string, string[]>();
    for (const folder of folders)
      for (let above = folder; above !== "/"; above = dirname(above))
        index.getOrInsert(above, []).push(folder);
    return index;
  });
  return async (logFolder) => {
    // The glob is relative to a log's directory, so any name will do.
    const matches = await view.declared.matches(join(logFolder, "any"));
    // Several log directories may share one outside them, and several hosts may share one on another file system.
    const folders =
      logFolder === dirname(context.entry.path)
        ? [...matches.folders].filter(
            (one) => isAtOrBelow(one, logFolder) || statOf(one)?.dev === statOf(logFolder)?.dev,
          )
        : (byAncestor(matches).get(logFolder) ?? []);
    const sinceMs = sinceMsOf(logFolder);
    const found = [];
    const isMarked = (path: string) =>
      END_MARK.test(uncompressedPath(path)) &&
      dirname(path) === logFolder &&
      !context.deps.owners.excludes(context.entry.path, path);
    for (const folder of new Set([...folders, logFolder]))
      for (const file of (await view.list(folder)).files) {
        const [, { path, birthtimeNs }] = file;
        const isOld = birthtimeNs !== 0n && msOf(birthtimeNs) < sinceMs;
        const isDeclared = matches.paths.has(path);
        if (!isOld && (isDeclared || isMarked(path))) found.push({ ...toListedFile(file), isDeclared });
      }
    return found;
  };
}

/** The file's name in the log directory, if need be without its suffix. Undefined unless that path is the entry's. */
function logPathOf(
  { path }: ListedFile,
  logFolder: string,
  { context }: CandidateSearch,
): string | undefined {
  const beside = join(logFolder, basename(uncompressedPath(path)));
  // An `olddir` outside has the rotated files of other directories too.
  if (!isAtOrBelow(path, logFolder) && likelyActivePaths(beside).length > 0) return undefined;
  const logPath = [beside, ...withoutSuffix(beside)].find(
    (one) => context.matches(one) || context.isForeign(one),
  );
  return logPath !== undefined && context.matches(logPath) ? logPath : undefined;
}

function withoutSuffix(path: string): readonly string[] {
  return END_MARK.test(path) ? [path.replace(END_MARK, "")] : unambiguousActivePaths(path);
}

/** Whether a checkpoint, an event, another file or an entry accounts for the file. */
function isLeftToOthers(file: ListedFile, logPath: string, search: CandidateSearch): boolean {
  const { entry, deps } = search.context;
  if (search.isKnown(file) || search.paths.has(logPath) || search.eventsCover(logPath)) return true;
  const plain = uncompressedPath(file.path);
  const originals = [logPath, plain, plain.replace(END_MARK, "")];
  // In a subdirectory with logs of its own, it is a rotated file of one of those.
  if (dirname(plain) !== dirname(logPath)) originals.push(...likelyActivePaths(plain));
  if (originals.some((path) => path !== file.path && statOf(path) !== undefined)) return true;
  // A catch-all entry matches both paths, and must not take the log past its own entry's rules.
  const owner = deps.owners.ownerOf(plain) ?? EXCLUDED;
  if (owner === entry.path || (owner !== EXCLUDED && !deps.owners.matchesAnyAlias(owner, logPath)))
    return true;
  return deps.owners.rotatingTo(file.path).some((other) => dirname(other) !== dirname(entry.path));
}

/** `templates` are those of the names of the known logs in the file's log directory, and `knownLog` is one of these logs. */
async function add(
  file: JobFile,
  { templates, knownLog }: { readonly templates: ReadonlySet<string>; readonly knownLog: string | undefined },
  search: CandidateSearch,
): Promise<void> {
  const { logPath, path } = file;
  const verdict = verdictOn(file, templates, search);
  if (verdict === "ignore") return;
  const origin = isArchive(file)
    ? await search.origins.of({ ...file, mayBeNew: true, mayBeUnrelated: false })
    : NEW;
  if (origin.kind === "changing") search.findings.racedPaths.add(logPath);
  else if (verdict === "ship") search.add({ ...file, origin, classification: WAS_ACTIVE });
  else if (origin.kind !== "copy" && needsLossRecord(file, search)) {
    // A known log's checkpoint remembers the ambiguous file.
    search.add({ ...file, logPath: knownLog ?? logPath, origin: NEW, classification: MAY_BE_OF_JOB });
    search.findings.missedJobs.set(path, logPath);
  }
}

function verdictOn(
  file: JobFile,
  templates: ReadonlySet<string>,
  search: CandidateSearch,
): "ship" | "report" | "ignore" {
  const { logPath, path } = file;
  const { entry, deps } = search.context;
  // Some programs write only to names with a suffix, and the entry doesn't select those.
  if (dirname(path) === dirname(logPath) && !showsMove(file)) return "ignore";
  const owner = deps.owners.ownerOf(uncompressedPath(path));
  const isLikeJob = templates.has(changingPartOf(logPath).template) && showsMove(file);
  const mayBeRotated = isNamedAfterExisting(logPath, search);
  const isExpected = file.isDeclared && owner !== EXCLUDED && isInNamedFolder(file, entry.rotated);
  if (isLikeJob && !mayBeRotated && isExpected) return "ship";
  const isLeftToCatchAll = owner !== undefined && owner !== EXCLUDED;
  return isLeftToCatchAll || (mayBeRotated && !isLikeJob) ? "ignore" : "report";
}

/** Whether the file is in the log's directory, or in a subdirectory that the glob names. A wildcard may match another program's. */
function isInNamedFolder({ path, logPath }: JobFile, rotated = ""): boolean {
  const [below = ""] = relative(dirname(logPath), dirname(path)).split("/");
  return below === "" || (below !== ".." && rotated.split("/").includes(below));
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
