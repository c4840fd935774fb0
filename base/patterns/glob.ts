import { CodedError } from "../errors.ts";

/** A compiled glob. Patterns may be untrusted, so matching always takes O(pattern × path) time. */
export interface Glob {
  readonly pattern: string;
  /** The folder that contains every match, or the whole path if there is no wildcard. */
  readonly literalPrefix: string;
  readonly isLiteral: boolean;
  readonly segments: readonly Segment[];
  /** `path` must be absolute. */
  matches(path: string): boolean;
}

/** One path component of a pattern. */
export type Segment =
  | { readonly kind: "literal"; readonly name: string }
  | { readonly kind: "wild"; readonly text: string; matches(name: string): boolean }
  /** `**`: zero or more folders. */
  | { readonly kind: "any-depth" };

/** Limits brace expansion, which could otherwise turn a 4 KiB pattern into millions. */
export const EXPANSIONS_MAX = 64;

/**
 * Compiles an absolute pattern into one Glob per brace expansion. Supports `*`, `?`, `[a-z]` and `[!a-z]` within a
 * component, `**` across components, `{a,b}`, and `\` as the escape. Wildcards match a leading dot only with `dot`.
 * Throws GlobError.
 */
export function compileGlob(pattern: string, options: { readonly dot?: boolean } = {}): readonly Glob[] {
  if (!pattern.startsWith("/"))
    throw new GlobError(pattern, "it does not start with /, expected an absolute path");
  refuseLoneBraces(pattern);
  return expandBraces(pattern, EXPANSIONS_MAX).map((plain) =>
    compilePlain(pattern, plain, options.dot ?? false),
  );
}

/**
 * Whether the component `wide` matches every name that `narrow` does, if both may match a leading dot. It can give false
 * negatives, such as for `?*` and `*a`, but no false positives. It takes O(wide × narrow).
 */
export function containsSegment(wide: string, narrow: string): boolean {
  return matchTokens(tokensOf(wide, wide), tokensOf(narrow, narrow), containsToken);
}

export function escapeGlob(text: string): string {
  return text.replace(/[\\*?[\]{},]/g, "\\$&");
}

export function matchesAny(globs: readonly Glob[], path: string): boolean {
  return globs.some((glob) => glob.matches(path));
}

/** Whether the glob may match this path, or one below it. */
export function mayMatchBelow({ segments }: Glob, path: string): boolean {
  for (const [at, name] of path.split("/").slice(1).entries()) {
    const segment = segments[at];
    if (segment?.kind === "any-depth") return true;
    if (segment === undefined || !matchName(segment, name)) return false;
  }
  return true;
}

/** The glob with `folder` in place of its first components. Undefined unless these match it, and more follow. `**` counts only with `anyDepth`. */
export function patternIn({ segments }: Glob, folder: string, { anyDepth = false } = {}): string | undefined {
  const names = folder.split("/").slice(1);
  const anyDepthAt = anyDepth ? segments.findIndex(({ kind }) => kind === "any-depth") : -1;
  const named = anyDepthAt === -1 ? names.length : Math.min(anyDepthAt, names.length);
  const isMatched = (name: string, at: number) => {
    if (at >= named) return !name.startsWith(".");
    const segment = segments[at];
    return segment !== undefined && segment.kind !== "any-depth" && matchName(segment, name);
  };
  if (named >= segments.length || !names.every(isMatched)) return undefined;
  const textOf = (one: Segment) =>
    one.kind === "literal" ? one.name : one.kind === "wild" ? one.text : "**";
  return [folder, ...segments.slice(named).map(textOf)].join("/");
}

/** Whether the glob may match a file in this directory itself, and not only below it. */
export function mayMatchIn(glob: Glob, folder: string): boolean {
  const pattern = patternIn(glob, folder, { anyDepth: true });
  return pattern !== undefined && isDirectlyIn(pattern, folder);
}

/** For a result of {@link patternIn}. */
export function isDirectlyIn(pattern: string, folder: string): boolean {
  return /^(?:\/\*\*)?\/[^/]+$/.test(pattern.slice(folder.length));
}

export class GlobError extends CodedError<"EGLOB"> {
  /** The reason without the pattern, for messages that already name it. */
  readonly why: string;

  constructor(pattern: string, why: string) {
    super("EGLOB", `Cannot use path pattern ${JSON.stringify(pattern)}: ${why}`);
    this.why = why;
  }
}

/** Returns a GlobError instead of throwing it. */
export function orGlobError<T>(compile: () => T): T | GlobError {
  try {
    return compile();
  } catch (error) {
    if (error instanceof GlobError) return error;
    throw error;
  }
}

function compilePlain(pattern: string, plain: string, dot: boolean): Glob {
  const segments: Segment[] = [];
  for (const part of plain.split("/").slice(1)) {
    if (part === "" || part === ".") continue;
    if (part === "..") throw new GlobError(pattern, 'it must not contain a ".." segment');
    if (part === "**") {
      if (segments.at(-1)?.kind !== "any-depth") segments.push({ kind: "any-depth" });
    } else segments.push(compileSegment(pattern, part, dot));
  }
  const firstWild = segments.findIndex((segment) => segment.kind !== "literal");
  const literal = firstWild === -1 ? segments : segments.slice(0, firstWild);
  const literalPrefix = `/${literal.map((segment) => (segment.kind === "literal" ? segment.name : "")).join("/")}`;
  const isLiteral = firstWild === -1;
  const wild = segments.slice(literal.length);
  const folder = literal.length === 0 ? "/" : `${literalPrefix}/`;
  return {
    pattern,
    literalPrefix,
    isLiteral,
    segments,
    matches: (path) =>
      path === literalPrefix
        ? matchPath(wild, "", dot)
        : !isLiteral && path.startsWith(folder) && matchPath(wild, path.slice(folder.length), dot),
  };
}

/**
 * Returns a matcher for the names in `folder`, so that the folder's own path is matched only once. Undefined if no name
 * in it can match. The globs must have been compiled with `dot`.
 */
export function matcherIn(folder: string, globs: readonly Glob[]): ((name: string) => boolean) | undefined {
  const last: Segment[] = [];
  for (const { segments } of globs) {
    let rest = segments;
    if (rest.at(-1)?.kind === "any-depth") {
      if (matchPath(rest, folder, true)) return () => true;
      rest = rest.slice(0, -1);
    }
    const segment = rest.at(-1);
    if (segment !== undefined && matchPath(rest.slice(0, -1), folder, true)) last.push(segment);
  }
  return last.length === 0 ? undefined : (name) => last.some((segment) => matchName(segment, name));
}

/** The classic greedy wildcard algorithm, with `**` as the star and path components as the characters. */
function matchPath(segments: readonly Segment[], path: string, dot: boolean): boolean {
  const names = path === "" || path.includes("/") ? path.split("/").filter((name) => name !== "") : [path];
  let at = 0;
  let next = 0;
  let starSegment = -1;
  let starName = 0;
  while (next < names.length) {
    const segment = segments[at];
    const name = names[next] as string;
    if (segment?.kind === "any-depth") {
      starSegment = at++;
      starName = next;
    } else if (segment !== undefined && matchName(segment, name)) {
      at++;
      next++;
    } else if (starSegment !== -1 && (dot || !(names[starName] as string).startsWith("."))) {
      at = starSegment + 1;
      next = ++starName;
    } else return false;
  }
  while (segments[at]?.kind === "any-depth") at++;
  return at === segments.length;
}

function matchName(segment: Segment, name: string): boolean {
  switch (segment.kind) {
    case "literal":
      return segment.name === name;
    case "wild":
      return segment.matches(name);
    case "any-depth":
      return true;
    default:
      return segment satisfies never;
  }
}

/** One character of a name, or `*`. */
type Token =
  | { readonly kind: "star" | "any" }
  | { readonly kind: "char"; readonly char: string }
  | { readonly kind: "class"; readonly isNegated: boolean; readonly ranges: readonly Range[] };

type Range = readonly [low: string, high: string];

function compileSegment(pattern: string, part: string, dot: boolean): Segment {
  const tokens = tokensOf(pattern, part);
  if (tokens.every((token) => token.kind === "char"))
    return { kind: "literal", name: tokens.map(({ char }) => char).join("") };
  const showsDot = dot || part.startsWith(".") || part.startsWith("\\.");
  const matches = aroundOneStar(part) ?? ((name: string) => matchTokens(tokens, [...name], matchesChar));
  return {
    kind: "wild",
    text: part,
    matches: (name) => (showsDot || !name.startsWith(".")) && matches(name),
  };
}

function tokensOf(pattern: string, part: string): readonly Token[] {
  const tokens: Token[] = [];
  const chars = [...part];
  for (let i = 0; i < chars.length; i++) {
    const char = chars[i] as string;
    if (char === "*") {
      if (tokens.at(-1)?.kind !== "star") tokens.push({ kind: "star" });
    } else if (char === "?") tokens.push({ kind: "any" });
    else if (char === "[") {
      const end = classEnd(chars, i);
      if (end === -1) throw loneBracket(pattern);
      tokens.push(compileClass(chars.slice(i + 1, end)));
      i = end;
    } else
      tokens.push({
        kind: "char",
        char: char === "\\" && i + 1 < chars.length ? (chars[++i] as string) : char,
      });
  }
  return tokens;
}

/** Fast path for the common patterns with a single star, such as `*.log` or `app-*`. */
function aroundOneStar(part: string): ((name: string) => boolean) | undefined {
  const [, before, after] = /^([^*?[\\]*)\*([^*?[\\]*)$/.exec(part) ?? [];
  if (before === undefined || after === undefined) return undefined;
  return (name) =>
    name.length >= before.length + after.length && name.startsWith(before) && name.endsWith(after);
}

function compileClass(chars: readonly string[]): Token {
  const isNegated = chars[0] === "!" || chars[0] === "^";
  const ranges: Range[] = [];
  for (let i = isNegated ? 1 : 0; i < chars.length; i++) {
    const low = chars[i] as string;
    const isRange = chars[i + 1] === "-" && i + 2 < chars.length;
    if (isRange) i += 2;
    ranges.push([low, chars[i] as string]);
  }
  return { kind: "class", isNegated, ranges };
}

function matchesChar(token: Token, char: string): boolean {
  if (token.kind === "char") return token.char === char;
  return token.kind !== "class" || isInRanges([char, char], token.ranges) !== token.isNegated;
}

/** `wide` is not a star. */
function containsToken(wide: Token, narrow: Token): boolean {
  if (narrow.kind === "char") return matchesChar(wide, narrow.char);
  if (wide.kind === "any") return narrow.kind !== "star";
  if (wide.kind !== "class" || narrow.kind !== "class" || wide.isNegated !== narrow.isNegated) return false;
  const [inner, outer] = wide.isNegated ? [wide, narrow] : [narrow, wide];
  return inner.ranges.every((range) => isInRanges(range, outer.ranges));
}

function isInRanges([first, last]: Range, ranges: readonly Range[]): boolean {
  return ranges.some(([low, high]) => low <= first && last <= high);
}

/** A star takes any number of items, and each other token takes one that it `accepts`. */
function matchTokens<Item>(
  tokens: readonly Token[],
  items: readonly Item[],
  accepts: (token: Token, item: Item) => boolean,
): boolean {
  let at = 0;
  let next = 0;
  let star = -1;
  let starItem = 0;
  while (next < items.length) {
    const token = tokens[at];
    if (token?.kind === "star") {
      star = at++;
      starItem = next;
    } else if (token !== undefined && accepts(token, items[next] as Item)) {
      at++;
      next++;
    } else if (star !== -1) {
      at = star + 1;
      next = ++starItem;
    } else return false;
  }
  while (tokens[at]?.kind === "star") at++;
  return at === tokens.length;
}

/** Expands `{a,b}`, innermost first. Braces without a comma or a partner are literal. Throws GlobError above `max`. */
export function expandBraces(pattern: string, max = Number.POSITIVE_INFINITY): readonly string[] {
  const done: string[] = [];
  const rest = [pattern];
  for (let one = rest.pop(); one !== undefined; one = rest.pop()) {
    const group = innermostGroup(one);
    if (group === undefined) {
      done.push(one);
      continue;
    }
    const { open, commas, close } = group;
    const before = one.slice(0, open);
    const after = one.slice(close + 1);
    const ends = [...commas, close];
    if (done.length + rest.length + ends.length > max) {
      throw new GlobError(pattern, `its braces expand to more than ${max} patterns`);
    }
    const options = ends.map((end, index) => one.slice((ends[index - 1] ?? open) + 1, end));
    for (const option of options.reverse()) rest.push(before + option + after);
  }
  return done;
}

interface BraceGroup {
  readonly open: number;
  readonly commas: number[];
  readonly close: number;
}

/** The first `{…}` to close that has a comma at its own level. */
function innermostGroup(pattern: string): BraceGroup | undefined {
  const groups: Omit<BraceGroup, "close">[] = [];
  for (const { char, at } of braceMarks(pattern)) {
    if (char === "{") groups.push({ open: at, commas: [] });
    else if (char === ",") groups.at(-1)?.commas.push(at);
    else {
      const group = groups.pop();
      if (group !== undefined && group.commas.length > 0) return { ...group, close: at };
    }
  }
  return undefined;
}

function refuseLoneBraces(pattern: string): void {
  const open: number[] = [];
  for (const { char, at } of braceMarks(pattern)) {
    if (char === "{") open.push(at);
    else if (char === "}" && open.pop() === undefined) throw loneBrace(pattern, at, "}", "{");
  }
  const [lone] = open;
  if (lone !== undefined) throw loneBrace(pattern, lone, "{", "}");
}

function loneBrace(pattern: string, at: number, brace: string, partner: string): GlobError {
  const expected = `expected "{a,b}", or "\\${brace}" to match the character itself`;
  return new GlobError(
    pattern,
    `it has a "${brace}" without "${partner}" at character ${at + 1}, ${expected}`,
  );
}

/** The error for a character class that is not closed within its path component. */
function loneBracket(pattern: string): GlobError {
  let from = 0;
  for (const part of pattern.split("/")) {
    for (let at = 0; at < part.length; at++) {
      if (part[at] === "\\") at += 1;
      else if (part[at] === "[") {
        const end = classEnd(part, at);
        if (end === -1) {
          const why = `it has a "[" without "]" at character ${from + at + 1}, expected "[a-z]", or "\\[" to match the character itself`;
          return new GlobError(pattern, why);
        }
        at = end;
      }
    }
    from += part.length + 1;
  }
  // The unclosed bracket appears only after brace expansion.
  return new GlobError(pattern, 'it has a "[" without "]"');
}

/** Yields the braces and commas that are neither escaped nor inside a character class. */
function* braceMarks(pattern: string): Generator<{ readonly char: "{" | "}" | ","; readonly at: number }> {
  for (let at = 0; at < pattern.length; at++) {
    const char = pattern[at];
    if (char === "\\") at += 1;
    else if (char === "[") at = Math.max(at, classEnd(pattern, at));
    else if (char === "{" || char === "}" || char === ",") yield { char, at };
  }
}

/** The index of the `]` that closes the class at `open`, or -1. */
function classEnd(chars: string | readonly string[], open: number): number {
  const isNegated = chars[open + 1] === "!" || chars[open + 1] === "^";
  // A leading "]" is literal.
  return chars.indexOf("]", open + (isNegated ? 3 : 2));
}
