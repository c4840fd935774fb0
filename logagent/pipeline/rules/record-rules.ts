import { hasOffset } from "../../../base/byte-ranges.ts";
import type { Entry } from "../../../conf/collect/entry.ts";
import { ByteWriter } from "../encode/byte-writer.ts";
import { ESC } from "../framing/color-codes.ts";
import type { LineSpans, PartMark, RuntimeStamps } from "../framing/types.ts";
import { PLAIN_MASK } from "../redact/masks.ts";
import { SECRET_BYTES_MAX, type Surroundings } from "../redact/redactor.ts";
import type { GroupVerdicts } from "./group-verdicts.ts";
import { LogRecord, type RecordOrigin, TRUNCATION_MARK } from "./log-record.ts";
import type { LookAhead } from "./look-ahead.ts";
import { keyOfAll } from "./record-key.ts";
import type { RecordPipeline } from "./record-pipeline.ts";
import type { TextAround } from "./surroundings.ts";
import type { TextFilter } from "./text-filter.ts";
import type { PipelineInput } from "./types.ts";
import { recordCost, type WorkBudget } from "./work-budget.ts";

/** The output index of a record that was filtered out. */
const DROPPED = -1;
/** A run stops at this output size. The rest of the chunk goes to the next run. */
const OUTPUT_BYTES = 896 * 1024;
const CAPACITY_MIN = 4096;

/** Framed records. The output overwrites their `starts` and `ends`. */
interface FramedRecords {
  readonly bytes: Buffer;
  /** File offset of `bytes[0]`. */
  readonly base: number;
  readonly count: number;
  readonly starts: Uint32Array;
  readonly ends: Uint32Array;
  /** For container logs: each record's position in the file, and its stream and timestamp. Also overwritten. */
  readonly positions?: Uint32Array;
  readonly stamps?: RuntimeStamps;
}

export interface RuleResult {
  readonly values: Pick<LineSpans, "bytes" | "count" | "positions" | "stamps" | "keys" | "routes">;
  /** The number of input records processed: all, or as many as fit into this run. */
  readonly taken: number;
  /** The output index of each processed record, or DROPPED if it is dropped or no longer a part. Undefined if the entry drops nothing. */
  readonly outputIndexes: Int32Array | undefined;
  /** The bytes of the dropped records, each with one for its newline. */
  readonly droppedBytes: number;
  /** Of the dropped records. */
  readonly sampledRecords: number;
  readonly skippedRecords: number;
  readonly parseFailures: number;
  readonly redactions: readonly number[] | undefined;
}

/** What the filters of one run need besides its records. */
export interface RunFilter {
  readonly filter: TextFilter;
  readonly lookAhead: LookAhead;
  /** Undefined without `multiline`. */
  readonly groups: GroupVerdicts | undefined;
}

interface ApplyOptions {
  readonly truncated: Pick<ReadonlySet<number>, "size" | "has">;
  readonly parts: readonly PartMark[];
  readonly origin: RecordOrigin;
  /** The length of a BOM at the start of the first record. It is not part of the value. */
  readonly bomBytes: number;
  readonly skips: PipelineInput["skips"];
  /** Undefined if the entry has neither `include` nor `exclude`. */
  readonly filtering: RunFilter | undefined;
  /** Called once, and only if the entry has a redactor or `filtering`. */
  readonly surroundings: () => TextAround;
  /** Whether a run may end before record `index`. By default it may end before any record. */
  readonly isEnd?: (index: number) => boolean;
}

/** Runs the framed records of a file through a {@link RecordPipeline}. They stay in the chunk unless they can change. */
export class RecordRules {
  readonly #pipeline: RecordPipeline;
  readonly #copies: boolean;
  readonly #redacts: boolean;
  readonly #joins: boolean;
  readonly #lineBytesMax: number;
  readonly #budget: WorkBudget;
  readonly #cost: ReturnType<typeof recordCost>;
  /** How many records fit into one run's output, estimated from the previous run. */
  recordsPerRun = Number.POSITIVE_INFINITY;

  constructor(entry: Entry, pipeline: RecordPipeline, budget: WorkBudget) {
    this.#pipeline = pipeline;
    this.#copies = pipeline.changes || entry.longLines === "truncate";
    this.#redacts = entry.redact.length > 0;
    this.#joins = entry.multiline !== undefined;
    this.#lineBytesMax = entry.maxLineBytes;
    this.#budget = budget;
    this.#cost = recordCost(entry);
  }

  apply(records: FramedRecords, options: ApplyOptions): RuleResult {
    const { truncated, parts, origin, bomBytes, skips, filtering, surroundings, isEnd } = options;
    const { bytes, base, count, starts, ends, stamps } = records;
    const pipeline = this.#pipeline;
    const budget = this.#budget;
    const marks = parts.length === 0 ? undefined : new Map(parts.map((mark) => [mark.record, mark]));
    const mayRejoin = filtering !== undefined && parts.length > 0;
    // The buffer lives as long as the contents of `starts`: until the next run with the same arrays.
    const out =
      this.#copies || mayRejoin || bomBytes > 0
        ? new ByteWriter(capacityFor(records), starts.buffer)
        : undefined;
    const positions = records.positions ?? (out && starts.slice(0, count));
    const outputIndexes =
      pipeline.drops || skips !== undefined ? new Int32Array(count).fill(DROPPED) : undefined;
    const routes = pipeline.hasRoutes ? new Uint8Array(count) : undefined;
    const keys: (Buffer | undefined)[] | undefined = pipeline.keys.kind === "of each" ? [] : undefined;
    const record = new LogRecord(origin);
    const mayHaveColors = (pipeline.inspectsText || pipeline.inspectsFields) && hasEscByte(records);
    let kept = 0;
    let parseFailures = 0;
    let taken = 0;
    let droppedBytes = 0;
    let sampledRecords = 0;
    let skippedRecords = 0;
    // A run that was abandoned may have left counts.
    pipeline.redactor?.takeCounts();
    const around = pipeline.redactor !== undefined || filtering !== undefined ? surroundings() : undefined;
    budget.framed();
    for (; taken < count; taken++) {
      const position = (positions ?? starts)[taken]!;
      const isSkipped = skips !== undefined && hasOffset(skips, base + position);
      // The records after a skipped range need the rate limit's permission.
      const isOver =
        budget.isOver ||
        (out !== undefined && out.length >= OUTPUT_BYTES) ||
        (skippedRecords > 0 && !isSkipped);
      if (isOver && taken > 0 && (isEnd?.(taken) ?? true)) break;
      const start = taken === 0 ? starts[0]! + bomBytes : starts[taken]!;
      const end = ends[taken]!;
      if (!isSkipped) budget.spend(this.#cost(end - start));
      record.moveTo(bytes, start, end);
      record.mayHaveColors = mayHaveColors;
      const part = marks?.get(taken);
      const isTruncated = truncated.size > 0 && truncated.has(taken);
      record.offset = base + position;
      record.part = part?.isPresumedWhole ? undefined : part;
      record.isTruncated = isTruncated;
      const mayBeCut = filtering !== undefined && (part !== undefined || this.#joins || taken === 0);
      const before = mayBeCut
        ? around?.earlierTextOf({ index: taken, start, end, part, isTruncated })
        : undefined;
      let passes = false;
      let isRejoined = false;
      let isMasked = false;
      const isPiece = (part ?? before) !== undefined;
      if (mayBeCut && (isPiece || this.#joins)) {
        // A skipped part decides about the later ones too.
        pipeline.decode(record);
        const earlier = before && pipeline.decoded(before);
        const piece = {
          offset: record.offset,
          stream: stamps?.streams[taken] ?? 0,
          part,
          earlier,
          isTruncated,
          mayWait: isEnd?.(taken) ?? true,
        };
        const own = isPiece
          ? filtering.filter.decide(record, piece, filtering.lookAhead)
          : (pipeline.textFilterOf(record) ?? "keep");
        if (own === "wait") break;
        const decision = filtering.groups?.decide(own, record, piece) ?? own;
        isMasked = decision === "mask";
        passes = isMasked || decision === "keep" || decision === "keep late";
        isRejoined = decision === "keep late" && before !== undefined && this.#rejoin(record, before);
      } else if (!isSkipped) passes = pipeline.prepare(record) === undefined;
      if (isSkipped) skippedRecords += 1;
      if (isSkipped || !passes) {
        droppedBytes += end - start + 1;
        continue;
      }

      if (stamps !== undefined) moveStamp(stamps, taken, kept, record);
      const isSelected = pipeline.select(record);
      if (!isSelected || pipeline.sampler?.(record) === false) {
        if (isSelected) sampledRecords += 1;
        droppedBytes += end - start + 1;
        continue;
      }
      if (isMasked) record.moveTo(PLAIN_MASK);
      else if (pipeline.redactor !== undefined) {
        // The rest of a torn line may begin inside a value that the entry removes.
        const cut =
          this.#redacts || (taken === 0 && part === undefined)
            ? around?.surroundingsOf({ index: taken, start, end, part, isTruncated })
            : undefined;
        // A rejoined record has taken in the end of the text before it.
        const outside =
          cut && before && isRejoined ? { ...cut, before: cut.before?.subarray(0, -before.length) } : cut;
        if (!pipeline.redactor.redact(record, outside && this.#decoded(outside))) {
          filtering?.groups?.undo(stamps?.streams[taken] ?? 0);
          break;
        }
      }
      // Decoding and redaction can make a record much longer than its line.
      if (record.end - record.start > end - start) budget.spend(this.#cost(record.end - record.start));
      pipeline.route(record);
      if (record.parseError !== undefined) parseFailures += 1;
      if (record.isTruncated) record.moveTo(Buffer.concat([record.toBuffer(), TRUNCATION_MARK]));

      starts[kept] = out === undefined ? start : out.length;
      if (out !== undefined) pipeline.encode(record, out);
      ends[kept] = out === undefined ? end : out.length;
      if (positions !== undefined) positions[kept] = position;
      if (routes !== undefined) routes[kept] = record.route;
      if (outputIndexes !== undefined && !(isRejoined && part?.isLast)) outputIndexes[taken] = kept;
      keys?.push(record.key);
      kept += 1;
    }
    if (out !== undefined && taken > 0) this.recordsPerRun = Math.floor((OUTPUT_BYTES * taken) / out.length);
    const values = {
      bytes: out?.written ?? bytes,
      count: kept,
      ...(positions && { positions }),
      ...(stamps && { stamps }),
      ...(routes && { routes }),
      ...(keys === undefined ? keyOfAll(pipeline.keys, origin) : { keys }),
    };
    const redactions = pipeline.redactor?.takeCounts();
    return {
      values,
      taken,
      outputIndexes,
      droppedBytes,
      sampledRecords,
      skippedRecords,
      parseFailures,
      redactions,
    };
  }

  /** Puts the dropped start of a line in front of its rest. Returns false if that start is not all there, or doesn't fit. */
  #rejoin(record: LogRecord, lineStart: Buffer): boolean {
    if (lineStart.length === 0 || lineStart.length >= SECRET_BYTES_MAX) return false;
    const line = Buffer.concat([this.#pipeline.decoded(lineStart), record.toBuffer()]);
    if (line.length > this.#lineBytesMax || record.isTruncated) return false;
    record.moveTo(line);
    if (record.part?.isLast) record.part = undefined;
    return true;
  }

  #decoded({ before, after, rest }: Surroundings): Surroundings {
    return { before: before && this.#pipeline.decoded(before), after: this.#pipeline.decoded(after), rest };
  }
}

/** Renumbers the part marks after filtering, and removes those of dropped records. */
export function renumberParts(
  parts: readonly PartMark[],
  outputIndexes: Int32Array | undefined,
): readonly PartMark[] {
  if (outputIndexes === undefined || parts.length === 0) return parts;
  return parts
    .map((mark) => ({ ...mark, record: outputIndexes[mark.record]! }))
    .filter(({ record }) => record !== DROPPED);
}

/** Moves a stamp from its input index to its output index, and gives it to the record. */
function moveStamp(stamps: RuntimeStamps, from: number, to: number, record: LogRecord): void {
  const { bytes, streams, timeStarts, timeLengths } = stamps;
  streams[to] = streams[from]!;
  timeStarts[to] = timeStarts[from]!;
  timeLengths[to] = timeLengths[from]!;
  record.stream = streams[to]!;
  record.stamp.moveTo(bytes, timeStarts[to]!, timeStarts[to]! + timeLengths[to]!);
}

/** The records of a container's two streams need not be in the order of their bytes. */
function hasEscByte({ bytes, count, starts, ends }: FramedRecords): boolean {
  let start = bytes.length;
  let end = 0;
  for (let i = 0; i < count; i++) {
    start = Math.min(start, starts[i]!);
    end = Math.max(end, ends[i]!);
  }
  return bytes.subarray(start, end).includes(ESC);
}

function capacityFor({ count, starts, ends }: FramedRecords): number {
  const bytes = count === 0 ? 0 : ends[count - 1]! - starts[0]!;
  return Math.min(OUTPUT_BYTES, Math.max(CAPACITY_MIN, Math.ceil(bytes * 1.25)));
}
