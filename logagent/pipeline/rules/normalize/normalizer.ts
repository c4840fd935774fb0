import type { Entry } from "../../../../conf/collect/entry.ts";
import {
  CORE_FIELDS,
  CORE_NAMES,
  type CoreField,
  coreSources,
  type Extraction,
  fieldMappings,
  type Mapping,
  SUMMARY_FIELDS,
  TRACE_CONTEXTS,
} from "../../../../conf/collect/normalized-names.ts";
import { type Fields, JSON_STRING } from "../../parse/fields.ts";
import type { Shape } from "../../parse/shapes.ts";
import type { LogRecord } from "../log-record.ts";
import { type Member, member, withoutCollisions } from "../schemas/layout.ts";
import type { Writer } from "../schemas/template.ts";
import { LINE, stringOf, type Value } from "../schemas/values.ts";
import { CANDIDATES_MAX, type Candidates, LevelCandidates, TextCandidates } from "./core-fields.ts";
import { EXTRACTORS, Extract } from "./extractors.ts";
import type { LevelReader, Scale } from "./levels.ts";

/** The text of a longer line is not repeated as its message, because the record could exceed the topic's size limit. */
const REPEATED_BYTES_MAX = 64 * 1024;
/** With more optional mappings, the outcome and the encoder's variant don't fit into one number. */
const NUMBERED_MAPPINGS_MAX = 30;
/** A core field is only a part of these fields, so they stay in the record. */
const COMPOUND_FIELDS = [...TRACE_CONTEXTS, "pri"];
const INTEGERS: readonly (Extraction | undefined)[] = ["integer", "port", "line"];
/** The semantic conventions give each header a list of values. */
const OTEL_HEADERS = "http.request.header.";
/** Stands for the message of a format that has none, until it is known which fields are shipped. */
const SUMMARY = stringOf();

type RecordMembers = Readonly<Record<"own" | "parsed", readonly Member[]>>;

/** What the lines of one shape may give, and what the current line has given. */
interface Plan {
  readonly shape: Shape;
  readonly cores: readonly PlannedCore[];
  readonly mappings: readonly PlannedMapping[];
  /** The mappings that depend on the value. */
  readonly optional: readonly PlannedMapping[];
  isShort: boolean;
}

interface PlannedCore {
  readonly core: CoreField;
  readonly candidates: TextCandidates | LevelCandidates;
  /** The result of {@link Candidates.find}. */
  found: number;
}

interface PlannedMapping {
  readonly mapping: Mapping;
  readonly field: Shape;
  readonly extract: Extract | undefined;
  applies: boolean;
}

/**
 * Implements `normalize`. For each record, {@link read} only checks a few values. The new names are worked out once for
 * each shape and outcome, and become a part of the encoder's template. It runs after redaction, and sees only masked values.
 */
export class Normalizer {
  readonly #entry: Entry;
  readonly #isEcs: boolean;
  readonly #mappings: ReadonlyMap<string, readonly Mapping[]>;
  readonly #summaryFields: readonly string[] | undefined;
  readonly #readers = new Map<Scale, LevelReader>();
  readonly #plans = new WeakMap<Shape, Plan>();
  #last: Plan | undefined;

  constructor(entry: Entry) {
    this.#entry = entry;
    this.#isEcs = entry.schema === "ecs";
    this.#mappings = Map.groupBy(fieldMappings(entry), ({ from }) => from);
    this.#summaryFields = entry.parse?.preset && SUMMARY_FIELDS[entry.parse.preset];
  }

  /** The parsed fields that are read, or merged with a normalized one. */
  usedNames(): readonly string[] {
    const sources = CORE_NAMES.flatMap((core) => coreSources(this.#entry, core));
    return this.#isEcs ? [...sources, ...Object.values(CORE_FIELDS), "labels."] : sources;
  }

  /** Returns the outcome. Records with the same shape and outcome have the same members. */
  read(record: LogRecord, fields: Fields): number | string {
    const plan = this.#planOf(fields.shape);
    const { cores, optional } = plan;
    plan.isShort = record.end - record.start <= REPEATED_BYTES_MAX;
    let ofCores = plan.isShort ? 0 : 1;
    for (let i = 0; i < cores.length; i++) {
      const one = cores[i]!;
      one.found = one.candidates.find(record, fields);
      ofCores = ofCores * (CANDIDATES_MAX + 1) + one.found + 1;
    }
    let outcome = ofCores;
    for (let i = 0; i < optional.length; i++) {
      const one = optional[i]!;
      one.applies = one.extract?.read(fields) ?? true;
      outcome = outcome * 2 + (one.applies ? 1 : 0);
    }
    if (optional.length <= NUMBERED_MAPPINGS_MAX) return outcome;
    return `${ofCores} ${optional.map(({ applies }) => Number(applies)).join("")}`;
  }

  /** The members of the record that was read last. `parsed` has one member for each leaf of the shape. */
  members(
    shape: Shape,
    { own, parsed }: RecordMembers,
    { hasLine, hasTime }: { readonly hasLine: boolean; readonly hasTime: boolean },
  ): RecordMembers {
    const plan = this.#planOf(shape);
    const plain = withoutCollisions([...own, ...parsed]).slice(own.length);
    const sources = shape.leaves.map((field, at): Source => {
      const { path, value } = parsed[at]!;
      return { field, value, formerPaths: [path, plain[at]!.path], isReplaced: false };
    });
    const added = plan.cores.flatMap((core) => this.#coreMember(core, sources) ?? []);
    added.push(...this.#mappedMembers(plan, sources));
    const time = sources.find(({ field }) => field.name === "timestamp");
    if (hasTime && time !== undefined && this.#omitsTimestamp(time)) time.isReplaced = true;

    const hasMessage = plan.cores.some(({ core, found }) => core === "message" && found !== -1);
    // A message without a value keeps the schema from using the line instead.
    const dropsBody = !this.#isEcs && this.#entry.dropFields?.includes("body");
    if (dropsBody) added.push({ ...this.#placeOf("message"), value: undefined, isRequired: true });
    else if (!hasMessage && !hasLine) added.unshift(...this.#substituteMessage(plan));
    if (hasMessage && hasLine) added.push(...this.#originalLine());
    const addedNames = new Set(added.map(({ path }) => path.join(".")));
    const givesWay = ({ path, value }: Member) => {
      if (value === LINE) return hasMessage;
      const name = path.join(".");
      return addedNames.has(name) && (value === undefined || name === CORE_FIELDS.level);
    };
    const rest = parsed.map((one, at) => {
      const { field, formerPaths, isReplaced } = sources[at]!;
      return { ...one, field: field.name, formerPaths, isReplaced };
    });
    return { own: own.filter((one) => !givesWay(one)), parsed: [...added, ...rest] };
  }

  /** Makes the summary from the members that the entry's rules have left, so that it can't expose a removed field. */
  withSummary(members: readonly Member[]): readonly Member[] {
    const parts = (this.#summaryFields ?? []).flatMap(
      (name) => members.find(({ field }) => field === name)?.value?.content ?? [],
    );
    const summary =
      parts.length === 0 ? undefined : stringOf(...parts.flatMap((part) => [" ", part]).slice(1));
    return members.map((one) => (one.value === SUMMARY ? { ...one, value: summary } : one));
  }

  #planOf(shape: Shape): Plan {
    if (this.#last?.shape !== shape) this.#last = this.#plans.get(shape) ?? this.#addPlan(shape);
    return this.#last;
  }

  #addPlan(shape: Shape): Plan {
    const cores = CORE_NAMES.map((core) => ({
      core,
      candidates:
        core === "level"
          ? new LevelCandidates(this.#entry, shape, this.#readers)
          : new TextCandidates(this.#entry, shape, core),
      found: -1,
    })).filter(({ candidates }) => candidates.names.length > 0);
    const mappings = shape.leaves
      .filter(({ name, index }) => shape.indexOf(name) === index)
      .flatMap((field) =>
        (this.#mappings.get(field.name) ?? []).map((mapping) => {
          const extract =
            mapping.extraction &&
            new Extract(field, EXTRACTORS[mapping.extraction], `${mapping.from} ${mapping.to}`);
          return { mapping, field, extract, applies: true };
        }),
      );
    const plan = {
      shape,
      cores,
      mappings,
      optional: mappings.filter(({ extract }) => extract !== undefined),
      isShort: true,
    };
    this.#plans.set(shape, plan);
    return plan;
  }

  /** Marks the source as replaced. */
  #coreMember({ core, candidates, found }: PlannedCore, sources: readonly Source[]): Member | undefined {
    const name = candidates.names[found];
    if (name === undefined) return undefined;
    const source = sources.find(({ field }) => field.name === name);
    if (source !== undefined && !COMPOUND_FIELDS.includes(name)) {
      const renamed = this.#renameOf(source);
      if (renamed === undefined || (this.#isEcs && renamed === CORE_FIELDS[core])) source.isReplaced = true;
      else if (this.#isEcs) return undefined;
    }
    const value =
      candidates instanceof LevelCandidates
        ? levelValue(candidates)
        : core === "message"
          ? source?.value
          : idValue(candidates.extracts[found]!);
    return { ...this.#placeOf(core), value, formerPaths: source?.formerPaths ?? [[name]] };
  }

  /** Marks their sources as replaced. A field that the entry renames gets only that name. */
  #mappedMembers({ mappings }: Plan, sources: readonly Source[]): readonly Member[] {
    const free = sources.filter((source) => !source.isReplaced && this.#renameOf(source) === undefined);
    return mappings.flatMap(({ mapping: { to, extraction }, field, extract, applies }) => {
      const source = free.find((one) => one.field === field);
      if (source === undefined || !applies) return [];
      source.isReplaced = true;
      const isWhole = extract === undefined || extraction === "not object";
      const value = isWhole
        ? source.value
        : INTEGERS.includes(extraction)
          ? integerValue(extract)
          : textValue(extract);
      return {
        path: this.#isEcs ? to.split(".") : [to],
        value: value && to.startsWith(OTEL_HEADERS) ? listOf(value) : value,
        field: field.name,
        formerPaths: source.formerPaths,
      };
    });
  }

  /** For a line without a message, because backends would show an empty row. */
  #substituteMessage({ isShort }: Plan): readonly Member[] {
    const { parse, keepFields, dropFields, template, renameFields = {}, copyFields = [] } = this.#entry;
    const assigned = [...Object.values(renameFields), ...copyFields.map(({ to }) => to)];
    if (this.#isEcs && assigned.includes(CORE_FIELDS.message)) return [];
    const removesFields = (keepFields ?? dropFields ?? template ?? parse?.decode) !== undefined;
    const value = this.#summaryFields !== undefined ? SUMMARY : removesFields ? undefined : LINE;
    return [{ ...this.#placeOf("message"), value: isShort ? value : undefined, isRequired: !this.#isEcs }];
  }

  #originalLine(): readonly Member[] {
    if (!this.#isEcs) return [{ path: ["log.record.original"], value: LINE }];
    // Without `normalize`, that name removes the line.
    return this.#entry.dropFields?.includes(CORE_FIELDS.message) ? [] : [member("event.original", LINE)];
  }

  /** The presets' timestamps have different formats, so Elasticsearch could not index them as one field. */
  #omitsTimestamp(source: Source): boolean {
    const { parse, keepFields, template, lineTime, timeField = "timestamp" } = this.#entry;
    const isOfPreset = parse?.preset !== undefined && parse.preset !== "json" && parse.preset !== "logfmt";
    const isNamed = (keepFields ?? template) !== undefined || this.#renameOf(source) !== undefined;
    return isOfPreset && !isNamed && lineTime !== false && timeField === "timestamp";
  }

  /** In OTLP, a core field is no attribute, so it gets a path that no attribute or rename can have. */
  #placeOf(core: CoreField): Pick<Member, "path" | "core"> {
    return this.#isEcs ? { path: CORE_FIELDS[core].split(".") } : { path: [`\0${core}`], core };
  }

  #renameOf({ formerPaths: [, shown] }: Source): string | undefined {
    return Object.entries(this.#entry.renameFields ?? {}).find(([from]) => from === shown?.join("."))?.[1];
  }
}

interface Source {
  readonly field: Shape;
  readonly value: Value | undefined;
  /** Before and after collisions are resolved. */
  readonly formerPaths: readonly (readonly string[])[];
  isReplaced: boolean;
}

function levelValue(candidates: LevelCandidates): Value {
  return {
    ...stringOf((out) => out.words(candidates.level.words, candidates.level.text.length)),
    severityNumber: (out) => out.integer(candidates.level.number),
  };
}

function listOf({ json, otlp }: Value): Value {
  return { json: ["[", ...json, "]"], otlp: ['{"arrayValue":{"values":[', ...otlp, "]}}"] };
}

function idValue({ text }: Extract): Value {
  return stringOf((out) => out.copy(text, text.start, text.end));
}

function integerValue({ text }: Extract): Value {
  const write: Writer = (out) => out.copy(text, text.start, text.end);
  return { json: [write], otlp: ['{"intValue":"', write, '"}'] };
}

function textValue({ field, text }: Extract): Value {
  const content: Writer = (out, { fields }) => {
    if (fields?.kinds[field.index] === JSON_STRING) out.copyJson(text, text.start, text.end);
    else out.escape(text, text.start, text.end);
  };
  return { ...stringOf(content), content };
}
