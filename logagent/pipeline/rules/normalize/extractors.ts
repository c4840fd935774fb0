// Takes the part of a parsed value that a schema wants. The common cases work on the bytes, and allocate nothing.
import type { Extraction } from "../../../../conf/collect/normalized-names.ts";
import { Text } from "../../encode/byte-writer.ts";
import { type Fields, JSON_STRING, JSON_VALUE, STRING } from "../../parse/fields.ts";
import { digitsEnd } from "../../parse/json-scanner.ts";
import type { Shape } from "../../parse/shapes.ts";

const CLOSING_PARENTHESIS = 0x29;
const HYPHEN = 0x2d;
const DOT = 0x2e;
const ZERO = 0x30;
const COLON = 0x3a;
const QUESTION_MARK = 0x3f;
const LETTER_N = 0x6e;
const OPENING_BRACE = 0x7b;
const BEFORE_LINE_NUMBER = [...Buffer.from(":(@")];
const INTEGER_DIGITS_MAX = 15;
const IPV6_BYTES_MAX = 45;
const ID_DIGITS = { traceId: 32, spanId: 16 };
const HIGH_BITS = 0x8080_8080 | 0;

const IDS_IN_CONTEXT = {
  traceId: /"TraceId": ?"(\w+)"|(?:^|^00-|,)([\da-f]{16,32})[-,][\da-f]{16}\b/,
  spanId: /"SpanId": ?"(\w+)"|(?:^|^00-|,)[\da-f]{16,32}[-,]([\da-f]{16})\b/,
};
const OUTCOMES = new Map([
  ...["success", "yes", "1"].map((word) => [word, Buffer.from("success")] as const),
  ...["failed", "no", "0"].map((word) => [word, Buffer.from("failure")] as const),
]);

/** Moves `value` to the wanted part. Returns false if it has none. `kind` is the field's. */
export type Extractor = (value: Text, kind: number) => boolean;

/** Shared by all shapes and entries, so that a rare shape doesn't keep an old line's buffer alive. */
const sharedTexts = new Map<string, Text>();

/** What an extractor takes from one field of a shape. It is valid until an extract with the same `role` is read. */
export class Extract {
  readonly field: Shape;
  readonly text: Text;
  readonly #extractor: Extractor;

  constructor(field: Shape, extractor: Extractor, role: string) {
    this.text = sharedTexts.getOrInsertComputed(role, () => new Text());
    this.field = field;
    this.#extractor = extractor;
  }

  read(fields: Fields): boolean {
    const { text } = this;
    const { index } = this.field;
    const source = fields.sourceOf(index);
    if (text.bytes !== source.bytes) {
      text.bytes = source.bytes;
      text.view = source.view;
    }
    text.start = fields.starts[index]!;
    text.end = fields.ends[index]!;
    return this.#extractor(text, fields.kinds[index]!);
  }
}

export const EXTRACTORS: Readonly<Record<Extraction, Extractor>> = {
  text: (_, kind) => kind === STRING || kind === JSON_STRING,
  // Elasticsearch also takes `null` or a list of objects for an object.
  "not object": ({ bytes, start }, kind) =>
    kind !== JSON_VALUE ||
    (bytes[start] !== LETTER_N && bytes[start] !== OPENING_BRACE && bytes[start + 1] !== OPENING_BRACE),
  integer: ({ bytes, start, end }) => isInteger(bytes, start, end),
  // auditd writes a question mark for a missing value.
  known: ({ bytes, start }) => bytes[start] !== QUESTION_MARK,
  ip: isIp,
  host: (value) => keepBefore(value, portSeparator(value)),
  "host ip": (value) => keepBefore(value, portSeparator(value)) && isIp(value),
  port: (value) => keepAfter(value, portSeparator(value)),
  path: (value) => keepBefore(value, indexOf(value, QUESTION_MARK)),
  query: (value) => keepAfter(value, indexOf(value, QUESTION_MARK)),
  version(value) {
    let at = value.end - 1;
    while (at >= value.start && (isDigit(value.bytes[at]!) || value.bytes[at] === DOT)) at -= 1;
    return at + 1 < value.end && keepAfter(value, at);
  },
  file: (value) => keepBefore(value, lineSeparator(value)),
  line(value) {
    if (!keepAfter(value, lineSeparator(value))) return false;
    value.end = digitsEnd(value.bytes, value.start, value.end);
    return true;
  },
  outcome(value) {
    const outcome = OUTCOMES.get(value.toString());
    if (outcome !== undefined) value.moveTo(outcome);
    return outcome !== undefined;
  },
};

/** Gives an ID in the form of W3C Trace Context. The Collector rejects a whole record whose ID has another form. */
export function idExtractor(
  id: keyof typeof ID_DIGITS,
  { isContext }: { readonly isContext: boolean },
): Extractor {
  const digits = ID_DIGITS[id];
  if (!isContext)
    return (value) => {
      const form = value.end - value.start === digits ? idForm(value) : "other";
      return form === "other" ? respellId(value, id, { isContext }) : form === "valid";
    };
  const keep = id === "traceId" ? keepBefore : keepAfter;
  return (value) => {
    const hyphen = value.start + ID_DIGITS.traceId;
    const isPair = value.end === hyphen + 1 + ID_DIGITS.spanId && value.bytes[hyphen] === HYPHEN;
    return isPair ? keep(value, hyphen) && idForm(value) === "valid" : respellId(value, id, { isContext });
  };
}

function respellId(
  value: Text,
  id: keyof typeof ID_DIGITS,
  { isContext }: { readonly isContext: boolean },
): boolean {
  if (value.end - value.start < ID_DIGITS.spanId) return false;
  const digits = ID_DIGITS[id];
  const text = value.toString();
  const [, inScope, inPair] = IDS_IN_CONTEXT[id].exec(text) ?? [];
  const hex = (inScope ?? inPair ?? (isContext ? "" : text)).replace(/^0x|-/g, "");
  // Zipkin and Jaeger also have trace IDs of 64 bits, which are padded.
  if (hex.length !== digits && hex.length !== ID_DIGITS.spanId) return false;
  value.moveTo(Buffer.from(hex.toLowerCase().padStart(digits, "0")));
  return idForm(value) === "valid";
}

/** Checks four bytes at a time. Adding `0x80 - x` to an ASCII byte sets its high bit if the byte is at least `x`. */
function idForm({ view, start, end }: Text): "valid" | "zero" | "other" {
  let hexBits = HIGH_BITS;
  let nonZeroBits = 0;
  for (let at = start; at + 4 <= end; at += 4) {
    const word = view.getInt32(at, true);
    const digits = (word + 0x5050_5050) & ~(word + 0x4646_4646);
    const letters = (word + 0x1f1f_1f1f) & ~(word + 0x1919_1919);
    hexBits &= (digits | letters) & ~word;
    nonZeroBits |= word ^ 0x3030_3030;
  }
  if (hexBits !== HIGH_BITS) return "other";
  return nonZeroBits === 0 ? "zero" : "valid";
}

/** A separator that is missing is at `value.end`. */
function keepBefore(value: Text, separator: number): true {
  value.end = separator;
  return true;
}

function keepAfter(value: Text, separator: number): boolean {
  value.start = separator + 1;
  return separator < value.end;
}

function indexOf({ bytes, start, end }: Text, byte: number): number {
  let at = start;
  while (at < end && bytes[at] !== byte) at += 1;
  return at;
}

/** Apache writes no brackets around an IPv6 address, so only five digits after one are surely a port. */
function portSeparator(value: Text): number {
  const at = beforeLastInteger(value, value.end);
  const isPort = value.bytes[at] === COLON && (indexOf(value, COLON) === at || value.end - at > 5);
  return isPort ? at : value.end;
}

/** In `a.go:12`, `core.c(12)` or `Leader@12`. */
function lineSeparator(value: Text): number {
  const { bytes, end } = value;
  const at = beforeLastInteger(value, bytes[end - 1] === CLOSING_PARENTHESIS ? end - 1 : end);
  return BEFORE_LINE_NUMBER.includes(bytes[at]!) ? at : end;
}

/** The position before the integer that ends at `last`, or else the end of the value. */
function beforeLastInteger({ bytes, start, end }: Text, last: number): number {
  let at = last - 1;
  while (at > start && isDigit(bytes[at]!)) at -= 1;
  return isInteger(bytes, at + 1, last) ? at : end;
}

/** As JSON writes it. */
function isInteger(bytes: Buffer, start: number, end: number): boolean {
  const length = end - start;
  if (length <= 0 || length > INTEGER_DIGITS_MAX || (length > 1 && bytes[start] === ZERO)) return false;
  return digitsEnd(bytes, start, end) === end;
}

function isIp(value: Text): boolean {
  if (isIpv4(value)) return true;
  if (value.end - value.start > IPV6_BYTES_MAX || indexOf(value, COLON) === value.end) return false;
  const text = value.toString();
  return /^[\da-f:.]+$/i.test(text) && URL.canParse(`http://[${text}]`);
}

/** Elasticsearch rejects leading zeros. */
function isIpv4({ bytes, start, end }: Text): boolean {
  let dots = 0;
  let digits = 0;
  let octet = 0;
  for (let at = start; at < end; at++) {
    const byte = bytes[at]!;
    if (byte === DOT && digits > 0) {
      dots += 1;
      digits = 0;
      octet = 0;
      continue;
    }
    if (!isDigit(byte) || (digits > 0 && octet === 0)) return false;
    digits += 1;
    octet = octet * 10 + byte - ZERO;
    if (octet > 255) return false;
  }
  return dots === 3 && digits > 0;
}

function isDigit(byte: number): boolean {
  return byte >= ZERO && byte < COLON;
}
