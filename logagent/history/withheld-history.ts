/** Which files have withheld lines, from the delivery log and the checkpoints. It needs none of the files. */

import type { Abortable } from "../../base/async/abort.ts";
import { type ByteRange, overlaps } from "../../base/byte-ranges.ts";
import type { Selection } from "../../conf/fleet/replay.ts";
import { withheldOf } from "../../conf/fleet/segment.ts";
import { PathSelection } from "../files/path-selection.ts";
import { NO_TOPIC } from "../outputs/output.ts";
import type { SinkRuntime } from "../runtime/sink-runtime.ts";
import {
  type Checkpoint,
  earliestWithheld,
  WITHHELD_CAUSES,
  type WithheldFrom,
  withheldFromOf,
} from "../state/checkpoints/checkpoint.ts";
import { idRangesOf, streamIdOf } from "../state/checkpoints/stream-ids.ts";
import { type FileSegment, LAG_MS } from "../state/deliveries/segment-codec.ts";
import { eachSegment } from "./delivered.ts";
import { contextOfFile } from "./stored-files.ts";

/** As of one instant. */
export interface WithheldHistory {
  readonly byId: ReadonlyMap<string, Readonly<IdHistory>>;
  /** A file that was read before this time, and has no checkpoint any more, is unknown. */
  readonly coveredSinceMs: number;
}

/** The bytes of a stream under one file ID. */
export interface IdHistory {
  readonly path: string;
  /** The end of the bytes that the checkpoint or the delivery log has passed. */
  end: number;
  withheldFrom: WithheldFrom;
  /** Undefined also if the checkpoint is gone. */
  readonly filteredBy?: Checkpoint["filteredBy"];
  /** The segments that have withheld something, and the gaps, which may have. */
  readonly segments: FileSegment[];
  /** The bytes before the ID's first segment. They were read before `unloggedUntilMs`. */
  unlogged: ByteRange;
  unloggedUntilMs: number;
  /** Undefined if the replay has nothing to send of it. Otherwise, it must examine the file or fail. */
  owed?: OwedLines | undefined;
}

/** The withheld lines that may be sent, and that were read or may have been written in the time range. */
export interface OwedLines {
  /** Undefined if the delivery log lacks some of them. */
  readonly lines: number | undefined;
  /** They are before this offset. */
  readonly to: number;
}

export async function readWithheldHistory(
  runtime: SinkRuntime,
  selection: Selection,
  options: Abortable,
): Promise<WithheldHistory> {
  const histories = new Map<string, IdHistory>();
  const wanted = new PathSelection(selection.path, runtime);
  const snapshot = () => {
    runtime.deliveries?.closeSegments();
    for (const checkpoint of runtime.checkpoints.all())
      if (wanted.has(checkpoint)) addCheckpoint(histories, checkpoint);
  };
  const { coveredSinceMs } = await eachSegment(
    runtime,
    { ...options, isWanted: () => true, snapshot },
    (segment) => {
      if (!wanted.hasFile(segment.file, segment.path)) return;
      const history = histories.getOrInsertComputed(segment.file, () => emptyHistory(segment.path));
      addSegment(history, segment);
    },
  );
  for (const [id, history] of histories) {
    const releasesFiltered =
      contextOfFile(runtime, { id, path: history.path })?.entry.replayFiltered === true;
    history.owed = owedLines(history, { ...selection, releasesFiltered });
  }
  return { byId: histories, coveredSinceMs };
}

export function emptyHistory(path: string): IdHistory {
  return { path, end: 0, withheldFrom: {}, segments: [], unlogged: [0, 0], unloggedUntilMs: 0 };
}

/** No record before this offset is both withheld and sendable. Infinity if there is no such record. */
export function firstSendableOffset(withheldFrom: WithheldFrom, releasesFiltered: boolean): number {
  const { filtered, sampled, skipped } = withheldFrom;
  const offsets = [sampled, skipped, releasesFiltered ? filtered : undefined];
  return Math.min(...offsets.filter((offset) => offset !== undefined));
}

function addCheckpoint(histories: Map<string, IdHistory>, checkpoint: Checkpoint): void {
  const { path, filteredBy, seenAtMs: unloggedUntilMs } = checkpoint;
  const withheldFrom = withheldFromOf(checkpoint);
  let from = 0;
  for (const { id, stream, to } of idRangesOf(checkpoint)) {
    // If a stream and its copy both have an ID, the stream's own checkpoint says how far it got.
    if (stream === streamIdOf(checkpoint) || !histories.has(id))
      histories.set(id, {
        path,
        end: to,
        withheldFrom,
        filteredBy,
        segments: [],
        unlogged: [from, to],
        unloggedUntilMs,
      });
    from = to;
  }
}

/** Call this with the consecutive segments of a file ID. */
function addSegment(history: IdHistory, segment: FileSegment): void {
  const { from, to, firstMs } = segment;
  if (from < history.unlogged[1]) {
    history.unlogged = [history.unlogged[0], from];
    history.unloggedUntilMs = firstMs;
  }
  if (withheldOf(segment) > 0 || segment.unknown === "gap") history.segments.push(segment);
  // After a crash, the log can be ahead of the checkpoint.
  history.end = Math.max(history.end, to);
  // Its checkpoint may be gone.
  for (const cause of WITHHELD_CAUSES)
    if (segment[cause]) history.withheldFrom = earliestWithheld(history.withheldFrom, { [cause]: from });
}

function owedLines(
  { segments, unlogged, unloggedUntilMs, withheldFrom }: IdHistory,
  { sinceMs, untilMs, releasesFiltered }: Selection & { readonly releasesFiltered: boolean },
): OwedLines | undefined {
  const firstSendable = firstSendableOffset(withheldFrom, releasesFiltered);
  const hasUnlogged = unloggedUntilMs >= sinceMs && overlaps([unlogged], [firstSendable, unlogged[1]]);
  let isCounted = !hasUnlogged;
  let lines = 0;
  let to = hasUnlogged ? unlogged[1] : 0;
  for (const segment of segments) {
    const { firstMs, lastMs, unknown } = segment;
    // The lines of a gap may have waited for any time.
    const { writtenSinceMs = unknown === "gap" ? 0 : firstMs - LAG_MS } = segment;
    if (lastMs < sinceMs || writtenSinceMs >= untilMs) continue;
    const { topics, filtered, sampled = 0, skipped = 0 } = segment;
    const isReleased = releasesFiltered && !topics.includes(NO_TOPIC);
    const sendable = sampled + skipped + (isReleased ? filtered : 0);
    const isUnknown = unknown === "gap" && segment.to > firstSendable;
    if (sendable === 0 && !isUnknown) continue;
    isCounted &&= !isUnknown;
    lines += sendable;
    to = segment.to;
  }
  return to === 0 ? undefined : { lines: isCounted ? lines : undefined, to };
}
