import { compilePattern, type LinearPattern, rangeOf } from "../../../base/patterns/linear-pattern.ts";
import { utf8Length } from "../../../base/text/utf8.ts";
import type { Redaction } from "../../../conf/collect/common-fields.ts";
import type { WorkBudget } from "./work-budget.ts";

/**
 * Limit on replacements per rule and record. Each search can scan the whole rest of the record, so unlimited matches
 * would take quadratic time. Past the limit, the rest of the record is replaced as a whole.
 */
export const MATCHES_MAX = 1000;

interface Rule {
  readonly pattern: LinearPattern;
  readonly replacement: Buffer;
}

/** Applies an entry's `redact` rules. */
export class Redactor {
  readonly #rules: readonly Rule[];
  readonly #budget: WorkBudget;

  /** Throws PatternError. */
  constructor(rules: readonly Redaction[], budget: WorkBudget) {
    this.#budget = budget;
    this.#rules = rules.map(({ pattern, replacement }) => ({
      pattern: compilePattern(pattern),
      replacement: Buffer.from(replacement),
    }));
  }

  /** Applies the rules in order, ignoring empty matches. Returns `record` itself if nothing matches. */
  redact(record: Uint8Array): Uint8Array {
    let redacted = record;
    for (const rule of this.#rules) redacted = replaceMatches(redacted, rule, this.#budget);
    return redacted;
  }
}

function replaceMatches(record: Uint8Array, { pattern, replacement }: Rule, budget: WorkBudget): Uint8Array {
  const pieces: Uint8Array[] = [];
  let keptTo = 0;
  for (let at = 0, matches = 1; at <= record.length; matches++) {
    const [from, to] = pattern.find(rangeOf(record), at, budget) ?? [];
    if (from === undefined || to === undefined) break;
    const isLast = matches > MATCHES_MAX;
    if (from < to || isLast) {
      pieces.push(record.subarray(keptTo, from), replacement);
      keptTo = isLast ? record.length : to;
    }
    if (isLast) break;
    at = from < to ? to : to + (record[to]! >= 0x80 ? Math.max(1, utf8Length(record, to, record.length)) : 1);
  }
  if (pieces.length === 0) return record;
  pieces.push(record.subarray(keptTo));
  return Buffer.concat(pieces);
}
