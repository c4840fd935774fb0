import { compilePattern, type LinearPattern, type Meter } from "../../../base/patterns/linear-pattern.ts";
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

interface Rule {
  readonly pattern: LinearPattern;
  readonly replacement: Buffer;
}

/** Applies an entry's `redact` rules. */
export class Redactor {
  readonly #rules: readonly Rule[];
  readonly #meter: Meter;

  /** Throws PatternError. */
  constructor(rules: readonly Redaction[], meter: Meter) {
    this.#meter = meter;
    this.#rules = rules.map(({ pattern, replacement }) => ({
      pattern: compilePattern(pattern),
      replacement: Buffer.from(replacement),
    }));
  }

  /** Applies the rules in order. If one matches, `text` moves to a copy, which the next call overwrites. */
  redact(text: Text): void {
    for (const rule of this.#rules) {
      // Testing for a match is faster than locating it.
      if (!rule.pattern.test(text, this.#meter)) continue;
      const out = text.bytes === FIRST.bytes ? SECOND : FIRST;
      out.clear();
      this.#replaceMatches(text, rule, out);
      text.moveTo(out.bytes, 0, out.length);
    }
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
