// With logrotate's `nocreate`, or a library that opens its log at the next line, a path stays empty after a rotation. If the agent
// never saw the file there, or a crash has lost its checkpoint, only the rotated file shows that the log exists.

import { basename, dirname, join } from "node:path";
import { TimeSlice } from "../../../../base/async/slice.ts";
import {
  ARCHIVE_FOLDER,
  isCompressedName,
  uncompressedPath,
} from "../../../../base/patterns/rotated-names.ts";
import { foldersToSearch, hasChangedSince } from "../../../files/directory-cache.ts";
import { statOf } from "../../../files/stat.ts";
import {
  fileKeyOf,
  KERNEL_TICK_MS,
  keepsMtime,
  msOf,
  type NamedFile,
  showsRename,
} from "../../../files/times.ts";
import { byAge } from "../stream/age.ts";
import type { SourceContext } from "../task/context.ts";
import { mayBeUnrelated } from "./classify.ts";
import type { DirectoryView, NameMatch } from "./directory-view.ts";
import type { SearchOptions } from "./findings.ts";

/** The matching paths from which a new file was rotated since the last search, other than the `known` ones. */
export async function findVacantPaths(
  {
    view,
    context,
    known,
    matched,
  }: {
    readonly view: DirectoryView;
    readonly context: SourceContext;
    readonly known: ReadonlySetLike<string>;
    /** The keys of the files that the scan has matched. */
    readonly matched: ReadonlySetLike<string>;
  },
  options: SearchOptions,
): Promise<ReadonlySet<string>> {
  const { patternFolders, literalPaths, postponedPaths, searchedAtMs } = options;
  const slice = new TimeSlice(context.deps.clock);
  // A log that was skipped for its age has no checkpoint either, and may have been written during the stop.
  const mayBeIgnored = (path: string) =>
    context.entry.ignoreOlderThanSeconds !== undefined && options.wasUnobserved(path);
  const isNew = ({ path, identity: { birthtimeNs } }: NameMatch) =>
    mayBeIgnored(path) || birthtimeNs === 0n || msOf(birthtimeNs) >= searchedAtMs(path);
  // A file that the glob matches is shipped under its own name.
  const isRotatedName = ({ name, path }: NameMatch, logFolder: string) =>
    name.suffix === ""
      ? literalPaths.includes(uncompressedPath(path))
      : // With `*.log`, `old/app-20270101.log` was more likely written as `app-20270101.log`.
        (name.isAppended || !context.matches(join(logFolder, basename(uncompressedPath(path))))) &&
        !mayBeUnrelated({ name, isCompressed: false }, []) &&
        !context.matches(uncompressedPath(path));
  // The file at a path may be another log's, which was renamed. One that came after the scan does not count.
  const wasVacant = (path: string) => {
    const stats = statOf(path);
    if (stats === undefined) return true;
    return stats.isFile() && msOf(stats.birthtimeNs) >= searchedAtMs(path) && !matched.has(fileKeyOf(stats));
  };
  const isUnknownLog = (path: string) => !known.has(path) && context.matches(path) && wasVacant(path);
  const vacant = new Set(postponedPaths.values().filter(isUnknownLog));
  // Thousands of entries without wildcards may share a directory, so each looks up only its own name.
  const literals = Map.groupBy(literalPaths.filter(isUnknownLog), dirname);
  for (const path of literals.values().flatMap((paths) => paths))
    if ((await view.declared.matches(path)).paths.size > 0) vacant.add(path);
  for (const logFolder of [...patternFolders, ...literals.keys()]) {
    if (slice.isOver) await slice.yieldTurn(options);
    if (!view.hasChangedSince(logFolder, searchedAtMs(logFolder))) continue;
    for (const folder of foldersToSearch(logFolder, await view.list(logFolder))) {
      if (folder !== logFolder && !ARCHIVE_FOLDER.test(basename(folder))) continue;
      const { byLog } = await view.names(folder);
      for (const log of literals.get(logFolder)?.map((path) => basename(path)) ?? byLog.keys()) {
        if (slice.isOver) await slice.yieldTurn(options);
        const matches = byLog.get(log) ?? [];
        if (!matches.some(isNew)) continue;
        const files = matches.filter(
          (match) => match.name.original === log && isRotatedName(match, logFolder),
        );
        const path = join(logFolder, log);
        if (files.length > 0 && isUnknownLog(path) && showsRotation(files, view)) vacant.add(path);
      }
    }
  }
  return vacant;
}

/** Some programs never write to the bare name: `rotatelogs` writes to `app.log.20270101`, and Java to `app.log.0`. */
function showsRotation(matches: readonly NameMatch[], view: DirectoryView): boolean {
  const files = matches.flatMap((match) => view.stat(match) ?? []).sort(byAge);
  const newest = files.at(-1);
  if (newest === undefined || files.every(({ stats }) => stats.size === 0n)) return false;
  // A write in the same kernel tick, or a later one, hides a rename. Then only logrotate's first number shows it.
  return wasRotated(newest) || files.every((file) => file.path.endsWith(".1") || wasRotated(file));
}

function wasRotated({ path, stats }: NamedFile): boolean {
  // Other archives were downloaded, or made from a pipe.
  if (isCompressedName(path)) return keepsMtime(stats);
  // `chmod` changes the ctime too, but not the directory.
  return showsRename(stats) && hasChangedSince(dirname(path), msOf(stats.ctimeNs) - KERNEL_TICK_MS);
}
