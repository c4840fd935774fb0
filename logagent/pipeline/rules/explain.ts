// Shows what each stage of the pipeline does with a record, for `logagent preview --explain` and the console.
import { compilePattern } from "../../../base/patterns/linear-pattern.ts";
import { UTF_8 } from "../../../conf/collect/encodings.ts";
import type { Entry } from "../../../conf/collect/entry.ts";
import { fieldRules } from "../../../conf/collect/field-rules.ts";
import { EXPRESSION_LIMITS } from "../../../conf/collect/parse/expressions.ts";
import { expressionsOf, type Parse } from "../../../conf/collect/parse/parse-field.ts";
import { topicsOfEntry } from "../../../conf/collect/topic.ts";
import { ByteWriter } from "../encode/byte-writer.ts";
import { FINAL_FLUSH, type LineSpans } from "../framing/types.ts";
import { type Fields, JSON_STRING, STRING } from "../parse/fields.ts";
import { NO_MATCH } from "../parse/patterns.ts";
import { SECRET_BYTES_MAX } from "../redact/redactor.ts";
import { isFragment } from "./conditions.ts";
import { withoutMetadataFilters } from "./container-metadata.ts";
import { LogRecord, type RecordOrigin, TRUNCATION_MARK } from "./log-record.ts";
import { LookAhead } from "./look-ahead.ts";
import { keyOfAll } from "./record-key.ts";
import { RecordPipeline } from "./record-pipeline.ts";
import { redactAttributes } from "./redact-attributes.ts";
import { TextFilter } from "./text-filter.ts";
import { UNLIMITED, type WorkBudget } from "./work-budget.ts";

/** The search for a partial match is slow, so it sees only the start of a line. */
const DIAGNOSED_CHARACTERS_MAX = 2048;
const EXCERPT_CHARACTERS = 40;

export interface StageResult {
  readonly stage: "input" | "filter" | "sample" | "redact" | "parse" | "route" | "key" | "output";
  readonly outcome: "ok" | "dropped" | "failed";
  readonly text: string;
}

/** The same entry without its record rules. It ships what the {@link Explainer} takes as input. */
export function withoutRecordRules<Some extends Entry>(entry: Some): Some {
  const unset = [...Object.keys(fieldRules), "schema", "jsonField"].map((name) => [name, undefined]);
  return {
    ...entry,
    ...Object.fromEntries(unset),
    include: [],
    exclude: [],
    redact: [],
    format: "raw",
    key: "none",
  };
}

/** Record `index` of the spans that an entry {@link withoutRecordRules} has produced. */
export function recordIn(
  spans: LineSpans,
  index: number,
  { entry, origin }: { readonly entry: Entry; readonly origin: RecordOrigin },
): LogRecord {
  const { bytes, base, starts, ends, positions = starts, parts, stamps } = spans;
  const record = new LogRecord(origin);
  record.moveTo(bytes, starts[index], ends[index]);
  record.offset = base + positions[index]!;
  record.part = parts?.find((mark) => mark.record === index);
  record.isTruncated =
    entry.longLines === "truncate" &&
    record.toBuffer().subarray(-TRUNCATION_MARK.length).equals(TRUNCATION_MARK);
  if (stamps !== undefined) {
    record.stream = stamps.streams[index]!;
    record.stamp.moveTo(
      stamps.bytes,
      stamps.timeStarts[index],
      stamps.timeStarts[index]! + stamps.timeLengths[index]!,
    );
  }
  return record;
}

/** Runs an entry's real {@link RecordPipeline} one stage at a time. */
export class Explainer {
  readonly #entry: Entry;
  readonly #pipeline: RecordPipeline;
  readonly #budget: WorkBudget;
  /** By stream: the end of the earlier parts of the current line or group. */
  readonly #earlierParts: (Buffer | undefined)[] = [];
  readonly #filter: TextFilter;

  constructor(entry: Entry, budget: WorkBudget = UNLIMITED, hashKey?: Uint8Array) {
    this.#entry = entry;
    this.#budget = budget;
    this.#pipeline = new RecordPipeline(
      { ...withoutMetadataFilters(entry), encoding: UTF_8, invalidUtf8: "keep" },
      budget,
      hashKey,
    );
    this.#filter = new TextFilter(this.#pipeline);
  }

  /** The results of the stages that the entry uses, up to the one that drops the record. `spans` are those that the record is from. */
  explain(record: LogRecord, spans?: LineSpans): readonly StageResult[] {
    const { include, exclude, redact, parse, includeWhen, excludeWhen, routes } = this.#entry;
    const pipeline = this.#pipeline;
    const input = record.toString();
    const results = [ok("input", input)];
    const dropped = (rule: keyof typeof DROP_REASONS) => [
      ...results,
      { stage: "filter", outcome: "dropped", text: DROP_REASONS[rule] } as const,
    ];

    const { offset, stream, part } = record;
    const lookAhead = new LookAhead((spans === undefined ? [] : [{ spans }]).values(), FINAL_FLUSH);
    const byText = this.#filter.decide(record, { offset, stream, part, mayWait: false }, lookAhead);
    if (byText === "exclude" || byText === "include") return dropped(byText);
    if (include.length + exclude.length > 0) results.push(ok("filter", "kept by its text"));
    const byField = pipeline.select(record) ? undefined : pipeline.fieldFilterOf(record);
    const isSampledOut = byField === undefined && pipeline.sampler?.(record) === false;
    this.#redact(record);
    if (redact.length > 0)
      results.push(ok("redact", record.toString() === input ? "nothing matches" : record.toString()));

    if (parse !== undefined) results.push(this.#parseResult(record, parse));
    if (byField !== undefined) return dropped(byField);
    if (includeWhen ?? excludeWhen)
      results.push(
        ok(
          "filter",
          record.parseError === undefined ? "kept by its fields" : "kept, because it was not parsed",
        ),
      );
    const rate = `one in ${record.sampleRate}`;
    if (isSampledOut)
      return [...results, { stage: "sample", outcome: "dropped", text: `withheld: sample keeps ${rate}` }];
    if (pipeline.sampler !== undefined)
      results.push(ok("sample", record.sampleRate > 1 ? `kept, as ${rate}` : "kept"));
    pipeline.route(record);
    const by = record.route === 0 ? "no route matches" : `routes[${record.route - 1}]`;
    if (routes !== undefined)
      results.push(ok("route", `topic ${topicsOfEntry(this.#entry)[record.route]} (${by})`));
    const key = record.key ?? keyOfAll(pipeline.keys, record.origin).keys;
    if (pipeline.keys.kind !== "none")
      results.push(ok("key", key?.toString() ?? "no key, because the field is missing"));

    const out = new ByteWriter();
    pipeline.encode(record, out);
    return [...results, ok("output", out.written.toString())];
  }

  /** The matches of each `redact` rule since the last call. */
  takeRedactions(): readonly number[] | undefined {
    return this.#pipeline.redactor?.takeCounts();
  }

  /** Unlike a task, this can't see the text after a cut, so it may mask more. */
  #redact(record: LogRecord): void {
    const { redactor } = this.#pipeline;
    if (redactor === undefined) return;
    const { message, part, isTruncated, stream } = record;
    if (message !== undefined)
      record.message = { ...message, attributes: redactAttributes(redactor, message.attributes) };
    if (!isFragment(record)) {
      redactor.redact(record);
      return;
    }
    const after = Buffer.alloc(0);
    const before = part !== undefined && part.part > 1 ? this.#earlierParts[stream] : after;
    const separator = Buffer.from(part?.of === "group" ? "\n" : "");
    this.#earlierParts[stream] = Buffer.concat([before ?? after, record.toBuffer(), separator]).subarray(
      -SECRET_BYTES_MAX,
    );
    if (isTruncated) record.end -= TRUNCATION_MARK.length;
    redactor.redact(record, { before, after: separator, rest: part?.isLast ? "none" : "unknown" });
    if (isTruncated) record.moveTo(Buffer.concat([record.toBuffer(), TRUNCATION_MARK]));
  }

  #parseResult(record: LogRecord, parse: Parse): StageResult {
    const { fields, parseError } = record;
    if (fields !== undefined) return ok("parse", fieldsText(fields, this.#entry.keepFields === undefined));
    const detail = parseError === NO_MATCH ? `. ${this.#whyNoMatch(record.toString(), parse)}` : "";
    return { stage: "parse", outcome: "failed", text: `${parseError}${detail}` };
  }

  /** Describes the expression that gets furthest. */
  #whyNoMatch(line: string, parse: Parse): string {
    const text = line.slice(0, DIAGNOSED_CHARACTERS_MAX);
    const { characters, field } = expressionsOf(parse)
      .map(({ pattern, fields }) => {
        const compiled = compilePattern(pattern, EXPRESSION_LIMITS);
        const { characters, group = "" } = compiled.partialMatch(text, this.#budget);
        return { characters, field: fields[compiled.names.indexOf(group)]?.name };
      })
      .reduce((best, one) => (one.characters > best.characters ? one : best));
    if (characters === 0) return "Not even its first character matches";
    const rest = [...text].slice(characters, characters + EXCERPT_CHARACTERS).join("");
    const reached = field === undefined ? "It matches" : `It matches up to the field "${field}"`;
    return rest === ""
      ? `${reached}, but the pattern expects more text after that`
      : `${reached}, and stops at character ${characters + 1}: ${rest}`;
  }
}

const DROP_REASONS = {
  exclude: "dropped, because it matches exclude",
  include: "dropped, because it does not match include",
  excludeWhen: "dropped, because it matches excludeWhen",
  includeWhen: "dropped, because it does not match includeWhen",
};

function ok(stage: StageResult["stage"], text: string): StageResult {
  return { stage, outcome: "ok", text };
}

/** `name="text" count=3`. The quotes show which values are strings. */
function fieldsText(fields: Fields, shipsLine: boolean): string {
  const pairs = fields.shape.leaves.map(({ name, index }) => {
    const text = fields.textOf(index) ?? "null";
    const isString = fields.kinds[index] === STRING || fields.kinds[index] === JSON_STRING;
    return `${name}=${isString ? JSON.stringify(text) : text}`;
  });
  const note = fields.isPartial
    ? [`(the pattern matches only a part of the line${shipsLine ? ", so the line is shipped too" : ""})`]
    : [];
  return [...pairs, ...note].join(" ");
}
