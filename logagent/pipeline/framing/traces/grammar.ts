import { invariant } from "../../../../base/invariant.ts";
import { PatternSet } from "../../../../base/pattern-set.ts";
import { CLOSED, COMPLETE, type LineJoiner, NO_LINE } from "../joining.ts";

/**
 * How the lines of stack traces follow one another.
 *
 * A state says, kind by kind, which state comes after a line; a key may name several kinds. A line of any other kind does not join.
 * Lines that lead to a state with "?" at the end of its name are in doubt: they belong to the record only if a state without one
 * comes, and otherwise stand for themselves.
 */
export interface TraceGrammar {
  /** Kinds of lines, by what stands at their start; the first that matches counts. Any other line is of the kind "text". */
  readonly kinds: Readonly<Record<string, string>>;
  readonly states: TraceStates;
}

/**
 * - `start`: before a record's first line.
 * - `line`: after a first line that `start` does not name. Nothing joins one that is empty or an object.
 * - `closed`, which no grammar describes: nothing joins any more.
 * - `complete`, neither: the line does not join, and those in doubt before it do.
 *
 * Besides the kinds of lines there is `end`: no line follows.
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
  const doubts = stateNames.map((name) => name.endsWith("?"));
  const [start, line] = [rows[numberOf("start")], numberOf("line")];
  return {
    kind: (bytes) => (patterns.first(withoutColours(bytes)) ?? kindNames.length - 2) + NO_LINE + 1,
    begin: (kind) => start?.[kind] ?? (alone.has(kind) ? CLOSED : line),
    join: (state, kind) => rows[state]?.[kind],
    inDoubt: (state) => doubts[state] === true,
  };
}

/** Many loggers colour time and level, also in a file. */
function withoutColours(line: Uint8Array): Uint8Array {
  if (!line.includes(ESCAPE)) return line;
  return Buffer.from(Buffer.from(line).toString("latin1").replace(COLOUR, ""), "latin1");
}

function indexIn(names: readonly string[], name: string): number {
  const index = names.indexOf(name);
  invariant(index !== -1, `"${name}" is one of ${names.join(", ")}`);
  return index;
}
