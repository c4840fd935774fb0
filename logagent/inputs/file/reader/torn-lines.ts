import { unlessSystemError } from "../../../../base/errors.ts";
import { TAIL_BYTES } from "../../../files/hash.ts";
import { bytesAt } from "../../../files/probe.ts";
import { msOf } from "../../../files/times.ts";
import { SECOND_PART } from "../../../pipeline/container/rotated-lines.ts";
import { SECRET_BYTES_MAX } from "../../../pipeline/redact/redactor.ts";
import type { LinePipeline } from "../../../pipeline/rules/line-pipeline.ts";
import type { PipelineInput } from "../../../pipeline/rules/types.ts";
import { type Checkpoint, isHole } from "../../../state/checkpoints/checkpoint.ts";
import { SCAN_MS } from "../discovery/scan-schedule.ts";
import type { OpenFile } from "../registry/open-file.ts";
import type { LogPath } from "../stream/stream.ts";
import { datedSeriesOf } from "../task/series.ts";
import type { Streams } from "../task/streams.ts";
import { endOfPreviousFile } from "./previous-file.ts";
import type { Shipment } from "./read-chunk.ts";

/** Where a read has reached the end of a stream. `text` is undefined if a line has ended there. */
interface StreamEnd {
  readonly checkpoint: Checkpoint;
  readonly to: number;
  readonly text: Buffer | undefined;
}

/**
 * `copytruncate` tears a line in two if the program writes in blocks. The halves stay two records, because a file may simply lack
 * its last newline. But redaction sees the second half after the text of the first. Checkpoints hold no such text.
 */
export class TornLines {
  readonly #streams: Streams;
  readonly #startedAtMs: number;
  readonly #latestEnds = new WeakMap<LogPath, StreamEnd>();
  readonly #textBefore = new WeakMap<Checkpoint, PipelineInput["previousFile"]>();

  constructor(streams: Streams) {
    this.#streams = streams;
    this.#startedAtMs = streams.context.deps.clock.wallMs();
  }

  /** Whether {@link begin} must run before the file is read. */
  mustBegin({ checkpoint, cursor }: Shipment, pipeline: LinePipeline): boolean {
    return (
      cursor.offset === 0 && pipeline.masksTornLines(checkpoint.path) && !this.#textBefore.has(checkpoint)
    );
  }

  /** Finds the unfinished line, if any, that the file's first line may continue. */
  async begin(shipment: Shipment, pipeline: LinePipeline): Promise<void> {
    const { checkpoint } = shipment;
    const text = await this.#findTextBefore(shipment, pipeline);
    this.#textBefore.set(checkpoint, text ?? (checkpoint.startPosition && "lost"));
    if (text !== undefined)
      this.#streams.dispatch(checkpoint, { kind: "lineContinued", startPosition: SECOND_PART });
  }

  /** If the program doesn't write with `O_APPEND`, its text continues after a hole. Only a long one has a known hash. */
  textBefore({ checkpoint, cursor }: Shipment): PipelineInput["previousFile"] {
    return cursor.offset < TAIL_BYTES || isHole(cursor.tail) ? this.#textBefore.get(checkpoint) : undefined;
  }

  /** `bytes` end at the offset `to`, which is the end of the file. A truncation may leave no copy of them. */
  reachedEnd(
    { stream, checkpoint }: Shipment,
    pipeline: LinePipeline,
    { bytes, to }: { readonly bytes: Buffer; readonly to: number },
  ): void {
    if (!pipeline.masksTornLines(checkpoint.path)) return;
    const latestMs = this.#latestEnds.get(stream.path)?.checkpoint.startedAtMs ?? 0;
    if (latestMs > (checkpoint.startedAtMs ?? latestMs)) return;
    const text = pipeline.unfinishedEnd(bytes);
    this.#latestEnds.set(stream.path, { checkpoint, to, text });
    if (text === undefined || checkpoint.truncatedBy === undefined) return;
    // After a restart, no file has this text.
    const next = stream.path.streams[stream.path.streams.indexOf(stream) + 1];
    if (next?.checkpoint !== undefined && next.sentTo === 0)
      this.#streams.dispatch(next.checkpoint, { kind: "lineContinued", startPosition: SECOND_PART });
  }

  /** Whether the file was rotated. One that is only deleted, or read by `--once`, is a job's output that lacks its last newline. */
  mayBeTorn({ file, stream, flush }: Shipment): boolean {
    if (!flush.final) return false;
    const isRenamed = !stream.isActive && !file.isNameless;
    const isDatedArchive = file.isDecompressed && datedSeriesOf(stream.logPath) !== undefined;
    return isRenamed || isDatedArchive || stream.path.streams.at(-1) !== stream || this.#mayContinue(file);
  }

  #mayContinue(file: OpenFile): boolean {
    const { series, context } = this.#streams;
    return (
      file.stream.endedAtSize === file.size || series.mayContinue(file, context.deps.clock.monotonicMs())
    );
  }

  /** Whether bytes were lost since the stream `after`. A scan reports the loss of an older file just before it opens the next. */
  #followsLostBytes(
    { stream, checkpoint: { foundAtMs = 0 } }: Shipment,
    after: Checkpoint | undefined,
  ): boolean {
    const { checkpoints } = this.#streams.context.deps;
    const series = datedSeriesOf(stream.logPath);
    return checkpoints.newestLosses.some(
      ({ file, path, to, noticedAtMs }) =>
        to !== "unknown" &&
        noticedAtMs >= foundAtMs - SCAN_MS &&
        (path === stream.logPath || (series !== undefined && datedSeriesOf(path) === series)) &&
        (checkpoints.get(file)?.startedAtMs ?? Number.POSITIVE_INFINITY) >= (after?.startedAtMs ?? 0),
    );
  }

  async #findTextBefore(shipment: Shipment, pipeline: LinePipeline): Promise<PipelineInput["previousFile"]> {
    const { file, stream, checkpoint } = shipment;
    const { context, series } = this.#streams;
    const earlier = [...context.deps.checkpoints.ofPath(stream.logPath)].filter((one) => one !== checkpoint);
    const before = series.before(file);
    // A log of a series may be rotated too. A dated log then continues its own file, whatever the previous date's file gets later.
    // Other names are reused, so the file that was written last is the one to continue.
    const isDated = datedSeriesOf(stream.logPath) !== undefined;
    const followsSeries =
      before !== undefined &&
      this.#mayContinue(before) &&
      earlier.every(({ seen, writtenAtMs = 0 }) => seen === 0 || (!isDated && writtenAtMs < before.mtimeMs));
    const end = followsSeries ? endOfOpenFile(before, pipeline) : this.#latestEnds.get(stream.path);
    // An older file that lacks a descriptor doesn't hold up this one for long.
    const isLatest = end !== undefined && !stream.path.hasOlder(stream, ({ state }) => state === "queued");
    const isAtEnd = isLatest && end.to >= end.checkpoint.seen;
    // More blocks may have followed an unfinished line that was lost.
    const mayBeTorn = end === undefined || end.text !== undefined;
    if (mayBeTorn && (this.#followsLostBytes(shipment, end?.checkpoint) || (isLatest && !isAtEnd)))
      return "lost";
    if (end?.text !== undefined && mayHaveLostEnd(end.checkpoint)) return "lost";
    if (isAtEnd) return end.text;
    // A listing for each new log would cost too much in a directory of jobs.
    const isNewLog = earlier.length === 0 && msOf(checkpoint.birthtimeNs) > this.#startedAtMs;
    const bytes = isNewLog ? undefined : await endOfPreviousFile(shipment, context, SECRET_BYTES_MAX);
    return bytes === undefined || bytes === "unreadable" ? undefined : pipeline.unfinishedEnd(bytes);
  }
}

/** Whether a truncation may have destroyed text after the last that the agent has read. */
function mayHaveLostEnd({ truncatedBy, account }: Checkpoint): boolean {
  return truncatedBy !== undefined && account.lossesUnknown > 0;
}

/** The file may not have been read since the task started. */
function endOfOpenFile({ fd, size, checkpoint }: OpenFile, pipeline: LinePipeline): StreamEnd | undefined {
  const from = Math.max(0, size - SECRET_BYTES_MAX);
  const bytes = unlessSystemError(() => bytesAt(fd, from, size - from));
  return bytes && { checkpoint, to: from + bytes.length, text: pipeline.unfinishedEnd(bytes) };
}
