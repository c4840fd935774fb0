import type { FileEntry } from "../../../conf/collect/entry.ts";
import { shipsTo } from "../../../conf/collect/sink-names.ts";
import { topicOfFile } from "../../pipeline/rules/path-variables.ts";
import { type Checkpoint, isDone, type NewCheckpoint } from "../../state/checkpoints/checkpoint.ts";
import type { TailDeps } from "./task/context.ts";

type Entry = Pick<FileEntry, "path" | "topic" | "fields"> & Partial<FileEntry>;
type Deps = Pick<TailDeps, "checkpoints" | "owners" | "otherSinks">;

interface Move {
  readonly entry: Entry;
  readonly streams: readonly Checkpoint[];
  /** Undefined if `from: end` still skips the files that the former sink has no checkpoint for. */
  readonly appliedAtMs: number | undefined;
}

/**
 * Gives a new entry with `from: end` the checkpoints that its logs have in the sink that they leave. Otherwise the lines between that
 * sink's last read and this one's first would reach neither. The entry's first scan must wait for this.
 */
export async function continueFromOtherSinks(entries: readonly Entry[], deps: Deps): Promise<void> {
  const { checkpoints, owners } = deps;
  const added = entries.filter(
    ({ path, from }) => from === "end" && owners.known(path) !== undefined && !checkpoints.wasApplied(path),
  );
  if (added.length === 0) return;
  const moves = findMoves(added, deps);
  // All sinks get a config in one turn. A second new sink must not take this one for a sink that the entry keeps.
  await Promise.resolve();
  for (const { entry, streams, appliedAtMs } of moves) {
    for (const one of streams.filter(({ path }) => !checkpoints.hasPath(path)))
      checkpoints.create({
        ...withoutDeliveries(one),
        entry: entry.path,
        topic: topicOfFile(entry, one.path),
      });
    if (appliedAtMs !== undefined) checkpoints.markApplied(entry.path, appliedAtMs);
  }
}

function findMoves(added: readonly Entry[], { owners, otherSinks }: Deps): readonly Move[] {
  const sinks = (otherSinks?.() ?? []).map((sink) => {
    const byEntry = Map.groupBy(sink.checkpoints.all(), (one) => owners.newOwnerOf(one) ?? one.entry);
    // A catch-all has no checkpoints for the rotated files of other entries, so these would look new.
    const catchAlls = byEntry
      .entries()
      .flatMap(([entry, streams]) =>
        streams.map(({ path }) => owners.ownerOf(`${path}.1`)).filter((one) => one !== entry),
      );
    return { sink, byEntry, catchAlls: new Set(catchAlls) };
  });
  return added.flatMap((entry) => {
    const appliedAtMsIn = ({ sink }: (typeof sinks)[number]) => sink.checkpoints.appliedAtMs(entry.path);
    const earlier = sinks.filter((one) => appliedAtMsIn(one) !== undefined || one.byEntry.has(entry.path));
    const keepsSink = earlier.some(({ sink }) => shipsTo(entry, sink.name));
    const former = earlier.sort((a, b) => (appliedAtMsIn(a) ?? 0) - (appliedAtMsIn(b) ?? 0)).at(-1);
    if (former === undefined || keepsSink) return [];
    // The rest of a deleted file is the former sink's to ship or to report.
    const isOnDisk = (one: Checkpoint) => one.presence === "present" && !former.sink.registry.isOnlyHeld(one);
    return {
      entry,
      streams: (former.byEntry.get(entry.path) ?? []).filter((one) => isDone(one) || isOnDisk(one)),
      appliedAtMs: former.catchAlls.has(entry.path) ? undefined : appliedAtMsIn(former),
    };
  });
}

/** Omits the fields that describe deliveries to the former sink. */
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
