import { invariant } from "../../../../base/invariant.ts";
import { type ByteRange, compilePattern, type Meter } from "../../../../base/patterns/linear-pattern.ts";
import { ESC, uncolored } from "../color-codes.ts";
import { CLOSED, COMPLETE, type LineJoiner, NO_LINE } from "../joiner.ts";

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

/** The kinds are built in, so the limits for users' patterns don't apply. */
const NO_LIMITS = { characters: Number.POSITIVE_INFINITY, steps: Number.POSITIVE_INFINITY };

export function compileGrammar({ kinds, states }: TraceGrammar, meter: Meter): LineJoiner {
  // One pass matches all kinds. The empty pattern at the end is the default kind.
  const alternatives = [...Object.values(kinds), ""].map((kind, index) => `(?:${kind})(?P<k${index}>)`);
  const pattern = compilePattern(`^(?:${alternatives.join("|")})`, NO_LIMITS);
  const kindOf = (line: ByteRange) => pattern.matchingAlternative(line, meter) + NO_LINE + 1;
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
    classifier: (text) => (text.includes(ESC) ? (line) => kindOf(uncolored(line) ?? line) : kindOf),
    begin: (kind) => start?.[kind] ?? (alone.has(kind) ? CLOSED : line),
    join: (state, kind) => rows[state]?.[kind],
    isTentative: (state) => tentative[state] === true,
  };
}

function indexIn(names: readonly string[], name: string): number {
  const index = names.indexOf(name);
  invariant(index !== -1, `"${name}" is one of ${names.join(", ")}`);
  return index;
}
