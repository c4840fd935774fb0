import { basename, dirname } from "node:path";
import { compareSuffixes, FOLDER_DATE } from "../../../../base/patterns/rotated-names.ts";
import { KERNEL_TICK_MS } from "../../../files/times.ts";
import type { OpenFile } from "../registry/open-file.ts";
import { type Age, compareAges } from "../stream/age.ts";
import { IDLE_MS } from "../stream/idle-rule.ts";

/** A file that is still written this long after the next one began to wait belongs to another writer. */
const SERIES_OVERLAP_MS = 10_000;
/** A file waits this long for an earlier one that a scan has found but not opened. */
const POSTPONED_WAIT_MS = 10_000;

/** Far more than a worker logs when it starts, and less than the usual sizes for rotation. */
export const FILLED_BYTES = 512 * 1024;

const KUBELET_LOG = /\/var\/log\/pods\/[^/]+\/[^/]+\/\d+\.log$/;

/** A date, with any time or counter that follows it. */
const DATE = /(?:19|20)\d\d[._:-]?[01]\d[._:-]?[0-3]\d(?:[\d._:T-]*\d)?/;

/** Seconds since the Unix epoch, which `rotatelogs` appends by default. */
const UNIX_TIME = /(?<!\d)1[6-9]\d{8}(?!\d)/;

/** A date with the year at its end. The name does not say whether the day or the month comes first. */
const YEAR_LAST = /(?<!\d)[0-3]?\d[._-][0-3]?\d[._-](?:19|20)\d\d(?!\d)/;

/** A weekday (`%a` or `%A` of strftime) at the end of the name: `ceph-mon.1.log` has none. */
const WEEKDAY = /(?<![a-z])(?:mon|tue|wed|thu|fri|sat|sun)(?:[a-z]{0,3}day)?(?=(?:\.[a-z]+)?$)/i;

/** The last number in a name, with its separator. */
const COUNTER = /[._-]?(\d+)(?=\D*$)/;

/** A counter after the extension. */
const APPENDED_NUMBER = /\.\d+$/;

/** What an active file's path says about its position in a series. */
interface SeriesName {
  /** The path without the part that changes from file to file. */
  readonly series: string;
  /** The sortable part of its dates, which may be blank. Undefined if the path has no date. */
  readonly date: string | undefined;
  /** The last number in its name, or 0 if there is none. After a date, only a counter at the end of the name counts. */
  readonly number: number;
  readonly hasWeekday: boolean;
  /** Whether the date begins a period. `rotatelogs` uses whole minutes, and any other Unix time may be when a worker started. */
  readonly namesPeriod: boolean;
}

type Position = Pick<SeriesName, "date" | "number">;

interface Member extends Omit<SeriesName, "series"> {
  readonly file: OpenFile;
  /** Equal for all files of a series. `link` lets them share one string. */
  key: string;
  /** The files that the writer used before and after this one. The list is circular, because names may be reused. */
  before: Member | undefined;
  next: Member | undefined;
  /** The file is not read until the file before it has reached its end. */
  isWaiting: boolean;
  /** When it first had bytes to read and had to wait, in monotonic milliseconds. */
  waitingSinceMs?: number | undefined;
}

/**
 * Orders a log whose active file changes its name: `app-2026-12-19.log`, then `-20`; or `app.1.log`, then `app.2.log`. Each
 * file is a separate log path. A file that was just opened, or whose name was reused, waits until its predecessor has been
 * read to the end. After that, both are read concurrently.
 */
export class Series {
  readonly #members = new Map<OpenFile, Member>();
  readonly #byKey = new Map<string, Set<Member>>();
  readonly #unlinked = new Set<Member>();
  /** By series: the earliest path that the last scan has left to the next one. */
  readonly #postponed = new Map<string, SeriesName>();

  add(file: OpenFile, topic: string): void {
    const { series, ...name } = parseSeriesName(file.stream.logPath);
    const key = `${topic} ${series}`;
    const member = { file, key, ...name, before: undefined, next: undefined, isWaiting: true };
    this.#members.set(file, member);
    this.#byKey.getOrInsertComputed(key, () => new Set()).add(member);
    this.#unlinked.add(member);
  }

  /** Call this after each scan, with the paths whose files it may not have opened because they changed meanwhile. */
  setPostponed(paths: readonly string[]): void {
    this.#postponed.clear();
    for (const name of paths.map(parseSeriesName)) {
      const earliest = this.#postponed.get(name.series);
      if (earliest === undefined || compareNames(name, earliest) < 0) this.#postponed.set(name.series, name);
    }
  }

  /** Links the files that a scan has opened to their predecessors. Those that follow a postponed path are left to a later call. */
  link(): void {
    if (this.#unlinked.size === 0) return;
    const keys = new Set<string>();
    for (const member of this.#unlinked) {
      if (member.isWaiting && this.#followsPostponed(member)) continue;
      this.#unlinked.delete(member);
      keys.add(member.key);
    }
    for (const key of keys) {
      const members = [...(this.#byKey.get(key) ?? [])].filter(
        (member) => !this.#unlinked.has(member) && this.#isNewestAtPath(member.file),
      );
      members.sort((a, b) => compareInSeries(a, a.file.stream.age, b, b.file.stream.age));
      for (const [at, member] of members.entries()) {
        member.key = key;
        const before = members.at(at - 1);
        const isNext =
          at === 0 ? member.date === undefined : before !== undefined && areConsecutive(before, member);
        member.before = isNext && before !== member ? before : undefined;
        member.next = members[(at + 1) % members.length];
        if (member.isWaiting) wait(member, { isFirst: at === 0 });
      }
      if (members[0] !== undefined) breakCycle(members[0]);
    }
  }

  /** Call this when a file starts a new stream. */
  startedOver(file: OpenFile): void {
    const member = this.#members.get(file);
    if (member === undefined || !isReused(member)) return;
    member.waitingSinceMs = undefined;
    wait(member, { isFirst: false });
    breakCycle(member);
  }

  before(file: OpenFile): OpenFile | undefined {
    return this.#members.get(file)?.before?.file;
  }

  isWaiting(file: OpenFile): boolean {
    return this.#members.get(file)?.isWaiting === true;
  }

  mayRead(file: OpenFile, nowMs: number): boolean {
    const member = this.#members.get(file);
    if (member?.isWaiting !== true) return true;
    const before = member.before?.file;
    member.waitingSinceMs ??= nowMs;
    if (this.#unlinked.has(member) && nowMs - member.waitingSinceMs < POSTPONED_WAIT_MS) return false;
    const mayEnd = before?.failedReads === 0 && this.#members.has(before) && !overlaps(before, member);
    // A number may also tell apart the logs of workers, which are written at the same time.
    member.isWaiting =
      mayEnd && this.#isNewestAtPath(file) && (member.date !== undefined || hasEndedBefore(before, member));
    return !member.isWaiting;
  }

  /** Call this when a file is read to its end. Returns the file that was waiting for it. */
  reachedEnd(file: OpenFile, nowMs: number): OpenFile | undefined {
    const next = this.#nextOf(file);
    if (next?.isWaiting !== true || !this.mayRead(file, nowMs)) return undefined;
    next.isWaiting = false;
    return next.file;
  }

  /** Call this when a file's own rate limit holds it back. The next file has a limit of its own if it may be another job's. */
  throttled(file: OpenFile): void {
    const next = this.#nextOf(file);
    if (next?.before === undefined || !next.isWaiting) return;
    next.isWaiting = isReused(next) || this.#haveOneWriter(next.before, next);
  }

  /** A file has ended if the next one began after its last write. Returns undefined if it has not. */
  endOf(file: OpenFile, nowMs: number): { readonly isCyclic: boolean } | undefined {
    const next = this.#beganAfter(file);
    if (next?.before === undefined) return undefined;
    // `app.log.1` may also be a copy. Then it was not written after `app.log`.
    const isCyclicWriter = APPENDED_NUMBER.test(next.file.stream.logPath) && next.file.mtimeMs > file.mtimeMs;
    const isCyclic = isReused(next) || isCyclicWriter;
    // Idleness is no evidence of a cycle. The idle rule decides whether the first reuse of a name is a loss.
    const isIdle = nowMs - file.grownAtMs >= IDLE_MS;
    return isCyclic || isIdle || this.#haveOneWriter(next.before, next) ? { isCyclic } : undefined;
  }

  /** Whether the next file may continue this one's last line. Unlike {@link endOf}, this doesn't rule out that it is a worker's. */
  mayContinue(file: OpenFile, nowMs: number): boolean {
    return this.#beganAfter(file)?.date !== undefined || this.endOf(file, nowMs) !== undefined;
  }

  remove(file: OpenFile): void {
    const member = this.#members.get(file);
    if (member === undefined) return;
    this.#members.delete(file);
    this.#unlinked.delete(member);
    const series = this.#byKey.get(member.key);
    if (series?.delete(member) === true && series.size === 0) this.#byKey.delete(member.key);
    // The next file still waits for the one that this file has waited for.
    const { before, next } = member;
    if (member.isWaiting && before !== undefined && before !== next && next?.before === member) {
      next.before = before;
      before.next = next;
    }
    member.before = undefined;
    member.next = undefined;
  }

  /** The next file, if it began after this one's last write. */
  #beganAfter(file: OpenFile): Member | undefined {
    const next = this.#nextOf(file);
    if (next?.before === undefined || file.checkpoint.birthtimeNs === 0n) return undefined;
    // An empty file may be waiting for its first line, unless its container has been replaced.
    if (file.size === 0 && !isRestartOf(file, next.file)) return undefined;
    return beganAtMs(next.before) <= beganAtMs(next) && hasEndedBefore(file, next) ? next : undefined;
  }

  #haveOneWriter(before: Member, next: Member): boolean {
    return !mayBeOfWorker(before, next) || this.#wereFilledInTurn(before, next);
  }

  /** Whether this file and a neighbor were each filled before the next began, as with a rotation by size. */
  #wereFilledInTurn({ file, before }: Member, next: Member): boolean {
    const wasFilled = (one: OpenFile | undefined) =>
      one !== undefined && one.size >= FILLED_BYTES && this.#beganAfter(one) !== undefined;
    return wasFilled(file) && (wasFilled(before?.file) || wasFilled(next.file));
  }

  #followsPostponed({ file }: Member): boolean {
    if (this.#postponed.size === 0) return false;
    const name = parseSeriesName(file.stream.logPath);
    const earliest = this.#postponed.get(name.series);
    return earliest !== undefined && compareNames(earliest, name) < 0;
  }

  #nextOf(file: OpenFile): Member | undefined {
    const next = this.#members.get(file)?.next;
    return next?.before?.file === file ? next : undefined;
  }

  /** No stream of its own path waits for such a file, so a series can't deadlock with a path. */
  #isNewestAtPath({ stream }: OpenFile): boolean {
    return stream.path.streams.at(-1) === stream;
  }
}

/** What the paths of one dated log have in common. Undefined if the path has no date. */
export function datedSeriesOf(path: string): string | undefined {
  const { series, date } = parseSeriesName(path);
  return date === undefined ? undefined : series;
}

/** For `explain` and replays: the file of the same dated series that each file would wait for, by path. */
export function predecessorsInSeries(
  files: readonly { readonly path: string; readonly age: Age }[],
): ReadonlyMap<string, string> {
  const dated = files
    .map((file) => ({ ...file, ...parseSeriesName(file.path) }))
    .filter(({ date }) => date !== undefined);
  const pairs = [...Map.groupBy(dated, ({ series }) => series).values()].flatMap((members) =>
    members
      .sort((a, b) => compareInSeries(a, a.age, b, b.age))
      .slice(1)
      .map(({ path }, at) => [path, members[at]?.path ?? ""] as const),
  );
  return new Map(pairs);
}

/** The date in the name outranks the file times. Creation times outrank mtimes, because a cycle rewrites its first file last. */
function compareInSeries(a: Position, ageOfA: Age, b: Position, ageOfB: Age): number {
  const isSameAge = ageOfA.createdMs === ageOfB.createdMs && ageOfA.writtenMs === ageOfB.writtenMs;
  const byName = a.date !== b.date || isSameAge ? compareNames(a, b) : 0;
  const byCreation = ageOfA.createdMs && ageOfB.createdMs && ageOfA.createdMs - ageOfB.createdMs;
  return byName || byCreation || compareAges(ageOfA, ageOfB);
}

/** Unlike the counters of rotated files, the numbers of a series ascend. */
function compareNames(a: Position, b: Position): number {
  return a.date === b.date ? a.number - b.number : compareSuffixes(a.date ?? "", b.date ?? "");
}

/** The kubelet names a container's log by its restart count, and starts the next instance only after the previous one has exited. */
function isRestartOf({ stream: { logPath } }: OpenFile, next: OpenFile): boolean {
  return KUBELET_LOG.test(logPath) && dirname(logPath) === dirname(next.stream.logPath);
}

/** `worker-1.log` may only be quiet for a moment when `worker-2.log` begins, so its deletion or truncation is still reported. */
function mayBeOfWorker({ namesPeriod, file }: Member, next: Member): boolean {
  if (namesPeriod || isRestartOf(file, next.file)) return false;
  if (APPENDED_NUMBER.test(file.stream.logPath)) return false;
  return next.file.mtimeMs - file.mtimeMs < IDLE_MS;
}

/** Whether both files are being written. After a stall, a poll may notice a write that is older than the next file. */
function overlaps({ grownAtMs, mtimeMs }: OpenFile, { file, waitingSinceMs = grownAtMs }: Member): boolean {
  const isWrittenSinceCreation = mtimeMs > file.stream.age.createdMs + KERNEL_TICK_MS;
  return isWrittenSinceCreation && grownAtMs - waitingSinceMs >= SERIES_OVERLAP_MS;
}

function areConsecutive(before: Member, { date, hasWeekday, number }: Member): boolean {
  return date !== undefined || hasWeekday || Math.abs(number - before.number) === 1;
}

function isReused({ hasWeekday, file }: Member): boolean {
  return hasWeekday || file.checkpoint.reusedAtMs !== undefined;
}

function wait(member: Member, { isFirst }: { readonly isFirst: boolean }): void {
  const before = member.before?.file;
  member.isWaiting = before !== undefined && (!isFirst || isReused(member));
  if (member.isWaiting && before?.failedReads === 0 && !before.awaitsFirstPoll) before.pollAt(0);
}

/** If all files of a series wait for each other, the one with the oldest mtime goes first. */
function breakCycle(start: Member): void {
  const cycle = new Set<Member>();
  let member: Member | undefined = start;
  for (; member?.isWaiting === true && !cycle.has(member); member = member.before) cycle.add(member);
  if (member?.isWaiting === true)
    [...cycle].reduce((a, b) => (b.file.mtimeMs < a.file.mtimeMs ? b : a)).isWaiting = false;
}

/** Whether the writer has moved on from a file to the next. */
function hasEndedBefore({ mtimeMs }: OpenFile, next: Member): boolean {
  return mtimeMs <= beganAtMs(next) + KERNEL_TICK_MS;
}

/** The stream began no later than this. Two weekdays are never written at the same time, so for them the mtime will do. */
function beganAtMs({ hasWeekday, file: { checkpoint, stream, mtimeMs } }: Member): number {
  return hasWeekday ? mtimeMs : (checkpoint.reusedAtMs ?? (stream.age.createdMs || stream.age.writtenMs));
}

function parseSeriesName(path: string): SeriesName {
  const [folder, name] = [dirname(path), basename(path)];
  // The digits of a Unix time may look like a date.
  const unixTime = DATE.test(name.replace(UNIX_TIME, "")) ? undefined : UNIX_TIME.exec(name)?.[0];
  const sortable = unixTime ?? DATE.exec(name)?.[0];
  const inName = sortable ?? YEAR_LAST.exec(name)?.[0];
  const hasWeekday = WEEKDAY.test(name);
  const undated = name.replace(hasWeekday ? WEEKDAY : COUNTER, hasWeekday ? "*" : "");
  const stem = inName === undefined ? undated : name.replace(inName, "*").replace(APPENDED_NUMBER, "");
  const counted = inName === undefined ? name : (APPENDED_NUMBER.exec(name.replace(inName, "*"))?.[0] ?? "");
  // Numbered files are a series within their directory, because the next directory may begin with the same numbers.
  const inFolder = inName !== undefined || stem === name ? FOLDER_DATE.exec(folder)?.[0] : undefined;
  return {
    series: `${inFolder === undefined ? folder : folder.replace(FOLDER_DATE, "*")}/${stem}`,
    date: (inName ?? inFolder) && `${inFolder ?? ""} ${sortable ?? ""}`,
    number: Number(COUNTER.exec(counted)?.[1] ?? 0),
    hasWeekday,
    namesPeriod: (inName ?? inFolder) !== undefined && Number(unixTime ?? 0) % 60 === 0,
  };
}
