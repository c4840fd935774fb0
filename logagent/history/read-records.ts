/** Applies an entry's current rules to a part of a stored file. It shares no state with live shipping. */

import { hostname } from "node:os";
import type { Abortable } from "../../base/async/abort.ts";
import { type ByteRange, hasOffset } from "../../base/byte-ranges.ts";
import { CodedError } from "../../base/errors.ts";
import { invariant } from "../../base/invariant.ts";
import { containerFormat } from "../../conf/collect/containers.ts";
import type { FileEntry } from "../../conf/collect/entry.ts";
import { topicsOfEntry } from "../../conf/collect/topic.ts";
import { recordKey } from "../../conf/fleet/segment.ts";
import { findAlignedHole, HOLE_BYTES_MIN } from "../files/holes.ts";
import { bytesAt } from "../files/probe.ts";
import { endBeforePossibleHole } from "../files/zero-padding.ts";
import { frameChunk } from "../inputs/file/generations.ts";
import type { ReadyFileSettings } from "../inputs/file/public.ts";
import { startsWithinLine } from "../pipeline/container/rotated-lines.ts";
import { readInPool } from "../pipeline/encode/read-bytes.ts";
import {
  FINAL_FLUSH,
  isBeforeNewline,
  LINE_START,
  type LinePosition,
  type LineSpans,
  NO_FLUSH,
} from "../pipeline/framing/types.ts";
import { flushDue } from "../pipeline/rules/flush-timeouts.ts";
import { LinePipeline } from "../pipeline/rules/line-pipeline.ts";
import { isStartOrHole } from "../pipeline/rules/surroundings.ts";
import { msToRfc3339 } from "../pipeline/rules/time/instant.ts";
import type { PipelineInput } from "../pipeline/rules/types.ts";
import { RuleScheduler } from "../pipeline/scheduling/rule-scheduler.ts";
import { followingOf, startPositionOf, textBefore } from "./adjacent-files.ts";
import { LineSearch } from "./line-search.ts";
import type { StoredFile } from "./stored-files.ts";

const CHUNK_BYTES = 512 * 1024;
/** One run blocks the event loop, and so delays live lines. */
const RUN_LINES_MAX = 2048;
/** A container runtime splits a long line into rows, so a record can start this far before one of them. */
const ROWS_LEAD_BYTES = 1024 * 1024;

/** Bounds the memory of a query. */
const KEYS_MAX = 1_000_000;

/** The records of one pipeline run. The buffers are reused for the next. */
export interface RecordRun {
  readonly spans: LineSpans;
  /** The file's bytes from `spans.base` on. */
  readonly chunk: Buffer;
  readonly readAtMs: number;
}

type RulesOf = (settings: ReadyFileSettings) => FileEntry;

export class RecordReader {
  readonly settings: ReadyFileSettings;
  readonly search: LineSearch;
  readonly #file: StoredFile;
  readonly #scheduler: RuleScheduler;
  readonly #pipeline: LinePipeline;
  #startPosition: LinePosition | undefined;

  /**
   * `rulesOf` replaces the file's current rules, but must keep their framing. Throws CodedError "EUNREADABLE" if the entry
   * has no topic for the file, or can't tell whether to ship it.
   */
  constructor(file: StoredFile, rulesOf: RulesOf = ({ rules }) => rules) {
    const { context, fd, logPath } = file;
    const settings = context.settings.ofPath(logPath);
    invariant(settings.kind !== "waiting", "the settings of a path don't wait");
    if (settings.kind === "invalid") throw new CodedError("EUNREADABLE", settings.problem);
    if (settings.isUnfiltered) {
      const why = "its container's metadata is unknown, so the entry's filters on it cannot be applied";
      throw new CodedError("EUNREADABLE", `${logPath}: ${why}`);
    }
    const read = (position: number, length: number) => bytesAt(fd, position, length);
    this.settings = settings;
    this.search = new LineSearch({ ...file, read }, settings.rules, context.deps.clock.wallMs());
    this.#file = file;
    this.#scheduler = new RuleScheduler(context.deps);
    this.#pipeline = new LinePipeline(
      // A group must not wait for an unfinished line here, because no later run would flush it.
      { ...rulesOf(settings), encoding: this.search.encoding, partialLineTimeoutMs: undefined },
      this.#scheduler.budget,
      context.deps.hashKey,
    );
  }

  /**
   * Yields at least the records that start in [from, to). It starts early enough to frame them as live shipping does,
   * because redaction and filters only work on whole records. The caller must drop the records before `from`.
   */
  async *runs(
    {
      from,
      to,
      linesMax = RUN_LINES_MAX,
    }: { readonly from: number; readonly to: number; readonly linesMax?: number },
    { signal }: Abortable,
  ): AsyncGenerator<RecordRun> {
    const pipeline = this.#pipeline;
    const { unitBytes } = pipeline;
    const { context, fd, size, isLive, id: fileId, logPath: path, mtimeMs: modifiedAtMs } = this.#file;
    const { clock, ip, machineName: host = hostname() } = context.deps;
    const { texts, metadata, rules } = this.settings;
    const buffer = Buffer.allocUnsafeSlow(Math.max(CHUNK_BYTES, pipeline.chunkBytesMin + 2 * HOLE_BYTES_MIN));
    const framing = { pipeline, linesMax: Math.min(linesMax, RUN_LINES_MAX, pipeline.linesPerRun(path)) };
    const run = async (input: PipelineInput) => {
      await this.#scheduler.nextSlice({ signal });
      return await this.#scheduler.run(
        { inline: () => pipeline.run(input), job: () => pipeline.job(input) },
        { signal },
      );
    };
    // After its timeout, live shipping has included an unfinished line in its group.
    const partialLine =
      rules.multiline !== undefined && flushDue(rules, clock.wallMs() - modifiedAtMs).partialLine;
    // A final stop, or the next file of a series, may have ended a live file's last line.
    const { candidate, checkpoint } = this.#file.source ?? {};
    const isEnded = checkpoint?.offset === size && isBeforeNewline(checkpoint.position);
    const lastFlush =
      (isLive && !isEnded) || this.#file.isShortCopy
        ? { final: false, partialLine, group: true }
        : FINAL_FLUSH;
    let offset = this.search.lineStart(Math.max(0, from - this.leadBytes));
    if (offset === 0) this.#startPosition ??= await startPositionOf(this.#file, rules, { signal });
    let position = (offset === 0 && this.#startPosition) || LINE_START;
    const lacksStart = startsWithinLine(position);
    while (offset < Math.min(to, size)) {
      this.#file.checkOpen();
      const base = offset;
      const precedingBytes = Math.min(base, pipeline.precedingBytes(position));
      const preceding: PipelineInput["preceding"] =
        lacksStart && precedingBytes === base ? "lost" : bytesAt(fd, base - precedingBytes, precedingBytes);
      const chunk = await readFully(fd, buffer.subarray(0, size - base), base);
      this.#file.checkUnchanged();
      const isAtEnd = base + chunk.length >= size;
      const readAtMs = clock.wallMs();
      const origin = {
        ip,
        host,
        fileId,
        path,
        readAt: msToRfc3339(readAtMs),
        modifiedAtMs,
        fields: texts.fields,
        metadata,
      };
      const hole = findAlignedHole(chunk, { base, from: 0, unitBytes });
      const end = hole?.from ?? (isAtEnd ? chunk.length : endBeforePossibleHole(chunk));
      const next = isAtEnd && hole === undefined ? await followingOf(this.#file, { signal }) : undefined;
      const following = next === "gone" ? undefined : next;
      const flush = hole !== undefined ? FINAL_FLUSH : isAtEnd && next !== "gone" ? lastFlush : NO_FLUSH;
      const isFirstText = isStartOrHole(
        bytesAt(fd, Math.max(0, base - unitBytes), Math.min(base, unitBytes)),
        unitBytes,
      );
      const adjacent = {
        following,
        previousFile: isFirstText ? await textBefore(this.#file, pipeline, { signal }) : undefined,
        mayBeTorn: isEnded || (candidate !== undefined && candidate.role !== "live"),
      };
      const input = { bytes: chunk, base, preceding, ...adjacent, from: 0, position, end, flush, origin };
      for await (const output of frameChunk(input, framing, run)) {
        [offset, position] = [output.spans.to, output.position];
        yield { spans: output.spans, chunk, readAtMs };
        if (offset >= to) break;
      }
      signal.throwIfAborted();
      if (next === "gone" && offset < Math.min(to, size))
        throw new CodedError("EUNREADABLE", `${path}: the file with the rest of its last line is gone`);
      if (hole !== undefined && offset === base + hole.from)
        [offset, position] = [base + hole.to, LINE_START];
      else if (isAtEnd) return;
      else invariant(offset > base, "a chunk holds the longest record");
    }
  }

  /** The entry's distinct topics, and the index among them of each route's topic. Route 0 is the entry's own topic. */
  get routing(): { readonly topics: readonly string[]; readonly indexOfRoute: readonly number[] } {
    const all = topicsOfEntry({ ...this.settings.rules, topic: this.settings.texts.topic });
    const topics = [...new Set(all)];
    return { topics, indexOfRoute: all.map((topic) => topics.indexOf(topic)) };
  }

  /** How far before a line its record can start. */
  get leadBytes(): number {
    const { multiline, container } = this.settings.rules;
    const rowBytes = containerFormat(container, this.#file.logPath) === "none" ? 0 : ROWS_LEAD_BYTES;
    return rowBytes + (multiline === undefined ? 0 : this.#pipeline.chunkBytesMin);
  }
}

/**
 * The {@link recordKey} of each record that starts in a range, and that no rate limit has skipped. Undefined if there are
 * too many, or the file ends sooner or cannot be framed.
 */
export async function recordKeys(
  file: StoredFile,
  range: { readonly from: number; readonly to: number },
  options: Abortable & { readonly rulesOf?: RulesOf; readonly skipped?: readonly ByteRange[] },
): Promise<number[] | undefined> {
  if (range.to > file.size) return undefined;
  const keys: number[] = [];
  try {
    const reader = new RecordReader(file, options.rulesOf);
    const skipped = options.skipped ?? (await file.context.deps.checkpoints.skips.rangesOf(file.stream));
    const { indexOfRoute } = reader.routing;
    for await (const { spans } of reader.runs(range, options)) {
      for (const [record, position] of (spans.positions ?? spans.starts).subarray(0, spans.count).entries()) {
        const offset = spans.base + position;
        if (offset >= range.from && offset < range.to && !hasOffset(skipped, offset))
          keys.push(recordKey(offset, indexOfRoute[spans.routes?.[record] ?? 0] ?? 0));
      }
      if (keys.length > KEYS_MAX) return undefined;
    }
  } catch (error) {
    if (error instanceof CodedError) return undefined;
    throw error;
  }
  return keys;
}

/** A read ends early before a bad block, and only the next one fails. The result is short only at the end of the file. */
async function readFully(fd: number, target: Buffer, position: number): Promise<Buffer> {
  let length = 0;
  while (length < target.length) {
    const bytes = await readInPool(fd, target.subarray(length), position + length);
    if (bytes === 0) break;
    length += bytes;
  }
  return target.subarray(0, length);
}
