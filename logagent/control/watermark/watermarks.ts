import type { Clock } from "../../../base/async/clock.ts";
import { counted } from "../../../base/text/format.ts";
import { type Entry, isFileEntry } from "../../../conf/collect/entry.ts";
import { topicsOfEntry } from "../../../conf/collect/topic.ts";
import { definitionOf, type Problem } from "../../../conf/diagnostics/problems.ts";
import {
  ANY_TOPIC,
  type EntryWatermark,
  earliestOf,
  type HostWatermarks,
  type TopicWatermark,
} from "../../../conf/fleet/watermark.ts";
import { type Barrier, type Lag, NO_WATERMARK } from "../../inputs/barrier.ts";
import { EXCLUDED } from "../../inputs/file/public.ts";
import type { MissingLines } from "../../inputs/missing-lines.ts";
import type { Shipper } from "../../inputs/task.ts";
import type { SinkRuntime } from "../../runtime/sink-runtime.ts";
import type { Supervisor } from "../../runtime/supervisor.ts";
import { isOpen, type Ledger } from "../../state/losses/ledger.ts";
import { entryKey, type OwedSince } from "../../state/owed-since.ts";
import type { ConfigState } from "../status/config-state.ts";
import { FateRecorder, qualifiedPattern, type RecordedSink, routingOf } from "./fate-recorder.ts";
import { byTopic, limitedTopics, publishedGaps, TOPICS_MAX } from "./summary.ts";
import type { SavedRouting, SavedWatermarks } from "./watermark-file.ts";
import { whyBehind } from "./why-behind.ts";

/** Each barrier costs one `fstat` for each open file. */
const BARRIER_EVERY_MS = 30_000;
/** The wall clock and the monotonic clock can't be read at the same instant. */
const CLOCK_JITTER_MS = 1_000;
const REMOVED_ENTRIES_MAX = 100;
/** The watermark of an entry that keeps up is newer than this. */
export const BEHIND_MS = 120_000;
/** The kubelet removes these logs with their pods, so a drained node has only those of its DaemonSets and static pods. */
const POD_LOGS = /\/var\/log\/(?:pods|containers)\//;

interface Sink extends RecordedSink {
  readonly supervisor: Pick<Supervisor, "shippers" | "entryAt" | "hasUnlistedWork">;
  readonly checkpoints: RecordedSink["checkpoints"] &
    Pick<SinkRuntime["checkpoints"], "onSnapshot" | "onWritten" | "persisted" | "failure" | "appliedEntries">;
}

export interface WatermarksDeps {
  readonly sinks: readonly Sink[];
  readonly config: () => Pick<ConfigState, "applied" | "failed" | "storeAway">;
  readonly ledger: Ledger;
  readonly owedSince: OwedSince;
  /** Default: BARRIER_EVERY_MS. The simulation lowers it, because most of its scenarios are shorter. */
  readonly barrierEveryMs?: number | undefined;
  readonly clock: Clock;
}

/** The watermark of one entry or file. */
export interface SourceWatermark extends TopicWatermark {
  /** Absent if it holds for the whole host. `path` is a file, or the entry's glob. */
  readonly source?: {
    readonly sink: string;
    readonly path: string;
    readonly kind: "file" | "glob" | "messages";
  };
  /** What would hold it back, as a clause. This is costly with many files. */
  cause(): string;
}

/** Hands barriers to the tasks, and combines how far they have come. See conf/fleet/watermark.ts. */
export class Watermarks {
  readonly #deps: WatermarksDeps;
  #barrier: Barrier;
  /** From the last measurement, or the last run. */
  #topics: readonly TopicWatermark[];
  /**
   * By {@link entryKey}, most recently measured last. A task that has passed no barrier yet stays at its entry's time. The time of
   * its topic won't do, because a new config can move a backlog to another topic.
   */
  readonly #entries: Map<string, number>;
  #liveTopics: readonly string[] | undefined;
  #lastUrgent: Barrier | undefined;
  /** By {@link entryKey}: the entries of the last measurement. */
  readonly #running = new Map<string, Shipper>();
  /** The keys that the last run ended with, until this run has compared them with its config. */
  readonly #ofLastRun: Set<string>;
  /** Kept for the same time, because this run may be unable to save them too. */
  #unsavedByLastRun: readonly EntryWatermark[] = [];
  /** By {@link entryKey}. The checkpoints of a removed entry don't show all topics that its backlog was meant for. */
  readonly #routings: Map<string, SavedRouting>;
  /** From before a task began to stop. */
  readonly #obstacles = new WeakMap<Shipper, Problem | undefined>();
  readonly #recorders: ReadonlyMap<Sink, FateRecorder>;
  /** The last measurement, once the tasks are stopping. */
  #frozen: readonly SourceWatermark[] | undefined;

  constructor(deps: WatermarksDeps, saved: SavedWatermarks | undefined) {
    this.#deps = deps;
    this.#topics = saved?.topics ?? [];
    this.#entries = new Map(saved?.entries);
    this.#routings = new Map(saved?.routings);
    this.#ofLastRun = new Set(saved && entriesOfLastRun(saved, deps.sinks));
    this.#barrier = this.#newBarrier(false);
    this.#recorders = new Map(deps.sinks.map((sink) => [sink, this.#newRecorder(sink, saved)]));
    deps.owedSince.restore(saved?.owedSince ?? []);
  }

  /** As of the last measurement. */
  get topics(): readonly TopicWatermark[] {
    return this.#topics;
  }

  /** As of the last measurement, and sorted. See `StoredWatermarks`. */
  get liveTopics(): readonly string[] | undefined {
    return this.#liveTopics;
  }

  /** Small enough to store. */
  get summary(): HostWatermarks {
    return { topics: limitedTopics(this.#topics), ...publishedGaps(this.#deps.ledger.gaps) };
  }

  /** As of the last measurement. See `StoredWatermarks`. */
  get unsavedEntries(): EntryWatermark[] {
    const failing = this.#deps.sinks.filter(({ checkpoints }) => checkpoints.failure !== undefined);
    const own = failing.flatMap(({ name: sink }) =>
      [...this.#running]
        .filter(([key, { entry }]) => key === entryKey(sink, entry.path) && isFileEntry(entry))
        .flatMap(([, { entry }]) =>
          topicsOfEntry(entry).map((topic) => ({
            sink,
            entry: entry.path,
            topic: qualifiedPattern(sink, topic),
            throughMs: this.#previousMs(sink, entry.path),
          })),
        ),
    );
    const isOwn = (one: EntryWatermark) =>
      own.some(({ sink, entry, topic }) => sink === one.sink && entry === one.entry && topic === one.topic);
    return [...own, ...this.#unsavedByLastRun.filter((one) => !isOwn(one))];
  }

  /** Takes the last run's `unsavedEntries`. Each is owed until its watermark has passed the present, and is a gap while it is removed. */
  oweAgain(entries: readonly EntryWatermark[]): void {
    if (entries.length === 0) return;
    const { ledger, sinks } = this.#deps;
    const hasSink = (sink: string) => sinks.some(({ name }) => name === sink);
    this.#unsavedByLastRun = entries.filter(({ sink }) => hasSink(sink));
    this.#barrier = this.#newBarrier(true);
    const nowMs = this.#barrier.wallMs;
    ledger.restore(
      entries.map(({ sink, entry, topic, throughMs }) => ({
        topic,
        fromMs: this.#unlessInFuture(throughMs),
        toMs: nowMs,
        fate: "possibly-lost",
        reason: `possible loss (its checkpoints could not be saved, and its entry was removed): ${entry}`,
        source: { sink, entry, path: entry, ranges: [] },
        closesBy: "return",
        returnedAtMs: hasSink(sink) ? nowMs : undefined,
        firstNoticedMs: nowMs,
        lastNoticedMs: nowMs,
      })),
    );
  }

  /** For the next run. */
  get saved(): Omit<SavedWatermarks, "savedAtMs" | "instances"> {
    return {
      ...this.summary,
      entries: [...this.#entries],
      routings: [...this.#routings],
      running: [...this.#ofLastRun.union(this.#running)],
      owedSince: this.#deps.owedSince.saved,
      ledger: this.#deps.ledger.items,
    };
  }

  /** Makes the tasks note the ends of their inputs now. */
  hurry(): Barrier {
    this.#barrier = this.#newBarrier(true);
    this.#lastUrgent = this.#barrier;
    this.measure();
    return this.#barrier;
  }

  wasHurriedSince(wallMs: number): boolean {
    return this.#lastUrgent !== undefined && this.#wallMsOf(this.#lastUrgent) >= wallMs;
  }

  /** The paths of the entries that may not know all lines from before a barrier. */
  unscannedSince({ monotonicMs }: Barrier): readonly string[] {
    const isUnscanned = (task: Shipper) =>
      (task.watermark?.(this.#barrier).scanned?.monotonicMs ?? -1) < monotonicMs;
    return this.#deps.sinks.flatMap(({ supervisor }) =>
      supervisor.shippers.filter(isUnscanned).map(({ entry }) => entry.path),
    );
  }

  /** Call this regularly. It also starts the next barrier when that is due. */
  measure(): readonly SourceWatermark[] {
    if (this.#frozen !== undefined) return this.#frozen;
    const { sinks, owedSince, clock, barrierEveryMs = BARRIER_EVERY_MS } = this.#deps;
    if (clock.monotonicMs() - this.#barrier.monotonicMs >= barrierEveryMs)
      this.#barrier = this.#newBarrier(false);
    const ofHost = this.#ofHost();
    const recorders = this.#deps.config().applied === undefined ? [] : [...this.#recorders];
    const undecided = recorders.flatMap(([sink, recorder]) => this.#recordFates(sink, recorder));
    const ofSinks = sinks.flatMap((sink) => this.#ofSink(sink));
    for (const [, recorder] of recorders) recorder.followReturns();
    const all = [...ofHost, ...undecided, ...ofSinks, ...this.#ofReturnedFiles()];
    this.#topics = byTopic(all);
    this.#liveTopics = this.#findLiveTopics(all);
    if (ofHost.length === 0) owedSince.keepOnly((key) => hasAgeLimit(this.#running.get(key)?.entry));
    const excess = ofHost.length > 0 ? 0 : Math.max(0, this.#entries.size - all.length - REMOVED_ENTRIES_MAX);
    for (const key of this.#entries.keys().take(excess)) {
      this.#entries.delete(key);
      this.#routings.delete(key);
    }
    return all;
  }

  /** After a final stop or `--once`, the entries owe nothing that is written later. */
  finish(): void {
    this.#running.clear();
    this.#deps.owedSince.keepOnly(() => false);
  }

  /** Call this before the tasks stop. A host without tasks would look complete. */
  freeze(): void {
    this.#frozen = this.measure();
  }

  /** An entry for pod logs counts only through its files, unless it has not scanned lately. Any other source may always grow. */
  #findLiveTopics(all: readonly SourceWatermark[]): readonly string[] | undefined {
    const { clock, ledger } = this.#deps;
    const sinceMs = clock.wallMs() - BEHIND_MS;
    const knowsItsPods = ({ source, throughMs }: SourceWatermark) =>
      source?.kind === "glob" && POD_LOGS.test(source.path) && throughMs >= sinceMs;
    if (!all.some(knowsItsPods)) return undefined;
    const others = all.filter((one) => !knowsItsPods(one));
    const skipped = ledger.items.filter((item) => item.fate === "skipped" && isOpen(item));
    const topics = new Set([
      ...[...others, ...skipped].map(({ topic }) => topic),
      ...this.#recorders.values().flatMap((recorder) => recorder.topicsOfUnfinishedFiles()),
    ]);
    return topics.size > TOPICS_MAX ? undefined : [...topics].sort();
  }

  #newRecorder(sink: Sink, saved: SavedWatermarks | undefined): FateRecorder {
    return new FateRecorder(sink, {
      ...this.#deps,
      savedAtMs: saved?.savedAtMs ?? 0,
      ledgerSinceMs: saved?.ledger === undefined ? this.#barrier.wallMs - BEHIND_MS : 0,
      entryAt: (path) => sink.supervisor.entryAt(path),
      lastRoutingOf: (path) => this.#routings.get(entryKey(sink.name, path)),
      watermarkOf: (lines) => this.#watermarkOf(sink.name, lines),
      onReturn: () => {
        this.#barrier = this.#newBarrier(true);
      },
    });
  }

  /** An excluded file no longer knows its entry. */
  #watermarkOf(sink: string, { entry, topic }: Pick<MissingLines, "entry" | "topic">): number {
    if (entry !== EXCLUDED) return this.#previousMs(sink, entry);
    return this.#unlessInFuture(earliestOf(this.#topics, qualifiedPattern(sink, topic))?.throughMs ?? 0);
  }

  /** Records the fates of the lines that no task owes any more. Returns the backlogs whose fate is still open. */
  #recordFates(sink: Sink, recorder: FateRecorder): SourceWatermark[] {
    const { name, supervisor, scanned } = sink;
    recorder.reconcile();
    const backlogs = recorder.unrecordedBacklogs();
    // A task that stops may yet ship a backlog, and one that starts may find the file under another name.
    const isChanging = supervisor.shippers.some(
      ({ entry }) => isFileEntry(entry) && !scanned.has(entry.path),
    );
    if (isChanging)
      return backlogs.flatMap((lines) =>
        recorder
          .topicsOf(lines)
          .map((topic) =>
            owedFile(
              { sink: name, path: lines.path, topic, throughMs: this.#watermarkOf(name, lines) },
              "its entry is changing",
            ),
          ),
      );
    for (const lines of backlogs) recorder.record(lines);
    this.#recordRemovedEntries(sink, recorder);
    return [];
  }

  #recordRemovedEntries({ name, supervisor }: Sink, recorder: FateRecorder): void {
    const prefix = entryKey(name, "");
    const current = new Set(supervisor.shippers.map(({ entry }) => entryKey(name, entry.path)));
    const unwatched = [...this.#ofLastRun].filter((key) => key.startsWith(prefix));
    for (const key of unwatched) this.#ofLastRun.delete(key);
    this.#unsavedByLastRun = this.#unsavedByLastRun.filter(({ sink }) => sink !== name);
    for (const [key, task] of this.#running) {
      if (current.has(key) || !key.startsWith(prefix)) continue;
      this.#running.delete(key);
      // A mistake in the entry itself hides nothing that the operator meant to select.
      const code = this.#obstacles.get(task)?.code;
      if (code !== undefined && definitionOf(code).isFixedInConfig !== true)
        recorder.recordUnread(task.entry, code);
    }
    if (unwatched.length > 0)
      recorder.recordUnreadGrowth(new Set(unwatched.map((key) => key.slice(prefix.length))));
  }

  #ofReturnedFiles(): SourceWatermark[] {
    return this.#deps.ledger.items.flatMap(({ returnedAtMs, source, topic, fromMs }) =>
      returnedAtMs === undefined ||
      !this.#deps.sinks.some(({ name }) => name === source?.sink) ||
      source === undefined
        ? []
        : owedFile(
            { ...source, topic, throughMs: this.#unlessInFuture(fromMs) },
            "it is back, and its lines wait to be sent",
          ),
    );
  }

  /** While the agent doesn't know all that it has to ship, no topic advances. */
  #ofHost(): SourceWatermark[] {
    const cause = this.#whyUnsure();
    if (cause === undefined) return [];
    const ofTopics = this.topics.map(({ topic, throughMs }) => ({
      topic,
      throughMs: this.#unlessInFuture(throughMs),
    }));
    const latestMs = ofTopics.reduce((latest, { throughMs }) => Math.max(latest, throughMs), 0);
    return [...ofTopics, { topic: ANY_TOPIC, throughMs: latestMs }].map((one) => ({
      ...one,
      cause: () => cause,
    }));
  }

  #whyUnsure(): string | undefined {
    const { applied, failed, storeAway } = this.#deps.config();
    if (failed !== undefined) return "it has rejected its collect config, so it may not collect every log";
    if (applied === undefined) return "it has not loaded its collect config yet";
    if (applied.origin === "disk" && storeAway !== undefined)
      return "it runs its last good config, and the store may have a newer one";
    const supervisors = this.#deps.sinks.map(({ supervisor }) => supervisor);
    if (applied.entries > 0 && supervisors.every(({ shippers }) => shippers.length === 0))
      return "its tasks have not started yet";
    return supervisors.some((one) => one.hasUnlistedWork)
      ? "it has yet to read a syslog buffer of an earlier run, or the cursor of a removed journal entry"
      : undefined;
  }

  #ofSink({ name: sink, supervisor, checkpoints, shipperOf, bufferedWithoutTask }: Sink): SourceWatermark[] {
    // A deselected copy has a gap instead, which can be acknowledged.
    const isOwed = ({ id }: { readonly id: string }) => {
      const checkpoint = checkpoints.everNamed(id);
      return checkpoint === undefined || shipperOf(checkpoint) !== undefined;
    };
    const buffered = bufferedWithoutTask()
      .filter(isOwed)
      .map(({ path, entry, topic = ANY_TOPIC, bytes }) =>
        owedFile(
          { sink, path, topic: qualifiedPattern(sink, topic), throughMs: this.#previousMs(sink, entry) },
          `${counted(bytes, "byte")} in the disk buffer, and no entry ships them`,
        ),
      );
    return [...buffered, ...supervisor.shippers.flatMap((task) => this.#measureTask(sink, task))];
  }

  #measureTask(sink: string, task: Shipper): SourceWatermark[] {
    const { entry } = task;
    const watermark = task.watermark?.(this.#barrier) ?? NO_WATERMARK;
    const { scanned, lags, topics = [] } = watermark;
    if (watermark !== NO_WATERMARK) this.#obstacles.set(task, watermark.obstacle);
    const previousMs = this.#previousMs(sink, entry.path);
    const ofEntry = { sink, path: entry.path, kind: isFileEntry(entry) ? "glob" : "messages" } as const;
    const all: SourceWatermark[] = [];
    const add = (names: readonly string[], { passed, path, createdAtMs = 0 }: Lag, usualCause: string) => {
      const throughMs =
        passed === undefined ? previousMs || this.#unlessInFuture(createdAtMs) : this.#wallMsOf(passed);
      const source = path === undefined ? ofEntry : ({ sink, path, kind: "file" } as const);
      const cause = () => `${source.path}: ${whyBehind(task.status) ?? usualCause}`;
      for (const name of new Set(names))
        all.push({ topic: qualifiedPattern(sink, name), throughMs, source, cause });
    };
    for (const lag of lags)
      add(
        lag.topic === undefined ? topicsOfEntry(entry) : [lag.topic],
        lag,
        "lines wait to be sent or acknowledged, or for the end of their record",
      );
    add(
      [...topicsOfEntry(entry), ...topics],
      { passed: scanned },
      "its task has not finished a scan since then",
    );
    const key = entryKey(sink, entry.path);
    this.#running.set(key, task);
    if (hasAgeLimit(entry))
      this.#deps.owedSince.advance(sink, entry.path, scanned === undefined ? 0 : this.#wallMsOf(scanned));
    const routing = routingOf(entry);
    if (routing === undefined) this.#routings.delete(key);
    else this.#routings.set(key, routing);
    this.#entries.delete(key);
    this.#entries.set(key, earliestOf(all)?.throughMs ?? 0);
    return all;
  }

  /** 0 for a new entry. */
  #previousMs(sink: string, entryPath: string): number {
    return this.#unlessInFuture(this.#entries.get(entryKey(sink, entryPath)) ?? 0);
  }

  /** A time in the future was taken before the clock was set back by an unknown amount, so it vouches for no line. */
  #unlessInFuture(wallMs: number): number {
    const nowMs = this.#deps.clock.wallMs();
    return wallMs > nowMs + CLOCK_JITTER_MS ? 0 : Math.min(wallMs, nowMs);
  }

  /** If the clock was set back since the barrier, its time moves back too. A step forward looks like a suspended machine, and is ignored. */
  #wallMsOf({ wallMs, monotonicMs }: Barrier): number {
    const { clock } = this.#deps;
    const ageMs = clock.monotonicMs() - monotonicMs;
    const byAgeMs = Math.floor(clock.wallMs() - ageMs);
    return byAgeMs < wallMs - CLOCK_JITTER_MS ? Math.max(0, byAgeMs) : wallMs;
  }

  #newBarrier(isUrgent: boolean): Barrier {
    const { clock } = this.#deps;
    return { wallMs: clock.wallMs(), monotonicMs: clock.monotonicMs(), isUrgent };
  }
}

/** After a crash or with a full disk, the file lacks the entries that have started since it was written. The checkpoints have those. */
function entriesOfLastRun({ running = [], savedAtMs }: SavedWatermarks, sinks: readonly Sink[]): string[] {
  const later = sinks.flatMap(({ name, checkpoints }) =>
    [...checkpoints.appliedEntries()].flatMap(([path, atMs]) =>
      atMs > savedAtMs ? entryKey(name, path) : [],
    ),
  );
  return [...running, ...later];
}

function hasAgeLimit(entry: Entry | undefined): boolean {
  return entry !== undefined && isFileEntry(entry) && entry.ignoreOlderThanSeconds !== undefined;
}

function owedFile(
  { sink, path, topic, throughMs }: TopicWatermark & { readonly sink: string; readonly path: string },
  cause: string,
): SourceWatermark {
  return { topic, throughMs, source: { sink, path, kind: "file" }, cause: () => `${path}: ${cause}` };
}
