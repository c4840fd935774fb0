/** Chooses the files and byte ranges of a replay. */

import type { Abortable } from "../../base/async/abort.ts";
import { type ByteRange, bytesIn, clip, subtract, union } from "../../base/byte-ranges.ts";
import { errorCode, errorMessage } from "../../base/errors.ts";
import { memoize } from "../../base/memoize.ts";
import { counted, withoutFraction } from "../../base/text/format.ts";
import type { PlannedFile } from "../../conf/fleet/history-query.ts";
import { type FileRanges, pathMatcher, type Selection } from "../../conf/fleet/replay.ts";
import { statOf } from "../files/stat.ts";
import { fileKeyOf, msOf } from "../files/times.ts";
import { ZONE_SPAN_MS } from "../pipeline/rules/time/line-times.ts";
import type { SinkRuntime } from "../runtime/sink-runtime.ts";
import { idRangesOf } from "../state/checkpoints/stream-ids.ts";
import { deliveredFiles } from "./delivered.ts";
import { DISORDER_MS, LineSearch } from "./line-search.ts";
import { RecordReader } from "./read-records.ts";
import {
  type Candidate,
  contextOf,
  findStored,
  listCandidates,
  openStored,
  readHead,
  type StoredFile,
  startsLike,
} from "./stored-files.ts";
import { findWithheld, releasingRules } from "./withheld.ts";
import {
  emptyHistory,
  type OwedLines,
  readWithheldHistory,
  type WithheldHistory,
} from "./withheld-history.ts";
import type { WithheldRecords } from "./withheld-records.ts";

/** A file up to this size is read whole, so its order doesn't matter. */
const WHOLE_BYTES_MAX = 1024 * 1024;
/** The files are listed again until nothing new appears, because rotation may rename them in between. */
const LISTINGS_MAX = 20;
const RELIST_MS = 500;

/** The part of one file that a replay sends. It is valid until the next one is requested. */
export interface ReplaySource extends PlannedFile {
  /** Names it in the progress. A repair has a source for each topic of a file. */
  readonly key: string;
  readonly file: StoredFile;
  readonly reader: RecordReader;
  /** Ascending. Records that start in them are sent. */
  readonly ranges: readonly ByteRange[];
  /** If set, only these records are sent. */
  readonly withheld?: WithheldRecords;
  /** If set, only the records with a time in this range. `startsInRange` is for lines before the first timestamp. */
  readonly times?: Pick<Selection, "sinceMs" | "untilMs"> & { readonly startsInRange: boolean };
  readonly topic?: FileRanges["topic"];
  /** What is left out of this file. Unlike the search's findings, these are not found again once the file is finished. */
  readonly problems?: readonly string[];
}

/** Complete once the sources are exhausted. */
export interface Findings {
  readonly problems: string[];
  readonly notes: Set<string>;
}

interface Search extends Abortable {
  readonly runtime: SinkRuntime;
  /** The IDs of the files to skip. */
  readonly finished: ReadonlySet<string>;
  readonly findings: Findings;
}

/** The files of a repair. */
export async function* rangeSources(
  files: readonly FileRanges[],
  search: Search,
): AsyncGenerator<ReplaySource> {
  for (const [index, { id, path, ranges, topic }] of files.entries()) {
    const key = `${id}/${index}`;
    if (search.finished.has(key)) continue;
    const bytes = bytesIn(ranges);
    using file = await findStored(search.runtime.scanned, { id, path }, search);
    const goneBytes = bytes - bytesIn(clip(ranges, [0, file?.size ?? 0]));
    if (goneBytes > 0)
      search.findings.problems.push(
        `${goneText({ id, path }, file?.size)}, so ${counted(goneBytes, "byte")} cannot be sent`,
      );
    if (file !== undefined)
      yield {
        key,
        file,
        reader: new RecordReader(file),
        path,
        bytes,
        // A range of missing records can span skipped ones.
        ranges: subtract(ranges, await search.runtime.checkpoints.skips.rangesOf(file.stream)),
        topic,
        chosenBy: "file times",
      };
  }
}

/** The files with lines of a time range, oldest first within each log. A file is one source for each of its file IDs. */
export async function* timeSources(selection: Selection, search: Search): AsyncGenerator<ReplaySource> {
  const { runtime, findings } = search;
  /** The file IDs that have been sources. */
  const examined = new Set(search.finished);
  /** By {@link fileKeyOf}: the files that have been dealt with, and the time at which each begins. */
  const handled = new Map<string, number>();
  const oldestMs = new Map<string, number>();
  const history = selection.isWithheld ? await readWithheldHistory(runtime, selection, search) : undefined;
  const mayHaveWithheld = (candidate: Candidate) =>
    startsLike(
      candidate,
      candidate.checkpoints.filter((one) => idRangesOf(one).some(({ id }) => history?.byId.get(id)?.owed)),
      search,
    );
  const isWantedPath = pathMatcher(selection.path);
  const sourcesOf = async (file: StoredFile | undefined, dated: Dated) => {
    if (file === undefined || !isWantedPath(file.logPath)) return [];
    const sources: ReplaySource[] = [];
    for (const range of file.idRanges.filter(({ id, from }) => !examined.has(id) && from < file.size))
      sources.push(await sourceOf({ ...file, ...range }, dated, { ...selection, ...search, history }));
    return sources;
  };
  let errors: string[] = [];
  for (let listings = 1, isSettled = false; !isSettled; listings += 1) {
    const before = handled.size;
    let hasMoved = false;
    errors = [];
    const failed = (error: unknown) => {
      search.signal.throwIfAborted();
      if (errorCode(error) === undefined) throw error;
      hasMoved ||= errorCode(error) === "EMOVED";
      errors.push(errorMessage(error));
    };
    for (const [logPath, files] of await logsOf(selection, { ...search, handled, failed })) {
      oldestMs.set(
        logPath,
        Math.min(oldestMs.get(logPath) ?? Number.POSITIVE_INFINITY, files[0]?.earliestMs ?? 0),
      );
      for (const [index, dated] of files.entries()) {
        const key = fileKeyOf(dated.candidate.stats);
        if (handled.has(key)) continue;
        using opened = new DisposableStack();
        let sources: readonly ReplaySource[];
        try {
          const isWanted =
            mayOverlap(dated, files[index + 1], selection) || (await mayHaveWithheld(dated.candidate));
          const file = opened.use(isWanted ? await openStored(dated.candidate, search) : undefined);
          sources = await sourcesOf(file, dated);
        } catch (error) {
          failed(error);
          continue;
        }
        handled.set(key, dated.firstMs);
        for (const source of sources) {
          examined.add(source.file.id);
          yield source;
        }
      }
    }
    isSettled = listings >= LISTINGS_MAX || (listings > 1 && !hasMoved && handled.size === before);
    // An archive may be unreadable because it is still being written.
    if (!isSettled && errors.length > 0) await runtime.sink.deps.clock.sleep(RELIST_MS, search);
  }
  findings.problems.push(...errors);
  const gone = history === undefined ? await goneFiles(selection, { ...search, examined }) : [];
  for (const note of [...beginnings(selection, oldestMs), ...gone]) findings.notes.add(note);
  if (history !== undefined && history.coveredSinceMs > selection.sinceMs)
    findings.problems.push(
      `the delivery log begins at ${timeText(history.coveredSinceMs)}, so lines that were withheld earlier may be left out. Start the range later, or replay it without --withheld`,
    );
  if (history !== undefined && mayHaveLostHistory(runtime, selection))
    findings.notes.add(
      "the data directory was created after the start of the range. If it replaces a lost one, the withheld lines of deleted files are not reported",
    );
  // Whatever has kept a file from being examined, its withheld lines were not sent.
  for (const [id, { path, owed }] of history?.byId ?? [])
    if (owed !== undefined && !examined.has(id))
      findings.problems.push(unsentText({ id, path }, owed, runtime));
}

function unsentText(
  file: { readonly id: string; readonly path: string },
  { lines }: OwedLines,
  { scanned }: SinkRuntime,
): string {
  const cause =
    contextOf(scanned, file.path) === undefined ? `${file.path} has no entry any more` : goneText(file);
  return `${cause}, so ${lines === undefined ? "its withheld lines" : counted(lines, "withheld line")} cannot be sent`;
}

/** `size` is that of a copy that was made before the file's last lines were written. */
function goneText({ id, path }: { readonly id: string; readonly path: string }, size?: number): string {
  return `${path} (file ${id}) ${size === undefined ? "is no longer on disk" : `has only a copy of its first ${counted(size, "byte")}`}`;
}

/** A file, and when its first line was written. */
interface Dated {
  readonly candidate: Candidate;
  readonly firstMs: number;
  /** Before `firstMs` if the file begins in the hour that repeats at the end of DST. */
  readonly earliestMs: number;
  readonly hasLineTimes: boolean;
}

/** The files of each log, oldest first. */
async function logsOf(
  { path, sinceMs }: Selection,
  search: Search & {
    readonly handled: ReadonlyMap<string, number>;
    readonly failed: (error: unknown) => void;
  },
): Promise<ReadonlyMap<string, readonly Dated[]>> {
  const logs = new Map<string, Dated[]>();
  for (const context of [...search.runtime.scanned.values()]) {
    const candidates = await listCandidates(context, pathMatcher(path), search);
    for (const [logPath, files] of Map.groupBy(candidates, (one) => one.logPath)) {
      const dated: Dated[] = [];
      let previousMs: number | undefined;
      for (const candidate of files.toSorted((a, b) => Number(a.stats.mtimeNs - b.stats.mtimeNs))) {
        const mtimeMs = msOf(candidate.stats.mtimeNs);
        const knownMs = search.handled.get(fileKeyOf(candidate.stats));
        try {
          const isOld = mtimeMs < sinceMs - ZONE_SPAN_MS;
          const head = knownMs !== undefined || isOld ? undefined : await searchOfHead(candidate, search);
          const lineMs = knownMs ?? head?.firstMs();
          const firstMs = lineMs ?? Math.min(mtimeMs, startByFileTimes(candidate, previousMs));
          const earliestMs = head?.earliestMs() ?? firstMs;
          dated.push({ candidate, firstMs, earliestMs, hasLineTimes: lineMs !== undefined });
        } catch (error) {
          // Another program's file may be unreadable.
          if (candidate.role !== "candidate" || errorCode(error) !== "EUNREADABLE") search.failed(error);
        }
        previousMs = mtimeMs;
      }
      logs.set(
        logPath,
        dated.sort((a, b) => a.firstMs - b.firstMs),
      );
    }
  }
  return logs;
}

async function searchOfHead(candidate: Candidate, options: Abortable): Promise<LineSearch> {
  const { context, logPath, stats } = candidate;
  const head = await readHead(candidate, options);
  const read = (position: number, length: number) => head.subarray(position, position + length);
  const file = { read, size: head.length, logPath, mtimeMs: msOf(stats.mtimeNs) };
  return new LineSearch(file, context.entry, context.deps.clock.wallMs());
}

/** A file begins when the previous one ends. The btime of a copy or an archive is later than its mtime, and is useless. */
function startByFileTimes(
  { stats: { birthtimeNs, mtimeNs }, role }: Candidate,
  previousMs: number | undefined,
): number {
  return previousMs ?? (role === "live" && birthtimeNs <= mtimeNs ? msOf(birthtimeNs) : 0);
}

function mayOverlap(
  { candidate, earliestMs: firstMs, hasLineTimes }: Dated,
  next: Dated | undefined,
  range: Selection,
): boolean {
  const mtimeMs = msOf(candidate.stats.mtimeNs);
  if (!hasLineTimes) return firstMs < range.untilMs && mtimeMs >= range.sinceMs;
  const earliestMs = range.sinceMs - DISORDER_MS;
  const hasEnded = mtimeMs < earliestMs && next?.hasLineTimes === true && next.firstMs < earliestMs;
  return firstMs < range.untilMs + DISORDER_MS && !hasEnded;
}

async function sourceOf(
  file: StoredFile,
  { candidate, firstMs, earliestMs, hasLineTimes }: Dated,
  search: Selection & Search & { readonly history: WithheldHistory | undefined },
): Promise<ReplaySource> {
  const { sinceMs, untilMs, runtime, findings } = search;
  const history = search.history && (search.history.byId.get(file.id) ?? emptyHistory(file.logPath));
  const reader = new RecordReader(file, history && releasingRules);
  const whole: ByteRange = [0, file.size];
  const within = memoize(
    (marginMs: number): ByteRange =>
      hasLineTimes
        ? [
            reader.search.offsetOf(sinceMs - marginMs, "early"),
            reader.search.offsetOf(untilMs + marginMs, "late"),
          ]
        : whole,
  );
  const searched = file.size > WHOLE_BYTES_MAX ? within(DISORDER_MS) : whole;
  const beginsInRange = [earliestMs, firstMs].some((ms) => ms >= sinceMs && ms < untilMs);
  if (hasLineTimes && [sinceMs, untilMs].some((ms) => reader.search.repeatsAround(ms)))
    findings.notes.add(
      `${file.logPath} has local times that occur twice, because daylight saving time ends. Such a line is sent if either time is in the range`,
    );
  const found =
    history &&
    (await findWithheld(file, {
      runtime,
      history,
      rules: reader.settings.rules,
      metadata: reader.settings.metadata,
      sinceMs,
      untilMs,
      hasLineTimes,
      searched,
      nearby: [beginsInRange ? 0 : within(DISORDER_MS)[0], within(DISORDER_MS)[1]],
    }));
  for (const note of found?.notes ?? []) findings.notes.add(note);
  if (history !== undefined && mayWithholdMore(file, clip([within(0)], [history.end, file.size])))
    findings.notes.add(
      `${file.logPath} has lines of the range that the agent has not shipped yet. If it withholds them, they need another replay. "logctl verify --drained" waits for the backlog`,
    );
  const problems = [...(found?.problems ?? [])];
  const missingBytes = (history?.owed?.to ?? 0) - file.size;
  if (missingBytes > 0)
    problems.push(
      `${goneText({ id: file.id, path: file.logPath }, file.size)}, so the withheld lines in the next ${counted(missingBytes, "byte")} cannot be sent`,
    );
  const withheld = found?.records;
  // A line without a timestamp has that of an earlier line, however far back.
  const leadBytes = hasLineTimes ? Number.POSITIVE_INFINITY : reader.leadBytes;
  const ranges =
    withheld === undefined
      ? clip([searched], [file.from - leadBytes, file.to])
      : clip(union(clip(withheld.ranges, searched).map(([from, to]) => [from - leadBytes, to])), searched);
  const startsInRange = ranges[0]?.[0] === 0 && beginsInRange;
  return {
    key: file.id,
    file,
    reader,
    path: candidate.path,
    bytes: withheld?.bytesIn(within(0)) ?? bytesIn(clip([within(0)], [file.from, file.to])),
    ranges,
    problems,
    ...(withheld && { withheld }),
    ...(hasLineTimes && { times: { sinceMs, untilMs, startsInRange } }),
    chosenBy: hasLineTimes ? "line times" : "file times",
  };
}

/** Whether the file's task may yet sample or skip lines in these unshipped bytes. */
function mayWithholdMore({ id, context }: StoredFile, unshipped: readonly ByteRange[]): boolean {
  const { sample, rateLimit } = context.entry;
  if (sample === undefined && rateLimit?.maxBacklogBytes === undefined) return false;
  return context.deps.checkpoints.get(id) !== undefined && bytesIn(unshipped) > 0;
}

/** An exactly-once entry resumes without its data directory, but Kafka has no positions of files that are shipped and deleted. */
function mayHaveLostHistory({ scanned, checkpoints }: SinkRuntime, { sinceMs }: Selection): boolean {
  if (!scanned.values().some(({ entry }) => entry.delivery === "exactly-once")) return false;
  return msOf(statOf(checkpoints.folder)?.birthtimeNs ?? 0n) > sinceMs;
}

function beginnings({ sinceMs }: Selection, oldestMs: ReadonlyMap<string, number>): readonly string[] {
  return [...oldestMs].flatMap(([path, ms]) =>
    ms > sinceMs ? `${path}: nothing before ${timeText(ms)} is on disk` : [],
  );
}

/** Only the delivery log knows the files that were deleted from the middle of a log. */
async function goneFiles(
  selection: Selection,
  search: Search & { readonly examined: ReadonlySet<string> },
): Promise<readonly string[]> {
  const { runtime, examined } = search;
  const notes: string[] = [];
  for (const { id, path, segments } of (await deliveredFiles(runtime, selection, search)).files) {
    const [first, last] = [segments[0], segments.at(-1)];
    if (examined.has(id) || first === undefined || last === undefined) continue;
    using file = await findStored(runtime.scanned, { id, path }, search);
    if (file !== undefined) continue;
    notes.push(
      `${path}: the file that was read from ${timeText(first.firstMs)} to ${timeText(last.lastMs)} is gone`,
    );
  }
  return notes;
}

function timeText(ms: number): string {
  return withoutFraction(new Date(ms).toISOString());
}
