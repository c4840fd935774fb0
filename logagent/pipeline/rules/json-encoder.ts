import type { Meter } from "../../../base/patterns/linear-pattern.ts";
import { type Entry, isOfKind } from "../../../conf/collect/entry.ts";
import { templateNames } from "../../../conf/collect/text-template.ts";
import type { ByteWriter } from "../encode/byte-writer.ts";
import type { Shape } from "../parse/shapes.ts";
import { JsonLine } from "./json-line.ts";
import type { LogRecord, RecordOrigin } from "./log-record.ts";
import { Normalizer } from "./normalize/normalizer.ts";
import type { Attributes } from "./schemas/attributes.ts";
import { ecsSchema } from "./schemas/ecs.ts";
import { filebeatSchema } from "./schemas/filebeat.ts";
import { fluentBitSchema } from "./schemas/fluent-bit.ts";
import { avoiding, jsonObject, type Member, member, reshape, withoutOverwritten } from "./schemas/layout.ts";
import { logagentSchema } from "./schemas/logagent.ts";
import { MetadataNames } from "./schemas/metadata-names.ts";
import { otelSchema } from "./schemas/otel.ts";
import type { Contents, NamedAttributes, Schema } from "./schemas/schema.ts";
import { type Derived, type Piece, Template } from "./schemas/template.ts";
import { textRecord } from "./schemas/text-record.ts";
import { computed, LINE, OBJECT, OFFSET, PARSE_ERROR, PART, parsedField, STAMP } from "./schemas/values.ts";
import { vectorSchema } from "./schemas/vector.ts";
import { fromRfc3339, type Instant } from "./time/instant.ts";
import { RecordTimes, readSourceTime, timeFieldNames } from "./time/record-times.ts";

const SCHEMAS: Readonly<Record<NonNullable<Entry["schema"]>, Schema>> = {
  logagent: logagentSchema,
  ecs: ecsSchema,
  otel: otelSchema,
  filebeat: filebeatSchema,
  "fluent-bit": fluentBitSchema,
  vector: vectorSchema,
};

/** A longer line is not included as both text and object, because the record could exceed the topic's size limit. */
const DUPLICATE_CHARACTERS_MAX = 64 * 1024;
/** Limit on the memory of an entry's cached templates. */
const CACHED_BYTES_MAX = 4 * 1024 * 1024;
const STEPS_PER_MEMBER = 64;

// A variant is a set of these bits. It holds what a record's template depends on, except for its parsed fields and
// attributes.
const HAS_STAMP = 1;
const HAS_TIME = 2;
const HAS_OBJECT = 4;
const HAS_PART = 8;
const HAS_PARSE_ERROR = 16;
const HAS_LINE = 32;
const IS_MESSAGE = 64;
const IS_TRUNCATED = 128;
const IS_MULTILINE = 256;
const IS_PARTIAL_MATCH = 512;
const IS_VERBATIM = 1024;
const IS_SAMPLED = 2048;
const VARIANTS = 4096;

const NEWLINE = 0x0a;
const SAMPLE_RATE = computed(({ sampleRate }) => sampleRate);
const NO_ATTRIBUTES: NamedAttributes = {};

/** The variant, with the outcome of `normalize`, and the names of a message's attributes or of a container's metadata. */
type TemplateKey = number | string;

/** The templates of one shape, and the one that was used last. A log's lines mostly alternate between a few shapes. */
interface ShapeTemplates {
  readonly shape: Shape | undefined;
  readonly byKey: Map<TemplateKey, Template>;
  key: TemplateKey;
  metadata: RecordOrigin["metadata"];
  template: Template;
}

/** Serializes records as single-line JSON, with a cached {@link Template} for each combination of members. */
export class JsonEncoder {
  readonly #entry: Entry;
  readonly #schema: Schema;
  readonly #meter: Meter;
  readonly #omitsUnparsed: boolean;
  readonly #times: RecordTimes | undefined;
  readonly #normalizer: Normalizer | undefined;
  readonly #messageInput: "journal" | "syslog";
  readonly #metadataNames: MetadataNames;
  readonly #derived: Derived = { object: undefined, attributes: NO_ATTRIBUTES };
  /** By the shape of the parsed fields, or by the encoder itself if there are none. */
  #templates = new WeakMap<Shape | JsonEncoder, ShapeTemplates>();
  #cachedBytes = 0;
  #last: ShapeTemplates | undefined;
  #readAt: { readonly origin: RecordOrigin; readonly instant: Instant | undefined } | undefined;

  constructor(entry: Entry, meter: Meter, omitsUnparsed: boolean) {
    this.#entry = entry;
    this.#schema = SCHEMAS[entry.schema ?? "logagent"];
    this.#meter = meter;
    this.#omitsUnparsed = omitsUnparsed;
    this.#metadataNames = new MetadataNames(entry.schema ?? "logagent");
    this.#times = entry.lineTime === false ? undefined : new RecordTimes(entry);
    this.#normalizer = entry.normalize ? new Normalizer(entry) : undefined;
    this.#messageInput = isOfKind(entry, "syslog") ? "syslog" : "journal";
  }

  /** The parsed fields that the encoder may read, reshape or merge with the schema's own. */
  usedNames(): readonly string[] {
    const {
      parse,
      template,
      keepFields = [],
      dropFields = [],
      renameFields = {},
      sampleRateField,
    } = this.#entry;
    const own = [this.#contents(HAS_STAMP, NO_ATTRIBUTES), this.#contents(IS_MESSAGE, this.#attributesOf({}))]
      .flatMap((contents) => this.#schema.members(contents))
      .map(({ path }) => path.join("."));
    // A rename to the top level needs the members of its object.
    const renamed = Object.entries(renameFields).flatMap(([from, to]) => [to === "" ? `${from}.` : from, to]);
    const copied = this.#entry.copyFields?.flatMap(({ from, to }) => [from, to]) ?? [];
    const prefix = parse?.target === undefined ? "" : `${parse.target}.`;
    // A renamed object is merged with the schema's fields at its new place, so it needs their names under its old one.
    const finalNames = own.map((name) => (Object.hasOwn(renameFields, name) ? renameFields[name]! : name));
    const merged = Object.entries(renameFields).flatMap(([from, to]) =>
      finalNames.flatMap((name) =>
        to === "" ? `${from}.${name}` : name.startsWith(`${to}.`) ? from + name.slice(to.length) : [],
      ),
    );
    const inRecord = [
      ...own,
      ...merged,
      ...keepFields,
      ...dropFields,
      ...renamed,
      ...copied,
      ...(sampleRateField === undefined ? [] : [sampleRateField]),
      ...templateNames(template),
    ].flatMap((name) => [name, name.replace(/(^|\.)_/g, "$1")]);
    return [
      ...timeFieldNames(this.#entry),
      ...(this.#normalizer?.usedNames() ?? []),
      ...inRecord.flatMap((name) => (name.startsWith(prefix) ? name.slice(prefix.length) : [])),
    ];
  }

  encode(record: LogRecord, out: ByteWriter): void {
    const variant = this.#variantOf(record);
    const shape = record.fields?.shape;
    const outcome = (record.fields && this.#normalizer?.read(record, record.fields)) ?? 0;
    const layout = typeof outcome === "number" ? outcome * VARIANTS + variant : `${outcome} ${variant}`;
    const key = variant & IS_MESSAGE ? templateKey(layout, this.#derived.attributes) : layout;
    let known = this.#last;
    if (known === undefined || known.shape !== shape) known = this.#templates.get(shape ?? this);
    if (known?.key !== key || known.metadata !== record.origin.metadata)
      known = this.#select(record, variant, key, known);
    this.#last = known;
    known.template.write(out, record, this.#derived);
    this.#derived.object = undefined;
  }

  /** Also sets the record's time and the derived values. */
  #variantOf(record: LogRecord): number {
    const { stamp, part, parseError, fields, message } = record;
    const { jsonField } = this.#entry;
    const json = jsonField !== undefined && part === undefined ? JsonLine.parse(record) : undefined;
    let variant = this.#setTime(record, json) ? HAS_TIME : 0;
    if (stamp.start < stamp.end) variant |= HAS_STAMP;
    if (part !== undefined) variant |= HAS_PART;
    if (parseError !== undefined) variant |= HAS_PARSE_ERROR;
    if (record.sampleRate > 1) variant |= IS_SAMPLED;
    if (this.#hasLine(fields)) variant |= HAS_LINE;
    if (fields?.isPartial) variant |= IS_PARTIAL_MATCH;
    if (fields?.isVerbatim) variant |= IS_VERBATIM;
    if (json !== undefined && this.#embeds(record, json)) {
      this.#derived.object = json;
      variant |= HAS_OBJECT;
    }
    if (this.#schema.hasFlags) {
      if (record.isTruncated) variant |= IS_TRUNCATED;
      if (this.#entry.multiline !== undefined && record.toBuffer().includes(NEWLINE)) variant |= IS_MULTILINE;
    }
    if (message !== undefined) variant |= IS_MESSAGE;
    this.#derived.attributes = message === undefined ? NO_ATTRIBUTES : this.#attributesOf(message.attributes);
    return variant;
  }

  #hasLine(fields: LogRecord["fields"]): boolean {
    const { parse, keepFields } = this.#entry;
    if (fields === undefined) return !this.#omitsUnparsed;
    // A schema that serializes the line by itself has no member for it, which `keepFields` could remove.
    const mayKeepRest = keepFields === undefined || this.#schema.serialize === undefined;
    return parse?.keepLine === true || (fields.isPartial && mayKeepRest);
  }

  #attributesOf(attributes: Attributes): NamedAttributes {
    return this.#schema.attributes(attributes, this.#messageInput);
  }

  #setTime(record: LogRecord, json: JsonLine | undefined): boolean {
    const { time } = this.#schema;
    if (this.#times?.find(record, json) || (time !== "line" && readSourceTime(record))) return true;
    if (time !== "always") return false;
    const { origin } = record;
    if (this.#readAt?.origin !== origin) this.#readAt = { origin, instant: fromRfc3339(origin.readAt) };
    return record.time.set(this.#readAt.instant);
  }

  #embeds(record: LogRecord, json: JsonLine): boolean {
    const isShort = () =>
      record.end - record.start <= DUPLICATE_CHARACTERS_MAX ||
      record.toString().length <= DUPLICATE_CHARACTERS_MAX;
    return (this.#schema.objectReplacesLine ?? isShort()) && json.isReadable;
  }

  /** Makes the record's template the last one of its shape, whose templates are `known`. */
  #select(
    { fields, origin }: LogRecord,
    variant: number,
    key: TemplateKey,
    known: ShapeTemplates | undefined,
  ): ShapeTemplates {
    const shape = fields?.shape;
    const { metadata } = origin;
    const fullKey = metadata === undefined ? key : `${key} ${this.#metadataNames.keyOf(origin)}`;
    let template = known?.byKey.get(fullKey);
    if (known !== undefined && template !== undefined) {
      known.key = key;
      known.metadata = metadata;
      known.template = template;
      return known;
    }
    this.#meter.spend((shape?.index ?? 0) * STEPS_PER_MEMBER + STEPS_PER_MEMBER);
    template = new Template(this.#piecesOf(shape, variant, origin), origin);
    this.#cachedBytes += template.memoryBytes;
    if (this.#cachedBytes > CACHED_BYTES_MAX) {
      this.#templates = new WeakMap();
      this.#cachedBytes = template.memoryBytes;
    }
    const byKey = this.#templates.get(shape ?? this)?.byKey ?? new Map<TemplateKey, Template>();
    const templates = { shape, byKey: byKey.set(fullKey, template), key, metadata, template };
    this.#templates.set(shape ?? this, templates);
    return templates;
  }

  #piecesOf(shape: Shape | undefined, variant: number, origin: RecordOrigin): readonly Piece[] {
    const contents = this.#contents(variant, this.#derived.attributes, this.#metadataNames.membersOf(origin));
    // Without these, a consumer could not tell that a record is incomplete, or what it failed to parse.
    const required = variant & HAS_PARSE_ERROR ? [PART, PARSE_ERROR, LINE] : [PART];
    const own = this.#schema
      .members(contents)
      .filter(({ value }) => value !== LINE || contents.hasLine)
      .map((one) => ({ ...one, isRequired: required.some((value) => value === one.value) }));
    const { parse, keepFields, template, containerTimeField, offsetField, sampleRateField } = this.#entry;
    const stamp =
      containerTimeField === undefined
        ? []
        : [member(containerTimeField, contents.hasStamp ? STAMP : undefined)];
    const offset = offsetField === undefined ? [] : [member(offsetField, OFFSET)];
    const rate =
      sampleRateField === undefined
        ? []
        : [{ ...member(sampleRateField, variant & IS_SAMPLED ? SAMPLE_RATE : undefined), isRequired: true }];
    const rules = this.#entry;
    // A line's objects are not merged with the metadata, so that it can't add labels.
    const reserved = new Set(contents.metadata.map(({ path }) => path[0]));
    const parsed = parsedMembers(shape, parse?.target, (variant & IS_VERBATIM) !== 0).map((one) => ({
      ...one,
      path: parse?.target === undefined ? avoiding(reserved, one.path) : one.path,
      reserved,
    }));
    const plain = { own: [...own, ...stamp, ...offset, ...rate], parsed };
    const named = (shape && this.#normalizer?.members(shape, plain, contents)) ?? plain;
    const reshaped = reshape([...withoutOverwritten(named, rules), ...named.parsed], rules);
    const members = this.#normalizer?.withSummary(reshaped) ?? reshaped;
    // After a partial match, only the line has the rest of the text. With `keepFields`, that rest is not wanted.
    const needsLine =
      variant & (keepFields === undefined ? HAS_PARSE_ERROR | IS_PARTIAL_MATCH : HAS_PARSE_ERROR);
    if (template !== undefined) return textRecord(template, members, needsLine !== 0);
    return this.#schema.serialize?.(members, contents) ?? jsonObject(members);
  }

  #contents(variant: number, attributes: NamedAttributes, metadata: readonly Member[] = []): Contents {
    const attribute = (name: string) =>
      attributes[name] === undefined ? undefined : computed((_, derived) => derived.attributes[name]);
    return {
      input: variant & IS_MESSAGE ? this.#messageInput : "file",
      entryPath: this.#entry.path,
      staticFields: this.#entry.fields,
      metadata,
      jsonField: this.#entry.jsonField,
      hasIsoTimestamp: this.#entry.timestampFormat === "iso8601",
      hasStamp: (variant & HAS_STAMP) !== 0,
      hasTime: (variant & HAS_TIME) !== 0,
      hasLine: (variant & HAS_LINE) !== 0,
      flags: [
        ...(variant & IS_TRUNCATED ? (["truncated"] as const) : []),
        ...(variant & IS_MULTILINE ? (["multiline"] as const) : []),
      ],
      object: variant & HAS_OBJECT ? OBJECT : undefined,
      part: variant & HAS_PART ? PART : undefined,
      parseError: variant & HAS_PARSE_ERROR ? PARSE_ERROR : undefined,
      attributes: new Map(Object.keys(attributes).map((name) => [name, attribute(name)])),
    };
  }
}

/** A message's template also depends on which attributes it has. Their names contain no newline. */
function templateKey(layout: TemplateKey, attributes: NamedAttributes): string {
  let key = String(layout);
  for (const name in attributes) if (attributes[name] !== undefined) key += `\n${name}`;
  return key;
}

function parsedMembers(
  shape: Shape | undefined,
  target: string | undefined,
  isVerbatim: boolean,
): readonly Member[] {
  const parents = target?.split(".") ?? [];
  return (shape?.leaves ?? []).map((field) => ({
    path: [...parents, ...field.path],
    value: parsedField(field, isVerbatim),
  }));
}
