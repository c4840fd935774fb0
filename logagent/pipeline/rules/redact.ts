import {
  compilePattern,
  type LinearPattern,
  type Meter,
  rangeOf,
} from "../../../base/patterns/linear-pattern.ts";
import { utf8Length } from "../../../base/text/utf8.ts";
import type { Redaction } from "../../../conf/collect/common-fields.ts";
import { mapStrings } from "../../../conf/collect/static-fields.ts";
import { ByteWriter, Text } from "../encode/byte-writer.ts";

/**
 * Limit on replacements per rule and record. Each search can scan the whole rest of the record, so unlimited matches
 * would take quadratic time. Past the limit, the rest of the record is replaced as a whole.
 */
export const MATCHES_MAX = 1000;

/** A rule reads one of these and writes the other. They are shared, because the pipeline is synchronous. */
const [FIRST, SECOND] = [new ByteWriter(), new ByteWriter()];

/** A surrogate pair, another `\u` escape, `\/`, or an escaped backslash. */
const ESCAPE = /\\(?:u[dD][89abAB][\da-fA-F]{2}\\u[dD][c-fC-F][\da-fA-F]{2}|u[\da-fA-F]{4}|[/\\])/g;

interface Rule {
  readonly pattern: LinearPattern;
  readonly replacement: Buffer;
}

/** Applies an entry's `redact` rules. */
export class Redactor {
  readonly #rules: readonly Rule[];
  readonly #meter: Meter;
  readonly #hasEscapes: boolean;

  /** `hasEscapes`: a parser will decode JSON's escapes in the text. Throws PatternError. */
  constructor(rules: readonly Redaction[], meter: Meter, { hasEscapes = false } = {}) {
    this.#hasEscapes = hasEscapes && rules.length > 0;
    this.#meter = meter;
    this.#rules = rules.map(({ pattern, replacement }) => ({
      pattern: compilePattern(pattern),
      replacement: Buffer.from(replacement),
    }));
  }

  /** Applies the rules in order. If one matches, `text` moves to a copy, which the next call overwrites. */
  redact(text: Text): void {
    this.#apply(text);
    const plain = this.#hasEscapes ? withoutOptionalEscapes(text.toBuffer()) : undefined;
    if (plain === undefined || !this.#rules.some(({ pattern }) => pattern.test(rangeOf(plain), this.#meter)))
      return;
    text.moveTo(plain);
    this.#apply(text);
  }

  /** Returns a copy with every string redacted, at any depth. */
  redactStrings<Value>(value: Value): Value {
    const text = new Text();
    return mapStrings(value, (one) => {
      text.moveTo(Buffer.from(one));
      this.redact(text);
      return text.toString();
    });
  }

  #apply(text: Text): void {
    for (const rule of this.#rules) {
      // Testing for a match is faster than locating it.
      if (!rule.pattern.test(text, this.#meter)) continue;
      const out = text.bytes === FIRST.bytes ? SECOND : FIRST;
      out.clear();
      this.#replaceMatches(text, rule, out);
      text.moveTo(out.bytes, 0, out.length);
    }
  }

  /** Ignores empty matches. */
  #replaceMatches(text: Text, { pattern, replacement }: Rule, out: ByteWriter): void {
    const { bytes, start, end } = text;
    let copiedTo = start;
    for (let at = start, matches = 1; at <= end; matches++) {
      const bounds = pattern.find(text, at, this.#meter);
      if (bounds === undefined) break;
      const from = bounds[0]!;
      const to = bounds[1]!;
      if (from < to || matches > MATCHES_MAX) {
        out.copy(text, copiedTo, from);
        out.write(replacement);
        if (matches > MATCHES_MAX) return;
        copiedTo = to;
        at = to;
      } else at = to + (to < end && bytes[to]! >= 0x80 ? Math.max(1, utf8Length(bytes, to, end)) : 1);
    }
    out.copy(text, copiedTo, end);
  }
}

/** Decodes the escapes that a JSON string doesn't need, such as Go's `\u0026` and PHP's `\/`. Undefined if there are none. */
function withoutOptionalEscapes(bytes: Buffer): Buffer | undefined {
  if (!bytes.includes("\\")) return undefined;
  const escaped = bytes.toString("latin1");
  const plain = escaped.replace(ESCAPE, (one) => {
    const character: string = JSON.parse(`"${one}"`);
    return JSON.stringify(character) === `"${character}"` ? Buffer.from(character).toString("latin1") : one;
  });
  return plain === escaped ? undefined : Buffer.from(plain, "latin1");
}
