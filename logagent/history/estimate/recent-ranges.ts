/** Finds the bytes that were written to a log since a given time, in its live and rotated files. */
import type { Abortable } from "../../../base/async/abort.ts";
import { errorCode } from "../../../base/errors.ts";
import { isCompressedName } from "../../../base/patterns/rotated-names.ts";
import type { EstimateNote } from "../../../conf/fleet/estimate-query.ts";
import { bytesAt } from "../../files/probe.ts";
import { msOf } from "../../files/times.ts";
import { lineCoding } from "../../pipeline/framing/line-coding.ts";
import { DISORDER_MS, LineSearch } from "../line-search.ts";
import { type Candidate, openStored, type StoredFile } from "../stored-files.ts";

/** The files of one log that are open at a time. Older ones are left out. */
const FILES_MAX = 16;
/** The compressed bytes of one log that are decompressed. Older archives are left out. */
const ARCHIVE_BYTES_MAX = 8 * 1024 * 1024;
/** A rotated file whose btime is closer to its mtime may be a copy, whose btime says nothing about its lines. */
const COPY_MS_MAX = 10_000;
/** The end of a file in which its last timestamp is searched. */
const TAIL_BYTES = 32 * 1024;

/** From `from` to the end of the file. */
export interface RecentRange {
  readonly file: StoredFile;
  readonly from: number;
}

export interface RecentRanges extends Disposable {
  readonly ranges: readonly RecentRange[];
  /** The ranges hold what was written from this time on. It is after `sinceMs` if older lines are not available. */
  readonly fromMs: number;
}

interface Search extends Abortable {
  readonly sinceMs: number;
  readonly notes: Set<EstimateNote>;
  /** Called between the files. */
  readonly pause: () => Promise<void>;
}

/** `candidates` are the files of one log. Throws CodedError "EMOVED" if one was renamed since it was listed. */
export async function openRecentRanges(
  candidates: readonly Candidate[],
  search: Search,
): Promise<RecentRanges> {
  const { sinceMs, notes } = search;
  using files = new DisposableStack();
  const newestFirst = candidates.toSorted((a, b) => Number(b.stats.mtimeNs - a.stats.mtimeNs));
  const ranges: RecentRange[] = [];
  let fromMs = Number.POSITIVE_INFINITY;
  let archiveBytes = 0;
  for (const [index, candidate] of newestFirst.entries()) {
    if (msOf(candidate.stats.mtimeNs) < sinceMs) {
      if (candidate.role !== "candidate") fromMs = sinceMs;
      continue;
    }
    if (isCompressedName(candidate.path)) archiveBytes += Number(candidate.stats.size);
    if (fromMs <= sinceMs || index >= FILES_MAX || archiveBytes > ARCHIVE_BYTES_MAX) break;
    const file = files.use(await openOrNote(candidate, search));
    if (file === undefined) continue;
    const previous = newestFirst.slice(index + 1).find(({ role }) => role !== "candidate");
    const start = startByLines(file, sinceMs) ?? startByFileTimes(file, { candidate, previous, sinceMs });
    if (start === undefined) {
      if (ranges.length === 0) notes.add("unreadable");
      break;
    }
    if (!start.hasLineTimes && file.size > 0) notes.add("untimed");
    ranges.push({ file, from: start.offset });
    fromMs = Math.max(sinceMs, Math.min(fromMs, start.firstMs));
    await search.pause();
  }
  const opened = files.move();
  return { ranges, fromMs, [Symbol.dispose]: () => opened.dispose() };
}

/** A guess from the file times alone, for choosing among many logs. */
export function guessRecentBytes(candidates: readonly Candidate[], sinceMs: number): number {
  return candidates.reduce((sum, { stats }) => {
    const [firstMs, lastMs] = [msOf(stats.birthtimeNs), msOf(stats.mtimeNs)];
    return sum + Number(stats.size) * shareSince(sinceMs, { firstMs, lastMs });
  }, 0);
}

async function openOrNote(candidate: Candidate, search: Search): Promise<StoredFile | undefined> {
  try {
    return await openStored(candidate, search);
  } catch (error) {
    search.signal.throwIfAborted();
    if (errorCode(error) === undefined || errorCode(error) === "EMOVED") throw error;
    // Another program's file may be unreadable.
    if (candidate.role !== "candidate") search.notes.add("unreadable");
    return undefined;
  }
}

/** When a file's first line was written, and where its recent lines start. */
interface Start {
  readonly firstMs: number;
  readonly offset: number;
  readonly hasLineTimes: boolean;
}

/** Timestamps count only if the last one agrees with the mtime. Otherwise they are in another zone, or are content. */
function startByLines(file: StoredFile, sinceMs: number): Start | undefined {
  const { context, fd, size, mtimeMs } = file;
  const read = (position: number, length: number) => bytesAt(fd, position, length);
  const search = new LineSearch({ ...file, read }, context.entry, context.deps.clock.wallMs());
  const { newline, unitBytes } = lineCoding(search.encoding);
  const base = Math.max(0, size - TAIL_BYTES - (size % unitBytes));
  const tail = read(base, size - base);
  const starts = base === 0 ? [0] : [];
  for (let at = newline(tail, 0, tail.length); at !== -1; at = newline(tail, at + unitBytes, tail.length))
    starts.push(at + unitBytes);
  const isCurrent = (start: number) => Math.abs((search.timeAt(tail, start) ?? 0) - mtimeMs) <= DISORDER_MS;
  const firstMs = starts.findLast(isCurrent) === undefined ? undefined : search.firstMs();
  if (firstMs === undefined) return undefined;
  return { firstMs, offset: firstMs >= sinceMs ? 0 : search.offsetOf(sinceMs, "early"), hasLineTimes: true };
}

/** A file begins when it is created, or after `copytruncate`, when the previous one ends. Undefined if neither is known. */
function startByFileTimes(
  { size, mtimeMs: lastMs }: StoredFile,
  {
    candidate,
    previous,
    sinceMs,
  }: { readonly candidate: Candidate; readonly previous: Candidate | undefined; readonly sinceMs: number },
): Start | undefined {
  const createdMs = msOf(candidate.stats.birthtimeNs);
  const isOriginal = lastMs - createdMs >= (candidate.role === "live" ? -1 : COPY_MS_MAX);
  const firstMs = Math.max(
    isOriginal ? createdMs : 0,
    previous === undefined ? 0 : msOf(previous.stats.mtimeNs),
  );
  if (firstMs === 0) return undefined;
  return {
    firstMs,
    offset: Math.floor(size * (1 - shareSince(sinceMs, { firstMs, lastMs }))),
    hasLineTimes: false,
  };
}

/** The share of a file's bytes that was written since a time, if it grew at a constant rate. */
function shareSince(
  sinceMs: number,
  { firstMs, lastMs }: Readonly<Record<"firstMs" | "lastMs", number>>,
): number {
  if (lastMs < sinceMs) return 0;
  return firstMs >= sinceMs ? 1 : (lastMs - sinceMs) / (lastMs - firstMs);
}
