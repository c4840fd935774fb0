import { holdsWatermark, type Problem } from "../../../../conf/diagnostics/problems.ts";
import { msOf } from "../../../files/times.ts";
import { NO_TOPIC } from "../../../outputs/output.ts";
import { nextFlushMs, timeoutsOfFile } from "../../../pipeline/rules/flush-timeouts.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import { type Barrier, type Lag, PendingEnds } from "../../barrier.ts";
import { EXCLUDED } from "../discovery/owners.ts";
import type { OpenFile } from "../registry/open-file.ts";
import type { Stream } from "../stream/stream.ts";
import { bytesLeft, isUnlocated, knownSize } from "../task/stream-backlog.ts";
import type { Streams } from "../task/streams.ts";
import { hasUnsettledWrite } from "./same-size-write.ts";
import { type Doubt, SearchCoverage } from "./search-coverage.ts";

/** The end of a stream whose size is not known yet. */
const WHOLE = Number.POSITIVE_INFINITY;

/** Which barriers the streams of a task have passed. It only observes them. */
export class FileWatermark {
  /** The newest barrier whose lines are all in known streams. */
  scanned: Barrier | undefined;
  readonly #streams: Streams;
  readonly #coverage: SearchCoverage;
  /** By checkpoint, because a scan may replace the stream object. */
  readonly #pending = new Map<Checkpoint, PendingEnds<number>>();
  /** By stream key: the files that waited as possible copies at the last barrier. They had no checkpoint. */
  #waiting: ReadonlyMap<string, Lag> = new Map();
  #missed: readonly string[] = [];

  constructor(streams: Streams) {
    this.#streams = streams;
    this.#coverage = new SearchCoverage(streams);
  }

  /** Call this after a poll of all files and then a search, both later than `newest`. Passes no barrier whose lines they may have missed. */
  noteEnds(newest: Barrier, doubts: readonly Doubt[]): void {
    this.#reportUnrecordedLosses();
    if (this.obstacle !== undefined) return;
    const barrier = this.#coverage.add(newest, doubts);
    if (barrier === this.scanned) return;
    // A file that an unsure search has not listed may have been renamed during it.
    const unsure = new Set(doubts);
    const waiting = new Map(this.#waiting.entries().filter(([, { path = "" }]) => unsure.has(path)));
    for (const stream of this.#streams.all) {
      // A file that has waited keeps its own watermark, even if that is undefined.
      const { passed } = this.#waiting.get(stream.key) ?? { passed: this.scanned };
      if (stream.waitsAsCopy)
        waiting.set(stream.key, {
          passed,
          path: stream.logPath,
          createdAtMs: Math.floor(stream.age.createdMs),
        });
      else waiting.delete(stream.key);
      const end = this.#hasUnknownSize(stream)
        ? WHOLE
        : Math.max(knownSize(stream, this.#streams), stream.sentTo);
      if (stream.checkpoint !== undefined && !this.#hasReached(stream, end))
        this.#pending
          .getOrInsertComputed(stream.checkpoint, () => new PendingEnds<number>())
          .add(passed, end);
    }
    this.#waiting = waiting;
    this.scanned = barrier;
  }

  lags(): readonly Lag[] {
    const { entry, settings, deps } = this.#streams.context;
    const lags = [...this.#waiting.values()];
    for (const [checkpoint, ends] of this.#pending) {
      const stream = this.#streams.of(checkpoint);
      const lag = stream && ends.lag((end) => this.#hasReached(stream, end));
      if (lag === undefined) {
        this.#pending.delete(checkpoint);
        continue;
      }
      const topic = entry.routes === undefined ? settings.owedTopicOf(checkpoint) : undefined;
      // A copy is newer than its lines. A rotated file may be one, and overlayfs makes one at the first write.
      const mayBeCopy = !stream?.isActive || deps.scans.mounts.mountOf(checkpoint.path)?.type === "overlay";
      const createdAtMs = mayBeCopy ? 0 : Math.floor(msOf(checkpoint.birthtimeNs));
      // A pod that was unknown when its file was found may have turned out not to be selected.
      const isDropped = topic === NO_TOPIC || deps.owners.newOwnerOf(checkpoint) === EXCLUDED;
      if (!isDropped) lags.push({ ...lag, createdAtMs, path: checkpoint.path, topic });
    }
    return lags;
  }

  get obstacle(): Problem | undefined {
    const { problems, metadata, deps } = this.#streams.context;
    return [...problems.all, ...(metadata?.problems ?? [])].find((one) => {
      // Only the API server knows the volumes of new pods.
      if (one.code === "kubernetes-unavailable") return deps.volumes !== undefined;
      return holdsWatermark(one);
    });
  }

  /** A volume that was gone before it was read has no loss record, and writes to a deleted file get one only now and then. */
  #reportUnrecordedLosses(): void {
    const { entry, metadata, deps } = this.#streams.context;
    const missed =
      metadata?.problems.flatMap(({ code, message }) => (code === "volume-missed" ? message : [])) ?? [];
    const report = (path: string, cause: string) =>
      deps.onMissing?.({ fate: "possibly-lost", entry: entry.path, topic: entry.topic, path, cause });
    for (const message of missed) if (!this.#missed.includes(message)) report(entry.path, message);
    for (const { path, isSuspected } of deps.registry.lateWrites.writtenPaths(entry.path))
      report(
        path,
        `possible loss (a program ${isSuspected ? "may still write" : "writes"} to the deleted file)`,
      );
    this.#missed = missed;
  }

  /** An archive has no size until it is open. The zeros of a preallocated file may hide text, unless a writer is still filling them. */
  #hasUnknownSize(stream: Stream): boolean {
    const file = this.#streams.files.get(stream);
    if (file === undefined) return isUnlocated(stream) || (stream.state === "queued" && !stream.isActive);
    if (hasUnsettledWrite(file)) return true;
    return file.mayHideText && file.grownAtMs <= Math.max(file.openedAtMs, this.scanned?.monotonicMs ?? 0);
  }

  #hasReached(stream: Stream, end: number): boolean {
    if (end === WHOLE && this.#hasUnknownSize(stream)) return false;
    return bytesLeft(stream, this.#streams, end) === 0 || this.#hasOnlyUnfinishedLine(stream);
  }

  /** Such a line is no record yet. Text that a timeout will ship is waited for. */
  #hasOnlyUnfinishedLine(stream: Stream): boolean {
    const { files } = this.#streams;
    if (!stream.isActive || stream.shipment !== undefined || stream.cursor?.acks.isSettled === false)
      return false;
    const file = files.get(stream);
    if (file !== undefined) return this.hasSentAllRecords(file);
    const { state, lastClose } = stream;
    return state === "closed" && lastClose !== undefined && lastClose.awaitsTimeout !== true;
  }

  /** Whether nothing is left of what the last poll saw, except text that no timeout will ship. */
  hasSentAllRecords({ checkpoint, stream, cursor, size, hasUnread, flushed }: OpenFile): boolean {
    if (hasUnread || stream.shipment !== undefined) return false;
    const timeouts = timeoutsOfFile(this.#streams.context.settings.rulesOf(checkpoint), checkpoint.path);
    return size <= cursor.offset || nextFlushMs(timeouts, flushed) === Number.POSITIVE_INFINITY;
  }
}
