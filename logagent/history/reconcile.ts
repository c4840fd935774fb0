import type { FileSegment } from "../state/deliveries/segment-codec.ts";

/** A file's checkpoint, at the instant that the log shows. */
export interface Progress {
  readonly path: string;
  readonly offset: number;
  readonly seen: number;
  readonly ackedBytes: number;
  readonly foundAtMs: number | undefined;
  readonly seenAtMs: number;
}

interface End {
  readonly offset: number;
  readonly atMs: number;
}

/**
 * Makes the segments of each file consecutive, up to its checkpoint. After a crash, the log can be ahead of the
 * checkpoints, so that bytes appear twice. It can also be behind them: a write can fail, and exactly-once delivery takes
 * its positions from Kafka.
 */
export async function* reconciled(
  segments: AsyncIterable<FileSegment> | Iterable<FileSegment>,
  known: { readonly progress: ReadonlyMap<string, Progress>; readonly coveredSinceMs: number },
): AsyncGenerator<FileSegment> {
  const ends = new Map<string, End>();
  /** Where the accounts begin. The log may have earlier bytes, if a checkpoint was taken from the positions topic. */
  const starts = new Map<string, End>();
  for (const [file, { offset, ackedBytes, foundAtMs }] of known.progress)
    if (foundAtMs !== undefined && foundAtMs >= known.coveredSinceMs)
      starts.set(file, { offset: offset - ackedBytes, atMs: foundAtMs });
  for await (const segment of segments) {
    const { file, from, to, firstMs, lastMs } = segment;
    const start = starts.get(file);
    const end =
      ends.get(file) ??
      (start !== undefined && start.offset < from ? start : { offset: from, atMs: firstMs });
    if (to <= end.offset) continue;
    if (from < end.offset) yield gap(segment, end, { offset: to, atMs: lastMs });
    else {
      if (from > end.offset) yield gap(segment, end, { offset: from, atMs: firstMs });
      yield segment;
    }
    ends.set(file, { offset: to, atMs: lastMs });
  }
  for (const [file, { path, offset, seenAtMs }] of known.progress) {
    const end = ends.get(file) ?? starts.get(file);
    if (end !== undefined && end.offset < offset) yield gap({ file, path }, end, { offset, atMs: seenAtMs });
  }
}

function gap({ file, path }: Pick<FileSegment, "file" | "path">, start: End, end: End): FileSegment {
  const times = { firstMs: Math.min(start.atMs, end.atMs), lastMs: Math.max(start.atMs, end.atMs) };
  const counts = { records: 0, checksum: 0, filtered: 0, rejected: 0 };
  return { file, path, topics: [], from: start.offset, to: end.offset, ...times, ...counts, unknown: "gap" };
}
