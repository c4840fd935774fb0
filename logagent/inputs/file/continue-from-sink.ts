import type { FileEntry } from "../../../conf/collect/entry.ts";
import { shipsTo } from "../../../conf/collect/sink-names.ts";
import { topicOfFile } from "../../pipeline/rules/path-variables.ts";
import { type Checkpoint, isDone, type NewCheckpoint } from "../../state/checkpoints/checkpoint.ts";
import type { TailDeps } from "./task/context.ts";

type Entry = Pick<FileEntry, "path" | "topic" | "fields"> & Partial<FileEntry>;
type Deps = Pick<TailDeps, "checkpoints" | "owners" | "otherSinks">;

/**
 * Gives a new entry with `from: end` the checkpoints that its logs have in the sink that they leave. Otherwise the lines between that
 * sink's last read and this one's first would reach neither. Call this before the entry's first scan.
 */
export function continueFromOtherSinks(
  entries: Iterable<Entry>,
  { checkpoints, owners, otherSinks }: Deps,
): void {
  const added = [...entries].filter(
    ({ path, from }) => from === "end" && owners.known(path) !== undefined && !checkpoints.wasApplied(path),
  );
  if (added.length === 0) return;
  const sinks = (otherSinks?.() ?? []).map((sink) => ({
    ...sink,
    byEntry: Map.groupBy(sink.checkpoints.all(), (one) => owners.newOwnerOf(one) ?? one.entry),
  }));
  for (const entry of added) {
    const earlier = sinks
      .map(({ name, checkpoints: theirs, byEntry }) => ({
        name,
        appliedAtMs: theirs.appliedAtMs(entry.path),
        streams: byEntry.get(entry.path) ?? [],
      }))
      .filter(({ appliedAtMs, streams }) => appliedAtMs !== undefined || streams.length > 0);
    const last = earlier.sort((a, b) => (a.appliedAtMs ?? 0) - (b.appliedAtMs ?? 0)).at(-1);
    if (last === undefined || earlier.some(({ name }) => shipsTo(entry, name))) continue;
    // The rest of a deleted file is the other sink's to ship or to report.
    const missing = last.streams.filter(
      (one) => (one.presence === "present" || isDone(one)) && !checkpoints.hasPath(one.path),
    );
    for (const one of missing)
      checkpoints.create({
        ...withoutDeliveries(one),
        entry: entry.path,
        topic: topicOfFile(entry, one.path),
      });
    if (last.appliedAtMs !== undefined) checkpoints.markApplied(entry.path, last.appliedAtMs);
  }
}

/** Leaves out what only holds for the lines that the other sink has got. */
function withoutDeliveries(checkpoint: Checkpoint): NewCheckpoint {
  const {
    id,
    streamId,
    formerIds,
    account,
    withheldFrom,
    filteredBy,
    isUnsure,
    mirrored,
    committed,
    ...ofFile
  } = checkpoint;
  return ofFile;
}
