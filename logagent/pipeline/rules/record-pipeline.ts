import { compilePattern, type LinearPattern } from "../../../base/patterns/linear-pattern.ts";
import { isJson } from "../../../conf/collect/common-fields.ts";
import { LINE_FIELD, PATH_FIELD } from "../../../conf/collect/conditions.ts";
import { UTF_8 } from "../../../conf/collect/encodings.ts";
import type { Entry } from "../../../conf/collect/entry.ts";
import { testedFields } from "../../../conf/collect/field-rules.ts";
import { coreSources } from "../../../conf/collect/normalized-names.ts";
import type { ByteWriter, Text } from "../encode/byte-writer.ts";
import { stripColors, uncolored } from "../framing/color-codes.ts";
import { convertTypes } from "../parse/convert.ts";
import { Fields, type Parser } from "../parse/fields.ts";
import { compileSplitter } from "../parse/parser.ts";
import { droppedFields } from "../redact/dropped-values.ts";
import { withNormalizedSources } from "../redact/normalized-sources.ts";
import { Redactor } from "../redact/redactor.ts";
import { compileRemovedValues } from "../redact/removed-values.ts";
import { omitsUnparsed } from "../redact/unparsed-text.ts";
import { compileCondition, isFragment, type Predicate } from "./conditions.ts";
import { isMetadataName } from "./container-metadata.ts";
import { JsonEncoder } from "./json-encoder.ts";
import type { LogRecord } from "./log-record.ts";
import { type RecordKeys, recordKeys } from "./record-key.ts";
import { compileSampler, type Sampler } from "./sampler.ts";
import { hasFilters } from "./selection.ts";
import type { WorkBudget } from "./work-budget.ts";

type Filters = Readonly<Record<"includeWhen" | "excludeWhen", readonly Predicate[]>>;

/** Shared by all entries, because a record is parsed and encoded without a pause. */
let sharedFields: Fields | undefined;

/**
 * An entry's rules for single records, compiled once and used by every input. After an input has joined lines into a
 * record, the stages run in this order:
 *
 *     prepare:   decode → strip colors → filter by text
 *     select:    parse → filter by field
 *     sampler:   keep one record in N
 *     redactor:  mask the text and the fields
 *     route:     route → key
 *     encode:    normalize → reshape → serialize
 *
 * Filters and the sampler see the original text, so a mask can't defeat them. Everything after the redactor sees only the masked text.
 */
export class RecordPipeline {
  readonly keys: RecordKeys;
  /** Undefined if the entry has no `sample`. */
  readonly sampler: Sampler | undefined;
  /** Undefined if the entry masks nothing. */
  readonly redactor: Redactor | undefined;
  /** Whether a rule can drop or change a record by its text. */
  readonly inspectsText: boolean;
  /** Whether a rule reads the record's fields or attributes. */
  readonly inspectsFields: boolean;
  /** Whether a record can be dropped. */
  readonly drops: boolean;
  /** Whether a value can differ from the bytes that were read. */
  readonly changes: boolean;
  readonly isJson: boolean;
  readonly hasRoutes: boolean;
  readonly hasExclude: boolean;
  readonly #budget: WorkBudget;
  readonly #decoder: InstanceType<typeof TextDecoder> | undefined;
  readonly #stripsColors: boolean;
  readonly #include: readonly LinearPattern[];
  readonly #exclude: readonly LinearPattern[];
  readonly #omitsUnparsed: boolean;
  readonly #parser: Parser | undefined;
  /** A line that failed to parse, or is split or truncated, gets only the filters whose fields are known. */
  readonly #filters: Readonly<Record<"parsed" | "unparsed" | "part", Filters>>;
  readonly #routes: readonly Predicate[];
  readonly #encoder: JsonEncoder | undefined;

  /** `hashKey` is for the `redact` rules with `hash`. Throws PatternError. */
  constructor(entry: Entry, budget: WorkBudget, hashKey?: Uint8Array) {
    const { encoding, invalidUtf8, include, exclude, redact, parse } = entry;
    const { includeWhen = [], excludeWhen = [], routes = [] } = entry;
    this.#budget = budget;
    // UTF-8 needs no decoder, unless invalid bytes are to be replaced.
    const decodes = encoding !== UTF_8 || invalidUtf8 === "replace";
    this.#decoder = decodes ? new TextDecoder(encoding, { ignoreBOM: true }) : undefined;
    this.#stripsColors = entry.stripColors === true;
    this.#include = include.map((text) => compilePattern(text));
    this.#exclude = exclude.map((text) => compilePattern(text));
    const included = includeWhen.map((when) => compileCondition(when, entry, budget));
    const excluded = excludeWhen.map((when) => compileCondition(when, entry, budget));
    const filtersOn = (isKnown: (name: string) => boolean): Filters => ({
      includeWhen: includeWhen.flatMap(Object.keys).every(isKnown) ? included : [],
      excludeWhen: excluded.filter((_, index) => Object.keys(excludeWhen[index]!).every(isKnown)),
    });
    const isOfFile = (name: string) => name === PATH_FIELD || isMetadataName(entry, name);
    this.#filters = {
      parsed: filtersOn(() => true),
      unparsed: filtersOn((name) => name === LINE_FIELD || isOfFile(name)),
      part: filtersOn((name) => (parse === undefined ? name !== LINE_FIELD : isOfFile(name))),
    };
    this.#routes = routes.map(({ when }) => compileCondition(when, entry, budget));
    this.sampler = compileSampler(entry, budget);
    this.keys = recordKeys(entry);
    const redacting = withNormalizedSources(entry);
    this.#omitsUnparsed = omitsUnparsed(redacting);
    this.#encoder = isJson(entry) ? new JsonEncoder(entry, budget, this.#omitsUnparsed) : undefined;
    const tested = testedFields(entry).flatMap(({ name, isLevel }) =>
      isLevel ? [name, ...coreSources(entry, "level")] : name,
    );
    const ofKey = this.keys.kind === "of each" ? [this.keys.name] : [];
    this.#parser =
      parse &&
      compileSplitter(
        parse,
        [...tested, ...ofKey, ...(this.#encoder?.usedNames() ?? [])],
        droppedNames(entry),
      );
    const isDropped = droppedFields(redacting);
    const removedValues = compileRemovedValues(entry);
    const options = { meter: budget, hashKey, splitter: this.#parser, isDropped, removedValues };
    this.redactor =
      redact.length > 0 || (isDropped ?? removedValues) !== undefined
        ? new Redactor(redacting, options)
        : undefined;

    this.isJson = this.#encoder !== undefined;
    this.hasRoutes = routes.length > 0;
    this.hasExclude = exclude.length > 0;
    this.inspectsText = decodes || this.#stripsColors || include.length + exclude.length + redact.length > 0;
    this.inspectsFields = parse !== undefined || tested.length + ofKey.length > 0;
    this.drops = hasFilters(entry) || entry.sample !== undefined;
    this.changes = decodes || this.#stripsColors || redact.length > 0 || this.isJson;
  }

  /** Decodes the text. Returns the option that drops it, if any. */
  prepare(text: Text): "exclude" | "include" | undefined {
    this.decode(text);
    return this.textFilterOf(text);
  }

  decode(text: Text): void {
    if (this.#decoder === undefined && !this.#stripsColors) return;
    const raw = text.toBuffer();
    const decoded = this.decoded(raw);
    // ESC has its ASCII byte in every encoding, so decoding adds none.
    const { mayHaveColors } = text;
    if (decoded !== raw) text.moveTo(decoded);
    text.mayHaveColors = mayHaveColors;
  }

  /** Sets the record's fields. Returns false if it is dropped. */
  select(record: LogRecord): boolean {
    if (!this.inspectsFields) return true;
    this.#parse(record);
    return this.fieldFilterOf(record) === undefined;
  }

  /** Sets the route and key of a record that has been redacted. */
  route(record: LogRecord): void {
    if (!this.inspectsFields) return;
    record.route = this.#routeOf(record);
    if (this.omitsText(record)) record.end = record.start;
    if (this.keys.kind === "of each") record.key = this.keys.keyOf(record);
  }

  /** Whether the record is shipped without its text. */
  omitsText({ parseError }: LogRecord): boolean {
    return this.#omitsUnparsed && parseError !== undefined;
  }

  /** Appends the record's value to `out`. */
  encode(record: LogRecord, out: ByteWriter): void {
    if (this.#encoder === undefined) out.copy(record, record.start, record.end);
    else this.#encoder.encode(record, out);
  }

  /** The text as the rules see it. */
  decoded(raw: Buffer): Buffer {
    return this.#stripsColors ? stripColors(this.inUtf8(raw)) : this.inUtf8(raw);
  }

  inUtf8(raw: Buffer): Buffer {
    return this.#decoder === undefined ? raw : Buffer.from(this.#decoder.decode(raw));
  }

  /** The option that drops this text, if any. */
  textFilterOf(text: Text): "exclude" | "include" | undefined {
    if (this.#matchesAny(this.#exclude, text)) return "exclude";
    return this.#include.length === 0 || this.#matchesAny(this.#include, text) ? undefined : "include";
  }

  /** The option that drops this record, if any. */
  fieldFilterOf(record: LogRecord): "excludeWhen" | "includeWhen" | undefined {
    const { parsed, unparsed, part } = this.#filters;
    const { includeWhen, excludeWhen } = isFragment(record)
      ? part
      : record.parseError === undefined
        ? parsed
        : unparsed;
    for (const matches of excludeWhen) if (matches(record)) return "excludeWhen";
    for (const matches of includeWhen) if (matches(record)) return undefined;
    return includeWhen.length === 0 ? undefined : "includeWhen";
  }

  #matchesAny(patterns: readonly LinearPattern[], text: Text): boolean {
    for (const pattern of patterns) if (pattern.test(text, this.#budget)) return true;
    const plain = text.mayHaveColors && patterns.length > 0 ? uncolored(text) : undefined;
    if (plain === undefined) return false;
    for (const pattern of patterns) if (pattern.test(plain, this.#budget)) return true;
    return false;
  }

  #parse(record: LogRecord): void {
    if (this.#parser === undefined) return;
    sharedFields ??= new Fields();
    if (record.isTruncated) record.parseError = "the line is truncated";
    else if (record.part !== undefined) record.parseError = "the line is split into parts";
    else record.parseError = this.#parser(record, sharedFields, this.#budget) ?? convertTypes(sharedFields);
    record.fields = record.parseError === undefined ? sharedFields : undefined;
  }

  #routeOf(record: LogRecord): number {
    for (let index = 0; index < this.#routes.length; index++)
      if (this.#routes[index]!(record)) return index + 1;
    return 0;
  }
}

/** The parsed fields in `dropFields`, by the parser's names. */
function droppedNames({ parse, dropFields = [] }: Entry): readonly string[] {
  const prefix = parse?.target === undefined ? "" : `${parse.target}.`;
  return dropFields.filter((name) => name.startsWith(prefix)).map((name) => name.slice(prefix.length));
}
