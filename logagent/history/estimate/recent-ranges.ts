/** Finds the bytes that were written to a log since a given time, in its live and rotated files. */
import type { Abortable } from "../../../base/async/abort.ts";
import type { Clock } from "../../../base/async/clock.ts";
import { errorCode } from "../../../base/errors.ts";
import { isCompressedName } from "../../../base/patterns/rotated-names.ts";
import type { EstimateNote } from "../../../conf/fleet/estimate-query.ts";
import { isZeros } from "../../files/holes.ts";
import { bytesAt } from "../../files/probe.ts";
import { msOf } from "../../files/times.ts";
import { lineCoding } from "../../pipeline/framing/line-coding.ts";
import { DISORDER_MS, LineSearch, type SearchedFile } from "../line-search.ts";
import { type Candidate, openStored, type StoredFile } from "../stored-files.ts";

/** The files of one log that are open at a time. Older ones are left out. */
const FILES_MAX = 16;
/** Typical of logs. An archive's real ratio is known only after it is decompressed. */
const COMPRESSION_RATIO = 8;
/** A rotated file whose btime is closer to its mtime may be a copy, whose btime says nothing about its lines. */
const COPY_MS_MAX = 10_000;
/** The end of a file in which its last timestamp is searched. */
const TAIL_BYTES = 32 * 1024;
const BLOCK_BYTES = 4096;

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
  readonly clock: Clock;
  /** Monotonic. No archive is opened after it. */
  readonly deadlineMs: number;
  /** The budget that all logs of an estimate share. */
  readonly decompression: { leftBytes: number };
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
  // Some programs give an archive the time of its compression, so this is not always the order of the lines.
  const newestFirst = candidates.toSorted(
    (a, b) =>
      Number(b.role === "live") - Number(a.role === "live") || Number(b.stats.mtimeNs - a.stats.mtimeNs),
  );
  const ranges: RecentRange[] = [];
  let fromMs = Number.POSITIVE_INFINITY;
  let isTimed = false;
  for (const [index, candidate] of newestFirst.entries()) {
    if (msOf(candidate.stats.mtimeNs) < sinceMs) {
      if (candidate.role !== "candidate") fromMs = sinceMs;
      continue;
    }
    if (index >= FILES_MAX || !mayOpen(candidate, search)) {
      notes.add("bound");
      break;
    }
    const file = files.use(await openOrNote(candidate, search));
    if (file === undefined) continue;
    const previous = newestFirst.slice(index + 1).find(({ role }) => role !== "candidate");
    const text = textOf(file);
    const start: Start | undefined =
      startByLines(text, { context: file.context, sinceMs, isTimed }) ??
      startByFileTimes(text, { firstMs: firstMsByFileTimes(file, { candidate, previous }), sinceMs });
    if (start === undefined) {
      if (ranges.length === 0) notes.add("unreadable");
      break;
    }
    if (!start.hasLineTimes && file.size > 0) notes.add("untimed");
    isTimed ||= start.hasLineTimes;
    ranges.push({ file, from: file.size - text.size + start.offset });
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

function mayOpen(candidate: Candidate, { decompression, clock, deadlineMs }: Search): boolean {
  if (!isCompressedName(candidate.path)) return true;
  return guessContentBytes(candidate) <= decompression.leftBytes && clock.monotonicMs() < deadlineMs;
}

function guessContentBytes(archive: Candidate): number {
  return Number(archive.stats.size) * COMPRESSION_RATIO;
}

async function openOrNote(candidate: Candidate, search: Search): Promise<StoredFile | undefined> {
  let file: StoredFile | undefined;
  try {
    file = await openStored(candidate, search);
  } catch (error) {
    search.signal.throwIfAborted();
    if (errorCode(error) === undefined || errorCode(error) === "EMOVED") throw error;
    // Another program's file may be unreadable.
    if (candidate.role !== "candidate") search.notes.add("unreadable");
  }
  if (isCompressedName(candidate.path))
    search.decompression.leftBytes -= file?.size ?? guessContentBytes(candidate);
  return file;
}

/** When a file's first line was written, and where its recent lines start. */
interface Start {
  readonly firstMs: number;
  readonly offset: number;
  readonly hasLineTimes: boolean;
}

/** The file after its leading hole, which `copytruncate` leaves if the writer lacks O_APPEND. */
function textOf({ fd, size, logPath, mtimeMs }: StoredFile): SearchedFile {
  const isHole = (block: number) => isZeros(bytesAt(fd, block * BLOCK_BYTES, BLOCK_BYTES));
  let [low, high] = [0, isHole(0) ? Math.floor(size / BLOCK_BYTES) : 0];
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if (isHole(middle)) low = middle + 1;
    else high = middle;
  }
  const base = low * BLOCK_BYTES;
  return {
    read: (position, length) => bytesAt(fd, base + position, length),
    size: size - base,
    logPath,
    mtimeMs,
  };
}

/** `isTimed`: a newer file of the log has usable timestamps. */
function startByLines(
  file: SearchedFile,
  {
    context,
    sinceMs,
    isTimed,
  }: Pick<StoredFile, "context"> & { readonly sinceMs: number; readonly isTimed: boolean },
): Start | undefined {
  const search = new LineSearch(file, context.entry, context.deps.clock.wallMs());
  const firstMs = isTimed || endsAtMtime(file, search) ? search.firstMs() : undefined;
  if (firstMs === undefined) return undefined;
  return { firstMs, offset: firstMs >= sinceMs ? 0 : search.offsetOf(sinceMs, "early"), hasLineTimes: true };
}

/** If no timestamp near the end agrees with the mtime, the timestamps are in another zone, or are content. */
function endsAtMtime({ read, size, mtimeMs }: SearchedFile, search: LineSearch): boolean {
  const { newline, unitBytes } = lineCoding(search.encoding);
  const base = Math.max(0, size - TAIL_BYTES - (size % unitBytes));
  const tail = read(base, size - base);
  const starts = base === 0 ? [0] : [];
  for (let at = newline(tail, 0, tail.length); at !== -1; at = newline(tail, at + unitBytes, tail.length))
    starts.push(at + unitBytes);
  const isCurrent = (start: number) => Math.abs((search.timeAt(tail, start) ?? 0) - mtimeMs) <= DISORDER_MS;
  return starts.findLast(isCurrent) !== undefined;
}

/** A file's content begins when it is created or truncated, and not before the previous file ends. 0 if none of that is known. */
function firstMsByFileTimes(
  { id, mtimeMs }: StoredFile,
  {
    candidate: { stats, role, checkpoints },
    previous,
  }: { readonly candidate: Candidate; readonly previous: Candidate | undefined },
): number {
  const createdMs = msOf(stats.birthtimeNs);
  const isOriginal = mtimeMs - createdMs >= (role === "live" ? -1 : COPY_MS_MAX);
  const truncatedMs = checkpoints.find((one) => one.id === id && one.followsTruncation)?.foundAtMs;
  return Math.max(
    isOriginal ? createdMs : 0,
    previous === undefined ? (truncatedMs ?? 0) : msOf(previous.stats.mtimeNs),
  );
}

function startByFileTimes(
  { size, mtimeMs: lastMs }: SearchedFile,
  { firstMs, sinceMs }: Readonly<Record<"firstMs" | "sinceMs", number>>,
): Start | undefined {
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
