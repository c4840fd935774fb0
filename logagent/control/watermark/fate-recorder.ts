import type { Clock } from "../../../base/async/clock.ts";
import { type ByteRange, subtract, union } from "../../../base/byte-ranges.ts";
import type { Entry } from "../../../conf/collect/entry.ts";
import { isFileEntry } from "../../../conf/collect/entry.ts";
import { hasMetadata } from "../../../conf/collect/metadata-fields.ts";
import { qualifiedTopic } from "../../../conf/collect/sink-names.ts";
import { topicsOfEntry } from "../../../conf/collect/topic.ts";
import { ANY_TOPIC, topicPattern } from "../../../conf/fleet/watermark.ts";
import { peekKnown } from "../../files/open.ts";
import { bytesAt } from "../../files/probe.ts";
import { statOf } from "../../files/stat.ts";
import { msOf } from "../../files/times.ts";
import { wasAtPath } from "../../inputs/file/public.ts";
import { linesOf, type MissingLines, missingLinesOf } from "../../inputs/missing-lines.ts";
import { NO_TOPIC } from "../../outputs/output.ts";
import type { SinkRuntime } from "../../runtime/sink-runtime.ts";
import { type Checkpoint, isDone, type StreamId, stableKeyOf } from "../../state/checkpoints/checkpoint.ts";
import { streamIdOf } from "../../state/checkpoints/stream-ids.ts";
import type { UnsentSkips } from "../../state/checkpoints/unsent-skips.ts";
import type { Ledger } from "../../state/losses/ledger.ts";
import type { ItemSource, LedgerItem } from "../../state/losses/ledger-item.ts";
import type { LossRecord } from "../../state/losses/loss.ts";
import { nextStep } from "./returns.ts";
import type { SavedRouting } from "./watermark-file.ts";

/** A longer backlog is not read to see whether it has a newline. */
const UNFINISHED_BYTES_MAX = 64 * 1024;

export interface RecordedSink
  extends Pick<SinkRuntime, "name" | "onMissing" | "scanned" | "shipperOf" | "bufferedWithoutTask"> {
  readonly checkpoints: Pick<SinkRuntime["checkpoints"], "all" | "everNamed" | "newestLosses"> & {
    readonly skips: Pick<SinkRuntime["checkpoints"]["skips"], "unsent" | "summaryOf" | "aroundLoss">;
  };
}

interface RecorderDeps {
  readonly ledger: Ledger;
  /** When the ledger was saved. */
  readonly savedAtMs: number;
  /** 0, unless this run is the first with a ledger. */
  readonly ledgerSinceMs: number;
  readonly entryAt: (path: string) => Entry | undefined;
  /** For an entry that has run lately, in this run or an earlier one. */
  readonly lastRoutingOf: (path: string) => SavedRouting | undefined;
  /** As of the last measurement. Lines that go missing were written after it, or they would have been accounted for already. */
  readonly watermarkOf: (lines: Pick<MissingLines, "entry" | "topic">) => number;
  /** Lines are owed again. */
  readonly onReturn: () => void;
  readonly clock: Clock;
}

/**
 * Keeps the ledger in step with one sink. Tasks report losses and rejections. All other fates follow from the checkpoints and the
 * skip journal, so no crash and no config change can leave them out.
 */
export class FateRecorder {
  readonly #sink: RecordedSink;
  readonly #deps: RecorderDeps;
  /** The loss records that are newer than the saved ledger. They are recorded again once the routes of their entries are known. */
  readonly #unsaved: LossRecord[];
  /** By file ID. A config that excludes a file takes the entry out of its checkpoint. */
  readonly #entriesAtStart: Map<string, string>;

  constructor(sink: RecordedSink, deps: RecorderDeps) {
    this.#sink = sink;
    this.#deps = deps;
    this.#entriesAtStart = new Map(Array.from(sink.checkpoints.all(), ({ id, entry }) => [id, entry]));
    this.#unsaved = sink.checkpoints.newestLosses
      .filter(({ noticedAtMs }) => noticedAtMs > deps.savedAtMs)
      .reverse();
    for (const loss of this.#unsaved) this.#recordAgain(loss);
    sink.onMissing((lines) => {
      // A returning entry can report a loss and remove the checkpoint before the next measurement notices its return.
      for (const item of deps.ledger.ofStream(this.#sourceOf(lines)).filter(isUnselected))
        this.#followReturn(item);
      if (!this.#isExpiry(lines)) this.record(lines);
    });
    sink.checkpoints.skips.aroundLoss = (stream, unsent) => {
      this.#recordSkips(stream, unsent);
      for (const item of deps.ledger.ofStream({ sink: sink.name, path: unsent.path, stream }))
        this.#followSkips(item);
    };
  }

  record(lines: MissingLines, topics = this.topicsOf(lines)): void {
    const { ledger, watermarkOf, clock } = this.#deps;
    const { fate, closesBy, path, cause, noticedAtMs = clock.wallMs() } = lines;
    const source = this.#sourceOf(lines);
    const mayReturn = ledger.ofStream(source).filter((item) => item.closesBy === "return");
    const fromMs = Math.min(
      watermarkOf(lines) || this.#createdAtMs(lines),
      noticedAtMs,
      ...mayReturn.filter(isUnacknowledged).map((item) => item.fromMs),
    );
    const fields = {
      fate,
      closesBy,
      source,
      reason: `${cause}: ${path}`,
      fromMs,
      toMs: noticedAtMs,
      noticedAtMs,
    };
    for (const topic of topics) ledger.add({ ...fields, topic });
  }

  /** For an entry that has no watermark yet. 0 if the file may be a copy, which is newer than its lines. */
  #createdAtMs({ file = "" }: MissingLines): number {
    const checkpoint = this.#sink.checkpoints.everNamed(file);
    if (checkpoint === undefined || !wasAtPath(checkpoint)) return 0;
    const [context] = this.#sink.scanned.values();
    if (context === undefined || context.deps.scans.mounts.mountOf(checkpoint.path)?.type === "overlay")
      return 0;
    return Math.floor(msOf(checkpoint.birthtimeNs));
  }

  /** For a loss record of an earlier run, which the ledger may have or lack. */
  #recordAgain(loss: LossRecord): void {
    const lines = missingLinesOf(loss, this.#sink.checkpoints.everNamed(loss.file));
    const known = this.#deps.ledger.gapsOf(loss).filter(({ fate }) => fate === lines.fate);
    this.record(
      lines,
      this.topicsOf(lines).filter((topic) => !known.some((gap) => gap.topic === topic)),
    );
  }

  /** The checkpoint of a deselected file expires with a loss record, but nothing more is lost. */
  #isExpiry(lines: MissingLines): boolean {
    if (lines.closesBy !== "return" || isUnselected(lines) || this.#sink.shipperOf(lines) !== undefined)
      return false;
    return this.#deps.ledger.ofStream(this.#sourceOf(lines)).some(isUnselected);
  }

  /** The topics that the lines were meant for, or may have been. */
  topicsOf({
    entry: entryPath,
    topic,
    fate,
    file = "",
  }: Pick<MissingLines, "entry" | "topic"> & Partial<MissingLines>): readonly string[] {
    const { name, checkpoints, scanned } = this.#sink;
    if (fate === "rejected") return [qualifiedPattern(name, topic)];
    const entry = this.#deps.entryAt(entryPath);
    const { template, routes } = (entry ? routingOf(entry) : this.#deps.lastRoutingOf(entryPath)) ?? {};
    const byMetadata = () => {
      const checkpoint = checkpoints.everNamed(file);
      return checkpoint && scanned.get(entryPath)?.settings.owedTopicOf(checkpoint);
    };
    const own = template === undefined ? topic : (byMetadata() ?? template);
    const topics = own === NO_TOPIC ? [] : topicsOfEntry({ topic: own, routes });
    return [...new Set(topics.map((one) => qualifiedPattern(name, one)))];
  }

  /** The topics of the files that may grow or have a backlog. */
  topicsOfUnfinishedFiles(): readonly string[] {
    const { checkpoints, shipperOf } = this.#sink;
    return [...checkpoints.all()].flatMap((checkpoint) => {
      const entry = isDone(checkpoint) ? undefined : shipperOf(checkpoint);
      return entry === undefined
        ? []
        : this.topicsOf({ entry, topic: checkpoint.topic, file: checkpoint.id });
    });
  }

  /** The backlogs that no entry ships, and that the ledger lacks. */
  unrecordedBacklogs(): readonly MissingLines[] {
    const { checkpoints, shipperOf, bufferedWithoutTask } = this.#sink;
    const buffered = new Map(bufferedWithoutTask().map(({ id, bytes }) => [id, bytes]));
    const backlogs: MissingLines[] = [];
    for (const checkpoint of checkpoints.all()) {
      const { id, offset, seen, doubted = 0, seenAtMs, writtenAtMs = 0 } = checkpoint;
      const end = Math.max(seen, doubted, offset + (buffered.get(id) ?? 0));
      if (end <= offset || shipperOf(checkpoint) !== undefined) continue;
      const lines = { ...linesOf(checkpoint), fate: "deselected", closesBy: "return" } as const;
      const ranges = this.#unrecorded(lines, [[offset, end]], isUnselected);
      // A version without a ledger may have left the backlog long ago.
      const lastSeenMs = Math.max(seenAtMs, writtenAtMs);
      const noticedAtMs = lastSeenMs < this.#deps.ledgerSinceMs ? lastSeenMs : this.#deps.clock.wallMs();
      if (ranges.length === 0) continue;
      const fate = isUnfinishedLine(checkpoint, [offset, end]) ? "unfinished" : "deselected";
      backlogs.push({
        ...lines,
        fate,
        ranges,
        noticedAtMs,
        cause: "not shipped (no entry selects it any more)",
      });
    }
    return backlogs;
  }

  /** An entry was removed while a problem may have hidden its lines. */
  recordUnread({ path, topic }: Entry, problemCode: string): void {
    const cause = `possible loss (the entry was removed during ${problemCode})`;
    this.record({ fate: "possibly-lost", closesBy: "return", entry: path, path, topic, cause });
  }

  /** For the entries of the last run. Nothing shows whether a file has grown before it was deselected, or since. */
  recordUnreadGrowth(entries: ReadonlySet<string>): void {
    for (const checkpoint of this.#sink.checkpoints.all()) {
      const { id, path, seen, offset, writes, statSize } = checkpoint;
      const entry = this.#entriesAtStart.get(id) ?? checkpoint.entry;
      if (!entries.has(entry) || writes !== "expected" || this.#sink.shipperOf(checkpoint) !== undefined)
        continue;
      const stats = statOf(path);
      const knownSize = Math.max(statSize ?? offset, seen);
      if (stats === undefined || Number(stats.size) === knownSize) continue;
      const cause = "possible loss (it changed unread, and no entry selects it any more)";
      // The gap about a successor must not depend on the return of this file, which may be deleted.
      const isOwnFile = stableKeyOf(stats) === stableKeyOf(checkpoint);
      const lines = isOwnFile ? linesOf(checkpoint) : { path, topic: checkpoint.topic };
      this.record({ ...lines, entry, fate: "possibly-lost", closesBy: "return", cause });
    }
    this.#entriesAtStart.clear();
  }

  /** Call this before the watermarks advance. */
  reconcile(): void {
    const { name, checkpoints } = this.#sink;
    for (const loss of this.#unsaved.splice(0)) this.#recordAgain(loss);
    const skipped = this.#deps.ledger.items.filter(
      ({ fate, source }) => fate === "skipped" && source?.sink === name,
    );
    for (const item of skipped) this.#followSkips(item);
    for (const [stream, unsent] of checkpoints.skips.unsent()) this.#recordSkips(stream, unsent);
  }

  /** Call this when the watermarks have advanced. */
  followReturns(): void {
    for (const item of this.#deps.ledger.items) this.#followReturn(item);
  }

  #followReturn(item: LedgerItem): void {
    const { name, checkpoints, shipperOf } = this.#sink;
    const { ledger, watermarkOf, onReturn, clock } = this.#deps;
    const { source, closesBy, topic } = item;
    if (source?.sink !== name || closesBy === undefined) return;
    const checkpoint = checkpoints.everNamed(source.stream ?? "");
    const entry = shipperOf(checkpoint ?? source);
    const throughMs = entry === undefined ? undefined : watermarkOf({ entry, topic });
    const nowMs = clock.wallMs();
    switch (nextStep(item, { checkpoint, throughMs, nowMs })) {
      case "owe-again":
        ledger.replace(item, { ...item, returnedAtMs: nowMs });
        onReturn();
        break;
      case "reopen":
        ledger.replace(item, { ...item, returnedAtMs: undefined });
        break;
      case "make-final":
        ledger.replace(item, { ...item, returnedAtMs: undefined, closesBy: undefined });
        break;
      case "remove":
        ledger.replace(item, undefined);
        break;
      case "keep":
    }
  }

  #recordSkips(file: StreamId, { path, ranges: unsent }: UnsentSkips): void {
    const { checkpoints, shipperOf } = this.#sink;
    const checkpoint = checkpoints.everNamed(file);
    const entry = checkpoint?.entry ?? shipperOf({ path, entry: "" }) ?? "";
    const topic = checkpoint?.topic ?? this.#deps.entryAt(entry)?.topic ?? ANY_TOPIC;
    const lines = { entry, topic, path, file, fate: "skipped" } as const;
    const ranges = this.#unrecorded(lines, unsent, ({ fate }) => fate === "skipped");
    if (ranges.length > 0) this.record({ ...lines, ranges, cause: "skipped by a rate limit" });
  }

  /** Ranges leave the skip journal when a replay has sent them, or when their file is gone. */
  #followSkips(item: LedgerItem): void {
    const { source, fate } = item;
    if (source === undefined || fate !== "skipped") return;
    const { ledger } = this.#deps;
    const summary = this.#sink.checkpoints.skips.summaryOf(source.stream as StreamId);
    const ranges = subtract(source.ranges, summary?.ranges ?? []);
    if (ranges.length === 0) return;
    ledger.settle(item, ranges);
    if (summary === undefined || summary.lostAtMs < item.firstNoticedMs) return;
    const reason = `lost (skipped by a rate limit, and gone before a replay): ${source.path}`;
    const noticedAtMs = summary.lostAtMs;
    ledger.add({
      ...item,
      fate: "lost",
      closesBy: "replay",
      source: { ...source, ranges },
      reason,
      noticedAtMs,
    });
  }

  #unrecorded(
    lines: Omit<MissingLines, "cause">,
    ranges: readonly ByteRange[],
    counts: (item: LedgerItem) => boolean,
  ): ByteRange[] {
    const items = this.#deps.ledger.ofStream(this.#sourceOf(lines)).filter(counts);
    return subtract(ranges, union(items.flatMap(({ source }) => source?.ranges ?? [])));
  }

  #sourceOf({ entry, path, file, fate, ranges = [] }: Omit<MissingLines, "cause">): ItemSource {
    // The skip journal has stream IDs already.
    const checkpoint = fate === "skipped" ? undefined : this.#sink.checkpoints.everNamed(file ?? "");
    return { sink: this.#sink.name, entry, path, stream: checkpoint ? streamIdOf(checkpoint) : file, ranges };
  }
}

/** Undefined if the checkpoints of the entry have all of its topics. */
export function routingOf(entry: Entry): SavedRouting | undefined {
  const template = isFileEntry(entry) && hasMetadata(entry) ? entry.topic : undefined;
  const routes = entry.routes?.map(({ topic }) => ({ topic }));
  return (template ?? routes) === undefined ? undefined : { template, routes };
}

export function qualifiedPattern(sink: string, topic: string): string {
  return qualifiedTopic({ sink, topic: topicPattern(topic) });
}

/** Whether the backlog is less than a line. */
function isUnfinishedLine(checkpoint: Checkpoint, [from, to]: ByteRange): boolean {
  if (to - from > UNFINISHED_BYTES_MAX) return false;
  const rest = peekKnown(checkpoint, (fd) => bytesAt(fd, from, to - from));
  return rest?.length === to - from && !rest.includes("\n");
}

function isUnselected({ fate }: Pick<LedgerItem, "fate">): boolean {
  return fate === "deselected" || fate === "unfinished";
}

function isUnacknowledged({ acknowledged }: LedgerItem): boolean {
  return acknowledged === undefined;
}
