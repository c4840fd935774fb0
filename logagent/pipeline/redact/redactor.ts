import type { Meter } from "../../../base/patterns/linear-pattern.ts";
import type { Entry } from "../../../conf/collect/entry.ts";
import { templateNames } from "../../../conf/collect/text-template.ts";
import type { Text } from "../encode/byte-writer.ts";
import type { PartMark } from "../framing/types.ts";
import { convertMasked } from "../parse/convert.ts";
import { TERMINAL_CODES } from "../parse/escapes.ts";
import { type Fields, observer, type Parser, type Rewriter, STRING } from "../parse/fields.ts";
import { Span } from "../parse/span.ts";
import { compileDetectors, type Detector, needsOpening } from "./detectors.ts";
import { droppedValues } from "./dropped-values.ts";
import { Forms } from "./forms.ts";
import { MaskedText, type Restructuring } from "./masked-text.ts";
import { type Mask, Masks } from "./masks.ts";
import type { RemovedValues } from "./removed-values.ts";
import { type CompiledRules, compileRules, Search } from "./search.ts";

/** A secret of up to this many bytes is found even if the agent cuts the record in the middle of it. */
export const SECRET_BYTES_MAX = 16 * 1024;

const LF = 10;
const REST_OF_LINE: Redactable["part"] = { part: 2, isLast: true, of: "line" };

/** A record's text, and its fields if it was parsed. */
export interface Redactable extends Text {
  fields: Fields | undefined;
  parseError: string | undefined;
  readonly part: Omit<PartMark, "record"> | undefined;
}

/** The text around a record that is only a part of what was logged. */
export interface Surroundings {
  /** Undefined if there was text before the record that can no longer be read. */
  readonly before: Buffer | undefined;
  readonly after: Buffer;
  /**
   * What follows `after`:
   * - `none`: nothing that matters.
   * - `unknown`: more text, which has not been written yet.
   * - `awaited`: the same, and the record can wait for it.
   * - `unlikely`: a multiline group has timed out, which is how most groups of a quiet log end.
   */
  readonly rest: "none" | "unknown" | "awaited" | "unlikely";
}

export interface RedactorOptions {
  readonly meter: Meter;
  readonly hashKey: Uint8Array | undefined;
  /** The entry's parser, without the conversion to types. */
  readonly splitter: Parser | undefined;
  /** The result of `droppedFields`. */
  readonly isDropped: ((name: string) => boolean) | undefined;
  readonly removedValues: RemovedValues | undefined;
}

interface SearchScope {
  /** A text around the record, in the same buffer. */
  readonly whole?: Span | undefined;
  /** Matches are counted if they start in this text, by default the record. */
  readonly counted?: Span;
  /** The record's hints, if it has been scanned already. */
  readonly hintBits?: number;
  /** The record may be the rest of a line, even if it is not marked as a part. */
  readonly continuesLine?: boolean;
}

/**
 * Applies an entry's `redact` rules to a record that has been parsed and filtered already, so that no mask can change
 * which records and fields are removed. It collects the secrets as ranges of the record, and then masks these ranges
 * in the line and in each field.
 */
export class Redactor {
  /** The matches of each rule since {@link takeCounts}. */
  #counts: number[] = [];
  readonly #entry: Entry;
  readonly #options: RedactorOptions;
  readonly #rules: CompiledRules;
  /** Whether a field can hold a secret although no hint matches the line. */
  readonly #searchesAlways: boolean;
  readonly #restructuring: Restructuring;
  readonly #withOpening: readonly Detector[];

  /** Throws PatternError. */
  constructor(entry: Entry, options: RedactorOptions) {
    const { parse } = entry;
    const detectors = compileDetectors(entry, options.hashKey);
    this.#entry = entry;
    this.#options = options;
    const { meter } = options;
    const forms = new Forms(parse?.quote || '"', meter);
    this.#rules = compileRules(detectors, forms, meter);
    const isFlat = parse !== undefined && parse.preset !== "json";
    this.#searchesAlways = isFlat
      ? parse.decode !== undefined || (this.#rules.fieldRules.length > 0 && parse.preset !== "logfmt")
      : (parse?.decode?.some(({ parser }) => parser !== undefined) ?? false);
    this.#restructuring = restructuringOf(entry);
    this.#withOpening = entry.multiline === undefined ? [] : detectors.filter(needsOpening);
  }

  /** Moves the record to its masked text, and masks its fields. Returns false if it must wait for the text after it. */
  redact(record: Redactable, surroundings?: Surroundings): boolean {
    if (surroundings === undefined) {
      const hintBits =
        this.#entry.redact.length === 0 ? 0 : this.#rules.hints.matchingBits(record, this.#options.meter);
      if (hintBits !== 0 || this.#mayChangeWithoutHint(record))
        this.#redact(record, new Search(this.#rules), { hintBits });
      return true;
    }
    const { before, after, rest } = surroundings;
    const whole = this.#moveBetween(record, before ?? Buffer.alloc(0), after);
    const search = new Search(this.#rules);
    if (rest === "unlikely") search.atOpenEnd(whole, this.#withOpening);
    else if (rest !== "none" && search.atOpenEnd(whole) < record.end && rest === "awaited") return false;
    // A hole ends a line, as a newline does.
    const continuesLine = before === undefined || ![LF, 0].includes(before.at(-1) ?? LF);
    // The rest of a logfmt line parses too, although it may begin inside a value that the entry removes.
    const hidesPairs = this.#options.removedValues !== undefined && this.#entry.parse?.preset === "logfmt";
    if (before === undefined || (continuesLine && hidesPairs))
      search.suspect(record.start, record.start + SECRET_BYTES_MAX);
    this.#redact(record, search, { whole, continuesLine });
    return true;
  }

  /**
   * Like {@link redact}, for a record in `message`. Returns undefined if nothing changes. Otherwise it returns the masked
   * message up to the end of the record, and the masked header if that changes.
   */
  redactMessage(
    record: Redactable,
    message: Span,
    { headerBytes, isOpen }: { readonly headerBytes: number; readonly isOpen: boolean },
  ): { readonly message: Buffer; readonly header: Buffer | undefined } | undefined {
    if (this.#entry.redact.length === 0 && !this.#mayChangeWithoutHint(record)) return undefined;
    const search = new Search(this.#rules);
    const before = message.slice(message.start, record.start);
    const kept = message.slice(message.start, record.end);
    const isWhole = record.start === message.start && record.end === message.end;
    if (isOpen) search.atOpenEnd(message);
    const masks = this.#redact(record, search, { whole: isWhole ? undefined : message, counted: kept });
    if (masks === undefined) return undefined;
    const header = masks.apply(message.slice(message.start, message.start + headerBytes));
    if (before.start === before.end) return { message: record.toBuffer(), header };
    const isAcross = masks.touching(before).some(({ end }) => end > before.end);
    const whole = isAcross ? masks.apply(kept) : undefined;
    return { message: whole ?? Buffer.concat([header ?? before.toBuffer(), record.toBuffer()]), header };
  }

  /** Redacts a value that is not in the record's text. `name` is its field's name. */
  redactValue(value: string, name: string, { isCounted = true } = {}): string {
    if (this.#entry.redact.length === 0) return value;
    const span = new Span(Buffer.from(value));
    const search = new Search(this.#rules);
    search.inText(span, name);
    const masks = search.finish(span, isCounted ? this.#counts : []);
    return new MaskedText(new Masks(masks), { kind: "valid" }).of(span)?.toString() ?? value;
  }

  /** The number of matches of each rule since the last call, by index. Undefined if there were none. */
  takeCounts(): readonly number[] | undefined {
    if (this.#counts.length === 0) return undefined;
    const counts = Array.from(this.#counts, (count) => count ?? 0);
    this.#counts = [];
    return counts;
  }

  #mayChangeWithoutHint(record: Redactable): boolean {
    const { removedValues } = this.#options;
    if (record.fields?.isPartial) return true;
    if (record.fields === undefined && removedValues !== undefined) return true;
    return this.#entry.redact.length > 0 && this.#mayHaveOtherText(record);
  }

  /** The ranges of a line that is shipped as text, which would expose a field that the entry removes. */
  #removedRanges(record: Redactable, line: Span, part: Redactable["part"]): readonly Mask[] {
    const { splitter, isDropped, removedValues, meter } = this.#options;
    const { fields } = record;
    if (fields === undefined) return removedValues?.(line, part, this.#rules.forms) ?? [];
    return fields.isPartial && splitter && isDropped
      ? droppedValues(record, fields, { isDropped, splitter, meter })
      : [];
  }

  /** Whether a field can have text that no form of the line has. */
  #mayHaveOtherText({ fields }: Redactable): boolean {
    return fields !== undefined && (this.#searchesAlways || fields.copies.length > 0);
  }

  /** Returns the whole text. */
  #moveBetween(record: Redactable, before: Buffer, after: Buffer): Span {
    const whole = Buffer.concat([before, record.toBuffer(), after]);
    record.moveTo(whole, before.length, whole.length - after.length);
    if (record.fields !== undefined) this.#parseAgain(record, record.fields, undefined);
    return new Span(whole);
  }

  #redact(
    record: Redactable,
    search: Search,
    { whole, counted, hintBits, continuesLine }: SearchScope,
  ): Masks | undefined {
    const parsed = this.#parsedAs(record);
    const line = new Span(record.bytes, record.start, record.end);
    const hasHint = search.inText(line, "", 0, hintBits);
    // Without its color codes, the line may be JSON, or have other escapes.
    const plain = parsed !== undefined && record.mayHaveColors ? line.unescaped(TERMINAL_CODES) : line;
    const hasPlainHint = plain !== line && search.inText(plain);
    if (hasHint || hasPlainHint || this.#mayHaveOtherText(record)) {
      // The search in the line has covered the values of a JSON line.
      if (parsed?.kind === "flat") search.inFields(parsed.fields, line);
      if (parsed?.kind === "decoded")
        this.#parseAgain(record, parsed.fields, observer(search.inFields.bind(search)));
    }
    if (whole !== undefined) search.around(whole);
    const found = search.finish(counted ?? line, this.#counts);
    const dropped = this.#removedRanges(record, line, continuesLine ? REST_OF_LINE : record.part);
    if (found.length + dropped.length === 0) return undefined;
    const ofFields = new MaskedText(new Masks(found), this.#restructuring);
    const ofLine =
      dropped.length === 0
        ? ofFields
        : new MaskedText(new Masks([...found, ...dropped]), this.#restructuring);
    // Masks keep JSON valid only if they are applied to the JSON itself.
    const isColoredJson = parsed?.kind === "json" && plain !== line;
    const masked = isColoredJson ? (ofLine.of(plain) ?? plain.toBuffer()) : ofLine.of(line);
    if (masked === undefined) return ofLine.masks;
    if (parsed?.kind === "flat") maskFields(parsed.fields, line, ofFields);
    if (parsed?.kind === "decoded") this.#parseAgain(record, parsed.fields, masking(ofFields));
    record.moveTo(masked);
    if (parsed?.kind === "json") this.#parseAgain(record, parsed.fields, undefined);
    return ofLine.masks;
  }

  /** The fields are ranges of a JSON line, of a line in another format, or of the JSON that `parse.decode` has made. */
  #parsedAs({
    fields,
  }: Redactable): { readonly kind: "json" | "flat" | "decoded"; readonly fields: Fields } | undefined {
    if (fields === undefined) return undefined;
    if (fields.isRewritten) return { kind: "decoded", fields };
    return { kind: this.#entry.parse?.preset === "json" ? "json" : "flat", fields };
  }

  #parseAgain(record: Redactable, fields: Fields, rewriter: Rewriter | undefined): void {
    const { splitter, meter } = this.#options;
    record.parseError = splitter?.(record, fields, meter, rewriter);
    if (record.parseError === undefined) convertMasked(fields);
    else record.fields = undefined;
  }
}

function masking(text: MaskedText): Rewriter {
  return {
    onFields: () => undefined,
    isHidden: (value) => text.masks.cover(value),
    key: (key) => text.keyOf(key),
    value: (value) => text.of(value, 1),
  };
}

function maskFields(fields: Fields, line: Span, text: MaskedText): void {
  const names = new Map<number, string | undefined>();
  for (const { index } of fields.shape.fields) {
    const key = fields.keySpanOf(index, line);
    if (key !== undefined && text.masks.touching(key).length > 0) names.set(index, text.keyOf(key));
    const masked = text.of(fields.spanOf(index, line), 1);
    if (masked === undefined) continue;
    const start = fields.copies.length;
    fields.copies.write(masked);
    fields.setCopy(index, STRING, start);
  }
  fields.detach();
  convertMasked(fields);
  if (names.size > 0) fields.rename(names);
}

function restructuringOf({ parse, jsonField, keepFields, dropFields, template }: Entry): Restructuring {
  if (parse === undefined) return { kind: jsonField === undefined ? "any" : "valid" };
  const decode = parse.decode ?? [];
  if (
    (keepFields ?? dropFields ?? template) === undefined &&
    decode.every(({ remove }) => remove === undefined)
  )
    return { kind: "valid" };
  const names = [...(keepFields ?? []), ...(dropFields ?? []), ...templateNames(template)];
  // A key that loses a collision gets underscores and a number.
  const partsOf = (name: string) => name.split(".").map((part) => part.replace(/^_+|_\d+$/g, ""));
  const parts = new Set(names.flatMap(partsOf));
  return { kind: "none", isNamed: (key) => partsOf(key).some((part) => parts.has(part)) };
}
