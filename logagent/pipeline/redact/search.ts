import { type Meter, rangeOf } from "../../../base/patterns/linear-pattern.ts";
import type { PatternSet } from "../../../base/patterns/pattern-set.ts";
import { type Fields, NUMBER } from "../parse/fields.ts";
import { type JsonNode, jsonTree } from "../parse/json-scanner.ts";
import { nodeText, valueSpan } from "../parse/json-tree.ts";
import { Span } from "../parse/span.ts";
import { chained } from "./chain.ts";
import { type Detector, detect, type Rule } from "./detectors.ts";
import { type Forms, LEVELS_MAX } from "./forms.ts";
import { type Mask, maskOf, PLAIN_MASK } from "./masks.ts";

/** The text around a cut has the matches of many short parts. */
const MATCHES_FACTOR_AROUND_CUT = 16;
/** An escape or a character whose rest may be missing, in Latin-1. Half a character is U+FFFD once it is decoded. */
const UNFINISHED_ESCAPE =
  /(?:\xef\xbf\xbd)?(?:\\(?:[uxU][\da-fA-F]{0,7})?)*(?:\xef\xbf\xbd|[\xc2-\xf4]|[\xe0-\xf4][\x80-\xbf]|[\xf0-\xf4][\x80-\xbf]{2})?$/;
const ESCAPE_BYTES_MAX = 24;

export interface CompiledRules {
  readonly detectors: readonly Detector[];
  /** The detectors whose matches can extend over several tokens of a JSON text. */
  readonly acrossTokens: readonly Detector[];
  /** See `compileHints`. */
  readonly hints: PatternSet;
  /** The rules that name fields. */
  readonly fieldRules: readonly Rule[];
  readonly forms: Forms;
  readonly meter: Meter;
}

/**
 * Collects the secrets of one record, in every form in which someone may read it: as it is written, unescaped, and
 * value by value. Each rule matches the original text, so no mask can hide a secret from another rule.
 */
export class Search {
  readonly #rules: CompiledRules;
  /** By rule, in the order in which they were found. */
  readonly #hits: Mask[][] = [];
  /** The results of rules that match an earlier rule's replacement. */
  readonly #chained: Mask[] = [];
  /** Text that may be a part of a secret. */
  readonly #suspects: Mask[] = [];

  constructor(rules: CompiledRules) {
    this.#rules = rules;
  }

  /** Searches a record or a value, which may be JSON. `name` is that of its field. Returns false if no part of it can match. */
  inText(span: Span, name?: string, level = 0): boolean {
    if (name !== undefined) this.#ifNamed(name, span);
    const forms = level < LEVELS_MAX ? this.#formsWithHint(span) : [];
    if (forms.length === 0) return false;
    const tree = jsonTree(span);
    if (tree === undefined) {
      for (const form of forms) this.#inForm(form, this.#rules.detectors);
      return true;
    }
    // Unescaping all of a JSON text garbles its structure, and a secret after `\n` would seem to start with `n`.
    for (const form of forms) this.#inForm(form, this.#rules.acrossTokens);
    this.#inNode(span, tree.root, level);
    return true;
  }

  /** Searches the values that a parser for a format other than JSON has taken from `line`. */
  inFields(fields: Fields, line: Span): void {
    for (const { index, name } of fields.shape.fields) {
      const key = fields.keySpanOf(index, line);
      const value = fields.spanOf(index, line);
      if (key !== undefined) this.inText(key);
      this.inText(value, name);
      // A type can respell a number, as it does 007.
      const number = fields.kinds[index] === NUMBER ? fields.textOf(index) : undefined;
      if (number === undefined || number === value.toString()) continue;
      const respelled = new Span(Buffer.from(number));
      for (const detector of this.#rules.detectors)
        if (detect(detector, respelled, this.#rules.meter).length > 0) this.#addWhole(detector.rule, value);
    }
  }

  /** Searches a record together with the text around it, for the secrets that are only partly in it. */
  around(span: Span): void {
    for (const form of this.#formsWithHint(span))
      this.#inForm(form, this.#rules.detectors, MATCHES_FACTOR_AROUND_CUT);
  }

  /** Masks the end of a text whose rest is unknown, from where a secret could start. Returns that offset. */
  atOpenEnd(span: Span, detectors = this.#rules.detectors): number {
    const { forms, meter } = this.#rules;
    const end = span.offsetAt(span.end);
    let first = end;
    for (const form of forms.of(span)) {
      const last = form.bytes.toString("latin1", Math.max(form.start, form.end - ESCAPE_BYTES_MAX), form.end);
      const escapeBytes = UNFINISHED_ESCAPE.exec(last)?.[0].length ?? 0;
      for (const text of escapeBytes === 0
        ? [form]
        : [form, form.slice(form.start, form.end - escapeBytes)]) {
        for (const { kind, pattern } of detectors) {
          // A label is no secret, and a value that is not closed is masked anyway.
          const start = kind === "label" ? undefined : pattern.unfinishedStart(text, meter);
          if (start !== undefined) first = Math.min(first, text.offsetAt(start));
        }
      }
    }
    if (first < end) this.suspect(first, end);
    return first;
  }

  suspect(start: number, end: number): void {
    this.#suspects.push({ start, end, replacement: PLAIN_MASK });
  }

  /** Returns the masks. Adds the matches that start in `record` to `counts`, by rule. */
  finish(record: Span, counts: number[]): Mask[] {
    const masks = this.#chained;
    const [start, end] = [record.offsetAt(record.start), record.offsetAt(record.end)];
    this.#hits.forEach((hits, rule) => {
      for (const mask of merged(hits)) {
        masks.push(mask);
        if (mask.start >= start && mask.start < end) counts[rule] = (counts[rule] ?? 0) + 1;
      }
    });
    masks.push(...this.#suspects);
    return masks;
  }

  #inNode(json: Span, node: JsonNode, level: number): void {
    const { kind, children } = node;
    if (kind === "string") this.inText(valueSpan(json, node), undefined, level + 1);
    else if (kind !== "array" && kind !== "object")
      for (const form of this.#formsWithHint(valueSpan(json, node)))
        this.#inForm(form, this.#rules.detectors);
    for (let i = 0; i < children.length; i++) {
      const child = children[i]!;
      this.#inNode(json, child, level);
      if (kind !== "object" || i % 2 === 0 || this.#rules.fieldRules.length === 0) continue;
      const isNull = child.kind === "literal" && nodeText(json.bytes, child) === "null";
      if (!isNull) this.#ifNamed(nodeText(json.bytes, children[i - 1]!), valueSpan(json, child));
    }
  }

  #ifNamed(name: string, value: Span): void {
    const { fieldRules, meter } = this.#rules;
    for (const rule of fieldRules)
      if (rule.fieldNames?.test(rangeOf(name), meter)) this.#addWhole(rule, value);
  }

  /** The forms of a text in which a detector could match, either in all of it or in a part. */
  #formsWithHint(span: Span): readonly Span[] {
    const { forms, hints, meter } = this.#rules;
    return forms.of(span).filter((form) => hints.test(form, meter));
  }

  #inForm(span: Span, detectors: readonly Detector[], matchesFactor = 1): void {
    let literals: readonly Mask[] = [];
    let isChained = false;
    for (const detector of detectors) {
      const find = (text: Span) =>
        detect(detector, text, this.#rules.meter, matchesFactor * detector.matchesMax);
      const edits = find(span);
      for (const edit of edits) this.#add(detector.rule, span, edit);
      if (detector.kind !== "literal") continue;
      isChained ||= literals.length > 0;
      literals = literals.length > 0 ? chained(span, literals, find) : edits;
    }
    if (isChained) for (const edit of literals) pushMask(this.#chained, span, edit);
  }

  #addWhole(rule: Rule, span: Span): void {
    const { start, end } = span;
    if (start < end) this.#add(rule, span, { start, end, replacement: rule.replace(span, start, end) });
  }

  #add({ index }: Rule, span: Span, edit: Mask): void {
    this.#hits[index] ??= [];
    pushMask(this.#hits[index], span, edit);
  }
}

function pushMask(masks: Mask[], span: Span, edit: Mask): void {
  const mask = maskOf(span, edit);
  if (mask !== undefined) masks.push(mask);
}

/** Joins the matches of one rule that overlap. The latest one has seen the plainest form, so its replacement applies. */
function merged(hits: readonly Mask[]): readonly Mask[] {
  if (hits.every((hit, index) => index === 0 || hits[index - 1]!.end <= hit.start)) return hits;
  const joined: { start: number; end: number; latest: number }[] = [];
  const ascending = hits
    .map(({ start, end }, latest) => ({ start, end, latest }))
    .sort((a, b) => a.start - b.start);
  for (const hit of ascending) {
    const last = joined.at(-1);
    if (last === undefined || last.end <= hit.start) joined.push(hit);
    else [last.end, last.latest] = [Math.max(last.end, hit.end), Math.max(last.latest, hit.latest)];
  }
  return joined.map(({ start, end, latest }) => ({ start, end, replacement: hits[latest]!.replacement }));
}
