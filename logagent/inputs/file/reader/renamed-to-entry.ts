// An open file that is renamed to a path of another entry goes on there. Its checkpoint is reassigned at once, so that no more
// is read. The task closes the file when its lines are acknowledged, and keeps a descriptor until the other task has opened it.

import { isNamedAfter } from "../../../../base/patterns/rotated-names.ts";
import type { OpenFile } from "../registry/open-file.ts";
import type { SourceContext } from "../task/context.ts";
import { holdOpenFile } from "../task/hold-open-file.ts";
import type { Streams } from "../task/streams.ts";
import { closeFile } from "./close.ts";

/** Call this at a search, for a file that has left its path. Unlike the events, it also covers temporary names and polled entries. */
export function yieldToEarlierEntry(file: OpenFile, streams: Streams): void {
  const { context } = streams;
  const { owners } = context.deps;
  const { checkpoint } = file;
  if (owners.entryCount < 2 || checkpoint.entry !== context.entry.path) return;
  const { path } = file;
  const entry =
    path !== undefined && isLogOfEarlierEntry(path, checkpoint.path, context) && owners.ownerOf(path);
  if (entry) streams.dispatch(checkpoint, { kind: "reassigned", owner: { entry, topic: checkpoint.topic } });
}

/** Closes a file that the task no longer ships. */
export function closeLeaving(file: OpenFile, streams: Streams): void {
  const { context } = streams;
  const { owners, held, registry } = context.deps;
  const { checkpoint, path } = file;
  const { entry, topic } = checkpoint;
  const [logPath] = path === undefined ? [] : owners.claimedAliasesOf(path);
  const isRenamed =
    logPath !== undefined && owners.ownerOf(logPath) === entry && owners.ownerOf(checkpoint.path) !== entry;
  if (isRenamed && held !== undefined && !held.has(checkpoint) && registry.descriptors.free > 0)
    holdOpenFile(
      file,
      { logPath, owner: { entry, topic }, hadCheckpoint: "regular" },
      { ...context.deps, held },
    );
  closeFile(file, streams);
  if (!isRenamed || !isLogOfEarlierEntry(logPath, checkpoint.path, context)) return;
  // Its copies and archives will be named after its new path.
  streams.dispatch(checkpoint, { kind: "pathReplaced", path: logPath });
  streams.noteDirectory(checkpoint, path);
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
