/**
 * Chooses the files and byte ranges of a replay. A repair names them itself. A replay of a time range lists each log's files,
 * dates them, opens those that may have lines to send, and bisects them by their timestamps. What it cannot send, it reports.
 */

import { dirname, join } from "node:path";
import type { Abortable } from "../../base/async/abort.ts";
import { type ByteRange, bytesIn, clip, subtract, union } from "../../base/byte-ranges.ts";
import { errorCode, errorMessage } from "../../base/errors.ts";
import { memoize } from "../../base/memoize.ts";
import { changingPartOf, isDate, sourceOfArchive } from "../../base/patterns/rotated-names.ts";
import { counted, withoutFraction } from "../../base/text/format.ts";
import type { PlannedFile } from "../../conf/fleet/history-query.ts";
import type { FileRanges, Selection } from "../../conf/fleet/replay.ts";
import { PathSelection } from "../files/path-selection.ts";
import { statOf } from "../files/stat.ts";
import { fileKeyOf, mayBeGrowing, msOf } from "../files/times.ts";
import { ZONE_SPAN_MS } from "../pipeline/rules/time/line-times.ts";
import type { SinkRuntime } from "../runtime/sink-runtime.ts";
import { idRangesOf } from "../state/checkpoints/stream-ids.ts";
import { previousDatedFile } from "./adjacent-files.ts";
import { deliveredFiles } from "./delivered.ts";
import { DISORDER_MS, LineSearch } from "./line-search.ts";
import { RecordReader } from "./read-records.ts";
import {
  type Candidate,
  contextOfFile,
  findStored,
  isAmbiguous,
  listCandidates,
  openStored,
  readHead,
  type StoredFile,
  startsLike,
} from "./stored-files.ts";
import { findWithheld, releasingRules } from "./withheld.ts";
import {
  emptyHistory,
  type IdHistory,
  type OwedLines,
  readWithheldHistory,
  type WithheldHistory,
} from "./withheld-history.ts";
import type { WithheldRecords } from "./withheld-records.ts";

/** A file up to this size is read whole, so the order of its timestamps doesn't matter. */
const WHOLE_BYTES_MAX = 1024 * 1024;
/** The files are listed again until nothing new appears, because rotation may rename them in between. */
const LISTINGS_MAX = 20;
const RELIST_MS = 500;

/** The part of one file that a replay sends. It is valid until the next source is requested. */
export interface ReplaySource extends PlannedFile {
  /** Names the source in the replay's progress. A repair has a source for each topic of a file. */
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

/** Which lines of its time range a replay sends. */
type Goal =
  | { readonly kind: "send-all" }
  /** `--withheld`: only the lines that live shipping has left out. The history says which files have any. */
  | { readonly kind: "send-withheld"; readonly history: WithheldHistory };

/** The state of a search by time, which lasts over all its listings. */
interface TimeSearch extends Search {
  readonly selection: Selection;
  readonly goal: Goal;
  readonly wanted: PathSelection;
  /** The file IDs that have been sources. */
  readonly examined: Set<string>;
  /** By {@link listedKeyOf}: the files that were examined or passed over, with their dates. */
  readonly handled: Map<string, DatedFile>;
  /** By log path: the earliest time that is on disk. */
  readonly oldestMs: Map<string, number>;
  /** The disk errors of the current listing. The next listing tries their files again. */
  errors: unknown[];
}

/** A file, and when its first line was written. */
interface DatedFile {
  readonly candidate: Candidate;
  readonly firstMs: number;
  /** Before `firstMs` if the file begins in the hour that repeats at the end of DST. */
  readonly earliestMs: number;
  readonly hasLineTimes: boolean;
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
    using file = await findStored(search.runtime, { id, path }, search);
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
export async function* timeSources(selection: Selection, options: Search): AsyncGenerator<ReplaySource> {
  const { runtime, findings } = options;
  const goal: Goal = selection.isWithheld
    ? { kind: "send-withheld", history: await readWithheldHistory(runtime, selection, options) }
    : { kind: "send-all" };
  const search: TimeSearch = {
    ...options,
    selection,
    goal,
    wanted: new PathSelection(selection.path, runtime),
    examined: new Set(options.finished),
    handled: new Map(),
    oldestMs: new Map(),
    errors: [],
  };

  for (let listings = 1; ; listings += 1) {
    const handledBefore = search.handled.size;
    search.errors = [];
    for (const files of await listLogs(search)) yield* sourcesOfLog(files, search);
    if (!mustListAgain(search, { listings, handledBefore })) break;
    // An archive may be unreadable because it is still being written.
    if (search.errors.length > 0) await runtime.sink.deps.clock.sleep(RELIST_MS, options);
  }

  findings.problems.push(...search.errors.map((error) => errorMessage(error)));
  for (const [logPath, oldestMs] of search.oldestMs)
    if (oldestMs > selection.sinceMs)
      findings.notes.add(`${logPath}: nothing before ${timeText(oldestMs)} is on disk`);
  if (goal.kind === "send-withheld") reportUnsentWithheld(goal.history, search);
  else await noteGoneFiles(search);
}

function mustListAgain(
  { handled, errors }: TimeSearch,
  { listings, handledBefore }: { readonly listings: number; readonly handledBefore: number },
): boolean {
  if (listings >= LISTINGS_MAX) return false;
  // A file that is renamed during a listing can be missing from it, so one listing proves nothing.
  if (listings === 1) return true;
  if (handled.size > handledBefore) return true;
  return errors.some((error) => errorCode(error) === "EMOVED");
}

/** Keeps a disk error for the findings. Throws an abort or a bug. */
function noteError(error: unknown, file: Candidate, search: TimeSearch): void {
  search.signal.throwIfAborted();
  if (errorCode(error) === undefined) throw error;
  if (errorCode(error) !== "EUNREADABLE" || !isBeingCompressed(file)) search.errors.push(error);
}

/** An archive is unreadable while it is being written, but its original has the same lines. */
function isBeingCompressed({ path, stats, listing, context }: Candidate): boolean {
  const source = sourceOfArchive(path);
  if (source === path || !mayBeGrowing(stats, context.deps.clock.wallMs())) return false;
  const original = listing.find((one) => one.path === source)?.stats;
  return original !== undefined && original.size > 0n && original.mtimeNs <= stats.birthtimeNs;
}

/** The files of each log, oldest first. So are the logs, because `app-1.log.gz` is listed as one, and may precede `app.log`. */
async function listLogs(search: TimeSearch): Promise<readonly (readonly DatedFile[])[]> {
  const logs: (readonly DatedFile[])[] = [];
  for (const context of [...search.runtime.scanned.values()]) {
    const candidates = await listCandidates(context, (path) => search.wanted.hasAnyOf(path), search);
    for (const files of Map.groupBy(candidates, (one) => one.logPath).values()) {
      const byMtime = files.toSorted((a, b) => Number(a.stats.mtimeNs - b.stats.mtimeNs));
      const dated: DatedFile[] = [];
      for (const [index, candidate] of byMtime.entries()) {
        try {
          dated.push(await dateFile(candidate, { previous: byMtime[index - 1] }, search));
        } catch (error) {
          // A file that only has a similar name may be another program's, and need not be readable.
          const mayBeForeign = candidate.role === "candidate" && errorCode(error) === "EUNREADABLE";
          if (!mayBeForeign) noteError(error, candidate, search);
        }
      }
      if (dated.length > 0) logs.push(dated.sort(oldestFirst));
    }
  }
  return logs.sort((a, b) => oldestFirst(a[0]!, b[0]!));
}

function oldestFirst(a: DatedFile, b: DatedFile): number {
  return a.firstMs - b.firstMs || Number(a.candidate.stats.mtimeNs - b.candidate.stats.mtimeNs);
}

/** A log's entry and a catch-all entry may both list a file. Only its content tells whose it is. */
function listedKeyOf({ stats, context }: Candidate): string {
  return `${fileKeyOf(stats)} ${context.entry.path}`;
}

/** Dates a file by its first timestamp, or else by its file times. `previous` is the log's file with the next earlier mtime. */
async function dateFile(
  candidate: Candidate,
  { previous }: { readonly previous: Candidate | undefined },
  search: TimeSearch,
): Promise<DatedFile> {
  // A handled file is not read again. It only dates the end of the file before it.
  const known = search.handled.get(listedKeyOf(candidate));
  if (known !== undefined) return { ...known, candidate };

  // No time zone can move the lines of an old file into the range, so its head is not worth reading.
  const mtimeMs = msOf(candidate.stats.mtimeNs);
  const isOld = mtimeMs < search.selection.sinceMs - ZONE_SPAN_MS;
  const head = isOld ? undefined : await searchOfHead(candidate, search);
  const lineMs = head?.firstMs();
  const firstMs = lineMs ?? Math.min(mtimeMs, startByFileTimes(candidate, previous));
  return {
    candidate,
    firstMs,
    earliestMs: head?.earliestMs() ?? firstMs,
    hasLineTimes: lineMs !== undefined,
  };
}

async function searchOfHead(candidate: Candidate, options: Abortable): Promise<LineSearch> {
  const { context, logPath, stats } = candidate;
  const head = await readHead(candidate, options);
  const read = (position: number, length: number) => head.subarray(position, position + length);
  const file = { read, size: head.length, logPath, mtimeMs: msOf(stats.mtimeNs) };
  return new LineSearch(file, context.entry, context.deps.clock.wallMs());
}

/** The earliest time at which a file may have begun. */
function startByFileTimes({ stats, role }: Candidate, previous: Candidate | undefined): number {
  if (previous !== undefined) return msOf(previous.stats.mtimeNs);
  // The btime of a copy or an archive is later than its mtime, and is useless.
  const hasUsableBtime = role === "live" && stats.birthtimeNs <= stats.mtimeNs;
  return hasUsableBtime ? msOf(stats.birthtimeNs) : 0;
}

/** The sources in those files of a log that no earlier listing has handled. A file stays open while its sources are in use. */
async function* sourcesOfLog(files: readonly DatedFile[], search: TimeSearch): AsyncGenerator<ReplaySource> {
  const { handled, examined } = search;
  for (const [index, dated] of files.entries()) {
    const key = listedKeyOf(dated.candidate);
    if (handled.has(key)) continue;
    using opened = new DisposableStack();
    let sources: readonly ReplaySource[] = [];
    try {
      const mustOpen =
        mayOverlap(dated, { next: files[index + 1] }, search.selection) ||
        (await mayHaveOwedLines(dated, search));
      const file = mustOpen ? opened.use(await openStored(dated.candidate, search)) : undefined;
      if (file !== undefined) sources = await sourcesOfFile(file, dated, search);
      else if (mustOpen) noteAmbiguous(dated.candidate, search);
      noteStart(dated, file, search);
    } catch (error) {
      noteStart(dated, undefined, search);
      noteError(error, dated.candidate, search);
      continue;
    }
    handled.set(key, dated);
    for (const source of sources) {
      examined.add(source.file.id);
      yield source;
    }
  }
}

/** Only an open file's log is certain. Any other file that begins before the range may cover it for each of its possible logs. */
function noteStart(
  { candidate, earliestMs }: DatedFile,
  file: StoredFile | undefined,
  search: TimeSearch,
): void {
  const { oldestMs, selection, wanted } = search;
  // Each day of a dated log has its own path, and only the first one in the range tells where the log begins.
  const previous = isDate(changingPartOf(candidate.logPath).suffix)
    ? previousDatedFile(candidate)
    : undefined;
  if (previous && wanted.hasAnyOf(previous.logPath) && msOf(previous.stats.mtimeNs) >= selection.sinceMs)
    return;
  const mayCover = file === undefined && earliestMs <= selection.sinceMs;
  for (const log of mayCover ? candidate.possibleLogs : [(file ?? candidate).logPath])
    if (wanted.hasAnyOf(log)) oldestMs.set(log, Math.min(earliestMs, oldestMs.get(log) ?? earliestMs));
}

/** Call this for a file of the time range that is not known to belong to the entry. */
function noteAmbiguous(file: Candidate, search: TimeSearch): void {
  const { path, logPath, stats } = file;
  const { suffix, template } = changingPartOf(path);
  if (!isAmbiguous(file) || suffix === "" || stats.size === 0n) return;
  if (search.goal.kind !== "send-all" || !search.wanted.hasAnyOf(logPath)) return;
  const names = join(dirname(path), `${template}#`.replace(/[#@]+/g, "*"));
  search.findings.notes.add(
    `${logPath}: files named like ${names} are not sent, because they may be another program's. If they are its rotated files, set "rotated" in the entry`,
  );
}

/** Whether a file may have lines of the time range. `next` is the file that follows it in its log. */
function mayOverlap(
  { candidate, earliestMs, hasLineTimes }: DatedFile,
  { next }: { readonly next: DatedFile | undefined },
  { sinceMs, untilMs }: Selection,
): boolean {
  const mtimeMs = msOf(candidate.stats.mtimeNs);
  if (!hasLineTimes) return earliestMs < untilMs && mtimeMs >= sinceMs;
  // Timestamps can be out of order, so the range has a margin at both ends.
  if (earliestMs >= untilMs + DISORDER_MS) return false;
  if (mtimeMs >= sinceMs - DISORDER_MS) return true;
  // Timestamps can be ahead of the mtime. Only the next file's first timestamp proves that this file ends before the range.
  if (next === undefined || !next.hasLineTimes) return true;
  return next.firstMs >= sinceMs - DISORDER_MS;
}

/** Whether the history may list withheld lines of the range in this file. The replay must then examine the file, whatever its dates. */
async function mayHaveOwedLines({ candidate }: DatedFile, search: TimeSearch): Promise<boolean> {
  const { goal } = search;
  if (goal.kind === "send-all") return false;
  const isOwed = ({ id }: { readonly id: string }) => goal.history.byId.get(id)?.owed !== undefined;
  const owing = candidate.checkpoints.filter((checkpoint) => idRangesOf(checkpoint).some(isOwed));
  return await startsLike(candidate, owing, search);
}

async function sourcesOfFile(
  file: StoredFile,
  dated: DatedFile,
  search: TimeSearch,
): Promise<readonly ReplaySource[]> {
  if (!search.wanted.has(file.source?.checkpoint ?? { path: file.logPath, folder: dated.candidate.folder }))
    return [];
  const sources: ReplaySource[] = [];
  for (const idRange of file.idRanges) {
    if (search.examined.has(idRange.id) || idRange.from >= file.size) continue;
    sources.push(await sourceOf({ ...file, ...idRange }, dated, search));
  }
  return sources;
}

/** Where the time range is in one file. */
interface Located {
  readonly file: StoredFile;
  readonly reader: RecordReader;
  readonly hasLineTimes: boolean;
  /** The file's first line is in the time range. */
  readonly beginsInRange: boolean;
  /** The bytes whose timestamps are in the time range, widened by a margin. The whole file if it has no timestamps. */
  readonly bytesWithin: (marginMs: number) => ByteRange;
  /** The bytes in which to look for records. */
  readonly searched: ByteRange;
  /** How far before a byte range to start reading. */
  readonly leadBytes: number;
}

/** The part of a source that depends on the goal. */
type Chosen = Pick<ReplaySource, "ranges" | "bytes" | "problems" | "withheld">;

/** The source for the bytes of a file that have one file ID. */
async function sourceOf(file: StoredFile, dated: DatedFile, search: TimeSearch): Promise<ReplaySource> {
  const { goal, selection, findings } = search;
  const { sinceMs, untilMs } = selection;
  const { candidate, hasLineTimes } = dated;
  const reader = new RecordReader(file, goal.kind === "send-withheld" ? releasingRules : undefined);
  const located = locateTimeRange({ file, reader }, dated, selection);
  if (hasLineTimes && [sinceMs, untilMs].some((ms) => reader.search.repeatsAround(ms)))
    findings.notes.add(
      `${file.logPath} has local times that occur twice, because daylight saving time ends. Such a line is sent if either time is in the range`,
    );
  const chosen =
    goal.kind === "send-withheld" ? await chooseWithheld(located, goal.history, search) : chooseAll(located);
  const startsInRange = located.beginsInRange && chosen.ranges[0]?.[0] === 0;
  return {
    key: file.id,
    file,
    reader,
    path: candidate.path,
    ...chosen,
    ...(hasLineTimes && { times: { sinceMs, untilMs, startsInRange } }),
    chosenBy: hasLineTimes ? "line times" : "file times",
  };
}

function locateTimeRange(
  { file, reader }: Pick<Located, "file" | "reader">,
  { firstMs, earliestMs, hasLineTimes }: DatedFile,
  { sinceMs, untilMs }: Selection,
): Located {
  const whole: ByteRange = [0, file.size];
  const bytesWithin = memoize((marginMs: number): ByteRange => {
    if (!hasLineTimes) return whole;
    return [
      reader.search.offsetOf(sinceMs - marginMs, "early"),
      reader.search.offsetOf(untilMs + marginMs, "late"),
    ];
  });
  return {
    file,
    reader,
    hasLineTimes,
    beginsInRange: [earliestMs, firstMs].some((ms) => ms >= sinceMs && ms < untilMs),
    bytesWithin,
    searched: file.size > WHOLE_BYTES_MAX ? bytesWithin(DISORDER_MS) : whole,
    // A line without a timestamp has the timestamp of an earlier line, however far back.
    leadBytes: hasLineTimes ? Number.POSITIVE_INFINITY : reader.leadBytes,
  };
}

function chooseAll({ file, bytesWithin, searched, leadBytes }: Located): Chosen {
  return {
    ranges: clip([searched], [file.from - leadBytes, file.to]),
    bytes: bytesIn(clip([bytesWithin(0)], [file.from, file.to])),
    problems: [],
  };
}

async function chooseWithheld(
  located: Located,
  { byId }: WithheldHistory,
  search: TimeSearch,
): Promise<Chosen> {
  const { file, reader, hasLineTimes, beginsInRange, bytesWithin, searched, leadBytes } = located;
  const { runtime, selection, findings } = search;
  const history = byId.get(file.id) ?? emptyHistory(file.logPath);
  const [nearbyFrom, nearbyTo] = bytesWithin(DISORDER_MS);
  const { records, problems, notes } = await findWithheld(file, {
    runtime,
    history,
    rules: reader.settings.rules,
    metadata: reader.settings.metadata,
    sinceMs: selection.sinceMs,
    untilMs: selection.untilMs,
    hasLineTimes,
    searched,
    // The lines before the first timestamp are in the range if the file begins in it.
    nearby: [beginsInRange ? 0 : nearbyFrom, nearbyTo],
  });
  for (const note of notes) findings.notes.add(note);
  if (mayWithholdMore(file, clip([bytesWithin(0)], [history.end, file.size])))
    findings.notes.add(
      `${file.logPath} has lines of the range that the agent has not shipped yet. If it withholds them, they need another replay. "logctl verify --drained" waits for the backlog`,
    );
  const withLead = clip(records.ranges, searched).map(([from, to]): ByteRange => [from - leadBytes, to]);
  return {
    ranges: clip(union(withLead), searched),
    bytes: records.bytesIn(bytesWithin(0)),
    problems: [...problems, ...shortCopyProblems(file, history)],
    withheld: records,
  };
}

/** Whether the file's task may yet sample or skip lines in these unshipped bytes. */
function mayWithholdMore({ id, context }: StoredFile, unshipped: readonly ByteRange[]): boolean {
  const { sample, rateLimit } = context.entry;
  if (sample === undefined && rateLimit?.maxBacklogBytes === undefined) return false;
  return context.deps.checkpoints.get(id) !== undefined && bytesIn(unshipped) > 0;
}

/** A copy that was made before the original's last write may lack withheld lines. */
function shortCopyProblems(
  { id, logPath, size }: StoredFile,
  { owed }: Readonly<IdHistory>,
): readonly string[] {
  if (owed === undefined || owed.to <= size) return [];
  return [
    `${goneText({ id, path: logPath }, size)}, so the withheld lines in the next ${counted(owed.to - size, "byte")} cannot be sent`,
  ];
}

/** Reports the withheld lines that no source has covered, and those that the history may not know. */
function reportUnsentWithheld(history: WithheldHistory, search: TimeSearch): void {
  const { runtime, selection, findings, examined } = search;
  if (history.coveredSinceMs > selection.sinceMs)
    findings.problems.push(
      `the delivery log begins at ${timeText(history.coveredSinceMs)}, so lines that were withheld earlier may be left out. Start the range later, or replay it without --withheld`,
    );
  if (mayHaveLostHistory(runtime, selection))
    findings.notes.add(
      "the data directory was created after the start of the range. If it replaces a lost one, the withheld lines of deleted files are not reported",
    );
  // Whatever has kept a file from being examined, its withheld lines were not sent.
  for (const [id, { path, owed }] of history.byId)
    if (owed !== undefined && !examined.has(id))
      findings.problems.push(unsentText({ id, path }, owed, runtime));
}

/** An exactly-once entry resumes without its data directory, but Kafka has no positions of files that are shipped and deleted. */
function mayHaveLostHistory({ scanned, checkpoints }: SinkRuntime, { sinceMs }: Selection): boolean {
  if (!scanned.values().some(({ entry }) => entry.delivery === "exactly-once")) return false;
  return msOf(statOf(checkpoints.folder)?.birthtimeNs ?? 0n) > sinceMs;
}

/** Only the delivery log knows the files that were deleted from the middle of a log. */
async function noteGoneFiles(search: TimeSearch): Promise<void> {
  const { runtime, selection, findings, examined } = search;
  for (const { id, path, segments } of (await deliveredFiles(runtime, selection, search)).files) {
    const first = segments[0];
    const last = segments.at(-1);
    if (examined.has(id) || first === undefined || last === undefined) continue;
    using file = await findStored(runtime, { id, path }, search);
    if (file !== undefined) continue;
    findings.notes.add(
      `${path}: the file that was read from ${timeText(first.firstMs)} to ${timeText(last.lastMs)} is gone`,
    );
  }
}

function unsentText(
  file: { readonly id: string; readonly path: string },
  { lines }: OwedLines,
  runtime: SinkRuntime,
): string {
  const cause =
    contextOfFile(runtime, file) === undefined ? `${file.path} has no entry any more` : goneText(file);
  return `${cause}, so ${lines === undefined ? "its withheld lines" : counted(lines, "withheld line")} cannot be sent`;
}

/** `size` is that of a copy that was made before the file's last lines were written. */
function goneText({ id, path }: { readonly id: string; readonly path: string }, size?: number): string {
  return `${path} (file ${id}) ${size === undefined ? "is no longer on disk" : `has only a copy of its first ${counted(size, "byte")}`}`;
}

function timeText(ms: number): string {
  return withoutFraction(new Date(ms).toISOString());
}
