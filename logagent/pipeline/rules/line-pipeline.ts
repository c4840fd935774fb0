import type { Entry } from "../../../conf/collect/entry.ts";
import { type FoundLines, NEWLINE_BYTES_MAX } from "../framing/find-lines.ts";
import { lineCoding } from "../framing/line-coding.ts";
import { type FramingRules, linesIn, recordsOf } from "../framing/line-framing.ts";
import { lineJoiner } from "../framing/multiline.ts";
import {
  BEFORE_NEWLINE,
  isBeforeNewline,
  isLineStart,
  LINE_START,
  type LinePosition,
  type LineSpans,
  NO_FLUSH,
  type PartMark,
} from "../framing/types.ts";
import { SECRET_BYTES_MAX } from "../redact/redactor.ts";
import { ContainerPipeline } from "./container-pipeline.ts";
import { GroupVerdicts } from "./group-verdicts.ts";
import { TRUNCATION_MARK } from "./log-record.ts";
import { framedRuns, LOOK_AHEAD_BYTES, LookAhead } from "./look-ahead.ts";
import { keyOfAll, type RecordKeys } from "./record-key.ts";
import { RecordPipeline } from "./record-pipeline.ts";
import { RecordRules, type RunFilter, renumberParts } from "./record-rules.ts";
import { inFile, PRECEDING_BYTES, unfinishedEnd } from "./surroundings.ts";
import { TextFilter } from "./text-filter.ts";
import type { PipelineInput, PipelineOutput } from "./types.ts";
import { STEPS_PER_BYTE, UNLIMITED, type WorkBudget } from "./work-budget.ts";

/** A run is one call of `run()`. Framing can't be interrupted, so its lines are limited unless it only finds newlines. */
const LINES_PER_RUN = 4096;
const LINES_PER_RUN_MIN = 256;

/** The stages after framing. */
interface RunRules {
  readonly rules: RecordRules | undefined;
  readonly filtering: RunFilter | undefined;
}

const FRAMING_ONLY: RunRules = { rules: undefined, filtering: undefined };

/** A pipeline run that can be sent to a worker thread. */
export interface LineJob {
  readonly kind: "lines";
  readonly entry: Entry;
  readonly hashKey: Uint8Array | undefined;
  readonly input: PipelineInput;
}

/**
 * Turns file bytes into records by an entry's rules: framing, and then the {@link RecordPipeline}. It keeps no
 * per-file state. The output depends only on the file's bytes and on `input.position`.
 */
export class LinePipeline {
  /** The minimum chunk size, from a record's start, with which a run always makes progress. */
  readonly chunkBytesMin: number;
  /** Whether rules inspect each line. If so, runs should be kept short. */
  readonly isCostly: boolean;
  /** The minimum length of `starts` and `ends`. With less, the end of a multiline group might never be found. */
  readonly capacityMin: number;
  readonly #entry: Entry;
  readonly #hashKey: Uint8Array | undefined;
  readonly #framing: FramingRules;
  readonly #rules: RecordRules | undefined;
  /** For a run with `skips`, which an entry without record rules can have too. */
  readonly #skippingRules: RecordRules;
  readonly #recordKeys: RecordKeys;
  readonly #pipeline: RecordPipeline;
  readonly #filtersText: boolean;
  readonly #containers: ContainerPipeline | undefined;

  /** `hashKey` is for the `redact` rules with `hash`. Throws PatternError. */
  constructor(entry: Entry, budget: WorkBudget = UNLIMITED, hashKey?: Uint8Array) {
    this.#entry = entry;
    this.#hashKey = hashKey;
    const pipeline = new RecordPipeline(entry, budget, hashKey);
    const hasRules =
      pipeline.inspectsText ||
      pipeline.inspectsFields ||
      pipeline.drops ||
      pipeline.isJson ||
      entry.longLines !== "cut";
    const rules = hasRules ? new RecordRules(entry, pipeline, budget) : undefined;
    this.#recordKeys = pipeline.keys;
    this.#pipeline = pipeline;
    this.#filtersText = entry.include.length + entry.exclude.length > 0;
    this.#rules = rules;
    this.#skippingRules = rules ?? new RecordRules(entry, pipeline, UNLIMITED);
    this.#framing = framingRules(entry, pipeline, budget);
    const { coding, lineBytesMax, multiline } = this.#framing;
    this.#containers = ContainerPipeline.for(entry, {
      framing: this.#framing,
      recordKeys: this.#recordKeys,
    });
    this.isCostly = rules !== undefined || multiline !== undefined;
    const linesMax = multiline === undefined ? 1 : multiline.linesMax + 1;
    this.capacityMin = Math.max(linesMax, this.#containers?.capacityMin ?? 0);
    // A group is known to be complete only once the following line has been read.
    const groupBytesMax = multiline === undefined ? 0 : Math.max(multiline.bytesMax, lineBytesMax);
    const rawBytes = (groupBytesMax + lineBytesMax) * coding.bytesPerUtf8Max;
    const lookAhead = entry.redact.length > 0 ? SECRET_BYTES_MAX : 0;
    const ownBytesMin = coding.byteOrderMark.length + rawBytes + 2 * NEWLINE_BYTES_MAX + lookAhead;
    this.chunkBytesMin =
      Math.max(ownBytesMin, this.#containers?.chunkBytesMin ?? 0) +
      (this.#filtersText ? LOOK_AHEAD_BYTES : 0);
  }

  /** The size of a code unit. Lines start at file offsets that are multiples of it. */
  get unitBytes(): number {
    return this.#framing.coding.unitBytes;
  }

  /** How many bytes before a chunk that starts at this position are needed as `input.preceding`. */
  precedingBytes(position: LinePosition): number {
    const redacts = this.#entry.redact.length > 0;
    if (isLineStart(position)) return redacts && this.#framing.multiline !== undefined ? PRECEDING_BYTES : 0;
    return redacts || this.#filtersText ? PRECEDING_BYTES : 0;
  }

  /** Whether `input.previousFile` matters for this file. A runtime rotates a container's log only between rows. */
  masksTornLines(path: string): boolean {
    return this.#pipeline.redactor !== undefined && !this.#isContainerLog(path);
  }

  /** A copy of a file's last bytes, as `input.previousFile` for the next file. Undefined if they end a line. */
  unfinishedEnd(bytes: Buffer): Buffer | undefined {
    // The usual `decode` throws if the budget is spent, and only a run may do that.
    return unfinishedEnd(bytes, { ...this.#framing, decode: (line) => this.#pipeline.inUtf8(line) });
  }

  run(input: PipelineInput): PipelineOutput {
    if (input.position?.log?.afterLoss === undefined) return this.#runWithFilter(input);
    const output = this.#runWithFilter(input);
    return this.#containers?.withSilentStreams(input, output) ?? output;
  }

  #runWithFilter(input: PipelineInput): PipelineOutput {
    const rules = input.skips === undefined ? this.#rules : this.#skippingRules;
    if (!this.#filtersText) return this.#run(input, { rules, filtering: undefined });
    const runs = framedRuns(input, Math.max(input.starts.length, this.capacityMin), (rest) =>
      this.#run(rest, FRAMING_ONLY),
    );
    const flush = this.#awaitsLastLine(input) ? NO_FLUSH : input.flush;
    const lookAhead = new LookAhead(runs, flush, {
      decode: this.#framing.decode,
      followingText: this.#containers?.followingText(input),
    });
    const filter = new TextFilter(this.#pipeline, input.position);
    const { multiline } = this.#framing;
    const groups = multiline && new GroupVerdicts(this.#entry, multiline.joiner, input.position);
    const output = this.#run(input, { rules, filtering: { filter, lookAhead, groups } });
    const position = filter.savedIn(output.position);
    return { ...output, position: groups?.savedIn(position) ?? position };
  }

  #run(input: PipelineInput, rules: RunRules): PipelineOutput {
    const bomBytes = this.#bomBytes(input);
    const format = this.#containers?.formatOf(input.origin.path) ?? "none";
    if (this.#containers !== undefined && format !== "none") {
      return this.#containers.run(bomBytes > 0 ? { ...input, from: bomBytes } : input, {
        format,
        bomBytes,
        ...rules,
      });
    }
    if (isBeforeNewline(input.position)) return this.#finishLine(input, rules);
    return this.#runPlain(
      this.#awaitsLastLine(input) ? { ...input, flush: NO_FLUSH } : input,
      rules,
      bomBytes,
    );
  }

  /** The recommended maximum of lines per run for this file. */
  linesPerRun(path: string): number {
    if (!this.isCostly && !this.#isContainerLog(path)) return Number.POSITIVE_INFINITY;
    // Lines that don't fit into a run's output are framed again by the next run.
    const fitting = this.#framing.multiline === undefined ? this.#rules?.recordsPerRun : undefined;
    return Math.min(LINES_PER_RUN, Math.max(LINES_PER_RUN_MIN, fitting ?? LINES_PER_RUN));
  }

  /** A serializable equivalent of `run(input)`. */
  job(input: PipelineInput): LineJob {
    return {
      kind: "lines",
      entry: this.#entry,
      hashKey: this.#hashKey,
      input: { ...input, bytes: input.bytes.subarray(0, input.end) },
    };
  }

  #isContainerLog(path: string): boolean {
    return (this.#containers?.formatOf(path) ?? "none") !== "none";
  }

  #runPlain(input: PipelineInput, { rules, filtering }: RunRules, bomBytes: number): PipelineOutput {
    const framed = recordsOf(input, this.#framing, this.#find(input, bomBytes));
    const mayContinue = input.flush.mayContinue && framed.to === input.end && this.#endsUnfinished(input);
    const found = mayContinue && framed.count > 0 ? presumedWhole(framed) : framed;
    // Nothing follows the BOM yet.
    if (bomBytes > 0 && found.to === bomBytes && !input.flush.final) return emptyOutput(input);
    return rules === undefined
      ? this.#passThrough(input, found, bomBytes)
      : this.#applyRules(input, { rules, filtering }, found, bomBytes);
  }

  /** The newline of a record that is shipped already makes no record. If text comes first, that text is the second part. */
  #finishLine(input: PipelineInput, rules: RunRules): PipelineOutput {
    const { bytes, base, from, end, position } = input;
    const { coding } = this.#framing;
    const newline = from < end && coding.isReturn(bytes, from) ? from + coding.unitBytes : from;
    const empty = emptyOutput(input);
    if (coding.newline(bytes, from, end) === newline)
      return {
        ...empty,
        spans: { ...empty.spans, to: base + newline + coding.unitBytes },
        position: LINE_START,
      };
    const output = this.#run({ ...input, position: { ...position, part: 2, within: "line" } }, rules);
    return output.spans.to > output.spans.from ? output : empty;
  }

  /** Whether a group that has timed out waits for the longer timeout of an unfinished line, which may belong to it. */
  #awaitsLastLine(input: PipelineInput): boolean {
    const { flush } = input;
    if (!flush.group || flush.partialLine || flush.final) return false;
    return this.#entry.partialLineTimeoutMs !== undefined && this.#endsUnfinished(input);
  }

  #endsUnfinished({ bytes, from, end }: PipelineInput): boolean {
    const { coding } = this.#framing;
    return coding.newline(bytes, Math.max(from, end - coding.unitBytes), end) === -1;
  }

  /** The length of a BOM at the start of the file. It is not in the first line's value, but is in its byte range. */
  #bomBytes({ bytes, base, from, end }: PipelineInput): number {
    if (base + from > 0) return 0;
    const { byteOrderMark } = this.#framing.coding;
    const isThere = end >= byteOrderMark.length && byteOrderMark.every((byte, i) => bytes[i] === byte);
    return isThere ? byteOrderMark.length : 0;
  }

  #find(input: PipelineInput, bomBytes: number): FoundLines {
    const { base, from, end } = input;
    // A caller that searched for the byte 0x0A may have stopped in the middle of a UTF-16 newline.
    const offUnit = (base + from) % this.#framing.coding.unitBytes;
    return linesIn({ ...input, from: Math.min(from + offUnit + bomBytes, end) }, this.#framing);
  }

  /** Without record rules, lines stay in the chunk and are not copied. */
  #passThrough(input: PipelineInput, found: FoundLines, bomBytes: number): PipelineOutput {
    const { bytes, base, from, starts, ends, origin } = input;
    const { count, to, position, cuts } = found;
    const parts = shippedMarks(found);
    const spans: LineSpans = {
      bytes,
      base,
      count,
      starts,
      ends,
      from: base + from,
      to: base + to,
      ...(parts.length > 0 ? { parts } : {}),
      ...(bomBytes > 0 ? { positions: withFirstAt0(starts, count) } : {}),
      ...keyOfAll(this.#recordKeys, origin),
    };
    return { spans, position, cuts, truncatedLines: 0, truncatedBytes: 0, droppedRecords: 0 };
  }

  #applyRules(
    input: PipelineInput,
    { rules, filtering }: RunRules & { readonly rules: RecordRules },
    found: FoundLines,
    bomBytes: number,
  ): PipelineOutput {
    const { bytes, base, from, starts, ends, origin, skips } = input;
    const cutOff = skippedIn(input, found);
    const truncated = new Set(found.truncated);
    if (bomBytes > 0) starts[0] = 0;
    const records = { bytes, base, count: found.count, starts, ends };
    const surroundings = () => inFile(input, found, this.#framing);
    const result = rules.apply(records, {
      truncated,
      parts: found.parts,
      origin,
      bomBytes,
      skips,
      filtering,
      surroundings,
    });
    const taken = result.taken === found.count ? found : upTo(found, result.taken, starts[result.taken]!);
    const parts = renumberParts(shippedMarks(taken), result.outputIndexes);
    return {
      spans: {
        ...result.values,
        base,
        starts,
        ends,
        from: base + from,
        to: base + taken.to,
        ...(parts.length > 0 ? { parts } : {}),
      },
      position: taken.position,
      cuts: taken.cuts,
      truncatedLines: taken.truncated.length,
      truncatedBytes: cutOff
        .filter(({ record }) => record < result.taken)
        .reduce((sum, skip) => sum + skip.bytes, 0),
      droppedRecords: result.taken - result.values.count,
      droppedBytes: result.droppedBytes,
      sampledRecords: result.sampledRecords,
      skippedRecords: result.skippedRecords,
      parseFailures: result.parseFailures,
      redactions: result.redactions,
    };
  }
}

/** The result when more bytes are needed. */
function emptyOutput({
  bytes,
  base,
  from,
  starts,
  ends,
  position = LINE_START,
}: PipelineInput): PipelineOutput {
  const spans = { bytes, base, count: 0, starts, ends, from: base + from, to: base + from };
  return { spans, position, cuts: 0, truncatedLines: 0, truncatedBytes: 0, droppedRecords: 0 };
}

/** Leaves the last line open, so that the rules treat any later text of that line as its rest. */
function presumedWhole(found: FoundLines): FoundLines {
  const record = found.count - 1;
  const mark: PartMark = { record, part: 1, isLast: false, of: "line", isPresumedWhole: true };
  const isSplit = found.parts.at(-1)?.record === record;
  return { ...found, position: BEFORE_NEWLINE, parts: isSplit ? found.parts : [...found.parts, mark] };
}

function shippedMarks({ parts }: FoundLines): readonly PartMark[] {
  return parts.at(-1)?.isPresumedWhole ? parts.slice(0, -1) : parts;
}

/** Positions for lines after a BOM: the first line's range includes the BOM. */
function withFirstAt0(starts: Uint32Array, count: number): Uint32Array {
  const positions = starts.slice(0, count);
  positions[0] = 0;
  return positions;
}

function framingRules(entry: Entry, pipeline: RecordPipeline, budget: WorkBudget): FramingRules {
  // A pattern charges one step per byte. Framing can't be interrupted, so it is charged like the other rules.
  const meter = { spend: (steps: number) => budget.spend(steps * STEPS_PER_BYTE) };
  const { encoding, maxLineBytes, longLines, multiline } = entry;
  return {
    coding: lineCoding(encoding),
    lineBytesMax: maxLineBytes,
    truncatedBytes: longLines === "truncate" ? maxLineBytes - TRUNCATION_MARK.length : undefined,
    multiline:
      multiline === undefined
        ? undefined
        : {
            joiner: lineJoiner(multiline, meter),
            linesMax: multiline.maxLines,
            bytesMax: multiline.maxBytes,
          },
    decode: (line) => {
      meter.spend(line.length);
      return pipeline.inUtf8(line);
    },
  };
}

/** The bytes skipped after each truncated record. Record -1 means before the first record. */
function skippedIn(
  { starts, ends, from, position }: PipelineInput,
  { count, to, truncated }: FoundLines,
): readonly { readonly record: number; readonly bytes: number }[] {
  const nextStart = (record: number) => (record < count ? starts[record]! : to);
  const skips = truncated.map((record) => ({ record, bytes: nextStart(record + 1) - ends[record]! }));
  if (position?.within === "skipped") skips.unshift({ record: -1, bytes: nextStart(0) - from });
  return skips;
}

/** The first `count` records, which end at `to`. */
function upTo(found: FoundLines, count: number, to: number): FoundLines {
  const mark = found.parts.find(({ record }) => record === count);
  const parts = found.parts.filter(({ record }) => record < count);
  return {
    count,
    to,
    position: mark === undefined || mark.part === 1 ? LINE_START : { part: mark.part, within: mark.of },
    parts,
    // A part that was flushed by a timeout is always the last record, so it can't be among these.
    cuts: parts.filter(({ isLast }) => !isLast).length,
    truncated: found.truncated.filter((record) => record < count),
  };
}
