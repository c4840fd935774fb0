import type { RE2Set } from "re2js";
import { re2 } from "./patterns/re2.ts";

/** Patterns in RE2's syntax that are all looked for at once: it costs about as much as one of them. */
export class PatternSet {
  readonly #patterns: readonly string[];
  #engine: RE2Set | undefined;

  /** Each pattern has to match at the start of the bytes. They are compiled at the first use. */
  constructor(patterns: readonly string[]) {
    this.#patterns = patterns;
  }

  /** Which of the patterns, from 0, is the first that matches; undefined: none does. */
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
