// A stream keeps the path at which it was found. With directory symlinks, one log has several paths, and the entry may lose the one in
// its checkpoints: a deployment removes `releases/1/log`, or the config changes from `current/log` to `releases/*/log`. The search
// goes by path, so it would then take the log's shipped rotated files for unknown ones.

import { basename, dirname, join } from "node:path";
import type { Abortable } from "../../../../base/async/abort.ts";
import { TimeSlice } from "../../../../base/async/slice.ts";
import { realPathOf, statOf } from "../../../files/stat.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import { EXCLUDED } from "../discovery/owners.ts";
import type { SourceContext } from "../task/context.ts";
import type { Streams } from "../task/streams.ts";
import type { MatchedFile } from "./findings.ts";

/**
 * If a matched file's checkpoint has a path that no longer leads an entry to it, gives that checkpoint and those of the file's rotated
 * files the path that matches now. Call this in a task's first scan. Rejects with the signal's reason.
 */
export async function moveToMatchedPaths(
  present: ReadonlyMap<string, MatchedFile>,
  streams: Streams,
  options: Abortable,
): Promise<void> {
  const { context } = streams;
  const { checkpoints, clock, registry, volumes } = context.deps;
  if (volumes !== undefined) return;
  const slice = new TimeSlice(clock);
  for (const { paths, stats } of present.values()) {
    if (slice.isOver) await slice.yieldTurn(options);
    const former = registry.checkpointsOf(stats).at(-1)?.path;
    if (former === undefined || paths.includes(former)) continue;
    const path = paths.find((one) => basename(one) === basename(former));
    const folder = path && realPathOf(dirname(path));
    if (path === undefined || folder === undefined || !isFormerPath(former, { path, folder }, context))
      continue;
    const ofLog = [...checkpoints.ofPath(former)].filter((one) => isOfLogIn(folder, one));
    if (ofLog.every((one) => mayMove(one, streams))) for (const one of ofLog) move(one, path, streams);
  }
}

/** `path` is the log's matching path, and `folder` its real directory. A log whose real directory was renamed keeps its path. */
function isFormerPath(
  former: string,
  { path, folder }: { readonly path: string; readonly folder: string },
  context: SourceContext,
): boolean {
  const { owners, scans } = context.deps;
  // A link to a file may have pointed to other logs in the same directory.
  if (scans.mounts.linkTarget(former) !== undefined) return false;
  if (owners.ownerOf(former) === undefined) return !context.matches(former);
  const isBehindLink = folder !== dirname(path);
  return isBehindLink && !context.isForeign(former) && realPathOf(dirname(former)) === undefined;
}

/** The link may also have pointed to other directories. Their logs may belong to other entries, with other redaction rules. */
function isOfLogIn(folder: string, checkpoint: Checkpoint): boolean {
  const own = realFolderOf(checkpoint);
  if (own === folder) return true;
  // An `olddir` has no file with the log's own name.
  return dirname(own) === folder && statOf(join(own, basename(checkpoint.path))) === undefined;
}

/** Without a creation time, the path is a part of a file's identity. */
function mayMove(checkpoint: Checkpoint, streams: Streams): boolean {
  const { context } = streams;
  const isInUse =
    streams.of(checkpoint) !== undefined || context.deps.registry.isBusyElsewhere(checkpoint, context);
  const { entry, birthtimeNs } = checkpoint;
  const isOfOtherEntry =
    entry === EXCLUDED || (context.deps.owners.known(entry) ?? context.entry.path) !== context.entry.path;
  return !isInUse && !isOfOtherEntry && birthtimeNs !== 0n;
}

function move(checkpoint: Checkpoint, path: string, streams: Streams): void {
  const folder = realFolderOf(checkpoint);
  streams.dispatch(checkpoint, { kind: "pathReplaced", path });
  streams.dispatch(checkpoint, { kind: "reassigned", owner: streams.context.ownerFor(checkpoint) });
  streams.noteDirectory(checkpoint, join(folder, basename(path)));
}

function realFolderOf({ folder, path }: Checkpoint): string {
  return folder ?? dirname(path);
}
