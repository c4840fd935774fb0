/** Chooses the files and byte ranges of a replay. */

import type { Abortable } from "../../base/async/abort.ts";
import { type ByteRange, bytesIn, clip, subtract, union } from "../../base/byte-ranges.ts";
import { errorCode, errorMessage } from "../../base/errors.ts";
import { counted, someOf, withoutFraction } from "../../base/text/format.ts";
import type { PlannedFile } from "../../conf/fleet/history-query.ts";
import { type FileRanges, pathMatcher, type Selection } from "../../conf/fleet/replay.ts";
import { fileKeyOf, msOf } from "../files/times.ts";
import { ZONE_SPAN_MS } from "../pipeline/rules/time/line-times.ts";
import type { SinkRuntime } from "../runtime/sink-runtime.ts";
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
import { releasingRules, WithheldHistory } from "./withheld.ts";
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
  /** The bytes whose timestamps are in or near the time range. */
  readonly nearby?: ByteRange;
  /** If set, only these records are sent. */
  readonly withheld?: WithheldRecords;
  /** If set, only the records with a time in this range. `startsInRange` is for lines before the first timestamp. */
  readonly times?: Pick<Selection, "sinceMs" | "untilMs"> & { readonly startsInRange: boolean };
  readonly topic?: FileRanges["topic"];
}

/** Complete once the sources are exhausted. */
export interface Findings {
  readonly problems: string[];
  readonly notes: string[];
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
    // A range of missing records can span skipped ones.
    const shipped = subtract(ranges, await search.runtime.checkpoints.skips.rangesOf(id));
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
        ranges: shipped,
        topic,
        chosenBy: "file times",
      };
  }
}

/** The files with lines of a time range, oldest first within each log. */
export async function* timeSources(selection: Selection, search: Search): AsyncGenerator<ReplaySource> {
  const { runtime, findings } = search;
  const ids = new Set(search.finished);
  const sources = new Map<string, Searched>();
  /** By {@link fileKeyOf}: the files that have been dealt with, and the time at which each begins. */
  const handled = new Map<string, number>();
  const oldestMs = new Map<string, number>();
  const history = selection.isWithheld ? await WithheldHistory.read(runtime, selection, search) : undefined;
  const mayHaveWithheld = (candidate: Candidate) =>
    startsLike(
      candidate,
      candidate.checkpoints.filter((one) => history?.hasWithheld(one)),
      search,
    );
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
        Math.min(oldestMs.get(logPath) ?? Number.POSITIVE_INFINITY, files[0]?.firstMs ?? 0),
      );
      for (const [index, dated] of files.entries()) {
        const key = fileKeyOf(dated.candidate.stats);
        if (handled.has(key)) continue;
        using opened = new DisposableStack();
        let source: ReplaySource | undefined;
        try {
          const isWanted =
            mayOverlap(dated, files[index + 1], selection) ||
            (!dated.hasLineTimes && (await mayHaveWithheld(dated.candidate)));
          const file = opened.use(isWanted ? await openStored(dated.candidate, search) : undefined);
          if (file !== undefined && !ids.has(file.id) && file.size > 0)
            source = await sourceOf(file, dated, { ...selection, history });
        } catch (error) {
          failed(error);
          continue;
        }
        handled.set(key, dated.firstMs);
        if (source === undefined) continue;
        ids.add(source.file.id);
        sources.set(source.file.id, { size: source.file.size, nearby: source.nearby ?? [0, 0] });
        yield source;
      }
    }
    isSettled = listings >= LISTINGS_MAX || (listings > 1 && !hasMoved && handled.size === before);
    // An archive may be unreadable because it is still being written.
    if (!isSettled && errors.length > 0) await runtime.sink.deps.clock.sleep(RELIST_MS, search);
  }
  findings.problems.push(...errors);
  findings.notes.push(...(history?.notes ?? []), ...beginnings(selection, oldestMs));
  if (history === undefined) findings.notes.push(...(await goneFiles(selection, { ...search, ids })));
  else await reportUnsent(history, { ...search, sources, logs: oldestMs });
}

interface Searched {
  readonly size: number;
  readonly nearby: ByteRange;
}

/** Accounts for the withheld lines that no source has. `sources` are by file ID, and `logs` has the paths with any file. */
async function reportUnsent(
  history: WithheldHistory,
  search: Search & {
    readonly sources: ReadonlyMap<string, Searched>;
    readonly logs: ReadonlyMap<string, unknown>;
  },
): Promise<void> {
  const { runtime, findings, finished, sources, logs } = search;
  const { problems, notes } = findings;
  problems.push(...history.problems);
  const outside = new Set<string>();
  for (const { lines, to, ...file } of history.withheldLines()) {
    const source = sources.get(file.id);
    if (source === undefined && finished.has(file.id)) continue;
    const unsent = `so ${counted(lines, "withheld line")} cannot be sent`;
    if (contextOf(runtime.scanned, file.path) === undefined)
      problems.push(`${file.path} has no entry any more, ${unsent}`);
    else if (source === undefined && !(await isOnDisk(file, search)))
      problems.push(`${goneText(file)}, ${unsent}`);
    else if (source !== undefined && source.size < to)
      problems.push(
        `${goneText(file, source.size)}, so the withheld lines in the next ${counted(to - source.size, "byte")} cannot be sent`,
      );
    else if (history.hasWithheldOutside(file.id, source?.nearby ?? [0, 0])) outside.add(file.path);
  }
  if (outside.size > 0)
    notes.unshift(
      `not sent: lines that were withheld during the range, but have timestamps outside it, in ${someOf([...outside])}. Widen the range, or check the entry's "timeZone"`,
    );
  const late = [...history.logsWithheldLater().difference(logs)];
  if (late.length > 0)
    notes.unshift(
      `if the agent was behind, the range may have had withheld lines in logs that it read later and that are gone: ${someOf(late)}`,
    );
}

/** `size` is that of a copy that was made before the file's last lines were written. */
function goneText({ id, path }: { readonly id: string; readonly path: string }, size?: number): string {
  return `${path} (file ${id}) ${size === undefined ? "is no longer on disk" : `has only a copy of its first ${counted(size, "byte")}`}`;
}

/** A file, and when its first line was written. */
interface Dated {
  readonly candidate: Candidate;
  readonly firstMs: number;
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
          const lineMs = knownMs ?? (isOld ? undefined : await firstLineMs(candidate, search));
          const firstMs = lineMs ?? Math.min(mtimeMs, startByFileTimes(candidate, previousMs));
          dated.push({ candidate, firstMs, hasLineTimes: lineMs !== undefined });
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

async function firstLineMs(candidate: Candidate, options: Abortable): Promise<number | undefined> {
  const { context, logPath, stats } = candidate;
  const head = await readHead(candidate, options);
  const read = (position: number, length: number) => head.subarray(position, position + length);
  const file = { read, size: head.length, logPath, mtimeMs: msOf(stats.mtimeNs) };
  return new LineSearch(file, context.entry, context.deps.clock.wallMs()).firstMs();
}

/** A file begins when the previous one ends. The btime of a copy or an archive is later than its mtime, and is useless. */
function startByFileTimes(
  { stats: { birthtimeNs, mtimeNs }, role }: Candidate,
  previousMs: number | undefined,
): number {
  return previousMs ?? (role === "live" && birthtimeNs <= mtimeNs ? msOf(birthtimeNs) : 0);
}

function mayOverlap(
  { candidate, firstMs, hasLineTimes }: Dated,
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
  { candidate, firstMs, hasLineTimes }: Dated,
  { sinceMs, untilMs, history }: Selection & { readonly history: WithheldHistory | undefined },
): Promise<ReplaySource> {
  const reader = new RecordReader(file, history && releasingRules);
  const { search, settings } = reader;
  const whole: ByteRange = [0, file.size];
  const within = (marginMs: number): ByteRange => [
    search.offsetOf(sinceMs - marginMs, "early"),
    search.offsetOf(untilMs + marginMs, "late"),
  ];
  const nearby = hasLineTimes ? within(DISORDER_MS) : whole;
  const searched = file.size > WHOLE_BYTES_MAX ? nearby : whole;
  const expected = hasLineTimes ? within(0) : whole;
  const withheld = await history?.recordsOf(file, { rules: settings.rules, hasLineTimes, searched });
  // A line without a timestamp has that of an earlier line, however far back.
  const leadBytes = hasLineTimes ? Number.POSITIVE_INFINITY : reader.leadBytes;
  const ranges =
    withheld === undefined
      ? [searched]
      : clip(union(clip(withheld.ranges, searched).map(([from, to]) => [from - leadBytes, to])), searched);
  const startsInRange = ranges[0]?.[0] === 0 && firstMs >= sinceMs && firstMs < untilMs;
  return {
    key: file.id,
    file,
    reader,
    path: candidate.path,
    bytes: withheld?.bytesIn(expected) ?? Math.max(0, expected[1] - expected[0]),
    ranges,
    nearby: [startsInRange ? 0 : nearby[0], nearby[1]],
    ...(withheld && { withheld }),
    ...(hasLineTimes && { times: { sinceMs, untilMs, startsInRange } }),
    chosenBy: hasLineTimes ? "line times" : "file times",
  };
}

function beginnings({ sinceMs }: Selection, oldestMs: ReadonlyMap<string, number>): readonly string[] {
  return [...oldestMs].flatMap(([path, ms]) =>
    ms > sinceMs ? `${path}: nothing before ${timeText(ms)} is on disk` : [],
  );
}

/** Only the delivery log knows the files that were deleted from the middle of a log. */
async function goneFiles(
  selection: Selection,
  search: Search & { readonly ids: ReadonlySet<string> },
): Promise<readonly string[]> {
  const { runtime, ids } = search;
  const notes: string[] = [];
  for (const { id, path, segments } of (await deliveredFiles(runtime, selection, search)).files) {
    const [first, last] = [segments[0], segments.at(-1)];
    if (ids.has(id) || first === undefined || last === undefined || (await isOnDisk({ id, path }, search)))
      continue;
    notes.push(
      `${path}: the file that was read from ${timeText(first.firstMs)} to ${timeText(last.lastMs)} is gone`,
    );
  }
  return notes;
}

async function isOnDisk(
  wanted: { readonly id: string; readonly path: string },
  search: Search,
): Promise<boolean> {
  using file = await findStored(search.runtime.scanned, wanted, search);
  return file !== undefined;
}

function timeText(ms: number): string {
  return withoutFraction(new Date(ms).toISOString());
}
