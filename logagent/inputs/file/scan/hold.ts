// A standby's side of the hand-over: it opens files, and reads none.

import type { Abortable } from "../../../../base/async/abort.ts";
import { isCompressedName } from "../../../../base/patterns/rotated-names.ts";
import { foldersOf } from "../../../files/directory-cache.ts";
import { openAgain } from "../../../files/open.ts";
import { type FileIdentity, isDone } from "../../../state/checkpoints/checkpoint.ts";
import { isTemporaryName } from "../discovery/name-log.ts";
import type { HeldFiles } from "../registry/held-files.ts";
import type { MatchedFile } from "../rotation/findings.ts";
import type { SourceContext } from "../task/context.ts";
import { GlobMatcher } from "./matches.ts";

interface Wanted {
  readonly path: string;
  readonly logPath: string;
  readonly stats: FileIdentity;
}

/**
 * Opens the entry's logs, and its rotated files that are not finished. Returns how many did not fit in `filesMax`. The task will
 * report those that can't be opened. Rejects with the signal's reason.
 */
export async function holdFiles(
  context: SourceContext,
  held: HeldFiles,
  { signal, filesMax }: Abortable & { readonly filesMax: number },
): Promise<number> {
  const { entry, patterns, deps } = context;
  const isIgnored = ({ stats }: MatchedFile) =>
    context.isTooOld(stats) && deps.checkpoints.find(stats).length === 0;
  const { present } = await new GlobMatcher(context).match({ signal });
  // If they don't all fit, the most recently written are the most likely to have new lines.
  const logs = [...present.values()]
    .filter((file) => !isIgnored(file))
    .sort((a, b) => Number(b.stats.mtimeNs - a.stats.mtimeNs))
    .map(({ paths: [path = ""], stats }) => ({ path, logPath: path, stats }))
    .filter(
      ({ path }) => !isCompressedName(path) && (!isTemporaryName(path) || isTemporaryName(patterns.path)),
    );
  let leftOut = 0;
  for (const file of [...(await rotatedBacklogs(context, held)), ...logs]) {
    if (held.has(file.stats) || !held.covers(entry.path)) continue;
    const opened = held.size < filesMax ? openAgain(file, context.openLimits) : undefined;
    if (opened === undefined) leftOut += 1;
    else if (opened.kind === "open")
      held.add({
        ...opened,
        logPath: file.logPath,
        owner: context.ownerFor({ path: file.logPath }),
        hadCheckpoint: "none",
      });
  }
  return leftOut;
}

async function rotatedBacklogs({ entry, deps }: SourceContext, held: HeldFiles): Promise<readonly Wanted[]> {
  const wanted: Wanted[] = [];
  for (const checkpoint of deps.checkpoints.ofEntry(entry.path)) {
    const { ino, path: logPath, isCompressed } = checkpoint;
    if (isDone(checkpoint) || isCompressed === true || held.has(checkpoint)) continue;
    for (const folder of foldersOf(checkpoint)) {
      const path = (await deps.scans.folders.list(folder)).files.get(ino)?.path;
      if (path !== undefined && path !== logPath) wanted.push({ path, logPath, stats: checkpoint });
    }
  }
  return wanted;
}
