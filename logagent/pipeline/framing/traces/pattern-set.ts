import type { RE2Set } from "re2js";
import { re2 } from "../../../../base/patterns/re2.ts";

/** RE2 patterns that are matched in a single pass, at about the cost of one. */
export class PatternSet {
  readonly #patterns: readonly string[];
  #engine: RE2Set | undefined;

  /** The patterns are anchored at the start, and compiled on first use. */
  constructor(patterns: readonly string[]) {
    this.#patterns = patterns;
  }

  /** The index of the first pattern that matches, if any. */
  first(bytes: Uint8Array): number | undefined {
    this.#engine ??= compile(this.#patterns);
    const matches = this.#engine.match(bytes);
    return matches.length === 0 ? undefined : Math.min(...matches);
  }
}

function compile(patterns: readonly string[]): RE2Set {
  const { RE2Set: Engine } = re2();
  const engine = new Engine(Engine.ANCHOR_START);
  for (const pattern of patterns) engine.add(pattern);
  engine.compile();
  return engine;
}
