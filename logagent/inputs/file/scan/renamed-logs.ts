// A stream keeps its path when its file is renamed, as a rotation requires. But a log that is renamed permanently will be rotated under
// its new name, and `copytruncate` never gives it a new file. The search would take each copy for a file that it has missed.

import {
  isCompressedName,
  pathsBeforeBackup,
  possibleFormerPaths,
} from "../../../../base/patterns/rotated-names.ts";
import { contentOf } from "../../../files/hash.ts";
import { mayExist } from "../../../files/stat.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import type { MatchedFile } from "../rotation/findings.ts";
import { isNamedLikeRotated } from "../rotation/quick-search.ts";
import { wasAtPath } from "../stream/blind-window.ts";
import { continues } from "../stream/compare.ts";
import type { SourceContext } from "../task/context.ts";
import type { Streams } from "../task/streams.ts";
import { moveStream } from "./linked-paths.ts";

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
      for (const one of ofFile.filter((other) => other.path === last.path))
        moveStream(one, { path, foundAt: path }, streams);
  }
  return isWaiting;
}

/** Undefined unless an entry for the file's present name has replaced that for its former one. */
function newPathOf(
  last: Checkpoint,
  { paths, stats }: MatchedFile,
  context: SourceContext,
): string | undefined {
  const { owners, checkpoints } = context.deps;
  const [path] = paths;
  if (path === undefined || owners.ownerOf(last.path) !== undefined) return undefined;
  const isRenamed = wasAtPath(last) && !mayExist(last.path) && !checkpoints.hasPath(path);
  const inheritsRules = owners.otherOwnersOf(context.entry.path, last.path).length > 0;
  if (!isRenamed || inheritsRules || mayBeRotated(path, last.path)) return undefined;
  // The copy of a file that was truncated before its rename has the former name.
  const hasKnownBytes = context.peek({ path, stats }, ({ fd }) => continues(last, contentOf(fd)));
  return last.offset > 0 && hasKnownBytes === true ? path : undefined;
}

function mayBeRotated(path: string, log: string): boolean {
  const originals = [...possibleFormerPaths(path), ...pathsBeforeBackup(path)];
  return isCompressedName(path) || isNamedLikeRotated(path) || originals.includes(log);
}
