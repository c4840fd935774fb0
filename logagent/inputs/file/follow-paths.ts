import { TimeSlice } from "../../../base/async/slice.ts";
import type { FileEntry } from "../../../conf/collect/entry.ts";
import { topicOfFile } from "../../pipeline/rules/path-variables.ts";
import type { Checkpoint } from "../../state/checkpoints/checkpoint.ts";
import { continueFromOtherSinks } from "./continue-from-sink.ts";
import { EXCLUDED } from "./discovery/owners.ts";
import { commit } from "./registry/commit.ts";
import { passOnHiddenPaths } from "./scan/hidden-paths.ts";
import { LinkedPaths, reassign } from "./scan/linked-paths.ts";
import type { TailDeps } from "./task/context.ts";

/**
 * Sets the entry order of a new config synchronously, then reassigns each checkpoint to the entry that now owns its path. A
 * path's rotated files move with it, so the new task reads them in order. That entry may match the log through a directory
 * symlink. A file that no entry matches keeps its entry. No scan starts until this is done.
 */
export async function followPaths(
  entries: readonly (Pick<FileEntry, "path" | "topic"> & Partial<FileEntry>)[],
  deps: Pick<TailDeps, "checkpoints" | "owners" | "clock" | "scans" | "otherSinks">,
): Promise<void> {
  const { checkpoints, owners, clock, scans } = deps;
  const widened = entries.filter((entry) => owners.excludesLess(entry) && checkpoints.wasApplied(entry.path));
  owners.setOrder(entries);
  passOnHiddenPaths(entries, deps);
  // Files that were rotated while excluded are not searched for, just like those rotated before the entry existed.
  for (const { path } of widened) checkpoints.markApplied(path);
  const byPath = new Map(entries.map((entry) => [entry.path, { fields: {}, ...entry }]));
  await scans.runFirst(async () => {
    const continued = continueFromOtherSinks([...byPath.values()], deps);
    const slice = new TimeSlice(clock);
    const linked = new LinkedPaths(deps);
    const { signal } = new AbortController();
    const hasNoEntry = ({ entry }: Checkpoint) => owners.known(entry) === undefined;
    const mayShareFiles = entries.length > 1 || Iterator.from(checkpoints.all()).some(hasNoEntry);
    const unresolved = entries.filter(({ path }) => !owners.aliases.has(path));
    if (mayShareFiles) await linked.walk(unresolved, { signal });
    for (const checkpoint of [...checkpoints.all()]) {
      const path = (hasNoEntry(checkpoint) ? linked.newPathOf(checkpoint) : undefined) ?? checkpoint.path;
      const entry = owners.newOwnerOf({ path, entry: checkpoint.entry });
      const newOwner = byPath.get(entry ?? "");
      if (entry === EXCLUDED) reassign(checkpoint, { entry, topic: checkpoint.topic }, deps);
      else if (newOwner !== undefined)
        reassign(checkpoint, { entry: newOwner.path, topic: topicOfFile(newOwner, path) }, deps);
      const isInOtherSink = owners.known(checkpoint.entry) === undefined;
      if (byPath.has(checkpoint.entry) && isInOtherSink !== (checkpoint.isInOtherSink ?? false))
        commit(checkpoints, { checkpoint }, { kind: "sinksChanged", isInOtherSink });
      if (slice.isOver) await slice.yieldTurn();
    }
    await continued;
  });
}
