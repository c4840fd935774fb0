import { closeSync } from "node:fs";
import { basename, dirname } from "node:path";
import type { Abortable } from "../../../base/async/abort.ts";
import { systemClock } from "../../../base/async/clock.ts";
import { TimeSlice } from "../../../base/async/slice.ts";
import { unlessSystemError } from "../../../base/errors.ts";
import { compileGlob } from "../../../base/patterns/glob.ts";
import type { FileEntry } from "../../../conf/collect/entry.ts";
import { excludedPaths } from "../../../conf/collect/excluded-paths.ts";
import { variablesIn } from "../../../conf/collect/variables.ts";
import { problem } from "../../../conf/diagnostics/problems.ts";
import { isCompressed } from "../../files/decompress.ts";
import { fileAt, findFiles, literalNameProblem } from "../../files/glob-walk.ts";
import { withoutOldFiles } from "../../files/old-files.ts";
import { openLogFile } from "../../files/open.ts";
import { binaryFileNotes, isSystemBinary } from "../../files/system-binaries.ts";
import { fileKeyOf, msOf } from "../../files/times.ts";
import { COPY_FOLDERS_MAX, watchedFoldersMax, whyPolled } from "../../inputs/file/public.ts";
import { isIgnoredByAge } from "../../pipeline/rules/ignore-older.ts";
import { textsOfFile } from "../../pipeline/rules/path-variables.ts";
import type { Checkpoint } from "../../state/checkpoints/checkpoint.ts";
import type { Denial, FileFacts } from "../checks/files.ts";
import type { EntryProbe } from "../examination.ts";
import { obstacleAt } from "./obstacles.ts";
import { refusedRotatedFiles } from "./rotated.ts";

export type FileProbe = Pick<EntryProbe, "limits" | "seen" | "signal"> & {
  /** A journal entry reads the binary files that a file entry skips. */
  readonly isJournal?: boolean;
};

type Pattern = Pick<FileEntry, "path" | "topic" | "fields" | "excludePaths"> & Partial<FileEntry>;

/** Finds and opens an entry's files with the agent's own code. Rejects with the signal's reason. */
export async function collectFileFacts(
  entry: Pattern,
  probe: FileProbe,
  checkpoints: readonly Checkpoint[] = [],
): Promise<FileFacts> {
  const { limits, seen, signal } = probe;
  const globs = compileGlob(entry.path);
  const found = await findFiles(globs, {
    signal,
    mounts: limits.mounts,
    excluded: excludedPaths(entry),
    ...withoutOldFiles(entry, ({ stats }) =>
      isIgnoredByAge(entry, { mtimeMs: msOf(stats.mtimeNs), atMs: systemClock.wallMs() }),
    ),
  });
  const problems = [
    ...found.problems.filter(({ code }) => code !== "folder-permission-denied"),
    ...found.refusals,
  ];
  const denied: string[] = [];
  const binaries: string[] = [];
  const topics = new Set(variablesIn(entry.topic).length === 0 ? [entry.topic] : []);
  const slice = new TimeSlice(systemClock);
  let link = found.firstLink;
  let readable = 0;
  let compressed = 0;
  for (const path of found.paths) {
    if (slice.isOver) await slice.yieldTurn(probe);
    const there = fileAt(path, globs);
    if (there.kind === "file" && probe.isJournal !== true && isSystemBinary(path, limits)) {
      binaries.push(path);
      continue;
    }
    if (there.kind === "file" && !there.stats.hasOneName) link ??= path;
    const opened = there.kind === "file" ? openLogFile(path, limits) : there;
    if (opened.kind === "refused") {
      if (opened.problem.code === "file-permission-denied") denied.push(path);
      else problems.push(opened.problem);
    }
    if (opened.kind !== "open") continue;
    readable += 1;
    if (entry.archives !== true && unlessSystemError(() => isCompressed(opened.fd)) === true) compressed += 1;
    closeSync(opened.fd);
    seen.add(fileKeyOf(opened.stats));
    const texts = textsOfFile(entry, path);
    if ("texts" in texts) topics.add(texts.texts.topic);
    else problems.push(problem("no-topic-for-file", { path, reason: texts.problem }));
  }
  const misspelled = found.paths.length === 0 ? literalNameProblem(entry.path, limits.mounts) : undefined;
  if (misspelled !== undefined) problems.push(problem("unescaped-wildcard", { reason: misspelled }));
  const deniedFolders = found.problems.flatMap(({ code, params }) =>
    code === "folder-permission-denied" ? params.path : [],
  );
  const matched = new Set(found.paths);
  const rotated = { unshipped: [] as string[], unknown: [] as string[] };
  for (const refused of await refusedRotatedFiles(entry, checkpoints, probe)) {
    if (matched.has(refused.path) || isSystemBinary(refused.path, limits)) continue;
    if (refused.problem.code === "file-permission-denied") rotated[refused.kind].push(refused.path);
    else problems.push(refused.problem);
  }
  // Any log may grow, and then gets a watch for its directory.
  const watchedFolders = new Set([
    ...found.folders.slice(0, watchedFoldersMax()),
    ...found.paths.map(dirname),
  ]);
  const name = basename(entry.path);
  return {
    pattern: entry.path,
    root: globs[0]?.literalPrefix ?? entry.path,
    namePattern: /[{}]/.test(name) ? undefined : name,
    readable,
    compressed,
    denials: [
      ...(await denialsOf(deniedFolders, "folder", probe)),
      ...(await denialsOf(denied, "files", probe)),
      ...(await denialsOf(rotated.unshipped, "unshipped", probe)),
      ...(await denialsOf(rotated.unknown, "unknown", probe)),
    ],
    problems,
    notes: binaryFileNotes(binaries),
    folders: [...watchedFolders].slice(0, watchedFoldersMax() + COPY_FOLDERS_MAX),
    topics: [...topics],
    whyPolled: whyPolled({ ...found, link }, (folder) => limits.mounts.whyUnwatchable(folder)),
  };
}

/** Groups the paths by directory and owning group, since those share a fix. */
async function denialsOf(
  paths: readonly string[],
  kind: Denial["kind"],
  options: Abortable,
): Promise<readonly Denial[]> {
  const denials = new Map<string, Denial & { paths: string[] }>();
  const slice = new TimeSlice(systemClock);
  for (const path of paths) {
    if (slice.isOver) await slice.yieldTurn(options);
    const obstacle = await obstacleAt(path, options);
    const key = `${obstacle.group} ${kind === "folder" ? obstacle.wanted : dirname(obstacle.wanted)}`;
    const denial = denials.get(key) ?? { obstacle, kind, paths: [] };
    denial.paths.push(path);
    denials.set(key, denial);
  }
  return [...denials.values()];
}
