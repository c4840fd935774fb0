import type { Clock } from "../../../base/async/clock.ts";
import { clipped, counted } from "../../../base/text/format.ts";
import { isFileEntry } from "../../../conf/collect/entry.ts";
import { hasMetadata } from "../../../conf/collect/metadata-fields.ts";
import { qualifiedTopic } from "../../../conf/collect/sink-names.ts";
import { topicsOfEntry } from "../../../conf/collect/topic.ts";
import { mayHideLines } from "../../../conf/diagnostics/problems.ts";
import {
  ANY_TOPIC,
  earliestOf,
  type Gap,
  type HostWatermarks,
  type TopicWatermark,
  topicPattern,
} from "../../../conf/fleet/watermark.ts";
import { type Barrier, type Lag, type MissingLines, NO_WATERMARK } from "../../inputs/barrier.ts";
import type { Shipper, TaskStatus } from "../../inputs/task.ts";
import type { SinkRuntime } from "../../runtime/sink-runtime.ts";
import type { Supervisor } from "../../runtime/supervisor.ts";
import type { ConfigState } from "../status/config-state.ts";
import { byTopic, limitedTopics, withGap } from "./summary.ts";

/** Each barrier costs one `fstat` for each open file. */
const BARRIER_EVERY_MS = 30_000;
/** The wall clock and the monotonic clock can't be read at the same instant. */
const CLOCK_JITTER_MS = 1_000;
const REMOVED_ENTRIES_MAX = 100;
const REASON_CHARACTERS_MAX = 200;

interface Sink extends Pick<SinkRuntime, "name" | "onMissing" | "bufferedWithoutTask"> {
  readonly supervisor: Pick<Supervisor, "shippers" | "entryAt" | "hasUnlistedWork">;
  readonly checkpoints: Pick<SinkRuntime["checkpoints"], "newestLosses">;
}

export interface WatermarksDeps {
  readonly sinks: readonly Sink[];
  readonly config: () => Pick<ConfigState, "applied" | "failed" | "storeAway">;
  readonly onGap: () => void;
  /** Default: BARRIER_EVERY_MS. The simulation lowers it, because most of its scenarios are shorter. */
  readonly barrierEveryMs?: number | undefined;
  readonly clock: Clock;
}

type SavedWatermarks = HostWatermarks & { readonly entries: [string, number][] };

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

/** Hands barriers to the tasks, and combines how far they have come. See conf/fleet/watermark.ts. It does no I/O. */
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
  #lastUrgent: Barrier | undefined;
  #gaps: Gap[];
  /** The last measurement, once the tasks are stopping. */
  #frozen: readonly SourceWatermark[] | undefined;

  constructor(
    deps: WatermarksDeps,
    { topics, entries, gaps }: SavedWatermarks = { topics: [], entries: [], gaps: [] },
  ) {
    this.#deps = deps;
    this.#topics = topics;
    this.#entries = new Map(entries);
    this.#gaps = gaps;
    this.#barrier = this.#newBarrier(false);
    for (const sink of deps.sinks) sink.onMissing((lines) => this.noteMissing(sink.name, lines));
  }

  /** As of the last measurement. */
  get topics(): readonly TopicWatermark[] {
    return this.#topics;
  }

  /** Small enough to store. */
  get summary(): HostWatermarks {
    return { topics: limitedTopics(this.#topics), gaps: this.#gaps };
  }

  /** For the next run. */
  get saved(): SavedWatermarks {
    return { ...this.summary, entries: [...this.#entries] };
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
    const { sinks, clock, barrierEveryMs = BARRIER_EVERY_MS } = this.#deps;
    if (clock.monotonicMs() - this.#barrier.monotonicMs >= barrierEveryMs)
      this.#barrier = this.#newBarrier(false);
    const ofHost = this.#ofHost();
    const all = [...ofHost, ...sinks.flatMap((sink) => this.#ofSink(sink))];
    this.#topics = byTopic(all);
    const excess = ofHost.length > 0 ? 0 : Math.max(0, this.#entries.size - all.length - REMOVED_ENTRIES_MAX);
    for (const key of this.#entries.keys().take(excess)) this.#entries.delete(key);
    return all;
  }

  /** Call this before the tasks stop. A host without tasks would look complete. */
  freeze(): void {
    this.#frozen = this.measure();
  }

  /** The missing lines were written after the watermark, or they would have been accounted for already. */
  noteMissing(
    sink: string,
    { entry: path, topic, reason }: MissingLines,
    noticedAtMs = this.#deps.clock.wallMs(),
  ): void {
    const entry = this.#deps.sinks.find(({ name }) => name === sink)?.supervisor.entryAt(path);
    const isExact =
      entry === undefined || (entry.routes === undefined && !(isFileEntry(entry) && hasMetadata(entry)));
    const fromMs = Math.min(this.#entries.get(entryKey(sink, path)) ?? 0, this.#deps.clock.wallMs());
    for (const one of isExact ? [topic] : topicsOfEntry(entry))
      this.addGap({ topic: qualifiedPattern(sink, one), fromMs, toMs: noticedAtMs, reason });
  }

  addGap(gap: Gap): void {
    this.#gaps = withGap(this.#gaps, { ...gap, reason: clipped(gap.reason, REASON_CHARACTERS_MAX) });
    this.#deps.onGap();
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
      ? "it cannot read a syslog buffer of an earlier run yet"
      : undefined;
  }

  #ofSink({ name: sink, supervisor, bufferedWithoutTask }: Sink): SourceWatermark[] {
    const buffered = bufferedWithoutTask().map(
      ({ path, entry, topic = ANY_TOPIC, bytes }): SourceWatermark => ({
        topic: qualifiedPattern(sink, topic),
        throughMs: this.#previousMs(sink, entry),
        source: { sink, path, kind: "file" },
        cause: () => `${path}: ${counted(bytes, "byte")} in the disk buffer, and no entry ships them`,
      }),
    );
    return [...buffered, ...supervisor.shippers.flatMap((task) => this.#measureTask(sink, task))];
  }

  #measureTask(sink: string, task: Shipper): SourceWatermark[] {
    const { entry } = task;
    const { scanned, lags, topics = [] } = task.watermark?.(this.#barrier) ?? NO_WATERMARK;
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

function entryKey(sink: string, path: string): string {
  return `${sink} ${path}`;
}

function qualifiedPattern(sink: string, topic: string): string {
  return qualifiedTopic({ sink, topic: topicPattern(topic) });
}

function whyBehind({ state, problems, heldBy, bytesBehind }: TaskStatus): string | undefined {
  const blocking = state === "waiting" ? problems[0] : problems.find(mayHideLines);
  if (blocking !== undefined) return blocking.message;
  if (heldBy !== undefined)
    return `the rate limit of ${heldBy.limit} holds back ${counted(bytesBehind, "byte")}`;
  return problems[0]?.message;
}
