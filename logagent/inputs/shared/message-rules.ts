import { asBuffer } from "../../../base/as-buffer.ts";
import type { Entry } from "../../../conf/collect/entry.ts";
import { ByteWriter, Text } from "../../pipeline/encode/byte-writer.ts";
import { UTF_8_LINES } from "../../pipeline/framing/line-coding.ts";
import type { PartMark } from "../../pipeline/framing/types.ts";
import { LogRecord, type RecordOrigin, TRUNCATION_MARK } from "../../pipeline/rules/log-record.ts";
import { keyOfAll } from "../../pipeline/rules/record-key.ts";
import { RecordPipeline } from "../../pipeline/rules/record-pipeline.ts";
import type { Attributes } from "../../pipeline/rules/schemas/attributes.ts";
import { recordCost, UNLIMITED, type WorkBudget } from "../../pipeline/rules/work-budget.ts";
import type { Message, MessageContent, MessageParser } from "./types.ts";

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
  /** All parts share one key, so that they stay in order. */
  readonly key: Buffer | undefined;
  /** An index into the entry's topics. */
  readonly route: number;
  readonly truncatedBytes: number;
  readonly hasParseError: boolean;
}

/** The arguments of `apply()`, for a worker thread. */
export interface MessageJob {
  readonly kind: "message";
  readonly entry: Entry;
  readonly origin: MessageOrigin;
  readonly message: Message;
  readonly readAt: string;
}

interface MessageRulesOptions<Input extends Message> {
  readonly parser?: MessageParser<Input> | undefined;
  readonly budget?: WorkBudget;
}

const DROPPED: ProcessedMessage = {
  records: [],
  key: undefined,
  route: 0,
  truncatedBytes: 0,
  hasParseError: false,
};
/** Shared, because each value is copied out of it at once. */
const encoded = new ByteWriter();

/** Turns a message into records. Filters and redaction run before it is split, so a split can't hide a secret. */
export class MessageRules<Input extends Message> {
  /** False if no rule inspects the text, in which case a message costs almost no CPU. */
  readonly isCostly: boolean;
  readonly #entry: Entry;
  readonly #origin: MessageOrigin;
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
    { parser, budget = UNLIMITED }: MessageRulesOptions<Input> = {},
  ) {
    this.#entry = entry;
    this.#origin = origin;
    this.#pipeline = new RecordPipeline(entry, budget);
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
  apply(message: Input, readAt: string): ProcessedMessage {
    this.#budget.spend(this.#cost(message.bytes.length));
    const prepared = this.#prepared(message.bytes);
    if (prepared === undefined) return DROPPED;
    const { bytes, body = bytes, time, attributes } = this.#contentOf(message, prepared);
    const text = asBuffer(bytes);
    // Replacements can make a message much longer.
    if (text.length > message.bytes.length) this.#budget.spend(this.#cost(text.length));
    const { pieces, truncatedBytes } = piecesOf(text, message.skippedBytes ?? 0, this.#entry);
    const partAt = (index: number) =>
      pieces.length === 1
        ? undefined
        : ({ part: index + 1, isLast: index === pieces.length - 1, of: "line" } as const);

    const record = new LogRecord(this.#originOf(message.source, readAt));
    record.moveTo(this.#entry.parse === undefined ? text : asBuffer(body));
    record.offset = message.offset;
    record.part = partAt(0);
    record.isTruncated = truncatedBytes > 0;
    record.message = { time, attributes };
    if (!this.#pipeline.process(record)) return DROPPED;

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
    return { records, key, route, truncatedBytes, hasParseError: parseError !== undefined };
  }

  /** Packages `apply(message, readAt)` for a worker thread. */
  job(message: Input, readAt: string): MessageJob {
    const copy = { ...message, mark: undefined };
    return { kind: "message", entry: this.#entry, origin: this.#origin, message: copy, readAt };
  }

  /** Decodes, filters and redacts. Returns `raw` itself if it is unchanged, and undefined if it is dropped. */
  #prepared(raw: Uint8Array): Uint8Array | undefined {
    if (!this.#pipeline.inspectsText) return raw;
    const text = new Text();
    const unchanged = asBuffer(raw);
    text.moveTo(asBuffer(this.#parser?.decoded(raw) ?? unchanged));
    if (!this.#pipeline.prepare(text)) return undefined;
    return text.bytes === unchanged ? raw : Buffer.from(text.toBuffer());
  }

  #contentOf(message: Input, text: Uint8Array): MessageContent {
    if (this.#parser !== undefined) return this.#parser.parse(message, text, this);
    return { bytes: text, time: message.time, attributes: this.#redacted(message.attributes) };
  }

  #redacted(attributes: Attributes): Attributes {
    if (this.#entry.redact.length === 0 || !this.usesAttributes) return attributes;
    return this.#pipeline.redactor.redactStrings(attributes);
  }

  /** The encoder prepares its constant text once for each origin object. */
  #originOf(fileId: string, readAt: string): RecordOrigin {
    if (this.#lastOrigin?.fileId !== fileId || this.#lastOrigin.readAt !== readAt)
      this.#lastOrigin = { ...this.#origin, fileId, readAt };
    return this.#lastOrigin;
  }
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
  for (let at = 0; at < whole.length; ) {
    const end = UTF_8_LINES.fit(whole, at, whole.length, maxLineBytes);
    pieces.push(whole.subarray(at, end));
    at = end;
  }
  return { pieces, truncatedBytes: skippedBytes };
}
