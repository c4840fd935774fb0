import type { RE2Set } from "re2js";
import { invariant } from "../../../../base/invariant.ts";
import { re2 } from "../../../../base/patterns/re2.ts";
import { CLOSED, COMPLETE, type LineJoiner, NO_LINE } from "../joiner.ts";

/** RE2 patterns that are matched in a single pass, at about the cost of one. */
class PatternSet {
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

/**
 * A state machine for one language's stack traces.
 *
 * Each state maps line kinds to the next state; a key may list several kinds. A line of any other kind does not join. A
 * state whose name ends in "?" is tentative: its lines belong to the record only if a state without "?" follows.
 */
export interface TraceGrammar {
  /** Patterns that match the start of a line. The first match wins, and the default kind is "text". */
  readonly kinds: Readonly<Record<string, string>>;
  readonly states: TraceStates;
}

/**
 * Reserved states:
 *
 * - `start`: before a record's first line.
 * - `line`: after a first line whose kind `start` does not list. A blank line or JSON object is closed instead.
 * - `closed` (built in): no further line joins.
 * - `complete` (built in): this line does not join, but the tentative lines before it do.
 *
 * The built-in kind `end` means that no line follows.
 */
export type TraceStates = Readonly<Record<string, Readonly<Record<string, string>>>>;

const TEXT = "text";
const ESCAPE = 0x1b;
// biome-ignore lint/suspicious/noControlCharactersInRegex: that is how a colour begins
const COLOUR = /\x1b\[[\d;]*m/g;

export function compileGrammar({ kinds, states }: TraceGrammar): LineJoiner {
  const patterns = new PatternSet(Object.values(kinds));
  const kindNames = ["end", ...Object.keys(kinds), TEXT];
  const stateNames = Object.keys(states);
  const numberOf = (state: string): number => {
    if (state === "closed") return CLOSED;
    return state === "complete" ? COMPLETE : indexIn(stateNames, state);
  };
  const rows = stateNames.map((name) => {
    const row: (number | undefined)[] = kindNames.map(() => undefined);
    for (const [keys, to] of Object.entries(states[name] ?? {})) {
      for (const key of keys.split(" ")) row[indexIn(kindNames, key)] = numberOf(to);
    }
    return row;
  });
  const alone = new Set(["blank", "object"].map((kind) => indexIn(kindNames, kind)));
  const tentative = stateNames.map((name) => name.endsWith("?"));
  const [start, line] = [rows[numberOf("start")], numberOf("line")];
  return {
    kind: (bytes) => (patterns.first(withoutColours(bytes)) ?? kindNames.length - 2) + NO_LINE + 1,
    begin: (kind) => start?.[kind] ?? (alone.has(kind) ? CLOSED : line),
    join: (state, kind) => rows[state]?.[kind],
    isTentative: (state) => tentative[state] === true,
  };
}

/** Many loggers colour the time and level, even in a file. */
function withoutColours(line: Uint8Array): Uint8Array {
  if (!line.includes(ESCAPE)) return line;
  return Buffer.from(Buffer.from(line).toString("latin1").replace(COLOUR, ""), "latin1");
}

function indexIn(names: readonly string[], name: string): number {
  const index = names.indexOf(name);
  invariant(index !== -1, `"${name}" is one of ${names.join(", ")}`);
  return index;
}

function compile(patterns: readonly string[]): RE2Set {
  const { RE2Set: Engine } = re2();
  const engine = new Engine(Engine.ANCHOR_START);
  for (const pattern of patterns) engine.add(pattern);
  engine.compile();
  return engine;
}
