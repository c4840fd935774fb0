import type { Entry } from "../../../conf/collect/entry.ts";
import type { LineSpans, PartMark } from "../framing/types.ts";
import { jsonEnvelopes } from "./json-envelope.ts";
import { keyOfAll, type RecordKeys } from "./record-key.ts";
import { type RawRecords, RecordOutput } from "./record-output.ts";
import type { RecordOrigin } from "./schemas/schema.ts";
import { TextRules } from "./text-rules.ts";
import { recordCost, type WorkBudget } from "./work-budget.ts";

/** Appended to a truncated line. */
export const TRUNCATION_MARK = Buffer.from("[truncated]");
/** The output index of a record that was filtered out. */
const DROPPED = -1;

export interface RuleResult {
  readonly values: Pick<LineSpans, "bytes" | "count" | "positions" | "stamps" | "keys">;
  /** The number of input records processed: all, or as many as fit into this run. */
  readonly taken: number;
  /** The output index of each processed record, or DROPPED. Undefined if the entry has no filters. */
  readonly outputIndexes: Int32Array | undefined;
}

interface ApplyOptions {
  readonly truncated: ReadonlySet<number>;
  readonly parts: readonly PartMark[];
  readonly origin: RecordOrigin;
  /** The length of a BOM at the start of the first record. It is not part of the value. */
  readonly bomBytes: number;
  /** Whether a run may end before record `index`. By default it may end before any record. */
  readonly isEnd?: (index: number) => boolean;
}

/** Applies an entry's per-record rules, in this order: encoding, include and exclude, redact, key, format. */
export class RecordRules {
  readonly #entry: Entry;
  readonly #texts: TextRules;
  readonly #recordKeys: RecordKeys;
  readonly #envelopeFor: ReturnType<typeof jsonEnvelopes>;
  readonly #budget: WorkBudget;
  readonly #cost: ReturnType<typeof recordCost>;

  /** Throws PatternError. */
  constructor(entry: Entry, recordKeys: RecordKeys, budget: WorkBudget) {
    this.#budget = budget;
    this.#cost = recordCost(entry);
    this.#entry = entry;
    this.#texts = new TextRules(entry, budget);
    this.#envelopeFor = jsonEnvelopes(entry);
    this.#recordKeys = recordKeys;
  }

  /** Whether values can differ from the file's bytes. */
  get #copies(): boolean {
    const { longLines } = this.#entry;
    return this.#texts.changes || this.#envelopeFor !== undefined || longLines === "truncate";
  }

  /** Returns a line in UTF-8. */
  text(bytes: Buffer, start: number, end: number): Uint8Array {
    return this.#texts.decoded(bytes.subarray(start, end));
  }

  apply(records: RawRecords, { truncated, parts, origin, bomBytes, isEnd }: ApplyOptions): RuleResult {
    const { bytes, count, starts, ends } = records;
    const marks = new Map(parts.map((mark) => [mark.record, mark]));
    const recordKeys = this.#recordKeys;
    const envelope = this.#envelopeFor?.(origin);
    const output = new RecordOutput(records, { copies: this.#copies || bomBytes > 0, envelope });
    const outputIndexes = this.#texts.filters ? new Int32Array(count) : undefined;
    const keys: (Buffer | undefined)[] = [];
    const budget = this.#budget;
    budget.framed();
    let taken = 0;
    for (; taken < count; taken++) {
      if (taken > 0 && (output.isFull || budget.isOver) && (isEnd?.(taken) ?? true)) break;
      const end = ends[taken]!;
      const start = taken === 0 ? starts[0]! + bomBytes : starts[taken]!;
      budget.spend(this.#cost(end - start));
      let record = this.text(bytes, start, end);
      if (outputIndexes !== undefined) {
        outputIndexes[taken] = this.#texts.isShipped(record) ? output.count : DROPPED;
        if (outputIndexes[taken] === DROPPED) continue;
      }
      record = this.#texts.redacted(record);
      // Redaction can make a record much longer than its line.
      if (record.length > end - start) budget.spend(this.#cost(record.length));
      if (recordKeys.kind === "of each") keys.push(recordKeys.keyOf(record));
      if (truncated.has(taken)) record = Buffer.concat([record, TRUNCATION_MARK]);
      output.keep(taken, record, marks.get(taken));
    }
    return {
      values: {
        ...output.values,
        ...(recordKeys.kind === "of each" ? { keys } : keyOfAll(recordKeys, origin)),
      },
      taken,
      outputIndexes,
    };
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
