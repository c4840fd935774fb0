/** Tells `logctl verify` what the agent has delivered, from the delivery log, the checkpoints and the loss journal. */
import type { Abortable } from "../../base/async/abort.ts";
import { invariant } from "../../base/invariant.ts";
import { topicsOfEntry } from "../../conf/collect/topic.ts";
import type { DeliveredFile } from "../../conf/fleet/history-query.ts";
import type { Selection } from "../../conf/fleet/replay.ts";
import { canMerge, countsOfKeys, merged, type Segment } from "../../conf/fleet/segment.ts";
import { PathSelection } from "../files/path-selection.ts";
import type { SinkRuntime } from "../runtime/sink-runtime.ts";
import type { Checkpoint } from "../state/checkpoints/checkpoint.ts";
import { idRangesOf, streamIdOf } from "../state/checkpoints/stream-ids.ts";
import type { FileSegment } from "../state/deliveries/segment-codec.ts";
import { readLosses } from "../state/losses/read-losses.ts";
import { otherDestinationAt } from "./other-destination.ts";
import { recordKeys } from "./read-records.ts";
import { type Progress, reconciled } from "./reconcile.ts";
import { findStored } from "./stored-files.ts";

/** A longer gap in the delivery log is not counted from the file. */
const GAP_BYTES_MAX = 32 * 1024 * 1024;

export interface Delivered {
  /** In the order of their IDs. A segment may still be a gap. */
  readonly files: readonly DeliveredFile[];
  readonly coveredSinceMs: number;
}

/** What was read in a time range, for the files whose IDs sort after `after`. */
export async function deliveredFiles(
  runtime: SinkRuntime,
  selection: Selection & { readonly after?: string; readonly clusterId?: string | undefined },
  options: Abortable,
): Promise<Delivered> {
  const { sinceMs, untilMs, after = "", clusterId } = selection;
  const wanted = new PathSelection(selection.path, runtime);
  const files = new Map<string, DeliveredFile>();
  const fileOf = (id: string, path: string) =>
    files.getOrInsertComputed(id, () => ({ id, path, segments: [], losses: [] }));
  const { progress, coveredSinceMs } = await eachSegment(
    runtime,
    { ...options, isWanted: (id) => id > after },
    (one) => {
      const { file, path } = one;
      if (one.lastMs < sinceMs || one.firstMs >= untilMs || !wanted.hasFile(file, path)) return;
      // A gap can span a change of the destination. Its recount can confirm it, and never reports it as missing.
      const destination =
        one.unknown === "gap" ? undefined : otherDestinationAt(runtime, { readAtMs: one.firstMs, clusterId });
      const segment = {
        ...sharedSegment(one),
        ...(destination && { unknown: "other-destination", destination }),
      };
      const { segments } = fileOf(file, path);
      const last = segments.at(-1);
      const isNext = last !== undefined && canMerge(last, segment) && last.unknown !== "gap";
      if (isNext) segments[segments.length - 1] = merged(last, segment);
      else segments.push(segment);
    },
  );
  for (const [id, { path, offset, seen }] of progress) {
    // Without an entry, the rest of a file is not on its way.
    const isPending =
      seen > offset &&
      runtime.supervisor.tasks.some(({ entry }) => entry.path === runtime.checkpoints.get(id)?.entry);
    if (isPending && wanted.hasFile(id, path)) fileOf(id, path).pending = { from: offset, to: seen };
  }
  for (const loss of await readLosses(runtime.checkpoints)) {
    const { file, path, from, to, reason, noticedAtMs } = loss;
    const isSelected =
      file > after && noticedAtMs >= sinceMs && noticedAtMs < untilMs && wanted.hasFile(file, path);
    if (isSelected && runtime.ledger.isOpen(loss)) fileOf(file, path).losses.push({ from, to, reason });
  }
  return { files: [...files.values()].sort((a, b) => (a.id < b.id ? -1 : 1)), coveredSinceMs };
}

/** The unmerged segments of a byte range. A segment may still be a gap. */
export async function segmentsIn(
  runtime: SinkRuntime,
  range: { readonly file: string; readonly from: number; readonly to: number },
  options: Abortable,
): Promise<readonly Segment[]> {
  const segments: Segment[] = [];
  await eachSegment(runtime, { ...options, isWanted: (id) => id === range.file }, (segment) => {
    if (segment.to > range.from && segment.from < range.to) segments.push(sharedSegment(segment));
  });
  return segments;
}

/** Counts the records of each gap from the file, if that is still on disk. */
export async function withGapsCounted(
  runtime: SinkRuntime,
  {
    segments,
    ...wanted
  }: { readonly id: string; readonly path: string; readonly segments: readonly Segment[] },
  options: Abortable,
): Promise<Segment[]> {
  const isCountable = ({ unknown, from, to }: Segment) => unknown === "gap" && to - from <= GAP_BYTES_MAX;
  using file = segments.some(isCountable) ? await findStored(runtime, wanted, options) : undefined;
  if (file === undefined) return [...segments];
  const settings = file.context.settings.ofPath(file.logPath);
  if (settings.kind !== "ready") return [...segments];
  const { rules, texts } = settings;
  const topics = [...new Set(topicsOfEntry({ ...rules, topic: texts.topic }))];
  const counted: Segment[] = [];
  for (const segment of segments) {
    const offsets =
      isCountable(segment) && rules.headers ? await recordKeys(file, segment, options) : undefined;
    counted.push(
      offsets
        ? { ...segment, topics, ...countsOfKeys(offsets, topics), unknown: undefined, isRecounted: true }
        : segment,
    );
  }
  return counted;
}

/** `snapshot` is called at the instant that the segments show. */
export async function eachSegment(
  { deliveries, checkpoints }: SinkRuntime,
  {
    isWanted,
    snapshot,
    signal,
  }: Abortable & { readonly isWanted: (file: string) => boolean; readonly snapshot?: () => void },
  take: (segment: FileSegment) => void,
): Promise<{ readonly progress: ReadonlyMap<string, Progress>; readonly coveredSinceMs: number }> {
  invariant(deliveries !== undefined, "an agent with a store has a delivery log");
  const progress = new Map<string, Progress>();
  using log = await deliveries.read(() => {
    snapshot?.();
    for (const checkpoint of checkpoints.all())
      for (const [id, one] of progressOf(checkpoint)) if (isWanted(id)) progress.set(id, one);
  });
  const { coveredSinceMs } = log;
  for await (const segment of reconciled(log.segments(isWanted), { progress, coveredSinceMs })) {
    signal.throwIfAborted();
    take(segment);
  }
  return { progress, coveredSinceMs };
}

/** By file ID, for the IDs under which the stream itself has shipped. */
function progressOf(checkpoint: Checkpoint): readonly (readonly [string, Progress])[] {
  const { path, foundAtMs, seenAtMs } = checkpoint;
  if (!path.startsWith("/")) return [];
  return idRangesOf(checkpoint)
    .filter(({ stream }) => stream === streamIdOf(checkpoint))
    .map(({ id, from, to }) => {
      const seen = id === checkpoint.id ? checkpoint.seen : to;
      return [id, { path, offset: to, seen, ackedBytes: to - from, foundAtMs, seenAtMs }];
    });
}

/** Without the fields that only the agent uses. */
function sharedSegment(segment: FileSegment): Segment {
  const {
    file: _file,
    path: _path,
    selection: _selection,
    writtenSinceMs: _writtenSinceMs,
    ...shared
  } = segment;
  return shared;
}
