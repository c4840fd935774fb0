import type { Entry } from "../../../conf/collect/entry.ts";
import type { LineSpans, PartMark } from "../framing/types.ts";
import { jsonEnvelopes } from "./json-envelope.ts";
import { keyOfAll, type RecordKeys } from "./record-key.ts";
import { type RawRecords, RecordOutput } from "./record-output.ts";
import type { RecordOrigin } from "./schemas/schema.ts";
import { TextRules } from "./text-rules.ts";
import { recordCost, type WorkBudget } from "./work-budget.ts";

/** Stands behind what is left of a truncated line. */
export const TRUNCATION_MARK = Buffer.from("[truncated]");
/** What a record has become that is not shipped. */
export const DROPPED = -1;

/** What the rules made of the records. */
export interface RuledRecords {
  readonly values: Pick<LineSpans, "bytes" | "count" | "positions" | "stamps" | "keys">;
  /** Records that were looked at: all, or as many as a round takes. */
  readonly taken: number;
  /** For each record that was looked at: which it has become, or -1 where it was dropped. Absent: all are as they were. */
  readonly became: Int32Array | undefined;
}

interface RecordsAbout {
  /** The records whose rest was skipped. */
  readonly truncated: ReadonlySet<number>;
  readonly parts: readonly PartMark[];
  readonly origin: RecordOrigin;
  /** Of a byte order mark at the start of the first record, which is no part of its text. */
  readonly markBytes: number;
  /** May a run end before record `index`? Absent: before each. */
  readonly isEnd?: (index: number) => boolean;
}

/** The rules of an entry that look at single records: encoding, include, exclude, redact, format, key. */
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

  /** Are values other bytes than those of the file? */
  get #copies(): boolean {
    const { longLines } = this.#entry;
    return this.#texts.changes || this.#envelopeFor !== undefined || longLines === "truncate";
  }

  /** The text of a line in UTF-8. */
  text(bytes: Buffer, start: number, end: number): Uint8Array {
    return this.#texts.decoded(bytes.subarray(start, end));
  }

  apply(records: RawRecords, { truncated, parts, origin, markBytes, isEnd }: RecordsAbout): RuledRecords {
    const { bytes, count, starts, ends } = records;
    const marks = new Map(parts.map((mark) => [mark.record, mark]));
    const recordKeys = this.#recordKeys;
    const envelope = this.#envelopeFor?.(origin);
    const output = new RecordOutput(records, { copies: this.#copies || markBytes > 0, envelope });
    const became = this.#texts.filters ? new Int32Array(count) : undefined;
    const keys: (Buffer | undefined)[] = [];
    const budget = this.#budget;
    budget.framed();
    let taken = 0;
    for (; taken < count; taken++) {
      if (taken > 0 && (output.isFull || budget.isOver) && (isEnd?.(taken) ?? true)) break;
      const end = ends[taken]!;
      const start = taken === 0 ? starts[0]! + markBytes : starts[taken]!;
      budget.spend(this.#cost(end - start));
      let record = this.text(bytes, start, end);
      if (became !== undefined) {
        became[taken] = this.#texts.isShipped(record) ? output.count : DROPPED;
        if (became[taken] === DROPPED) continue;
      }
      record = this.#texts.redacted(record);
      // Replacements can make a record much longer than its line.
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
      became,
    };
  }
}

/** The marks of the records that are left, where they are now. */
export function movedParts(parts: readonly PartMark[], became: Int32Array | undefined): readonly PartMark[] {
  if (became === undefined || parts.length === 0) return parts;
  return parts
    .map((mark) => ({ ...mark, record: became[mark.record]! }))
    .filter(({ record }) => record !== DROPPED);
}
