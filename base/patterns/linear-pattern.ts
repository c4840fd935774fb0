import type { RE2JS, RE2JSException, RE2JSSyntaxException } from "re2js";
import { CodedError } from "../errors.ts";
import { re2 } from "./re2.ts";

export const PATTERN_CHARACTERS_MAX = 1024;
/** Limits the size of the compiled program, and so the cost per input byte. */
export const PATTERN_STEPS_MAX = 500;
/** The size of the cache of compiled patterns and compile errors. Config entries often share patterns. */
const CACHE_SIZE_MAX = 256;

/** Errors in longer patterns quote an excerpt along with the position. */
const COUNTED_CHARACTERS_MAX = 40;
const EXCERPT_CHARACTERS = 20;

const cache = new Map<string, LinearPattern | PatternError>();

class PatternError extends CodedError<"EBADPATTERN"> {
  readonly problem: string;

  constructor(problem: string, cause?: unknown) {
    super("EBADPATTERN", `Cannot compile pattern: ${problem}`, { cause });
    this.problem = problem;
  }
}

/**
 * A regular expression in RE2 syntax: linear time, no backreferences, no lookaround. It matches UTF-8 bytes directly.
 * An invalid byte counts as one character, which only `.` and negated classes match.
 */
export class LinearPattern {
  readonly text: string;
  /** The size of the compiled program. A search costs at most this many steps per byte. */
  readonly steps: number;
  readonly #engine: RE2JS;

  /** Use {@link compilePattern}. */
  constructor(text: string, engine: RE2JS) {
    this.text = text;
    this.steps = engine.programSize();
    this.#engine = engine;
  }

  /** Whether there is a match anywhere in `bytes`. */
  test(bytes: Uint8Array): boolean {
    return this.#engine.test(bytes);
  }

  /** Calls `found` with the range of each match, leftmost first, at most `matchesMax` times. */
  forEachMatch(bytes: Uint8Array, matchesMax: number, found: (from: number, to: number) => void): void {
    const matcher = this.#engine.matcher(bytes);
    for (let matches = 0; matches < matchesMax && matcher.find(); matches++) {
      found(matcher.start(), matcher.end());
    }
  }
}

/** The compile error with its 1-based position, or undefined if the pattern is valid. */
export function patternProblem(text: string): string | undefined {
  try {
    compilePattern(text);
    return undefined;
  } catch (error) {
    if (error instanceof PatternError) return error.problem;
    throw error;
  }
}

/** Throws {@link PatternError}. */
export function compilePattern(text: string): LinearPattern {
  if (text.length > PATTERN_CHARACTERS_MAX) {
    throw new PatternError(`it has ${text.length} characters, expected ${PATTERN_CHARACTERS_MAX} or less`);
  }
  const pattern = cache.get(text) ?? compile(text);
  if (!cache.has(text)) addToCache(text, pattern);
  if (pattern instanceof PatternError) throw pattern;
  return pattern;
}

function addToCache(text: string, pattern: LinearPattern | PatternError): void {
  for (const oldest of cache.keys()) {
    if (cache.size < CACHE_SIZE_MAX) break;
    cache.delete(oldest);
  }
  cache.set(text, pattern);
}

function compile(text: string): LinearPattern | PatternError {
  let engine: RE2JS;
  try {
    engine = re2().RE2JS.compile(text);
  } catch (error) {
    if (!(error instanceof re2().RE2JSException)) throw error;
    return new PatternError(problemOf(text, error), error);
  }
  const steps = engine.programSize();
  return steps > PATTERN_STEPS_MAX
    ? new PatternError(`it compiles to ${steps} steps, expected ${PATTERN_STEPS_MAX} or less`)
    : new LinearPattern(text, engine);
}

function problemOf(text: string, error: RE2JSException): string {
  if (!(error instanceof re2().RE2JSSyntaxException)) return error.message;
  const description = error.getDescription();
  const isOpen = description === "missing closing )" || description === "missing closing ]";
  const at = isOpen ? openBracket(text) : startOf(text, error);
  const bracket = isOpen ? ` for the ${text[at] ?? ""}` : "";
  const character = [...text.slice(0, at)].length + 1;
  return `${description}${bracket} at character ${character}${excerpt(text, at)}`;
}

function excerpt(text: string, at: number): string {
  if (text.length <= COUNTED_CHARACTERS_MAX) return "";
  const rest = text.slice(at, at + EXCERPT_CHARACTERS);
  return `: ${rest}${at + rest.length < text.length ? "…" : ""}`;
}

/**
 * Locates a syntax error. RE2 reports only the offending fragment, which may occur several times. Since it parses left
 * to right, a binary search finds the first occurrence whose prefix fails with the same error.
 */
function startOf(text: string, error: RE2JSSyntaxException): number {
  const fragment = error.getPattern();
  // The pattern ends with a backslash.
  if (fragment === null) return text.length - 1;
  const isWhole = fragment === text;
  const starts = isWhole ? Array.from({ length: text.length }, (_, at) => at) : startsOf(fragment, text);
  const fragmentLength = isWhole ? 1 : fragment.length;
  let [first, last] = [0, starts.length - 1];
  while (first < last) {
    const middle = Math.floor((first + last) / 2);
    // Stop one character short of the end of the next occurrence.
    const beginning = text.slice(0, (starts[middle + 1] ?? 0) + fragmentLength - 1);
    const failure = failureOf(beginning);
    const isSame =
      failure?.getDescription() === error.getDescription() &&
      failure.getPattern() === (isWhole ? beginning : fragment);
    if (isSame) last = middle;
    else first = middle + 1;
  }
  return starts[first] ?? 0;
}

function startsOf(part: string, text: string): number[] {
  const starts: number[] = [];
  for (let at = text.indexOf(part); at !== -1; at = text.indexOf(part, at + 1)) starts.push(at);
  return starts;
}

/** The index of the innermost unclosed bracket. */
function openBracket(text: string): number {
  const open: number[] = [];
  for (let at = 0; at < text.length; at++) {
    const char = text[at];
    if (char === "\\") at += 1;
    else if (char === "(") open.push(at);
    else if (char === ")") open.pop();
    else if (char === "[") {
      const end = classEnd(text, at);
      if (end === -1) return at;
      at = end;
    }
  }
  return open.at(-1) ?? 0;
}

/** The index of the `]` that closes the class at `open`, or -1. Skips a leading `]` and `[:digit:]`. */
function classEnd(text: string, open: number): number {
  const end = /\^?\]?(?:\\.|\[:\w+:\]|[^\]\\])*\]/sy;
  end.lastIndex = open + 1;
  return end.test(text) ? end.lastIndex - 1 : -1;
}

function failureOf(text: string): RE2JSSyntaxException | undefined {
  try {
    re2().RE2JS.compile(text);
    return undefined;
  } catch (error) {
    if (error instanceof re2().RE2JSSyntaxException) return error;
    throw error;
  }
}

/** A pattern with named capture groups. */
export interface GroupPattern {
  /** In the order of the pattern. */
  readonly names: readonly string[];
  /** The captures of the first match, or undefined if there is none. A group that didn't participate is empty. */
  groupsIn(text: string): ReadonlyMap<string, string> | undefined;
}

/** Like {@link compilePattern}, for `(?P<name>…)` or `(?<name>…)` groups. Throws PatternError. */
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
