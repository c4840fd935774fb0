/** Sends the records of one file of a replay. */

import { setImmediate as nextTurn } from "node:timers/promises";
import type { Abortable } from "../../base/async/abort.ts";
import type { Clock } from "../../base/async/clock.ts";
import { Wakeable } from "../../base/async/wakeable.ts";
import { type ByteRange, hasOffset, subtract, union } from "../../base/byte-ranges.ts";
import { CodedError } from "../../base/errors.ts";
import { qualifiedTopic } from "../../conf/collect/sink-names.ts";
import {
  REPLAY_HEADER,
  type RepairedRoute,
  type ReplayProgress,
  type ReplayRequest,
} from "../../conf/fleet/replay.ts";
import { deliveryOf } from "../inputs/file/public.ts";
import { someLines } from "../outputs/batching/partitioner.ts";
import type { ShippedFile } from "../outputs/output.ts";
import type { LineSpans } from "../pipeline/framing/types.ts";
import type { SinkRuntime } from "../runtime/sink-runtime.ts";
import type { StreamId } from "../state/checkpoints/checkpoint.ts";
import type { LedgerItem } from "../state/losses/ledger-item.ts";
import type { MissingTopics } from "./missing-topics.ts";
import type { RecordRun } from "./read-records.ts";
import type { ReplaySource } from "./replay-sources.ts";

/** While live lines take more than this share of the sink's memory, a replay pauses before each run. */
const LIVE_SHARE_MAX = 1 / 8;
const YIELD_MS = 250;
/** A rate limit allows runs of about this length, for lines of a typical size. */
const RUN = { ms: 250, lineBytes: 200 } as const;
/** Ranges that are closer are read in one go. */
const SKIP_BYTES_MIN = 1024 * 1024;
/** Finding a timestamp can take 10 µs, and a live line needs several turns of the event loop. */
const RECORDS_PER_TURN = 256;
const ACK_POLL_MS = 1_000;
/** How long a stopped or canceled replay waits for its records in flight. A healthy sink needs less. */
const STOP_WAIT_MS = 1_000;
const STOP_POLL_MS = 10;
const NEVER = new AbortController().signal;
/** The last byte of a newline in any encoding, or none outside the chunk. */
const LINE_ENDS: ReadonlySet<number | undefined> = new Set([0x0a, 0x00, undefined]);

export interface Sending extends Abortable {
  readonly id: string;
  readonly request: ReplayRequest;
  readonly runtime: SinkRuntime;
  readonly clock: Clock;
  /** Updated whenever records are acknowledged. */
  readonly progress: ReplayProgress;
  /** An earlier run of the agent has sent records of it, possibly more than the progress says. */
  readonly isResumed: boolean;
  readonly missingTopics: MissingTopics;
  /** Called with the topics that the next records wait for. */
  readonly onTopics: (topics: readonly string[]) => void;
}

/**
 * Only one run is in flight at a time, which leaves the sink to live lines and makes the cursor exact. Throws CodedError
 * "EMOVED" if the entry or the file changes meanwhile. The cursor then says where to continue. Throws "ENOTSENT" if
 * the file cannot be sent as requested.
 */
export async function sendSource(source: ReplaySource, sending: Sending): Promise<void> {
  const { id, request, runtime, clock, progress, signal } = sending;
  const { file, reader } = source;
  const { rules, texts } = reader.settings;
  const topic = request.topic ?? (typeof source.topic === "object" ? source.topic.name : source.topic);
  const settings = {
    ...reader.settings,
    rules: topic === undefined ? rules : { ...rules, routes: undefined },
    texts: {
      ...texts,
      topic: topic ?? texts.topic,
      customHeaders: { ...texts.customHeaders, [REPLAY_HEADER]: id },
    },
  };
  const topics = [settings.texts.topic, ...(settings.rules.routes ?? []).map((route) => route.topic)];
  const risk = riskOfDuplicates(source, sending);
  if (risk !== undefined) throw notSent(source, risk);
  const topicIndex =
    typeof source.topic === "object" ? await findRoute(source, source.topic, sending) : undefined;
  const acks = new ReplayAcks(source, sending);
  const cursor = progress.cursor?.file === source.key ? progress.cursor : undefined;
  const selector = new RecordSelector(source, { topicIndex, cursor });
  const { bytesPerSecond = Number.POSITIVE_INFINITY } = request;
  const linesMax = Math.ceil((bytesPerSecond * RUN.ms) / 1000 / RUN.lineBytes);
  const { skips } = runtime.checkpoints;
  const isToOwnTopic = (request.topic ?? texts.topic) === texts.topic;
  const unsent = isToOwnTopic ? skips.unsent().get(file.stream) : undefined;
  let dueMs = clock.monotonicMs();
  sending.onTopics(topics);
  try {
    for (const range of readRanges(source.ranges, selector.offset))
      for await (const run of reader.runs({ ...range, linesMax }, sending)) {
        if (runtime.scanned.get(file.context.entry.path) !== file.context)
          throw new CodedError("EMOVED", `the entry ${file.context.entry.path} has changed`);
        const selected = await selector.select(run, sending);
        const bytes = selected.reduce((sum, { from, to }) => sum + to - from, 0);
        const [missing] = bytes > 0 ? await sending.missingTopics(topics) : [];
        if (missing !== undefined) throw new CodedError("ENOTSENT", missing);
        const { heldBytes, limitBytes } = runtime.sink;
        dueMs = Math.max(dueMs + (bytes / bytesPerSecond) * 1000, clock.monotonicMs());
        if (bytes > 0 && heldBytes > limitBytes * LIVE_SHARE_MAX) dueMs += YIELD_MS;
        const waitMs = Math.floor(dueMs - clock.monotonicMs());
        if (waitMs > 0) await clock.sleep(waitMs, { signal });
        for (const one of selected) {
          const { routes: _, ...unrouted } = one;
          const spans = topic === undefined ? one : unrouted;
          await runtime.sink.deliver(deliveryOf(settings, { file: acks, spans, readAtMs: run.readAtMs }), {
            signal,
          });
        }
        if (bytes > 0) runtime.sink.deps.flush?.hurry();
        await acks.settled(bytes);
        const rejected = union(acks.rejectedRanges.splice(0));
        const delivered = (missing: readonly ByteRange[]) =>
          subtract(replayedRanges(run, selected, missing), rejected);
        if (unsent !== undefined) skips.replayed(file.stream, delivered(unsent.ranges));
        for (const gap of repairableGaps(runtime, file.stream, topics))
          runtime.ledger.settle(gap, delivered(gap.source?.ranges ?? []));
        progress.bytes += bytes;
        progress.records += selected.reduce((sum, { count }) => sum + count, 0);
        // A file without selected records must not replace the cursor of one that is still to be resumed.
        if (bytes === 0 && progress.cursor?.file !== source.key) continue;
        progress.cursor = { file: source.key, offset: selector.offset, isInRange: selector.isInRange };
      }
  } finally {
    runtime.sink.abandon({ topics, files: [acks] });
    sending.onTopics([]);
    await skips.flush();
  }
}

/** The gaps of a stream that a replay to these topics can close. */
function repairableGaps(
  { name: sink, ledger, checkpoints }: SinkRuntime,
  stream: StreamId,
  topics: readonly string[],
): readonly LedgerItem[] {
  const targets = topics.map((topic) => qualifiedTopic({ sink, topic }));
  return ledger
    .ofStream({ sink, stream, path: checkpoints.everNamed(stream)?.path ?? "" })
    .filter(({ closesBy, topic }) => closesBy !== undefined && targets.includes(topic));
}

/** The bytes of a run, except the missing records that were left out. Lines that the filters drop need no other replay. */
function replayedRanges(
  { spans, chunk }: RecordRun,
  selected: readonly LineSpans[],
  missing: readonly ByteRange[],
): readonly ByteRange[] {
  const { base, count, starts, positions = starts } = spans;
  const sent = selected.map(({ from, to }): ByteRange => [from, to]);
  const offsets = Array.from({ length: count }, (_, record) => base + positions[record]!);
  // A timeout had split such a line. The replay makes one record of it, which starts before its missing part.
  const inLines = missing.map(([from]) => from).filter((from) => !LINE_ENDS.has(chunk[from - base - 1]));
  const isMissing = ([from, to]: ByteRange) =>
    hasOffset(missing, from) || inLines.some((offset) => from < offset && offset < to);
  const leftOut = offsets
    .map((from, record): ByteRange => [from, offsets[record + 1] ?? spans.to])
    .filter((record) => isMissing(record) && !hasOffset(sent, record[0]));
  return subtract([[spans.from, spans.to]], leftOut);
}

function notSent({ path }: ReplaySource, why: string): CodedError {
  return new CodedError("ENOTSENT", `${path}: ${why}`);
}

/** Why a repair could duplicate the records of an exactly-once entry, in ways that `logctl` hasn't counted. */
function riskOfDuplicates(
  { file, topic }: ReplaySource,
  { request, isResumed }: Sending,
): string | undefined {
  const { delivery, headers } = file.context.entry;
  if (request.files === undefined || request.allowsDuplicates || delivery !== "exactly-once")
    return undefined;
  if (isResumed) return "the agent has restarted, and only a new verification shows what is still missing";
  if (!headers)
    return 'its entry now has "headers": false, so every later repair would send the records again';
  if (request.allowsDuplicates === undefined && topic === undefined)
    return "this repair would write to all topics of an exactly-once entry: upgrade logctl";
  return undefined;
}

/** The index of a route's topic under the current rules. A renamed topic is recognized by its position and its count. */
async function findRoute(source: ReplaySource, route: RepairedRoute, options: Abortable): Promise<number> {
  const { name, index, records } = route;
  const named = source.reader.routing.topics.indexOf(name);
  if (records === undefined && named === -1)
    throw notSent(source, `its entry no longer has the topic ${name}`);
  if (records === undefined) return named;
  const topicIndex = named === -1 ? index : named;
  const selector = new RecordSelector(source, { topicIndex, cursor: undefined });
  let found = 0;
  for (const range of readRanges(source.ranges, 0))
    for await (const run of source.reader.runs(range, options))
      for (const { count } of await selector.select(run, options)) found += count;
  if (found === records) return topicIndex;
  const remedy = named === -1 ? "Restore them" : "Restore them, or use --allow-duplicates";
  throw notSent(
    source,
    `${name} lacks ${records} records, but the entry's current rules make ${found}. ${remedy}`,
  );
}

/** Picks the records of a source from consecutive runs. */
class RecordSelector {
  /** The records before it have been dealt with. */
  offset: number;
  /** Whether the last timestamp was in the time range. Records without one follow it. */
  isInRange: boolean;
  readonly #source: ReplaySource;
  /** By route. If set, only the records of these routes are selected. */
  readonly #isRouteWanted: readonly boolean[] | undefined;
  #range = 0;

  constructor(
    source: ReplaySource,
    {
      topicIndex,
      cursor,
    }: { readonly topicIndex: number | undefined; readonly cursor: ReplayProgress["cursor"] },
  ) {
    this.#source = source;
    if (topicIndex !== undefined)
      this.#isRouteWanted = source.reader.routing.indexOfRoute.map((index) => index === topicIndex);
    this.offset = cursor?.offset ?? 0;
    this.isInRange = cursor?.isInRange ?? source.times?.startsInRange ?? true;
  }

  /** Returns each stretch of consecutive selected records. */
  async select({ spans, chunk }: RecordRun, options: Abortable): Promise<readonly LineSpans[]> {
    const { file, ranges, times, reader, withheld } = this.#source;
    const { base, count, starts, positions = starts, parts = [], routes } = spans;
    const continued = new Set(parts.flatMap(({ record, part }) => (part > 1 ? record : [])));
    const isSelected = (record: number): boolean => {
      const offset = offsetOf(record);
      while (offset >= (ranges[this.#range]?.[1] ?? Number.POSITIVE_INFINITY)) this.#range += 1;
      if (offset < Math.max(this.offset, ranges[this.#range]?.[0] ?? Number.POSITIVE_INFINITY)) return false;
      if (this.#isRouteWanted?.[routes?.[record] ?? 0] === false) return false;
      if (times !== undefined && !continued.has(record))
        this.isInRange = reader.search.isInRange(chunk, positions[record]!, times) ?? this.isInRange;
      return this.isInRange;
    };
    const offsetOf = (record: number) => (record < count ? base + positions[record]! : spans.to);
    const selected: LineSpans[] = [];
    let first: number | undefined;
    for (let record = 0; record <= count; record++) {
      if (record % RECORDS_PER_TURN === RECORDS_PER_TURN - 1) await nextTurn();
      const isWanted =
        record < count &&
        isSelected(record) &&
        (withheld?.has(offsetOf(record), offsetOf(record + 1), options) ?? offsetOf(record) >= file.from);
      if (typeof isWanted === "boolean" ? isWanted : await isWanted) first ??= record;
      else if (first !== undefined) {
        selected.push(someLines(spans, first, record));
        first = undefined;
      }
    }
    this.offset = Math.max(this.offset, spans.to);
    return selected;
  }
}

/** The sink's view of a replayed file. It has no checkpoint. */
class ReplayAcks implements ShippedFile {
  readonly id: string;
  readonly ip: string;
  readonly partitionBy: string | undefined;
  readonly path: string;
  readonly entry: string;
  readonly isRepair: boolean;
  readonly rejectedRanges: ByteRange[] = [];
  readonly #sending: Sending;
  readonly #changed: Wakeable;
  #settledBytes = 0;

  constructor({ file: { id, logPath, context } }: ReplaySource, sending: Sending) {
    this.id = id;
    this.ip = context.deps.ip;
    this.partitionBy = context.deps.partitionBy;
    this.path = logPath;
    this.entry = context.entry.path;
    this.isRepair = sending.request.files !== undefined;
    this.#sending = sending;
    this.#changed = new Wakeable(sending.clock);
  }

  acked(from: number, to: number): void {
    this.#settledBytes += to - from;
    this.#changed.wake();
  }

  rejected(from: number, to: number, _lines: number, error: { readonly message: string }): void {
    const { problems } = this.#sending.progress;
    const problem = `${this.path}: the sink rejected records: ${error.message}`;
    if (!problems.includes(problem)) problems.push(problem);
    this.rejectedRanges.push([from, to]);
    this.acked(from, to);
  }

  /** Resolves when this many more bytes are acknowledged or rejected. After an abort it still waits briefly, or the next run would repeat them. */
  async settled(bytes: number): Promise<void> {
    const { signal, clock } = this.#sending;
    const isSettled = () => this.#settledBytes >= bytes;
    while (!isSettled() && !signal.aborted) await this.#changed.pause(ACK_POLL_MS, signal);
    const untilMs = clock.monotonicMs() + STOP_WAIT_MS;
    while (!isSettled() && clock.monotonicMs() < untilMs) await clock.sleep(STOP_POLL_MS, { signal: NEVER });
    if (!isSettled()) signal.throwIfAborted();
    this.#settledBytes -= bytes;
  }
}

/** The stretches to read for these ranges, from `offset` on. */
function readRanges(ranges: ReplaySource["ranges"], offset: number): readonly { from: number; to: number }[] {
  const stretches: { from: number; to: number }[] = [];
  for (const [from, to] of ranges.filter(([, end]) => end > offset)) {
    const last = stretches.at(-1);
    if (last !== undefined && from - last.to < SKIP_BYTES_MIN) last.to = Math.max(last.to, to);
    else stretches.push({ from: Math.max(from, offset), to });
  }
  return stretches;
}
