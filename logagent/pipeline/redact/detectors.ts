// Compiles `redact` rules into detectors, which find secrets in one text.

import { widthAfter } from "../../../base/patterns/instructions.ts";
import {
  compilePattern,
  type LinearPattern,
  type Meter,
  rangeOf,
} from "../../../base/patterns/linear-pattern.ts";
import { GENERATED, PatternSet } from "../../../base/patterns/pattern-set.ts";
import { ESCAPE_OR_CLASS, QUOTED_TEXT, tokenizer } from "../../../base/patterns/regex-tokens.ts";
import type { Entry } from "../../../conf/collect/entry.ts";
import type { Redaction } from "../../../conf/collect/redaction.ts";
import { keyedHash } from "../encode/keyed-hash.ts";
import type { Span } from "../parse/span.ts";
import {
  auditValueAfter,
  fieldNamePattern,
  insideOfTag,
  labelPattern,
  lastParts,
  namesPattern,
  valueAfter,
  withoutTarget,
} from "./field-names.ts";
import type { Mask } from "./masks.ts";
import { PAIR_NAME_BYTES_MAX, pairedValue, pairPattern } from "./pairs.ts";
import { KEY_LINE_HINT, NEIGHBOUR_BYTES, PRESETS, type PresetPattern, SECRET_GROUP } from "./presets.ts";

/**
 * Limit on the matches of a user's pattern in one text. Each search can scan the whole rest of the text, so unlimited
 * matches would take quadratic time. Past the limit, the rest is replaced as a whole.
 */
export const MATCHES_MAX = 1000;
/** `keepFirst` and `keepLast` apply only if they leave this many characters to hide. */
const HIDDEN_CHARACTERS_MIN = 4;
/** The cost of checking and replacing a match. */
const STEPS_PER_MATCH = 256;
/** 128 bits. */
const HASH_DIGITS = 32;

/** In the result of a scan for hints: the text has an escape, so it has more than one form. */
export const ESCAPE_BIT = 1;
/** Users' rules share a bit, because a pattern whose own hint is absent can still match another's replacement. */
const USER_HINT_BIT = 2;
/** The higher bits are for the presets. If they had more hints than this, some would share a bit. */
const PRESET_HINT_BITS = 28;
const PRESET_HINTS = [
  ...new Set(Object.values(PRESETS).flatMap((patterns) => patterns.map(({ hint }) => hint))),
];

const ORDINARY_TEXTS = ["some ordinary words that a program could log in any of its fields", "GET", "200"];

/** Quoted text, a Unicode class, another escape, a character class, the start of a named group, or an anchor. */
const PATTERN_TOKEN = tokenizer([QUOTED_TEXT, /\\[pP]\{[^}]*\}/, ESCAPE_OR_CLASS, /\(\?P?<\w+>|[$^]/]);

export interface Rule {
  /** The rule's position in the entry's list. */
  readonly index: number;
  readonly replace: (span: Span, start: number, end: number) => Buffer;
  /** Like `replace`, but without `keepFirst` and `keepLast`. */
  readonly replaceAll: Rule["replace"];
  /** Matches the names of the fields whose values are secret. */
  readonly fieldNames: LinearPattern | undefined;
}

export interface Detector {
  readonly rule: Rule;
  /**
   * - `literal`: a user's pattern with a constant replacement, which also sees the replacements of earlier literals.
   * - `pattern`: another pattern that may match across the tokens of a JSON line.
   * - `value`: a secret that stands by itself, and so lies within one token.
   * - `label`: the name of a field, in text that has no known structure.
   * - `pair`: the same, where the name and the value are two items of a list.
   */
  readonly kind: "literal" | "pattern" | "value" | "label" | "pair";
  readonly pattern: LinearPattern;
  /** Replaces `pattern` in {@link detect}. */
  readonly searchPattern?: LinearPattern;
  /** Matches wherever `pattern` does, even in a part of the text. */
  readonly hint: string;
  /** Stands for `hint` in the result of a scan. */
  readonly hintBit: number;
  /** A search for a user's pattern may read far past its match. The agent's own patterns never do. */
  readonly isUserPattern: boolean;
  /**
   * - `position`: the pattern is anchored at one end and matches ordinary text, as `^\S+` does. If it matches the line, it
   *   means a place in the line, and is not tried on each value.
   * - `whole`: the pattern is anchored at both ends, so it is also tried on the quoted strings of unparsed text.
   */
  readonly anchoring?: "position" | "whole" | undefined;
  /** Whether to search again inside a match that has no secret. */
  readonly mayOverlap?: boolean;
  /** The range of the secret for a match, or undefined if it is none. */
  readonly locate: (span: Span, bounds: Int32Array) => readonly [number, number] | undefined;
}

/** Without a `hashKey`, a rule with `hash` uses its replacement. Throws PatternError. */
export function compileDetectors(
  { redact, parse }: Pick<Entry, "redact" | "parse">,
  hashKey: Uint8Array | undefined,
): readonly Detector[] {
  return redact.flatMap((redaction, index): readonly Detector[] => {
    const { pattern, group, preset, keepFirst, keepLast, hash = false } = redaction;
    const names = redaction.fields && withoutTarget(redaction.fields, parse?.target);
    // The kernel splits a long argument `a1` into `a1[0]`, `a1[1]` and so on.
    const fields =
      parse?.preset === "auditd"
        ? names?.flatMap((name) => (/^[a*][\d*]*$/i.test(name) ? [name, `${name}[*]`] : name))
        : names;
    const fieldNames = fields && compilePattern(fieldNamePattern(fields), GENERATED);
    const rule = {
      index,
      replace: replacer(redaction, hashKey),
      replaceAll: replacer({ replacement: redaction.replacement, hash }, hashKey),
      fieldNames,
    };
    if (preset !== undefined) return PRESETS[preset].map((one) => presetDetector(rule, one));
    if (pattern === undefined)
      return nameDetectors(rule, fields ?? [], parse?.preset === "auditd" ? auditValueAfter : valueAfter);
    const compiled = compilePattern(pattern);
    const anchoring = anchoringOf(pattern, compiled);
    const isLiteral = !hash && (group ?? keepFirst ?? keepLast) === undefined;
    return [
      {
        rule,
        kind: isLiteral ? "literal" : "pattern",
        pattern: compiled,
        hint: withoutAssertions(pattern),
        hintBit: USER_HINT_BIT,
        anchoring,
        isUserPattern: true,
        locate: groupLocator(compiled, group),
      },
    ];
  });
}

/** Tells which detectors could find something in a text or in a part of it, and whether `escapeHint` matches. */
export function compileHints(detectors: readonly Detector[], escapeHint: string): PatternSet {
  const bits = new Map([[escapeHint, ESCAPE_BIT]]);
  for (const { hint, hintBit } of detectors) bits.set(hint, (bits.get(hint) ?? 0) | hintBit);
  const hints = Array.from(bits, ([source, bit]) => ({ source, bit }));
  return new PatternSet(
    hints.filter(({ source }) => source !== KEY_LINE_HINT),
    hints.filter(({ source }) => source === KEY_LINE_HINT),
  );
}

/**
 * Whether a user's pattern can be in progress at the end of a line only after some text that opens it, such as `BEGIN`.
 * `(?s).*secret` is in progress at the end of every line.
 */
export function needsOpening({ pattern, isUserPattern }: Detector): boolean {
  const isOpenAfter = (character: string) => pattern.unfinishedStart(rangeOf(`${character}\n`)) !== undefined;
  return isUserPattern && ![..."aA1 ."].some(isOpenAfter);
}

/** The secrets in a text as edits by index, ascending. Empty matches are ignored. */
export function detect(detector: Detector, span: Span, meter: Meter, matchesMax = MATCHES_MAX): Mask[] {
  const { rule, kind, locate, isUserPattern, mayOverlap } = detector;
  const pattern = detector.searchPattern ?? detector.pattern;
  const { end } = span;
  const edits: Mask[] = [];
  // Testing for a match is faster than locating it.
  if (!pattern.test(span, meter)) return edits;
  const maskedTo = () => edits.at(-1)?.end ?? 0;
  const add = (start: number, stop: number) => {
    const unmasked = kind === "label" ? Math.max(start, maskedTo()) : start;
    if (unmasked < stop)
      edits.push({ start: unmasked, end: stop, replacement: rule.replace(span, unmasked, stop) });
  };
  for (let at = span.start, matches = 1; at <= end; matches++) {
    meter.spend(STEPS_PER_MATCH);
    // A search charges for the whole rest of the text.
    const bounds = pattern.find(span, at, isUserPattern || matches === 1 ? meter : undefined);
    if (bounds === undefined) break;
    const from = bounds[0]!;
    const to = bounds[1]!;
    const isPastLimit = isUserPattern && matches > matchesMax;
    const [start, stop] = (isPastLimit ? [from, end] : locate(span, bounds)) ?? [to, to];
    const earlierMaskEnd = maskedTo();
    const attributes = kind === "label" ? insideOfTag(span, from, to) : undefined;
    if (attributes !== undefined)
      for (const inner of detect(detector, attributes, meter)) add(inner.start, inner.end);
    add(start, stop);
    if (isPastLimit) break;
    if (start === stop && mayOverlap) at = from + 1;
    // What seems to be a value may end with the next label, whose own value goes on: `password=a,token="b c"`.
    // This label's last byte may be the boundary that the next label starts with.
    // A label inside a mask may be none, so its value must not hide the text after that mask.
    else if (kind === "label")
      at = Math.max(
        to - 1,
        Math.min(from < earlierMaskEnd ? earlierMaskEnd - 1 : stop, stop - PAIR_NAME_BYTES_MAX),
      );
    // What seems to be a value may be the name of the next pair.
    else if (kind === "pair" && stop - start <= PAIR_NAME_BYTES_MAX) at = to;
    else if (from < to) at = Math.max(to, stop);
    else at = to + (widthAfter(span, to) || 1);
  }
  return edits;
}

function presetDetector(
  rule: Rule,
  { pattern, searchPattern = pattern, hint, isSecret, mayOverlap = false }: PresetPattern,
): Detector {
  const compiled = compilePattern(pattern, GENERATED);
  const hasLabel = compiled.names.includes(SECRET_GROUP);
  const searched = compilePattern(searchPattern, GENERATED);
  const locateCandidate = groupLocator(
    searched,
    searched.names.includes(SECRET_GROUP) ? SECRET_GROUP : undefined,
  );
  return {
    rule,
    kind: hasLabel ? "pattern" : "value",
    pattern: compiled,
    searchPattern: searched,
    hint,
    hintBit: USER_HINT_BIT << (1 + (PRESET_HINTS.indexOf(hint) % PRESET_HINT_BITS)),
    isUserPattern: false,
    mayOverlap,
    locate(span, bounds) {
      const range = locateCandidate(span, bounds);
      if (range === undefined || isSecret === undefined) return range;
      const [start, end] = range;
      const text = (from: number, to: number) =>
        span.bytes.toString("latin1", Math.max(span.start, from), Math.min(span.end, to));
      const before = text(start - NEIGHBOUR_BYTES, start);
      return isSecret({ before, text: text(start, end), after: text(end, end + NEIGHBOUR_BYTES) })
        ? range
        : undefined;
    },
  };
}

function nameDetectors(
  rule: Rule,
  names: readonly string[],
  findValue: typeof valueAfter,
): readonly Detector[] {
  const label: Detector = {
    rule,
    kind: "label",
    pattern: compilePattern(labelPattern(names), GENERATED),
    hint: namesPattern(lastParts(names)),
    hintBit: USER_HINT_BIT,
    isUserPattern: false,
    locate: (span, bounds) => findValue(span, bounds[0]!, bounds[1]!),
  };
  const pair: Detector = {
    ...label,
    kind: "pair",
    pattern: compilePattern(pairPattern(names), GENERATED),
    locate: (span, bounds) => pairedValue(span, bounds[0]!, bounds[1]!),
  };
  return [label, pair];
}

function groupLocator({ names }: LinearPattern, group: string | undefined): Detector["locate"] {
  const slot = group === undefined ? 0 : 2 + 2 * names.indexOf(group);
  return (_, bounds) => (bounds[slot] === -1 ? undefined : [bounds[slot]!, bounds[slot + 1]!]);
}

function replacer(
  { replacement, keepFirst = 0, keepLast = 0, hash }: Redaction,
  hashKey: Uint8Array | undefined,
): Rule["replace"] {
  const constant = Buffer.from(replacement);
  const key = hash ? hashKey : undefined;
  if (key === undefined && keepFirst + keepLast === 0) return () => constant;
  return ({ bytes }, start, end) => {
    const secret = bytes.subarray(start, end);
    const hidden = key === undefined ? replacement : `hmac:${keyedHash(key, secret).slice(0, HASH_DIGITS)}`;
    const starts: number[] = [];
    if (keepFirst + keepLast > 0)
      for (let at = 0; at < secret.length; at += widthAfter(rangeOf(secret), at)) starts.push(at);
    if (starts.length < keepFirst + keepLast + HIDDEN_CHARACTERS_MIN) return Buffer.from(hidden);
    const [head, tail] = [starts[keepFirst], starts[starts.length - keepLast] ?? secret.length];
    return Buffer.concat([secret.subarray(0, head), Buffer.from(hidden), secret.subarray(tail)]);
  };
}

function anchoringOf(source: string, pattern: LinearPattern): Detector["anchoring"] {
  const tokens = new Set(source.match(PATTERN_TOKEN));
  const [hasStart, hasEnd] = [tokens.has("^") || tokens.has("\\A"), tokens.has("$") || tokens.has("\\z")];
  if (hasStart && hasEnd) return "whole";
  // `(?:^|\s)` stands for a word boundary.
  const isAnchored = /^(?:\(\?\w+\))?(?:\^|\\A)/.test(source) || (hasEnd && /(?:\$|\\z)$/.test(source));
  return isAnchored && ORDINARY_TEXTS.some((text) => pattern.test(rangeOf(text))) ? "position" : undefined;
}

/** Also removes the names of groups, which must be unique when patterns are combined. */
function withoutAssertions(pattern: string): string {
  return pattern.replace(PATTERN_TOKEN, (token) => {
    if (/^(?:[$^]|\\[AzbB])$/.test(token)) return "(?:)";
    if (token.startsWith("\\Q") && !token.slice(2).endsWith("\\E")) return `${token}\\E`;
    return token.startsWith("(") ? "(" : token;
  });
}
