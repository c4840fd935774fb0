// A stream keeps its path when its file is renamed, as a rotation requires. But a log that is renamed permanently will be rotated under
// its new name, and `copytruncate` never gives it a new file. The search would take each copy for a file that it has missed.

import { isCompressedName, isNamedAfter } from "../../../../base/patterns/rotated-names.ts";
import { mayExist } from "../../../files/stat.ts";
import { msOf } from "../../../files/times.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import type { MatchedFile } from "../rotation/findings.ts";
import { wasAtPath } from "../stream/blind-window.ts";
import type { SourceContext } from "../task/context.ts";
import type { Streams } from "../task/streams.ts";
import { REOPEN_TAKES_MS } from "./plan.ts";

/** Gives each renamed log its new path. Call this before the task opens its files. Returns whether one waits for another task. */
export function moveRenamedLogs(present: Iterable<MatchedFile>, streams: Streams): boolean {
  const { context } = streams;
  const { registry } = context.deps;
  let isWaiting = false;
  for (const file of present) {
    const ofFile = registry.checkpointsOf(file.stats);
    const last = ofFile.at(-1);
    const path = last && newPathOf(last, file, context);
    if (last === undefined || path === undefined || ofFile.some((one) => streams.isInFlight(one))) continue;
    if (ofFile.some((one) => registry.isBusyElsewhere(one, context))) isWaiting = true;
    else
      for (const one of ofFile.filter((other) => other.path === last.path)) {
        streams.dispatch(one, { kind: "pathReplaced", path });
        streams.dispatch(one, { kind: "reassigned", owner: context.ownerFor(one) });
        streams.noteDirectory(one, path);
      }
  }
  return isWaiting;
}

/** Undefined unless the config or the writer has followed the file to its present name. */
function newPathOf(
  last: Checkpoint,
  { paths, stats }: MatchedFile,
  context: SourceContext,
): string | undefined {
  const { owners, checkpoints } = context.deps;
  const [path] = paths;
  if (path === undefined || paths.includes(last.path) || !wasAtPath(last) || checkpoints.hasPath(path))
    return undefined;
  if (isCompressedName(path) || isNamedAfter(path, { log: last.path }) || mayExist(last.path))
    return undefined;
  const hasConfigFollowed = owners.ownerOf(last.path) === undefined;
  const hasWriterFollowed =
    msOf(stats.mtimeNs) > (last.leftAtMs ?? Number.POSITIVE_INFINITY) + REOPEN_TAKES_MS;
  return hasConfigFollowed || (hasWriterFollowed && context.owns(last)) ? path : undefined;
}
