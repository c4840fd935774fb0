// A stream keeps the path at which it was found. With symlinks, one log has several paths, and the entry may lose the one in its
// checkpoints: a deployment removes `releases/1/log`, or the config changes from `current/log` to `releases/*/log`. The search goes
// by path, so it would then take the log's shipped rotated files for unknown ones.

import { basename, dirname, join } from "node:path";
import type { Abortable } from "../../../../base/async/abort.ts";
import { TimeSlice } from "../../../../base/async/slice.ts";
import { realPathOf } from "../../../files/stat.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import { EXCLUDED } from "../discovery/owners.ts";
import type { Streams } from "../task/streams.ts";
import type { MatchedFile } from "./findings.ts";

/** Moves the checkpoints of such a log to the path that matches now. Call this in a task's first scan. Rejects with the signal's reason. */
export async function leaveFormerPaths(
  present: ReadonlyMap<string, MatchedFile>,
  streams: Streams,
  options: Abortable,
): Promise<void> {
  const { checkpoints, clock, volumes } = streams.context.deps;
  if (volumes !== undefined) return;
  const matched = new Set(present.values().flatMap(({ paths }) => paths));
  const moves = new Map<Checkpoint, string>();
  const slice = new TimeSlice(clock);
  for (const folder of new Set(present.values().map(({ paths: [first = ""] }) => dirname(first)))) {
    if (slice.isOver) await slice.yieldTurn(options);
    const real = realPathOf(folder) ?? folder;
    for (const checkpoint of checkpoints.ofFolder(real)) {
      if (matched.has(checkpoint.path) || realFolderOf(checkpoint) !== real) continue;
      const path = join(folder, basename(checkpoint.path));
      if (matched.has(path) && isFormerPath(checkpoint.path, { isLinked: real !== folder }, streams))
        moves.set(checkpoint, path);
    }
  }
  for (const [former, moved] of Map.groupBy(moves, ([{ path }]) => path)) {
    const all = [...checkpoints.ofPath(former)];
    if (!all.every((checkpoint) => mayMove(checkpoint, streams))) continue;
    // Rotated files in other directories follow the newest file.
    const [, newest] = moved.reduce((a, b) => (b[0].seenAtMs > a[0].seenAtMs ? b : a));
    for (const checkpoint of all) move(checkpoint, moves.get(checkpoint) ?? newest, streams);
  }
}

/** Whether no entry can get a file at the path again. A log whose real directory was renamed keeps its path. */
function isFormerPath(
  path: string,
  { isLinked }: { readonly isLinked: boolean },
  { context }: Streams,
): boolean {
  if (context.deps.owners.ownerOf(path) === undefined) return !context.matches(path);
  return isLinked && !context.isForeign(path) && realPathOf(dirname(path)) === undefined;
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
