/** Responds to the query of `logctl top`. Volume is counted by file only while a measurement runs. */

import type { Clock } from "../../../base/async/clock.ts";
import { isFileEntry } from "../../../conf/collect/entry.ts";
import { qualifiedTopic } from "../../../conf/collect/sink-names.ts";
import {
  addVolume,
  encodeTopResponse,
  noVolume,
  type TopDimension,
  type TopQuery,
  type TopResponse,
  VOLUME_FIELDS,
  type Volume,
} from "../../../conf/fleet/top-query.ts";
import { volumeSourceOf } from "../../inputs/file/public.ts";
import type { Counts, Source } from "../../inputs/shared/volume-meter.ts";
import type { InputTask, TaskStatus } from "../../inputs/task.ts";
import type { SinkRuntime } from "../../runtime/sink-runtime.ts";
import type { Checkpoint } from "../../state/checkpoints/checkpoint.ts";
import type { QueryResponse } from "./responder.ts";

/** Concurrent measurements per agent. */
const MEASUREMENTS_MAX = 8;
/** Around a flush time, as shares of the interval. A window that began here could cover a read without its acknowledgment. */
const FLUSH_MARGIN = { before: 0.05, after: 0.25 } as const;
/** A longer delay is announced, so that the client keeps waiting. */
const UNANNOUNCED_MS_MAX = 500;

interface MeasuredSink extends Pick<SinkRuntime, "name" | "meter" | "scanned"> {
  readonly checkpoints: Pick<SinkRuntime["checkpoints"], "all">;
  readonly supervisor: {
    readonly tasks: readonly Pick<InputTask, "entry" | "files">[];
    readonly statuses: readonly TaskStatus[];
  };
}

export interface MeasureDeps {
  readonly sinks: readonly MeasuredSink[];
  readonly flushIntervalMs: number;
  readonly clock: Clock;
}

export function handleTopQuery(query: TopQuery, deps: MeasureDeps): QueryResponse {
  const { sinks, flushIntervalMs, clock } = deps;
  if (sinks.some(({ meter }) => meter.listeners >= MEASUREMENTS_MAX)) {
    const error = `its agent is already serving ${MEASUREMENTS_MAX} such queries`;
    return JSON.stringify({ error } satisfies TopResponse);
  }
  const { delayMs, windowMs } = windowOf(query, { flushIntervalMs, nowMs: clock.monotonicMs() });
  const waitMs = delayMs + windowMs;
  return {
    ...(waitMs - query.windowMs > UNANNOUNCED_MS_MAX && {
      text: JSON.stringify({ waitMs } satisfies TopResponse),
    }),
    async run(signal) {
      using stack = new DisposableStack();
      const measurements = sinks.map((sink) => stack.use(new Measurement(sink)));
      try {
        await clock.sleep(delayMs, { signal });
        const startMs = clock.monotonicMs();
        for (const one of measurements) one.start();
        await clock.sleep(windowMs, { signal });
        const seconds = (clock.monotonicMs() - startMs) / 1000;
        const measured = measurements.flatMap((one) => one.finish(seconds));
        return encodeTopResponse(grouped(measured, query.by), query);
      } catch (error) {
        if (signal.aborted) return undefined;
        throw error;
      }
    },
  };
}

/** Files are read once per flush interval, so a window covers whole intervals, and begins between two flush times. */
export function windowOf(
  { windowMs }: TopQuery,
  { flushIntervalMs: everyMs, nowMs }: { readonly flushIntervalMs: number; readonly nowMs: number },
): { readonly delayMs: number; readonly windowMs: number } {
  if (everyMs === 0) return { delayMs: 0, windowMs };
  const { before, after } = FLUSH_MARGIN;
  const sinceMarginMs = (nowMs + before * everyMs) % everyMs;
  return {
    delayMs: Math.ceil(Math.max(0, (before + after) * everyMs - sinceMarginMs)),
    windowMs: Math.ceil(windowMs / everyMs) * everyMs,
  };
}

interface Measured {
  readonly sink: string;
  readonly source: Source;
  readonly volume: Volume;
}

/** The volume of one sink's sources between `start()` and `finish()`. */
class Measurement implements Disposable {
  readonly #sink: MeasuredSink;
  readonly #listening: Disposable;
  /** Only the sources with some volume. */
  readonly #measured = new Map<string, Measured>();
  /** By checkpoint ID. The checkpoint is kept, because a rotated file may be done and removed within the window. */
  readonly #filesAtStart = new Map<string, { readonly checkpoint: Checkpoint; readonly seen: number }>();
  /** By entry path. */
  readonly #receivedAtStart = new Map<string, number>();

  constructor(sink: MeasuredSink) {
    this.#sink = sink;
    this.#listening = sink.meter.listen((source, counts) => this.#add(source, counts));
  }

  start(): void {
    this.#measured.clear();
    for (const checkpoint of this.#sink.checkpoints.all())
      this.#filesAtStart.set(checkpoint.id, { checkpoint, seen: checkpoint.account.seen });
    for (const status of this.#messageStatuses())
      this.#receivedAtStart.set(status.path, receivedBytes(status));
  }

  /** Returns rates. */
  finish(seconds: number): Measured[] {
    this.#addFiles();
    for (const status of this.#messageStatuses()) {
      const { path, topic, bytesBehind } = status;
      const received = receivedBytes(status);
      const writtenBytes = Math.max(0, received - (this.#receivedAtStart.get(path) ?? received));
      if (writtenBytes > 0 || bytesBehind > 0)
        this.#add({ entry: path, path, topic }, { writtenBytes, backlogBytes: bytesBehind });
    }
    const measured = [...this.#measured.values()];
    for (const { volume } of measured)
      for (const field of VOLUME_FIELDS) if (field !== "backlogBytes") volume[field] /= seconds;
    return measured;
  }

  [Symbol.dispose](): void {
    this.#listening[Symbol.dispose]();
  }

  /** A file is polled also while its lines wait, so its account shows the writes that nothing has read yet. */
  #addFiles(): void {
    const { checkpoints, supervisor } = this.#sink;
    const addWritten = (checkpoint: Checkpoint, seenAtStart = 0) => {
      const writtenBytes = checkpoint.account.seen - seenAtStart;
      if (writtenBytes > 0) this.#add(this.#sourceOf(checkpoint), { writtenBytes });
    };
    for (const checkpoint of checkpoints.all()) {
      addWritten(checkpoint, this.#filesAtStart.get(checkpoint.id)?.seen);
      this.#filesAtStart.delete(checkpoint.id);
    }
    for (const { checkpoint, seen } of this.#filesAtStart.values()) addWritten(checkpoint, seen);
    for (const task of supervisor.tasks)
      for (const { path, size, offset } of task.files?.() ?? [])
        if (size > offset)
          this.#add(this.#sourceOf({ entry: task.entry.path, path }), { backlogBytes: size - offset });
  }

  #sourceOf(file: Pick<Source, "entry" | "path">): Source {
    return volumeSourceOf(file, this.#sink.scanned.get(file.entry)?.settings.ofPath(file.path));
  }

  /** The journal and syslog tasks, including the buffers that outlive their entry. */
  #messageStatuses(): readonly TaskStatus[] {
    const { tasks, statuses } = this.#sink.supervisor;
    const ofFiles = new Set(tasks.flatMap(({ entry }) => (isFileEntry(entry) ? entry.path : [])));
    return statuses.filter(({ path }) => !ofFiles.has(path));
  }

  #add(source: Source, counts: Counts): void {
    const create = () => ({ sink: this.#sink.name, source, volume: noVolume() });
    addVolume(
      this.#measured.getOrInsertComputed(`${fileKey(source)}\0${source.topic}`, create).volume,
      counts,
    );
  }
}

function receivedBytes({ bytesAcked, bytesBehind }: TaskStatus): number {
  return bytesAcked + bytesBehind;
}

function fileKey({ entry, path }: Source): string {
  return `${entry}\0${path}`;
}

const NAMES: Readonly<Record<TopDimension, (one: Measured) => string>> = {
  host: () => "",
  entry: ({ source }) => source.entry,
  file: ({ source }) => source.path,
  topic: ({ sink, source: { topic } }) => topic && qualifiedTopic({ sink, topic }),
  namespace: ({ source }) => source.pod?.namespace ?? "",
  pod: ({ source: { pod } }) => (pod === undefined ? "" : `${pod.namespace}/${pod.pod}`),
};

function grouped(measured: readonly Measured[], by: TopDimension): Map<string, Volume> {
  const groups = new Map<string, Volume>();
  for (const one of by === "topic" ? measured : oneForEachFile(measured))
    addVolume(groups.getOrInsertComputed(NAMES[by](one), noVolume), one.volume);
  return groups;
}

/** Each sink of an entry reads the file for itself, but the file is written once. So only the shipped records add up. */
function oneForEachFile(measured: readonly Measured[]): Iterable<Measured> {
  return Map.groupBy(measured, ({ source }) => fileKey(source))
    .values()
    .map((ofFile) => {
      const volume = noVolume();
      for (const ofSink of Map.groupBy(ofFile, ({ sink }) => sink).values()) {
        const sum = ofSink.reduce((total, one) => addVolume(total, one.volume), noVolume());
        for (const field of VOLUME_FIELDS)
          volume[field] = field.startsWith("shipped")
            ? volume[field] + sum[field]
            : Math.max(volume[field], sum[field]);
      }
      return { ...(ofFile[0] as Measured), volume };
    });
}
