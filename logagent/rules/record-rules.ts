import { compilePattern, type LinearPattern } from "../../base/linear-pattern.ts";
import type { Entry } from "../../conf/collect-config.ts";
import { UTF_8 } from "../../conf/encodings.ts";
import type { LineSpans, PartMark } from "../framing/types.ts";
import { jsonEnvelopes } from "./json-envelope.ts";
import { keyOfAll, type RecordKeys } from "./record-key.ts";
import { type RawRecords, RecordOutput } from "./record-output.ts";
import { Redactor } from "./redact.ts";
import type { RecordOrigin } from "./schemas/schema.ts";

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
  readonly #decoder: Decoder | undefined;
  readonly #include: readonly LinearPattern[];
  readonly #exclude: readonly LinearPattern[];
  readonly #redactor: Redactor | undefined;
  readonly #recordKeys: RecordKeys;
  readonly #envelopeFor: ReturnType<typeof jsonEnvelopes>;

  /** Throws PatternError. */
  constructor(entry: Entry, recordKeys: RecordKeys) {
    this.#entry = entry;
    this.#decoder = lineDecoder(entry);
    this.#envelopeFor = jsonEnvelopes(entry);
    this.#include = entry.include.map(compilePattern);
    this.#exclude = entry.exclude.map(compilePattern);
    this.#redactor = entry.redact.length > 0 ? new Redactor(entry.redact) : undefined;
    this.#recordKeys = recordKeys;
  }

  /** Are values other bytes than those of the file? */
  get #copies(): boolean {
    const { longLines } = this.#entry;
    const changes = this.#decoder !== undefined || this.#redactor !== undefined;
    return changes || this.#envelopeFor !== undefined || longLines === "truncate";
  }

  /** The text of a line in UTF-8. */
  text(bytes: Buffer, start: number, end: number): Uint8Array {
    const raw = bytes.subarray(start, end);
    return this.#decoder === undefined ? raw : Buffer.from(this.#decoder.decode(raw));
  }

  apply(records: RawRecords, { truncated, parts, origin, markBytes, isEnd }: RecordsAbout): RuledRecords {
    const { bytes, count, starts, ends } = records;
    const marks = new Map(parts.map((mark) => [mark.record, mark]));
    const recordKeys = this.#recordKeys;
    const envelope = this.#envelopeFor?.(origin);
    const output = new RecordOutput(records, { copies: this.#copies || markBytes > 0, envelope });
    const became = this.#include.length + this.#exclude.length > 0 ? new Int32Array(count) : undefined;
    const keys: (Buffer | undefined)[] = [];
    let taken = 0;
    for (; taken < count && !(output.isFull && (isEnd?.(taken) ?? true)); taken++) {
      const end = ends[taken]!;
      const start = taken === 0 ? starts[0]! + markBytes : starts[taken]!;
      let record = this.text(bytes, start, end);
      if (became !== undefined) {
        became[taken] = this.#isShipped(record) ? output.count : DROPPED;
        if (became[taken] === DROPPED) continue;
      }
      if (this.#redactor !== undefined) record = this.#redactor.redact(record);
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

  #isShipped(record: Uint8Array): boolean {
    if (this.#exclude.some((pattern) => pattern.test(record))) return false;
    return this.#include.length === 0 || this.#include.some((pattern) => pattern.test(record));
  }
}

/** The marks of the records that are left, where they are now. */
export function movedParts(parts: readonly PartMark[], became: Int32Array | undefined): readonly PartMark[] {
  if (became === undefined || parts.length === 0) return parts;
  return parts
    .map((mark) => ({ ...mark, record: became[mark.record]! }))
    .filter(({ record }) => record !== DROPPED);
}

type Decoder = InstanceType<typeof TextDecoder>;

/** Of encodings that are decoded; UTF-8 is shipped as it is, unless its invalid bytes are to be replaced. */
function lineDecoder({ encoding, invalidUtf8 }: Entry): Decoder | undefined {
  return encoding === UTF_8 && invalidUtf8 !== "replace"
    ? undefined
    : new TextDecoder(encoding, { ignoreBOM: true });
}
