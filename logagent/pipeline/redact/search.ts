import { type Meter, rangeOf } from "../../../base/patterns/linear-pattern.ts";
import type { PatternSet } from "../../../base/patterns/pattern-set.ts";
import { closingQuote } from "../parse/escapes.ts";
import { type Fields, NUMBER } from "../parse/fields.ts";
import { type JsonNode, type JsonTree, jsonTree } from "../parse/json-scanner.ts";
import { nodeText, valueSpan } from "../parse/json-tree.ts";
import { Span } from "../parse/span.ts";
import { chained } from "./chain.ts";
import { compileHints, type Detector, detect, ESCAPE_BIT, MATCHES_MAX, type Rule } from "./detectors.ts";
import { type Forms, LEVELS_MAX } from "./forms.ts";
import { type Mask, maskOf, PLAIN_MASK } from "./masks.ts";
import { jsonPairs } from "./pairs.ts";

/** The text around a cut has the matches of many short parts. */
const MATCHES_AROUND_CUT_MAX = 16 * MATCHES_MAX;
/** An escape or a character whose rest may be missing, in Latin-1. Half a character is U+FFFD once it is decoded. */
const UNFINISHED_ESCAPE =
  /(?:\xef\xbf\xbd)?(?:\\(?:[uxU][\da-fA-F]{0,7})?)*(?:\xef\xbf\xbd|[\xc2-\xf4]|[\xe0-\xf4][\x80-\xbf]|[\xf0-\xf4][\x80-\xbf]{2})?$/;
const ESCAPE_BYTES_MAX = 24;
/** Only the end of a parent's name is matched, so that a long key costs nothing for each field below it. */
const PATH_CHARACTERS_MAX = 256;

export interface CompiledRules {
  readonly detectors: readonly Detector[];
  /** The detectors whose matches can extend over several tokens of a JSON text. */
  readonly acrossTokens: readonly Detector[];
  /** The detectors that are anchored at both ends. */
  readonly ofStrings: readonly Detector[];
  /** See `compileHints`. */
  readonly hints: PatternSet;
  /** The rules that name fields. */
  readonly fieldRules: readonly Rule[];
  readonly forms: Forms;
  readonly meter: Meter;
}

/** A form of a text in which a detector could match, either in all of it or in a part. */
interface HintedForm {
  readonly span: Span;
  readonly hintBits: number;
  /** Its position among all forms of the text. */
  readonly index: number;
}

/** Throws PatternError. */
export function compileRules(detectors: readonly Detector[], forms: Forms, meter: Meter): CompiledRules {
  return {
    detectors,
    acrossTokens: detectors.filter(({ kind }) => kind === "literal" || kind === "pattern"),
    ofStrings: detectors.filter(({ anchoring }) => anchoring === "whole"),
    hints: compileHints(detectors, forms.hint),
    fieldRules: detectors.filter(({ kind }) => kind === "label").map(({ rule }) => rule),
    forms,
    meter,
  };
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
  /** By rule: its matches in the result of earlier rules, if it has none in the original. */
  readonly #chainedCounts: number[] = [];
  /** The detectors for a place in the line that have matched there. */
  #placed: readonly Detector[] = [];
  /** Text that may be a part of a secret. */
  readonly #suspects: Mask[] = [];

  constructor(rules: CompiledRules) {
    this.#rules = rules;
  }

  /**
   * Searches a record or a value, which may be JSON. `name` is its field's name, and `level` is 0 unless it was taken from a
   * larger text. A caller that has scanned it for hints passes `hintBits`. Returns false if no part of it can match.
   */
  inText(span: Span, name = "", level = 0, hintBits?: number): boolean {
    if (level === 0 && name !== "") this.#ifNamed(name, span);
    const tree = level < LEVELS_MAX ? this.#inTextOrAcrossTokens(span, level, hintBits) : "no hint";
    if (typeof tree === "object") this.#inNode(span, tree.root, name, level);
    return tree !== "no hint";
  }

  /** Searches the values that a parser for a format other than JSON has taken from `line`. */
  inFields(fields: Fields, line: Span): void {
    for (const { index, name } of fields.shape.fields) {
      const key = fields.keySpanOf(index, line);
      const value = fields.spanOf(index, line);
      if (key !== undefined) this.inText(key, "", 1);
      this.#ifNamed(name, value);
      this.inText(value, name, 1);
      // A type can respell a number, as it does 007.
      const number = fields.kinds[index] === NUMBER ? fields.textOf(index) : undefined;
      if (number === undefined || number === value.toString()) continue;
      const respelled = new Span(Buffer.from(number));
      for (const detector of this.#forValues(this.#rules.detectors))
        if (detect(detector, respelled, this.#rules.meter).length > 0) this.#addWhole(detector.rule, value);
    }
  }

  /** Searches a record together with the text around it, for the secrets that are only partly in it. */
  around(span: Span): void {
    for (const form of this.#formsWithHint(span)) {
      this.#inForm(form, this.#rules.detectors, MATCHES_AROUND_CUT_MAX);
      this.#inQuotedStrings(form);
    }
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
        for (const { rule, kind, pattern } of detectors) {
          // A label is no secret, and a value that is not closed is masked anyway.
          const start =
            kind === "label" || kind === "pair" ? undefined : pattern.unfinishedStart(text, meter);
          if (start === undefined) continue;
          first = Math.min(first, text.offsetAt(start));
          this.#hitsOf(rule).push({ start: text.offsetAt(start), end, replacement: PLAIN_MASK });
        }
      }
    }
    return first;
  }

  /** Masks a range that could hold the end of any secret. */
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
    this.#chainedCounts.forEach((count, rule) => {
      if (this.#hits[rule] === undefined) counts[rule] = (counts[rule] ?? 0) + count;
    });
    masks.push(...this.#suspects);
    return masks;
  }

  /** Returns the tree of a JSON text, whose tokens remain to be searched. The forms are freed before that. */
  #inTextOrAcrossTokens(span: Span, level: number, hintBits?: number): JsonTree | "searched" | "no hint" {
    const { detectors, acrossTokens } = this.#rules;
    const hinted = this.#formsWithHint(span, LEVELS_MAX - level, hintBits);
    if (hinted.length === 0) return "no hint";
    const tree = jsonTree(span);
    // Unescaping all of a JSON text garbles its structure, and a secret after `\n` would seem to start with `n`. Its
    // strings are unescaped one by one instead.
    const chosen = tree === undefined ? detectors : acrossTokens;
    for (const form of hinted)
      if (tree === undefined || form.index <= 1)
        this.#inForm(form, level === 0 ? chosen : this.#forValues(chosen));
    if (level === 0)
      this.#placed = chosen.filter(
        ({ anchoring, rule }) => anchoring === "position" && this.#hits[rule.index] !== undefined,
      );
    if (tree === undefined) for (const form of hinted) this.#inQuotedStrings(form);
    return tree ?? "searched";
  }

  #forValues(detectors: readonly Detector[]): readonly Detector[] {
    return this.#placed.length === 0 ? detectors : detectors.filter((one) => !this.#placed.includes(one));
  }

  /** A broken text may start inside a string, so every stretch between two quotes counts as one. */
  #inQuotedStrings(form: HintedForm): void {
    const { span } = form;
    const { ofStrings } = this.#rules;
    const { bytes, start, end } = span;
    if (ofStrings.length === 0) return;
    for (let open = closingQuote(bytes, start, end); open !== -1;) {
      const close = closingQuote(bytes, open + 1, end);
      if (close !== -1) this.#inForm({ ...form, span: span.slice(open + 1, close) }, ofStrings);
      open = close;
    }
  }

  /** `path` is the dotted name of the node. */
  #inNode(json: Span, node: JsonNode, path: string, level: number): void {
    const { kind, children } = node;
    if (kind === "string") this.inText(valueSpan(json, node), path, level + 1);
    else if (kind !== "array" && kind !== "object")
      for (const form of this.#formsWithHint(valueSpan(json, node)))
        this.#inForm(form, this.#forValues(this.#rules.detectors));
    for (let i = 0; i < children.length; i++) {
      const child = children[i]!;
      const isNamed = kind === "object" && i % 2 === 1 && this.#rules.fieldRules.length > 0;
      const key = isNamed ? this.#rules.forms.of(valueSpan(json, children[i - 1]!)).at(-1) : undefined;
      const name = isNamed ? `${path.slice(-PATH_CHARACTERS_MAX)}.${key}` : path;
      this.#inNode(json, child, name, level);
      if (isNamed) this.#ifNodeNamed(name, json, child);
    }
    if (children.length === 0 || this.#rules.fieldRules.length === 0) return;
    for (const { name, value } of jsonPairs(json, node))
      this.#ifNodeNamed(`${path.slice(-PATH_CHARACTERS_MAX)}.${name}`, json, value);
  }

  #ifNodeNamed(name: string, json: Span, node: JsonNode): void {
    const isNull = node.kind === "literal" && nodeText(json.bytes, node) === "null";
    if (!isNull) this.#ifNamed(name, valueSpan(json, node));
  }

  #ifNamed(name: string, value: Span): void {
    const { fieldRules, meter } = this.#rules;
    for (const rule of fieldRules)
      if (rule.fieldNames?.test(rangeOf(name), meter)) this.#addWhole(rule, value);
  }

  #formsWithHint(span: Span, rounds = LEVELS_MAX, knownBits?: number): readonly HintedForm[] {
    const { forms, hints, meter } = this.#rules;
    const hintBits = knownBits ?? hints.matchingBits(span, meter);
    if (hintBits === 0) return [];
    if ((hintBits & ESCAPE_BIT) === 0) return [{ span, hintBits, index: 0 }];
    return forms
      .of(span, rounds)
      .map((form, index) => ({
        span: form,
        hintBits: form === span ? hintBits : hints.matchingBits(form, meter),
        index,
      }))
      .filter((form) => (form.hintBits & ~ESCAPE_BIT) !== 0);
  }

  #inForm({ span, hintBits }: HintedForm, detectors: readonly Detector[], matchesMax = MATCHES_MAX): void {
    /** The edits of each earlier literal rule that has matched, and the result of running them in order. */
    const earlier: (readonly Mask[])[] = [];
    let inOrder: readonly Mask[] = [];
    let isChained = false;
    const ofPairs: Mask[] = [];
    for (const detector of detectors) {
      if ((hintBits & detector.hintBit) === 0) continue;
      const { rule, kind } = detector;
      const edits = detect(detector, span, this.#rules.meter, matchesMax);
      for (const edit of edits) this.#add(rule, span, edit);
      if (kind !== "literal") continue;
      const findAgain = (text: Span) => {
        const found = detect(detector, text, this.#rules.meter, matchesMax);
        if (edits.length === 0 && found.length > 0) this.#chainedCounts[rule.index] = found.length;
        return found;
      };
      // A third rule must not keep this one from seeing another's replacement.
      if (earlier.length > 1) for (const one of earlier) ofPairs.push(...chained(span, one, findAgain));
      const next = inOrder.length > 0 ? chained(span, inOrder, findAgain) : edits;
      isChained ||= inOrder.length > 0 && next !== inOrder;
      inOrder = next;
      if (edits.length > 0) earlier.push(edits);
    }
    if (isChained || ofPairs.length > 0)
      for (const edit of [...inOrder, ...ofPairs]) pushMask(this.#chained, span, edit);
  }

  /** Characters that are kept of an object or a list would be syntax. */
  #addWhole(rule: Rule, span: Span): void {
    const { start, end } = span;
    const replace = jsonTree(span) === undefined ? rule.replace : rule.replaceAll;
    if (start < end) this.#add(rule, span, { start, end, replacement: replace(span, start, end) });
  }

  #add(rule: Rule, span: Span, edit: Mask): void {
    pushMask(this.#hitsOf(rule), span, edit);
  }

  #hitsOf({ index }: Rule): Mask[] {
    this.#hits[index] ??= [];
    return this.#hits[index];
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
