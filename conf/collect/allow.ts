import { compileGlob, type Glob, GlobError, type Segment } from "../../base/patterns/glob.ts";

/** An agent's `allow` option. */
export interface Allowed {
  readonly patterns: readonly string[];
  /**
   * Whether everything that a glob matches is allowed. The glob must be provably contained in one allowed pattern,
   * component by component. Symlink targets are checked separately, on the open descriptor.
   */
  covers(pattern: string): boolean | GlobError;
}

/** Cached, because `logctl plan` checks each entry separately against the same `allow`. */
const compiled = new WeakMap<Allowed["patterns"], readonly (readonly Level[])[]>();

export function compileAllowed(patterns: readonly string[]): Allowed {
  const allowed =
    compiled.get(patterns) ??
    patterns.flatMap((pattern) => compileGlob(pattern, { dot: true })).map(levelsOf);
  compiled.set(patterns, allowed);
  return {
    patterns,
    covers(pattern) {
      try {
        return compileGlob(pattern).every((glob) => allowed.some((outer) => covers(outer, levelsOf(glob))));
      } catch (error) {
        if (error instanceof GlobError) return error;
        throw error;
      }
    },
  };
}

/** One component of a glob. `text` is undefined for patterns with braces. */
interface Level {
  readonly segment: Segment;
  readonly text: string | undefined;
}

function levelsOf(glob: Glob): readonly Level[] {
  const texts = glob.pattern
    .split("/")
    .filter((text, index, all) => text !== "" && text !== "." && !(text === "**" && all[index - 1] === "**"));
  const isAligned = !/[{}]/.test(glob.pattern) && texts.length === glob.segments.length;
  return glob.segments.map((segment, index) => ({ segment, text: isAligned ? texts[index] : undefined }));
}

/**
 * Whether `outer` matches every path that `inner` does. It may give false negatives, but no false positives. Only the
 * last `**` backtracks, so it takes O(outer × inner): `allow` and variables may come from an untrusted status.
 */
function covers(outer: readonly Level[], inner: readonly Level[]): boolean {
  let [at, next] = [0, 0];
  let star: { readonly at: number; next: number } | undefined;
  for (let narrow = inner[next]; narrow !== undefined; narrow = inner[next]) {
    const wide = outer[at];
    if (wide?.segment.kind === "any-depth") star = { at: ++at, next };
    else if (wide !== undefined && coversLevel(wide, narrow)) [at, next] = [at + 1, next + 1];
    else if (star === undefined) return false;
    else [at, next] = [star.at, ++star.next];
  }
  return outer.slice(at).every(({ segment }) => segment.kind === "any-depth");
}

function coversLevel(wide: Level, narrow: Level): boolean {
  if (narrow.segment.kind === "any-depth") return false;
  if (wide.text === "*") return true;
  if (narrow.segment.kind === "literal") {
    return wide.segment.kind === "literal"
      ? wide.segment.name === narrow.segment.name
      : wide.segment.kind === "wild" && wide.segment.matches(narrow.segment.name);
  }
  return wide.text !== undefined && wide.text === narrow.text;
}
