import { compilePattern } from "./patterns/linear-pattern.ts";
import { re2 } from "./patterns/re2.ts";

/** A pattern whose named groups are asked for. */
export interface GroupPattern {
  /** In the order in which they are written. */
  readonly names: readonly string[];
  /** What the groups hold in the first match in `text`, empty where one took no part; undefined: there is no match. */
  groupsIn(text: string): ReadonlyMap<string, string> | undefined;
}

/** `(?P<name>…)` or `(?<name>…)` in RE2's syntax, with the limits of every pattern. Throws PatternError. */
export function compileGroups(text: string): GroupPattern {
  compilePattern(text);
  const engine = re2().RE2JS.compile(text);
  const names = Object.keys(engine.namedGroups());
  return {
    names,
    groupsIn: (given) => {
      const matcher = engine.matcher(given);
      if (!matcher.find()) return undefined;
      return new Map(names.map((name) => [name, matcher.group(name) ?? ""]));
    },
  };
}
