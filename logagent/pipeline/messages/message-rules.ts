import { asBuffer } from "../../../base/as-buffer.ts";
import type { Entry } from "../../../conf/collect/entry.ts";
import { ByteWriter, Text } from "../encode/byte-writer.ts";
import { UTF_8_LINES } from "../framing/line-coding.ts";
import type { PartMark } from "../framing/types.ts";
import { Span } from "../parse/span.ts";
import { PLAIN_MASK } from "../redact/masks.ts";
import type { Redactor } from "../redact/redactor.ts";
import { LogRecord, type RecordOrigin, TRUNCATION_MARK } from "../rules/log-record.ts";
import { keyOfAll } from "../rules/record-key.ts";
import { RecordPipeline } from "../rules/record-pipeline.ts";
import { redactAttributes, survivingAttributes } from "../rules/redact-attributes.ts";
import { recordCost, UNLIMITED, type WorkBudget } from "../rules/work-budget.ts";
import {
  BEFORE_BYTES_MAX,
  type GroupContext,
  type Message,
  type MessageContent,
  type MessageParser,
  type PossibleStarts,
} from "./message.ts";

/** Identifies the agent and entry that ship a message. */
export type MessageOrigin = Omit<RecordOrigin, "fileId" | "readAt">;

export interface MessageRecord {
  /** The part of `pos` before the colon. */
  readonly id: string;
  readonly value: Uint8Array;
  readonly part: Omit<PartMark, "record"> | undefined;
}

/** The result of applying the rules to a message. */
export interface ProcessedMessage {
  /** Empty if the rules dropped the message. */
  readonly records: readonly MessageRecord[];
  /** Sampling dropped it, not a filter. */
  readonly isSampledOut?: true;
  /** All parts share one key, so that they stay in order. */
  readonly key: Buffer | undefined;
  /** An index into the entry's topics. */
  readonly route: number;
  readonly truncatedBytes: number;
  readonly hasParseError: boolean;
  /** The matches of each `redact` rule, by index. Undefined if there are none. */
  readonly redactions?: readonly number[] | undefined;
}

/** The arguments of `apply()`, for a worker thread. */
export interface MessageJob {
  readonly kind: "message";
  readonly entry: Entry;
  readonly hashKey: Uint8Array | undefined;
  readonly origin: MessageOrigin;
  readonly message: Message;
  readonly readAt: string;
}

interface MessageRulesOptions<Input extends Message> {
  readonly parser?: MessageParser<Input> | undefined;
  readonly budget?: WorkBudget;
  readonly hashKey?: Uint8Array | undefined;
}

const DROPPED: ProcessedMessage = {
  records: [],
  key: undefined,
  route: 0,
  truncatedBytes: 0,
  hasParseError: false,
};
const SAMPLED_OUT: ProcessedMessage = { ...DROPPED, isSampledOut: true };
const NOTHING = Buffer.alloc(0);
const NEWLINE = Buffer.from("\n");
/** Shared, because each value is copied out of it at once. */
const encoded = new ByteWriter();

/** Turns a message into records. Filters and redaction run before it is split, so a split can't hide a secret. */
export class MessageRules<Input extends Message> {
  /** False if no rule inspects the text, in which case a message costs almost no CPU. */
  readonly isCostly: boolean;
  readonly #entry: Entry;
  readonly #origin: MessageOrigin;
  readonly #hashKey: Uint8Array | undefined;
  readonly #pipeline: RecordPipeline;
  readonly #parser: MessageParser<Input> | undefined;
  readonly #keyOfAll: Buffer | undefined;
  readonly #budget: WorkBudget;
  readonly #cost: ReturnType<typeof recordCost>;
  #lastOrigin: RecordOrigin | undefined;

  /** Throws PatternError. */
  constructor(
    entry: Entry,
    origin: MessageOrigin,
    { parser, budget = UNLIMITED, hashKey }: MessageRulesOptions<Input> = {},
  ) {
    this.#entry = entry;
    this.#origin = origin;
    this.#hashKey = hashKey;
    this.#pipeline = new RecordPipeline(entry, budget, hashKey);
    this.#parser = parser;
    this.#keyOfAll = keyOfAll(this.#pipeline.keys, origin).keys;
    this.isCostly = this.#pipeline.inspectsText || this.usesAttributes;
    this.#budget = this.isCostly ? budget : UNLIMITED;
    this.#cost = recordCost(entry);
  }

  /** Whether any rule reads the attributes. */
  get usesAttributes(): boolean {
    return this.#pipeline.isJson || this.#pipeline.inspectsFields;
  }

  /** `readAt` is ISO 8601 in UTC. */
  apply(input: Input, readAt: string): ProcessedMessage {
    const message = input.starts ? { ...input, before: this.#safeStart(input, input.starts, readAt) } : input;
    const pipeline = this.#pipeline;
    const { skippedBytes = 0 } = message;
    this.#budget.spend(this.#cost(message.bytes.length));
    const text = this.#prepared(message);
    if (text === undefined) return DROPPED;
    const { headerBytes, time, attributes } = this.#contentOf(message, text);
    const record = new LogRecord(this.#originOf(message.source, readAt));
    // A JSON record has the text without the header, and a parser reads that text.
    record.moveTo(text, pipeline.isJson || this.#entry.parse !== undefined ? headerBytes : 0);
    record.offset = message.offset;
    record.message = { time, attributes };
    record.part = message.group?.part;
    const isFragment =
      skippedBytes > 0 || this.#valueOf(message, record, text).length > this.#entry.maxLineBytes;
    const removedBytes = isFragment ? this.#bytesToTruncate(text, record) : 0;
    record.end -= removedBytes;
    if (isFragment) {
      record.isTruncated = skippedBytes > 0 || this.#entry.longLines === "truncate";
      if (this.#entry.longLines !== "truncate") record.part = { part: 1, isLast: false, of: "line" };
    }
    if (!this.#select(message, record)) return DROPPED;
    if (pipeline.sampler?.(record) === false) return SAMPLED_OUT;
    // A run that was abandoned may have left counts.
    pipeline.redactor?.takeCounts();
    const masked = pipeline.redactor && this.#redact(pipeline.redactor, message, record, headerBytes);
    pipeline.route(record);

    const value = this.#valueOf(message, record, masked ?? text.subarray(0, text.length - removedBytes));
    // Replacements can make a message much longer.
    if (value.length > message.bytes.length) this.#budget.spend(this.#cost(value.length));
    // A part of a parsed message would expose the fields that the entry removes.
    const isWhole = pipeline.omitsText(record) || (pipeline.isJson && record.fields !== undefined);
    const { pieces, truncatedBytes } = isWhole
      ? { pieces: [value], truncatedBytes: 0 }
      : piecesOf(value, skippedBytes + removedBytes, this.#entry);
    const partAt = (index: number) =>
      pieces.length === 1
        ? message.group?.part
        : ({ part: index + 1, isLast: index === pieces.length - 1, of: "line" } as const);
    record.isTruncated = truncatedBytes > 0;
    record.fields?.detach();

    const records = pieces.map((piece, index): MessageRecord => {
      // Each part repeats the attributes.
      if (index > 0) this.#budget.spend(this.#cost(piece.length));
      const id = index === 0 ? message.source : `${message.source}-${index + 1}`;
      const part = partAt(index);
      if (!this.#pipeline.isJson) return { id, part, value: piece };
      record.origin = this.#originOf(id, readAt);
      record.part = part;
      record.moveTo(piece);
      encoded.clear();
      this.#pipeline.encode(record, encoded);
      return { id, part, value: Buffer.from(encoded.written) };
    });
    const { key = this.#keyOfAll, route, parseError } = record;
    return {
      records,
      key,
      route,
      truncatedBytes,
      hasParseError: parseError !== undefined,
      redactions: pipeline.redactor?.takeCounts(),
    };
  }

  /** Packages `apply(message, readAt)` for a worker thread. */
  job(message: Input, readAt: string): MessageJob {
    const copy = { ...message, mark: undefined };
    return {
      kind: "message",
      entry: this.#entry,
      hashKey: this.#hashKey,
      origin: this.#origin,
      message: copy,
      readAt,
    };
  }

  /** Decodes and filters. Returns undefined if the message is dropped. */
  #prepared({ bytes, before, starts, group }: Input): Buffer | undefined {
    if (!this.isCostly) return asBuffer(bytes);
    const text = new Text();
    text.moveTo(asBuffer(this.#parser?.decoded(bytes) ?? bytes));
    if (starts !== undefined) return this.#preparedAmbiguous(text, starts);
    if (before !== undefined) return this.#preparedRest(text, before);
    if (group?.before !== undefined) return this.#preparedInGroup(text, group.before);
    return this.#pipeline.prepare(text) === undefined ? text.toBuffer() : undefined;
  }

  /** Parses and filters. The rest of a line is not parsed, because it may start inside any field. */
  #select({ before, starts, isOpen }: Input, record: LogRecord): boolean {
    const { parse } = this.#entry;
    if (parse === undefined || (before ?? starts) === undefined) return this.#pipeline.select(record);
    // Only JSON is strict enough to show that a likely rest is a whole line.
    const isCheckable = starts !== undefined && before !== "lost" && parse.preset === "json";
    if (before === undefined || isCheckable) {
      const isSelected = this.#pipeline.select(record);
      if (record.fields?.isPartial === false) return isSelected;
    }
    record.part = { part: 2, isLast: isOpen !== true, of: "line" };
    return this.#pipeline.select(record);
  }

  /** The start under which `redact` masks all that it would under any other. Redaction also searches the message by itself. */
  #safeStart(message: Input, { all, likely }: PossibleStarts, readAt: string): Message["before"] {
    const maskedAfter = (before: Buffer) => {
      this.#budget.spend(this.#cost(before.length + message.bytes.length));
      const record = new LogRecord(this.#originOf(message.source, readAt));
      record.moveTo(asBuffer(message.bytes));
      this.#pipeline.redactor?.redact(record, {
        before,
        after: NOTHING,
        rest: message.isOpen ? "unknown" : "none",
      });
      return record.toBuffer().toString("latin1");
    };
    const byResult = new Map<string, Buffer>();
    for (const start of all) {
      if (start === "lost") return start;
      byResult.set(maskedAfter(asBuffer(start)), start);
    }
    byResult.delete(maskedAfter(NOTHING));
    const [decisive = likely] = byResult.values();
    return byResult.size > 1 ? "lost" : decisive;
  }

  /** It may be a line of its own, so another line's start never drops it. The likely rest of an excluded line is masked. */
  #preparedAmbiguous(text: Text, { all, likely }: PossibleStarts): Buffer | undefined {
    const option = this.#pipeline.prepare(text);
    if (option === "exclude") return undefined;
    const own = text.toBuffer();
    const optionAfter = (start: Buffer | "lost") => {
      if (start === "lost") return undefined;
      text.moveTo(Buffer.concat([start, own]));
      return this.#pipeline.textFilterOf(text);
    };
    if (option === "include" && all.every((start) => optionAfter(start) !== undefined)) return undefined;
    return likely !== undefined && optionAfter(likely) === "exclude" ? PLAIN_MASK : own;
  }

  /** A match of `include` or `exclude` in the earlier lines of a group also decides about these lines. */
  #preparedInGroup(text: Text, before: Uint8Array): Buffer | undefined {
    const earlier = new Text();
    earlier.moveTo(asBuffer(before));
    const options = [this.#pipeline.prepare(earlier), this.#pipeline.prepare(text)];
    return options.includes(undefined) && !options.includes("exclude") ? text.toBuffer() : undefined;
  }

  /** Filters the rest of a line together with its start. Returns a mask if the result depends on text that is gone. */
  #preparedRest(text: Text, before: Buffer | "lost"): Buffer | undefined {
    this.#pipeline.decode(text);
    const rest = text.toBuffer();
    if (before !== "lost") text.moveTo(Buffer.concat([before, rest]));
    const option = this.#pipeline.textFilterOf(text);
    if (option === "exclude") return undefined;
    const hasLineStart = before !== "lost" && before.length < BEFORE_BYTES_MAX;
    if (hasLineStart) return option === undefined ? rest : undefined;
    return option === undefined && this.#entry.exclude.length === 0 ? rest : PLAIN_MASK;
  }

  #contentOf(message: Input, text: Buffer): MessageContent {
    const { time, attributes } = message;
    return (
      (this.usesAttributes ? this.#parser?.parse(message, text) : undefined) ?? {
        headerBytes: 0,
        time,
        attributes,
      }
    );
  }

  /** How many bytes at the end of `text` truncation removes. This precedes redaction, so that no mask brings them back. */
  #bytesToTruncate(text: Buffer, record: LogRecord): number {
    const { longLines, maxLineBytes } = this.#entry;
    if (longLines !== "truncate" || this.#pipeline.redactor === undefined) return 0;
    const start = this.#pipeline.isJson ? record.start : 0;
    const end = UTF_8_LINES.fit(text, start, text.length, maxLineBytes - TRUNCATION_MARK.length);
    return text.length - Math.max(end, record.start);
  }

  /** Masks the record and its attributes. Returns the whole message if it changes. */
  #redact(redactor: Redactor, message: Input, record: LogRecord, headerBytes: number): Buffer | undefined {
    const { bytes: text, message: original } = record;
    const masked = this.#redactText(redactor, message, record, headerBytes);
    if (original === undefined || !this.usesAttributes) return masked?.message;
    let { time, attributes } = original;
    if (masked?.header !== undefined) {
      // The original body follows, because its first bytes can decide where the header ends.
      const content = this.#contentOf(message, Buffer.concat([masked.header, text.subarray(headerBytes)]));
      const isIntact = content.headerBytes === masked.header.length;
      time = content.time;
      attributes = isIntact ? content.attributes : survivingAttributes(attributes, masked.header.toString());
    }
    record.message = { time, attributes: redactAttributes(redactor, attributes, original.attributes) };
    return masked?.message;
  }

  #redactText(redactor: Redactor, message: Input, record: LogRecord, headerBytes: number) {
    const { before, group, skippedBytes = 0 } = message;
    const isOpen = skippedBytes > 0 || message.isOpen === true;
    if (before !== undefined) return this.#redactLaterPiece(redactor, record, before, isOpen);
    if (group !== undefined) return { message: redactInGroup(redactor, record, group), header: undefined };
    return redactor.redactMessage(record, new Span(record.bytes), { headerBytes, isOpen });
  }

  /** Only the first piece of a message has a header. */
  #redactLaterPiece(
    redactor: Redactor,
    record: LogRecord,
    earlier: Buffer | "lost",
    isOpen: boolean,
  ): { readonly message: Buffer; readonly header: undefined } {
    const before = earlier === "lost" ? undefined : asBuffer(this.#parser?.decoded(earlier) ?? earlier);
    redactor.redact(record, {
      before,
      after: record.bytes.subarray(record.end),
      rest: isOpen ? "unknown" : "none",
    });
    return { message: record.toBuffer(), header: undefined };
  }

  /** The text to split into records. `text` is the whole message in UTF-8. */
  #valueOf(message: Input, record: LogRecord, text: Buffer): Buffer {
    if (this.#pipeline.isJson || this.#pipeline.omitsText(record)) return record.toBuffer();
    if (!this.isCostly) return text;
    return this.#parser?.encoded(message, text) ?? text;
  }

  /** The encoder prepares its constant text once for each origin object. */
  #originOf(fileId: string, readAt: string): RecordOrigin {
    if (this.#lastOrigin?.fileId !== fileId || this.#lastOrigin.readAt !== readAt)
      this.#lastOrigin = { ...this.#origin, fileId, readAt };
    return this.#lastOrigin;
  }
}

function redactInGroup(
  redactor: Redactor,
  record: LogRecord,
  { before, part, mayContinue }: GroupContext,
): Buffer {
  const rest = part?.isLast === false ? "unknown" : "unlikely";
  redactor.redact(record, {
    before: Buffer.concat(before === undefined ? [] : [before, NEWLINE]),
    after: Buffer.concat([record.bytes.subarray(record.end), ...(mayContinue ? [NEWLINE] : [])]),
    rest: mayContinue ? rest : "none",
  });
  return record.toBuffer();
}

/** Splits or truncates the text to `maxLineBytes`, at character boundaries. */
function piecesOf(
  text: Buffer,
  skippedBytes: number,
  { maxLineBytes, longLines }: Entry,
): { readonly pieces: readonly Buffer[]; readonly truncatedBytes: number } {
  if (text.length <= maxLineBytes && skippedBytes === 0) return { pieces: [text], truncatedBytes: 0 };
  if (longLines === "truncate") {
    const end = UTF_8_LINES.fit(text, 0, text.length, maxLineBytes - TRUNCATION_MARK.length);
    const piece = Buffer.concat([text.subarray(0, end), TRUNCATION_MARK]);
    return { pieces: [piece], truncatedBytes: text.length - end + skippedBytes };
  }
  const whole = skippedBytes === 0 ? text : Buffer.concat([text, TRUNCATION_MARK]);
  const pieces: Buffer[] = [];
  for (let at = 0; at < whole.length;) {
    const end = UTF_8_LINES.fit(whole, at, whole.length, maxLineBytes);
    pieces.push(whole.subarray(at, end));
    at = end;
  }
  return { pieces, truncatedBytes: skippedBytes };
}
