// The values that schemas arrange into records.
import { invariant } from "../../../../base/invariant.ts";
import { type ByteWriter, wordsOf } from "../../encode/byte-writer.ts";
import { partHeader, STREAM_NAMES } from "../../framing/types.ts";
import { type Fields, JSON_STRING, NUMBER, STRING } from "../../parse/fields.ts";
import type { Shape } from "../../parse/shapes.ts";
import type { RecordOrigin } from "../log-record.ts";
import { anyValue, anyValueOfJson, anyValueOfNode, numberValue } from "./any-value.ts";
import type { Derived, Piece, Writer } from "./template.ts";

const QUOTE = 0x22;
const STREAMS = STREAM_NAMES.map((name) => wordsOf(Buffer.from(name)));
const [OPEN_STRING_VALUE, CLOSE_STRING_VALUE] = [Buffer.from('{"stringValue":"'), Buffer.from('"}')];

/** How a value is serialized in plain JSON, and as an `AnyValue` of OTLP/JSON. */
export interface Value {
  readonly json: readonly Piece[];
  readonly otlp: readonly Piece[];
  /** Set if the JSON is a copy of the line from the value of the first field to that of the last. */
  readonly verbatim?: { readonly first: Shape; readonly last: Shape };
  /** Writes a parsed value as a part of a JSON string. */
  readonly content?: Writer;
  /** Set for a level. */
  readonly severityNumber?: Writer;
}

export type JsonValue = Omit<Value, "otlp">;

/** A string whose pieces are escaped already. */
export function stringOf(...pieces: readonly Piece[]): Value {
  return { json: ['"', ...pieces, '"'], otlp: ['{"stringValue":"', ...pieces, '"}'] };
}

export function constant(value: unknown): Value {
  return { json: [JSON.stringify(value)], otlp: [anyValue(value)] };
}

export function ofOrigin(pick: (origin: RecordOrigin) => unknown): Value {
  return { json: [originText(pick, JSON.stringify)], otlp: [originText(pick, anyValue)] };
}

/** Each template of a read asks for the text, and many values are the same in all reads. */
function originText(pick: (origin: RecordOrigin) => unknown, serialize: (value: unknown) => string): Piece {
  let last: { readonly value: unknown; readonly text: string } | undefined;
  return {
    ofOrigin: (origin) => {
      const value = pick(origin);
      if (last === undefined || last.value !== value) last = { value, text: serialize(value) };
      return last.text;
    },
  };
}

/** A value that is computed for each record. This allocates, so it is not for the values of ordinary lines. */
export function computed(pick: (...record: [Parameters<Writer>[1], Derived]) => unknown): Value {
  return {
    json: [(out, record, derived) => out.text(JSON.stringify(pick(record, derived)))],
    otlp: [(out, record, derived) => out.text(anyValue(pick(record, derived)))],
  };
}

const writeOffset: Writer = (out, { offset }) => out.integer(offset);

export const LINE = stringOf((out, record) => out.escape(record, record.start, record.end));
export const OFFSET: Value = { json: [writeOffset], otlp: ['{"intValue":"', writeOffset, '"}'] };
export const POS = stringOf({ ofOrigin: ({ fileId }) => `${fileId}:` }, writeOffset);
export const IP = ofOrigin(({ ip }) => ip);
export const HOST = ofOrigin(({ host }) => host);
export const PATH = ofOrigin(({ path }) => path);
export const READ_AT = ofOrigin(({ readAt }) => readAt);
export const TIME = stringOf((out, { time }) => time.writeRfc3339(out));
export const STAMP = stringOf((out, { stamp }) => out.copy(stamp, stamp.start, stamp.end));
export const STREAM = stringOf((out, { stream }) =>
  out.words(STREAMS[stream]!, STREAM_NAMES[stream]!.length),
);
export const PART = computed(({ part }) => part && partHeader(part));
export const PARSE_ERROR = computed(({ parseError }) => parseError);

/** The line, embedded verbatim so that its numbers keep their digits. */
export const OBJECT: Value = {
  json: [(out, record) => out.copyJson(record, record.start, record.end)],
  otlp: [
    (out, _, { object }) => out.text(object === undefined ? "{}" : anyValueOfNode(object.bytes, object.root)),
  ],
};

/** `isVerbatim` comes from the line's {@link Fields}. */
export function parsedField(field: Shape, isVerbatim: boolean): Value {
  const { index } = field;
  const otlp: readonly Piece[] = [(out, { fields }) => writeAnyValue(out, parsed(fields), index)];
  const content: Writer = (out, record) => {
    const fields = parsed(record.fields);
    if (fields.kinds[index] === JSON_STRING) writeContent(out, fields, index);
    else out.escape(fields.sourceOf(index), fields.starts[index]!, fields.ends[index]!);
  };
  if (isVerbatim && field.type === undefined) return { ...verbatimFields(field, field), otlp, content };
  return { json: [(out, { fields }) => writeField(out, parsed(fields), index)], otlp, content };
}

/** One JSON value that stands for `before`, a comma and the next member, if the line has them in just this form. */
export function joinedJson(before: JsonValue, key: string, next: JsonValue): JsonValue | undefined {
  if (before.verbatim === undefined || next.verbatim === undefined) return undefined;
  const { first, last } = before.verbatim;
  const field = next.verbatim.first;
  const follows = field.parent === last && field.depth === last.depth;
  const isSameKey = field.key.equals(Buffer.from(JSON.stringify(key).slice(1, -1)));
  return follows && isSameKey ? verbatimFields(first, field) : undefined;
}

function verbatimFields(first: Shape, last: Shape): JsonValue {
  const [from, to] = [first.index, last.index];
  const write: Writer = (out, record) => {
    const fields = parsed(record.fields);
    const { kinds, starts, ends } = fields;
    const start = starts[from]! - (kinds[from] === JSON_STRING ? 1 : 0);
    out.copy(fields.sourceOf(from), start, ends[to]! + (kinds[to] === JSON_STRING ? 1 : 0));
  };
  return { json: [write], verbatim: { first, last } };
}

function parsed(fields: Fields | undefined): Fields {
  invariant(fields !== undefined, "a record with parsed fields was parsed");
  return fields;
}

function writeField(out: ByteWriter, fields: Fields, index: number): void {
  const isString = fields.kinds[index] === STRING || fields.kinds[index] === JSON_STRING;
  if (isString) out.byte(QUOTE);
  writeContent(out, fields, index);
  if (isString) out.byte(QUOTE);
}

function writeAnyValue(out: ByteWriter, fields: Fields, index: number): void {
  const kind = fields.kinds[index];
  if (kind !== STRING && kind !== JSON_STRING) {
    const json = fields.textOf(index) ?? "null";
    out.text(kind === NUMBER ? numberValue(json) : anyValueOfJson(json));
    return;
  }
  out.write(OPEN_STRING_VALUE);
  writeContent(out, fields, index);
  out.write(CLOSE_STRING_VALUE);
}

function writeContent(out: ByteWriter, fields: Fields, index: number): void {
  const source = fields.sourceOf(index);
  if (fields.kinds[index] === STRING) out.escape(source, fields.starts[index]!, fields.ends[index]!);
  else out.copyJson(source, fields.starts[index]!, fields.ends[index]!);
}
