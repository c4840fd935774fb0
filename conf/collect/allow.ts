import {
  compileGlob,
  containsSegment,
  type Glob,
  type GlobError,
  orGlobError,
  type Segment,
} from "../../base/patterns/glob.ts";

/** An agent's `allow` option. */
export interface Allowed {
  readonly patterns: readonly string[];
  /**
   * Whether everything that a glob matches is allowed. Each of its brace expansions must be provably contained in one
   * allowed pattern, component by component. Symlink targets are checked separately, on the open descriptor.
   */
  covers(pattern: string): boolean | GlobError;
}

/** Cached, because `logctl plan` checks each entry separately against the same `allow`. */
const compiled = new WeakMap<Allowed["patterns"], readonly Glob[]>();

/** Without `comparesWildcards`, it predicts the result of an agent before 0.4.0. */
export function compileAllowed(
  patterns: readonly string[],
  { comparesWildcards = true }: { readonly comparesWildcards?: boolean } = {},
): Allowed {
  const allowed =
    compiled.get(patterns) ?? patterns.flatMap((pattern) => compileGlob(pattern, { dot: true }));
  compiled.set(patterns, allowed);
  const isInside = (outer: Glob, inner: Glob) =>
    covers(outer.segments, inner.segments, comparesWildcards ? containsSegment : releasedRule(outer, inner));
  return {
    patterns,
    covers: (pattern) =>
      orGlobError(() =>
        compileGlob(pattern).every((inner) => allowed.some((outer) => isInside(outer, inner))),
      ),
  };
}

/** Compares two components that both have wildcards. */
type Contains = (wide: string, narrow: string) => boolean;

/** Agents before 0.4.0 accept only `*` or the same text, and neither if the pattern has braces. */
function releasedRule(outer: Glob, inner: Glob): Contains {
  const hasBraces = ({ pattern }: Glob) => /[{}]/.test(pattern);
  return (wide, narrow) => !hasBraces(outer) && (wide === "*" || (wide === narrow && !hasBraces(inner)));
}

/**
 * Whether `outer` matches every path that `inner` does. It may give false negatives, but no false positives. Only the
 * last `**` backtracks, so it takes O(outer × inner): `allow` and variables may come from an untrusted status.
 */
function covers(outer: readonly Segment[], inner: readonly Segment[], contains: Contains): boolean {
  let [at, next] = [0, 0];
  let star: { readonly at: number; next: number } | undefined;
  for (let narrow = inner[next]; narrow !== undefined; narrow = inner[next]) {
    const wide = outer[at];
    if (wide?.kind === "any-depth") star = { at: ++at, next };
    else if (wide !== undefined && coversSegment(wide, narrow, contains)) [at, next] = [at + 1, next + 1];
    else if (star === undefined) return false;
    else [at, next] = [star.at, ++star.next];
  }
  return outer.slice(at).every(({ kind }) => kind === "any-depth");
}

function coversSegment(wide: Segment, narrow: Segment, contains: Contains): boolean {
  if (wide.kind === "literal") return narrow.kind === "literal" && narrow.name === wide.name;
  if (wide.kind !== "wild" || narrow.kind === "any-depth") return false;
  return narrow.kind === "literal" ? wide.matches(narrow.name) : contains(wide.text, narrow.text);
}
