import {
  type ContainerFormat,
  containerFormat,
  mayMatchContainers,
} from "../../../conf/collect/containers.ts";
import type { Entry } from "../../../conf/collect/entry.ts";
import type { RowFormat } from "../container/find-rows.ts";
import { silentStreams } from "../container/lost-rows.ts";
import { type LogRules, readLog } from "../container/read-log.ts";
import { endInFile, withRestOfLines } from "../container/rotated-lines.ts";
import type { FramingRules } from "../framing/line-framing.ts";
import { LINE_START, type LineSpans } from "../framing/types.ts";
import { CONTAINER_LINE_TIMEOUT_MS } from "./flush-timeouts.ts";
import { keyOfAll, type RecordKeys } from "./record-key.ts";
import { type RecordRules, type RunFilter, renumberParts } from "./record-rules.ts";
import { inContainerLog, streamTextIn } from "./surroundings.ts";
import type { PipelineInput, PipelineOutput } from "./types.ts";

/** A longer row is read in pieces. Runtimes write such rows only for output with hardly any newlines. */
const ROW_BYTES_MAX = 512 * 1024;

interface PipelineContext {
  readonly framing: FramingRules;
  readonly recordKeys: RecordKeys;
}

/** Turns the bytes of a container log into records. Like {@link LinePipeline}, it keeps no per-file state. */
export class ContainerPipeline {
  readonly chunkBytesMin: number;
  readonly capacityMin: number;
  readonly #field: Entry["container"];
  readonly #log: LogRules;
  readonly #recordKeys: RecordKeys;

  private constructor(entry: Entry, context: PipelineContext) {
    this.#field = entry.container;
    const { maxLineBytes, multiline, partialLineTimeoutMs } = entry;
    const spreadBytesMax = 2 * Math.max(maxLineBytes, multiline?.maxBytes ?? 0);
    const { coding, lineBytesMax } = context.framing;
    const linesOfRowMax = 2 + Math.ceil((ROW_BYTES_MAX * coding.utf8BytesMax) / (lineBytesMax - 3));
    this.#log = {
      framing: context.framing,
      timeouts: { groupMs: multiline?.timeoutMs, lineMs: partialLineTimeoutMs ?? CONTAINER_LINE_TIMEOUT_MS },
      rowBytesMax: ROW_BYTES_MAX,
      spreadBytesMax,
      linesOfRowMax,
    };
    this.#recordKeys = context.recordKeys;
    this.chunkBytesMin = spreadBytesMax + ROW_BYTES_MAX + 1;
    this.capacityMin = linesOfRowMax;
  }

  /** Returns undefined if the entry can't match container logs. Runtimes can't carry UTF-16. */
  static for(entry: Entry, context: PipelineContext): ContainerPipeline | undefined {
    const isOne = mayMatchContainers(entry.container, entry.path) && context.framing.coding.unitBytes === 1;
    return isOne ? new ContainerPipeline(entry, context) : undefined;
  }

  formatOf(path: string): ContainerFormat {
    return containerFormat(this.#field, path);
  }

  /** Unwraps a stream's text from the whole rows of `following`. */
  followingText({ following, origin }: PipelineInput): ((stream: number) => Buffer) | undefined {
    if (following === undefined) return undefined;
    const format = this.formatOf(origin.path);
    const rows = following.bytes.subarray(0, following.bytes.lastIndexOf("\n") + 1);
    return format === "none" ? undefined : (stream) => streamTextIn(rows, stream, format, this.#log);
  }

  /** Keeps in the output's position which streams have had no row since a loss. */
  withSilentStreams(input: PipelineInput, output: PipelineOutput): PipelineOutput {
    const before = input.position?.log?.afterLoss ?? [];
    const format = this.formatOf(input.origin.path);
    if (format === "none") return output;
    const { position, spans } = output;
    const afterLoss = silentStreams(before, input.bytes.subarray(input.from, spans.to - input.base), format);
    return afterLoss.length === 0
      ? output
      : { ...output, position: { ...position, log: { ...position.log, afterLoss } } };
  }

  /** `input.from` is already past a BOM of `bomBytes` bytes. */
  run(
    input: PipelineInput,
    {
      format,
      bomBytes,
      rules,
      filtering,
    }: {
      readonly format: RowFormat;
      readonly bomBytes: number;
      readonly rules: RecordRules | undefined;
      readonly filtering: RunFilter | undefined;
    },
  ): PipelineOutput {
    const { base, from, origin } = input;
    const own = { ...input, format, position: input.position?.log ?? {} };
    const extended = input.following && withRestOfLines(own, input.following, this.#log);
    const log = readLog(extended?.input ?? own, this.#log);
    const { rows, records } = log;
    const { bytes, starts, ends, positions, stamps } = records;
    const found = { bytes, base, count: records.count, starts, ends, positions, stamps };
    const result = rules?.apply(found, {
      truncated: records.truncated,
      parts: records.parts,
      origin,
      bomBytes: 0,
      skips: input.skips,
      filtering,
      surroundings: () => inContainerLog(input, log, { format, rules: this.#log }),
      isEnd: (record) => records.floorToRow(record) === record,
    });
    const taken = result?.taken ?? found.count;
    const end = endInFile(records.endAfter(taken), { input: own, rows, added: extended?.added });
    const { to } = end;
    // A replay needs the same bytes of the next file for its filters, even if no row was joined.
    const head = filtering?.lookAhead.hasUsedFollowing ? input.following?.head : undefined;
    const position =
      head === undefined
        ? end.position
        : { ...end.position, joined: { ends: {}, ...end.position.joined, head } };
    const marks = records.parts.filter(({ record }) => record < taken);
    const parts = renumberParts(marks, result?.outputIndexes);
    const truncated = [...records.truncated].filter(([record]) => record < taken);
    const spans: LineSpans = {
      ...(result === undefined
        ? { ...found, ...keyOfAll(this.#recordKeys, origin) }
        : { ...result.values, base, starts, ends }),
      from: base + from - bomBytes,
      to: base + to,
      ...(parts.length > 0 ? { parts } : {}),
    };
    return {
      spans,
      position: Object.keys(position).length === 0 ? LINE_START : { ...LINE_START, log: position },
      cuts: marks.filter(({ record, isLast }) => !isLast && !records.unfinished.has(record)).length,
      truncatedLines: truncated.length,
      truncatedBytes: truncated.reduce((sum, [, left]) => sum + left, records.skippedBytes),
      droppedRecords: taken - spans.count,
      // The bytes of the rows are not known for each record, so the dropped records get their share by count.
      droppedBytes: taken === 0 ? 0 : Math.round(((to - from) * (taken - spans.count)) / taken),
      sampledRecords: result?.sampledRecords ?? 0,
      skippedRecords: result?.skippedRecords ?? 0,
      parseFailures: result?.parseFailures ?? 0,
      redactions: result?.redactions,
      foreignLines: rows.foreign,
      unfinished: records.unfinished,
    };
  }
}
