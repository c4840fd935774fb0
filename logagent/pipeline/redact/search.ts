import { type LinearPattern, type Meter, rangeOf } from "../../../base/patterns/linear-pattern.ts";
import { GO_ESCAPES } from "../parse/escapes.ts";
import { type Fields, NUMBER } from "../parse/fields.ts";
import { type JsonNode, jsonTree } from "../parse/json-scanner.ts";
import { nodeText, valueSpan } from "../parse/json-tree.ts";
import { Span } from "../parse/span.ts";
import { chained } from "./chain.ts";
import { type Detector, detect, type Rule } from "./detectors.ts";
import { type Mask, maskOf, PLAIN_MASK } from "./masks.ts";

/** How often a text is unescaped in turn. This exceeds what `parse.decode` can do. */
export const LEVELS_MAX = 20;
/** The text around a cut has the matches of many short parts. */
const MATCHES_FACTOR_AROUND_CUT = 16;
/** The start of an escape whose rest is missing, or of a surrogate pair. */
const UNFINISHED_ESCAPE = /(?:\\u[dD][89abAB]..)?\\(?:[uxU][\da-fA-F]{0,7})?$/;
const ESCAPE_BYTES_MAX = 12;

export interface CompiledRules {
  readonly detectors: readonly Detector[];
  /** See `compileHints`. */
  readonly hints: LinearPattern;
  /** The rules that name fields. */
  readonly fieldRules: readonly Rule[];
  readonly meter: Meter;
}

/** Whether a detector could match the text or a part of it, after any amount of unescaping. */
function mayHaveSecret({ hints, meter }: CompiledRules, span: Span): boolean {
  for (let text = span, level = 0; level < LEVELS_MAX; level++) {
    if (hints.test(text, meter)) return true;
    const plain = text.unescaped(GO_ESCAPES);
    if (plain === text) return false;
    text = plain;
  }
  return true;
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
    if (level === LEVELS_MAX || !mayHaveSecret(this.#rules, span)) return false;
    const tree = jsonTree(span);
    if (tree === undefined) {
      this.#inAllForms(span, this.#rules.detectors);
      return true;
    }
    // Unescaping all of a JSON text garbles its structure, and a secret after `\n` would seem to start with `n`.
    this.#inAllForms(
      span,
      this.#rules.detectors.filter(({ kind }) => kind === "literal" || kind === "pattern"),
    );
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
    if (mayHaveSecret(this.#rules, span))
      this.#inAllForms(span, this.#rules.detectors, MATCHES_FACTOR_AROUND_CUT);
  }

  /** Masks the end of a text whose rest is unknown, from where a secret could start. Returns that offset. */
  atOpenEnd(span: Span): number {
    const { detectors, meter } = this.#rules;
    const end = span.offsetAt(span.end);
    let first = end;
    for (let text = span, level = 0; level < LEVELS_MAX; level++) {
      const last = text.bytes.toString("latin1", Math.max(text.start, text.end - ESCAPE_BYTES_MAX), text.end);
      const whole = text.slice(text.start, text.end - (UNFINISHED_ESCAPE.exec(last)?.[0].length ?? 0));
      for (const { kind, pattern } of detectors) {
        if (kind === "label") continue;
        for (const form of whole.end === text.end ? [text] : [text, whole]) {
          const start = pattern.unfinishedStart(form, meter);
          if (start !== undefined) first = Math.min(first, form.offsetAt(start));
        }
      }
      text = whole.unescaped(GO_ESCAPES);
      if (text === whole) break;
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
      this.#inAllForms(valueSpan(json, node), this.#rules.detectors);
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

  /** Searches the text as it is, and after each round of unescaping. */
  #inAllForms(span: Span, detectors: readonly Detector[], matchesFactor = 1): void {
    for (let text = span, level = 0; level < LEVELS_MAX; level++) {
      this.#inForm(text, detectors, matchesFactor);
      const plain = text.unescaped(GO_ESCAPES);
      if (plain === text) return;
      text = plain;
    }
  }

  #inForm(span: Span, detectors: readonly Detector[], matchesFactor: number): void {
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
