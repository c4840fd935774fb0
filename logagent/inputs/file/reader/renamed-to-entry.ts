// An open file that is renamed to a path of another entry goes on there. Its checkpoint is reassigned at once, so that no more
// is read. The task closes the file when its lines are acknowledged, and keeps a descriptor until the other task has opened it.

import { isNamedAfter } from "../../../../base/patterns/rotated-names.ts";
import type { OpenFile } from "../registry/open-file.ts";
import type { SourceContext } from "../task/context.ts";
import { holdOpenFile } from "../task/hold-open-file.ts";
import type { Streams } from "../task/streams.ts";
import { closeFile } from "./close.ts";

/**
 * Gives a catch-all's file to the earlier entry whose log it has become, and gives it that path, after which its copies will be named.
 * Call this at a search, for a file that has left its path. Unlike the events, it also covers temporary names and polled entries.
 */
export function yieldToEarlierEntry(file: OpenFile, streams: Streams): void {
  const { context } = streams;
  const { owners } = context.deps;
  const { checkpoint } = file;
  if (owners.entryCount < 2 || !context.matches(checkpoint.path)) return;
  const { path } = file;
  if (path === undefined || !isLogOfEarlierEntry(path, checkpoint.path, context)) return;
  const [entry, [logPath]] = [owners.ownerOf(path), owners.claimedAliasesOf(path)];
  if (entry === undefined || logPath === undefined) return;
  streams.dispatch(checkpoint, { kind: "reassigned", owner: { entry, topic: checkpoint.topic } });
  streams.dispatch(checkpoint, { kind: "pathReplaced", path: logPath });
  streams.noteDirectory(checkpoint, path);
}

/** Closes a file that the task no longer ships. If it was renamed to its new entry's path, a descriptor is kept for that entry. */
export function closeLeaving(file: OpenFile, streams: Streams): void {
  const { deps } = streams.context;
  const { owners, held, registry } = deps;
  const { checkpoint, path, stream } = file;
  const { entry, topic } = checkpoint;
  const [logPath] = path === undefined ? [] : owners.claimedAliasesOf(path);
  const isRenamed =
    logPath !== undefined && owners.ownerOf(logPath) === entry && owners.ownerOf(stream.logPath) !== entry;
  if (isRenamed && held !== undefined && !held.has(checkpoint) && registry.descriptors.free > 0)
    holdOpenFile(file, { logPath, owner: { entry, topic }, hadCheckpoint: "regular" }, { ...deps, held });
  closeFile(file, streams);
}

/** Whether the task's entry is a catch-all, and `path` is another log than `log`, as `pay.log` is for `pay.tmp`. */
function isLogOfEarlierEntry(path: string, log: string, { entry, deps: { owners } }: SourceContext): boolean {
  const isOwnName = (one: string) => one === path || isNamedAfter(path, { log: one });
  return (
    owners.isOwnedBefore(entry.path, path) &&
    owners.matchesAnyAlias(entry.path, path) &&
    !owners.pathsOf(log).some(isOwnName)
  );
}
