import { compilePattern, type LinearPattern } from "../../../base/patterns/linear-pattern.ts";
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
    for (const rule of this.#rules) {
      this.#budget.spend(redacted.length * rule.pattern.steps);
      // Testing for a match is much faster than locating it.
      if (rule.pattern.test(redacted)) redacted = replaceMatches(redacted, rule, this.#budget);
    }
    return redacted;
  }
}

function replaceMatches(record: Uint8Array, { pattern, replacement }: Rule, budget: WorkBudget): Uint8Array {
  const pieces: Uint8Array[] = [];
  let keptTo = 0;
  let matches = 0;
  pattern.forEachMatch(record, MATCHES_MAX + 1, (from, to) => {
    // The search for the next match may scan the whole rest.
    budget.spend((record.length - to) * pattern.steps);
    matches += 1;
    const isLast = matches > MATCHES_MAX;
    if (from === to && !isLast) return;
    pieces.push(record.subarray(keptTo, from), replacement);
    keptTo = isLast ? record.length : to;
  });
  if (pieces.length === 0) return record;
  pieces.push(record.subarray(keptTo));
  return Buffer.concat(pieces);
}
