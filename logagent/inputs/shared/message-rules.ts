import { asBuffer } from "../../../base/as-buffer.ts";
import type { Entry } from "../../../conf/collect/entry.ts";
import { UTF_8_LINES } from "../../pipeline/framing/line-coding.ts";
import type { PartMark } from "../../pipeline/framing/types.ts";
import { type JsonEnvelope, jsonEnvelopes } from "../../pipeline/rules/json-envelope.ts";
import { valueAt } from "../../pipeline/rules/json-line.ts";
import { keyOfAll, type RecordKeys, recordKeys } from "../../pipeline/rules/record-key.ts";
import { TRUNCATION_MARK } from "../../pipeline/rules/record-rules.ts";
import { type Attributes, mapStrings } from "../../pipeline/rules/schemas/attributes.ts";
import type { RecordOrigin } from "../../pipeline/rules/schemas/schema.ts";
import { TextRules } from "../../pipeline/rules/text-rules.ts";
import { recordCost, UNLIMITED, type WorkBudget } from "../../pipeline/rules/work-budget.ts";
import type { Message, MessageContent, MessageParser } from "./types.ts";

/** Identifies the agent and entry that ship a message. */
export type MessageOrigin = Omit<RecordOrigin, "fileId" | "readAt">;

export interface MessageRecord {
  /** The part of `pos` before the colon. */
  readonly id: string;
  /** A string is a JSON envelope. */
  readonly value: Uint8Array | string;
  readonly part: Omit<PartMark, "record"> | undefined;
}

/** The result of applying the rules to a message. */
export interface ProcessedMessage {
  /** Empty if the rules dropped the message. */
  readonly records: readonly MessageRecord[];
  /** All parts share one key, so that they stay in order. */
  readonly key: Buffer | undefined;
  readonly truncatedBytes: number;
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

const DROPPED: ProcessedMessage = { records: [], key: undefined, truncatedBytes: 0 };

/** Turns a message into records. Filters and redaction run before it is split, so a split can't hide a secret. */
export class MessageRules<Input extends Message> {
  /** False if no rule inspects the text, in which case a message costs almost no CPU. */
  readonly isCostly: boolean;
  readonly #entry: Entry;
  readonly #origin: MessageOrigin;
  readonly #texts: TextRules;
  readonly #parser: MessageParser<Input> | undefined;
  readonly #keys: RecordKeys;
  readonly #keyOfAll: Buffer | undefined;
  readonly #envelopeFor: ReturnType<typeof jsonEnvelopes>;
  readonly #budget: WorkBudget;
  readonly #cost: ReturnType<typeof recordCost>;
  #last: { readonly fileId: string; readonly readAt: string; readonly envelope: JsonEnvelope } | undefined;

  /** Throws PatternError. */
  constructor(
    entry: Entry,
    origin: MessageOrigin,
    { parser, budget = UNLIMITED }: MessageRulesOptions<Input> = {},
  ) {
    this.#entry = entry;
    this.#origin = origin;
    this.#texts = new TextRules(entry, budget);
    this.#parser = parser;
    this.#keys = recordKeys(entry);
    this.#keyOfAll = keyOfAll(this.#keys, origin).keys;
    this.#envelopeFor = jsonEnvelopes(entry);
    this.isCostly = this.#texts.filters || this.#texts.changes || this.usesAttributes;
    this.#budget = this.isCostly ? budget : UNLIMITED;
    this.#cost = recordCost(entry);
  }

  /** Whether any rule reads the attributes. */
  get usesAttributes(): boolean {
    return this.#envelopeFor !== undefined || this.#keys.kind === "of each";
  }

  /** `readAt` is ISO 8601 in UTC. */
  apply(message: Input, readAt: string): ProcessedMessage {
    this.#budget.spend(this.#cost(message.bytes.length));
    const decoded = this.#decoded(message.bytes);
    if (!this.#texts.isShipped(decoded)) return DROPPED;
    const { bytes, time, attributes } = this.#contentOf(message, this.#texts.redacted(decoded));
    const text = asBuffer(bytes);
    // Replacements can make a message much longer.
    if (text.length > message.bytes.length) this.#budget.spend(this.#cost(text.length));
    const { pieces, truncatedBytes } = piecesOf(text, message.skippedBytes ?? 0, this.#entry);
    const records = pieces.map((piece, index): MessageRecord => {
      // Each part repeats the attributes.
      if (index > 0) this.#budget.spend(this.#cost(piece.length));
      const id = index === 0 ? message.source : `${message.source}-${index + 1}`;
      const isLast = index === pieces.length - 1;
      const part =
        pieces.length === 1 ? undefined : ({ record: 0, part: index + 1, isLast, of: "line" } as const);
      const { offset } = message;
      const place = { offset, mark: part, stamp: undefined, message: { time, attributes } };
      return { id, part, value: this.#envelope(id, readAt)?.(piece, place) ?? piece };
    });
    return { records, key: this.#keyOf(text, attributes), truncatedBytes };
  }

  /** Packages `apply(message, readAt)` for a worker thread. */
  job(message: Input, readAt: string): MessageJob {
    const copy = { ...message, mark: undefined };
    return { kind: "message", entry: this.#entry, origin: this.#origin, message: copy, readAt };
  }

  #decoded(bytes: Uint8Array): Uint8Array {
    if (!this.#texts.filters && !this.#texts.changes) return bytes;
    return this.#parser?.decoded(bytes) ?? this.#texts.decoded(bytes);
  }

  #contentOf(message: Input, text: Uint8Array): MessageContent {
    if (this.#parser !== undefined) return this.#parser.parse(message, text, this);
    return { bytes: text, time: message.time, attributes: this.#redacted(message.attributes) };
  }

  #redacted(attributes: Attributes): Attributes {
    if (this.#entry.redact.length === 0 || !this.usesAttributes) return attributes;
    return mapStrings(attributes, (text) => asBuffer(this.#texts.redacted(Buffer.from(text))).toString());
  }

  /** `field:<name>` refers to an attribute, or else to a field of the text if that is a JSON object. */
  #keyOf(text: Buffer, attributes: Attributes): Buffer | undefined {
    if (this.#keys.kind !== "of each") return this.#keyOfAll;
    const value = valueAt(attributes, this.#keys.name);
    const isKey = typeof value === "string" || typeof value === "number";
    return isKey ? Buffer.from(String(value)) : this.#keys.keyOf(text);
  }

  #envelope(fileId: string, readAt: string): JsonEnvelope | undefined {
    if (this.#envelopeFor === undefined) return undefined;
    if (this.#last?.fileId !== fileId || this.#last.readAt !== readAt)
      this.#last = { fileId, readAt, envelope: this.#envelopeFor({ ...this.#origin, fileId, readAt }) };
    return this.#last.envelope;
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
