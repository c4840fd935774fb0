/**
 * Estimates what the changed entries of a draft ship on this host, before and after. Both configs run over the same windows
 * of the same files. Each log counts for the changed entry that ships it. If it moves to or from an unchanged entry, that
 * side counts for the changed entry too, so the differences add up to that of the host.
 */
import type { Abortable } from "../../../base/async/abort.ts";
import type { Clock } from "../../../base/async/clock.ts";
import { SLICE_MS } from "../../../base/async/steps.ts";
import { errorCode } from "../../../base/errors.ts";
import {
  ESTIMATED_ENTRIES_MAX,
  type EstimateDraft,
  type EstimateNote,
  type HostEstimate,
  type PeriodVolume,
  sumVolumes,
} from "../../../conf/fleet/estimate-query.ts";
import { msOf } from "../../files/times.ts";
import { podOfLog } from "../../inputs/file/public.ts";
import { NO_TOPIC } from "../../outputs/output.ts";
import { type Candidate, listCandidates } from "../stored-files.ts";
import { DraftConfig, type DraftDeps, type DraftEntry } from "./draft-config.ts";
import { limitedVolume } from "./limited-volume.ts";
import { guessRecentBytes, openRecentRanges, type RecentRange } from "./recent-ranges.ts";
import { type Coverage, chooseLogs, periodFactor, spreadIndexes, WINDOW_BYTES } from "./sampling.ts";
import { type FileWindow, type Shipping, WindowCounter, type WindowCounts } from "./window-counter.ts";

/** The windows that are read. Every chosen log gets at least one. */
const SAMPLE_BYTES = { perEntry: 8 * 1024 * 1024, perHost: 32 * 1024 * 1024 } as const;
/** Per host. The archive that exceeds it is the last. */
const DECOMPRESSED_BYTES_MAX = 64 * 1024 * 1024;
/** Per entry. */
const LOGS_MAX = 64;
/** The estimate takes about a quarter of a core. The work for live lines counts too, so it takes less on a busy agent. */
const PAUSE_FACTOR = 3;
const PAUSE_MS_MAX = 1_000;
/** How often a log is tried while rotation renames its files. */
const ATTEMPTS_MAX = 3;
/** A log that covers less of the period is reported as young. */
const COVERED_SHARE_MIN = 0.9;
const SIDES = ["before", "after"] as const;

type Sides<Value> = Readonly<Record<(typeof SIDES)[number], Value>>;

/** A log that was written in the period. */
interface Log {
  readonly path: string;
  readonly files: readonly Candidate[];
  readonly shipping: Sides<Shipping | undefined>;
  readonly guessedBytes: number;
}

interface EntryLogs {
  readonly logs: readonly Log[];
  /** The earliest last write of any log, even one that ended before the period. The entry has had logs since then. */
  readonly oldestMs: number;
}

/** The state of one entry's estimate. */
interface Run extends Abortable {
  readonly periodMs: number;
  readonly clock: Clock;
  /** Monotonic. No further log, archive or window is begun after it. */
  readonly deadlineMs: number;
  readonly sampleBytes: number;
  readonly decompression: { leftBytes: number };
  readonly notes: Set<EstimateNote>;
  readonly counter: WindowCounter;
  readonly pause: () => Promise<void>;
}

/** Throws CodedError "EBADCONFIG" if the agent rejects either config. Rejects with the signal's reason. */
export async function estimateEntries(
  draft: EstimateDraft,
  deps: DraftDeps & Abortable,
): Promise<readonly HostEstimate[]> {
  const { clock, signal } = deps;
  const endMs = clock.monotonicMs() + draft.samplingMs;
  const pause = throttle(deps);
  await using before = new DraftConfig(draft.before, deps);
  await pause();
  await using after = new DraftConfig(draft.after, deps);
  for (const config of [before, after]) await config.resolveLinks(deps);
  const paths = draft.paths.slice(0, ESTIMATED_ENTRIES_MAX);
  const sampleBytes = Math.min(SAMPLE_BYTES.perEntry, SAMPLE_BYTES.perHost / paths.length);
  const decompression = { leftBytes: DECOMPRESSED_BYTES_MAX };
  const estimates: HostEstimate[] = [];
  for (const [index, path] of paths.entries()) {
    const nowMs = clock.monotonicMs();
    const deadlineMs = nowMs + (endMs - nowMs) / (paths.length - index);
    const counter = new WindowCounter(deps);
    const run = {
      periodMs: draft.periodMs,
      clock,
      deadlineMs,
      sampleBytes,
      decompression,
      notes: new Set<EstimateNote>(),
      counter,
      pause,
      signal,
    };
    const logs = await recentLogs({ path, changed: new Set(draft.paths), configs: { before, after } }, run);
    estimates.push(await estimateLogs(logs, run));
  }
  return estimates;
}

/** Returns a function that sleeps in proportion to the CPU time since its last sleep. */
function throttle({ clock, signal }: Pick<DraftDeps, "clock"> & Abortable): () => Promise<void> {
  let since = process.cpuUsage();
  return async () => {
    signal.throwIfAborted();
    const { user, system } = process.cpuUsage(since);
    const workMs = (user + system) / 1000;
    if (workMs < SLICE_MS) return;
    await clock.sleep(Math.min(workMs * PAUSE_FACTOR, PAUSE_MS_MAX), { signal });
    since = process.cpuUsage();
  };
}

async function recentLogs(
  {
    path,
    changed,
    configs,
  }: { readonly path: string; readonly changed: ReadonlySet<string>; readonly configs: Sides<DraftConfig> },
  run: Run,
): Promise<EntryLogs> {
  const listed = {
    before: await filesByLog(configs.before.entryWrittenAs(path), run),
    after: await filesByLog(configs.after.entryWrittenAs(path), run),
  };
  const sinceMs = run.clock.wallMs() - run.periodMs;
  const logs: Log[] = [];
  let oldestMs = Number.POSITIVE_INFINITY;
  for (const [logPath, files] of new Map([...listed.before, ...listed.after])) {
    await run.pause();
    const lastWriteMs = files.reduce((ms, { stats }) => Math.max(ms, msOf(stats.mtimeNs)), 0);
    const owners = { before: configs.before.ownerOf(logPath), after: configs.after.ownerOf(logPath) };
    const hasContent = files.some(({ role, stats }) => role === "live" && stats.size > 0n);
    if (owners.before === undefined && owners.after?.written.from === "beginning" && hasContent)
      run.notes.add("existing");
    if (files.some(({ role, stats }) => role !== "candidate" && stats.size > 0n))
      oldestMs = Math.min(oldestMs, lastWriteMs);
    if (lastWriteMs < sinceMs) continue;
    const [before, after] = SIDES.map((side) => {
      const owner = owners[side];
      const counts = owner !== undefined && (listed[side].has(logPath) || !changed.has(owner.written.path));
      return counts ? shippingOf(owner, logPath, run) : undefined;
    });
    if (before !== undefined || after !== undefined)
      logs.push({
        path: logPath,
        files,
        shipping: { before, after },
        guessedBytes: guessRecentBytes(files, sinceMs) + 1,
      });
  }
  return { logs, oldestMs };
}

async function filesByLog(
  entry: DraftEntry | undefined,
  run: Run,
): Promise<ReadonlyMap<string, readonly Candidate[]>> {
  if (entry === undefined) return new Map();
  const { context } = entry;
  const files = await listCandidates(context, (path) => context.matches(path), run);
  if (context.problems.list().some(({ code }) => code !== "entries-overlap")) run.notes.add("unreadable");
  await run.pause();
  return Map.groupBy(files, ({ logPath }) => logPath);
}

/** Undefined if the entry ships nothing of the log. */
function shippingOf(entry: DraftEntry, logPath: string, { notes }: Run): Shipping | undefined {
  const settings = entry.context.settings.ofPath(logPath);
  if (settings.kind !== "ready") return void notes.add("unreadable");
  if (settings.texts.topic === NO_TOPIC) return undefined;
  if (settings.rules.rateLimit?.maxBacklogBytes !== undefined) notes.add("bursts");
  if (!entry.hasMetadata || settings.isUnfiltered) notes.add("metadata");
  return settings.isUnfiltered ? undefined : { entry, settings };
}

async function estimateLogs({ logs, oldestMs }: EntryLogs, run: Run): Promise<HostEstimate> {
  const { largest, spread } = chooseLogs(logs, LOGS_MAX);
  const chosen = [...largest, ...spread];
  if (chosen.length < logs.length) run.notes.add("files");
  const guessed = (some: readonly Log[]) => some.reduce((sum, { guessedBytes }) => sum + guessedBytes, 0);
  const sampled = new Map<Log, LogSample | undefined>();
  for (const [index, log] of chosen.entries()) {
    const nowMs = run.clock.monotonicMs();
    if (nowMs >= run.deadlineMs && index > 0) {
      run.notes.add("bound");
      break;
    }
    // Half of the bytes and of the time is divided equally, and half by size.
    const shareOf = (some: readonly Log[]) => (1 / some.length + log.guessedBytes / guessed(some)) / 2;
    const deadlineMs = nowMs + (run.deadlineMs - nowMs) * shareOf(chosen.slice(index));
    sampled.set(
      log,
      await sampleLog(log, { ...run, deadlineMs, sampleBytes: run.sampleBytes * shareOf(chosen) }),
    );
  }
  const spreadRead = spread.filter((log) => sampled.has(log));
  const standIns = spreadRead.length > 0 ? spreadRead : [...sampled.keys()];
  const weight = 1 + guessed(logs.filter((log) => !sampled.has(log))) / guessed(standIns);
  const all = [...sampled.values()].flatMap((sample) =>
    sample === undefined ? [] : { ...sample, fromMs: Math.min(sample.fromMs, oldestMs) },
  );
  const volumeOf = (side: keyof Sides<unknown>) => {
    const volumes = [...sampled].flatMap(([log, sample]) => {
      const shipping = log.shipping[side];
      if (sample === undefined || shipping === undefined) return [];
      return {
        volume: sumVolumes(
          [sample[side]],
          periodFactor(sample, { all, periodMs: run.periodMs, nowMs: sample.nowMs }),
        ),
        weight: standIns.includes(log) ? weight : 1,
        entry: shipping.entry.context.entry,
        logPath: log.path,
        pod: podOfLog(log.path, shipping.settings),
      };
    });
    return limitedVolume(volumes, run.periodMs);
  };
  const sampledBytes = sampled.values().reduce((sum, sample) => sum + (sample?.sampledBytes ?? 0), 0);
  return {
    files: logs.length,
    sampledBytes,
    before: volumeOf("before"),
    after: volumeOf("after"),
    notes: [...run.notes],
  };
}

type RangesSample = Sides<PeriodVolume> & { readonly sampledBytes: number };
/** What a log got from `fromMs` to `nowMs`. */
type LogSample = RangesSample & Coverage & { readonly nowMs: number };

/** Undefined if the log cannot be read. */
async function sampleLog(log: Log, run: Run): Promise<LogSample | undefined> {
  const { periodMs, clock, notes } = run;
  let { files } = log;
  for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt += 1) {
    try {
      const context = files[0]?.context;
      if (attempt > 1 && context !== undefined)
        files = await listCandidates(context, (path) => path === log.path, run);
      const nowMs = clock.wallMs();
      using recent = await openRecentRanges(files, { ...run, sinceMs: nowMs - periodMs });
      const { ranges, fromMs } = recent;
      if (ranges.length === 0) return undefined;
      const sample = await sampleRanges(ranges, log.shipping, run);
      if (nowMs - fromMs < periodMs * COVERED_SHARE_MIN) notes.add("young");
      return {
        ...sample,
        nowMs,
        fromMs,
        lastWriteMs: Math.max(...ranges.map(({ file }) => file.mtimeMs)),
        isRotated: files.some(
          ({ role, checkpoints }) => role === "rotated" || checkpoints.some((one) => one.followsTruncation),
        ),
      };
    } catch (error) {
      run.signal.throwIfAborted();
      if (errorCode(error) === undefined) throw error;
      if (errorCode(error) !== "EMOVED") break;
    }
  }
  return void notes.add("unreadable");
}

/** The volumes of the whole ranges. Throws CodedError "EMOVED" if a file is truncated meanwhile. */
async function sampleRanges(
  ranges: readonly RecentRange[],
  shipping: Log["shipping"],
  run: Run,
): Promise<RangesSample> {
  const counts = { before: [] as WindowCounts[], after: [] as WindowCounts[] };
  let sampledBytes = 0;
  for (const window of spreadWindows(ranges)) {
    if (sampledBytes >= run.sampleBytes) break;
    if (sampledBytes > 0 && run.clock.monotonicMs() >= run.deadlineMs) {
      run.notes.add("bound");
      break;
    }
    for (const side of SIDES) {
      const rules = shipping[side];
      if (rules !== undefined) counts[side].push(await run.counter.count(window, rules));
      await run.pause();
    }
    window.file.checkUnchanged();
    sampledBytes += window.to - window.from;
  }
  const bytes = ranges.reduce((sum, { file, from }) => sum + file.size - from, 0);
  const scaled = (windows: readonly WindowCounts[]) => {
    const framed = windows.reduce((sum, { volume, holeBytes }) => sum + volume.readBytes + holeBytes, 0);
    return sumVolumes(
      windows.map(({ volume }) => volume),
      framed === 0 ? 0 : bytes / framed,
    );
  };
  return { before: scaled(counts.before), after: scaled(counts.after), sampledBytes };
}

/** Every window of the ranges once. */
function* spreadWindows(ranges: readonly RecentRange[]): Generator<FileWindow> {
  const windowsIn = ({ file, from }: RecentRange) => Math.ceil((file.size - from) / WINDOW_BYTES);
  for (let index of spreadIndexes(ranges.reduce((sum, range) => sum + windowsIn(range), 0)))
    for (const range of ranges) {
      const from = range.from + index * WINDOW_BYTES;
      if (index >= 0 && index < windowsIn(range))
        yield { file: range.file, from, to: Math.min(from + WINDOW_BYTES, range.file.size) };
      index -= windowsIn(range);
    }
}
