import { compilePattern, type LinearPattern } from "../../../base/patterns/linear-pattern.ts";
import type { Redaction } from "../../../conf/collect/common-fields.ts";
import type { WorkBudget } from "./work-budget.ts";

/**
 * Matches replaced in one record by one rule. A search may look at the whole rest of a record to find a match of one byte, so
 * that a record with very many matches could hold up everything else: behind the last one the rest is replaced as a whole.
 */
export const MATCHES_MAX = 1000;

interface Rule {
  readonly pattern: LinearPattern;
  readonly replacement: Buffer;
}

/** Replaces what matches. */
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

  /** By every rule, one after the other. Returns `record` itself when nothing matches. An empty match is none. */
  redact(record: Uint8Array): Uint8Array {
    let redacted = record;
    for (const rule of this.#rules) {
      this.#budget.spend(redacted.length * rule.pattern.steps);
      // Without where it matches the answer comes far sooner.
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
