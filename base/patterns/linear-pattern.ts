import type { RE2JS } from "re2js";
import { CodedError } from "../errors.ts";
import { Dfa, type Meter } from "./dfa.ts";
import { type ByteRange, NO_RUNE, runeAfter, widthAfter } from "./instructions.ts";
import { compileExtensions, type Extensions, type MarkedPattern, markExtensions } from "./lookaround.ts";
import { Nfa, type Peek, UNCACHED_STEP_COST } from "./nfa.ts";
import { re2 } from "./re2.ts";
import { describeSyntaxError, failureOf } from "./syntax-error.ts";
import { UnfinishedMatches } from "./unfinished-match.ts";

export type { ByteRange, Meter };

export const PATTERN_CHARACTERS_MAX = 1024;
/** Limits the size of the compiled program, and so the cost per input byte. */
export const PATTERN_STEPS_MAX = 500;
/** The size of the cache of compiled patterns and compile errors. Config entries often share patterns. */
const CACHE_SIZE_MAX = 256;

export interface PatternLimits {
  readonly characters: number;
  readonly steps: number;
  /** Allows lookaround of a limited length, and a leading `(?u)` for Unicode word boundaries. */
  readonly allowsExtensions?: boolean;
}

const DEFAULT_LIMITS: PatternLimits = { characters: PATTERN_CHARACTERS_MAX, steps: PATTERN_STEPS_MAX };
const UNMETERED: Meter = { spend: () => undefined };
const cache = new Map<string, LinearPattern | PatternError>();

class PatternError extends CodedError<"EBADPATTERN"> {
  readonly problem: string;

  constructor(problem: string, cause?: unknown) {
    super("EBADPATTERN", `Cannot compile pattern: ${problem}`, { cause });
    this.problem = problem;
  }
}

/**
 * A regular expression in RE2 syntax: linear time, no backreferences. It matches UTF-8 bytes directly.
 * An invalid byte counts as one character, which only `.` and negated classes match.
 *
 * re2js compiles it, and a {@link Dfa} runs it. If the DFA has too many states for an input, re2js runs it instead,
 * or the {@link Nfa} if it has extensions that re2js lacks.
 */
export class LinearPattern {
  /** The size of the compiled program. A search costs at most this many steps per byte. */
  readonly steps: number;
  /** The named groups, in the order of the pattern. */
  readonly names: readonly string[];
  readonly #engine: RE2JS;
  readonly #extensions: Extensions | undefined;
  readonly #groups: readonly number[];
  readonly #bounds: Int32Array;
  #nfa: Nfa | undefined;
  #testing: Dfa | undefined;
  #capturing: Dfa | undefined;
  #set: Dfa | undefined;
  #unfinished: UnfinishedMatches | undefined;

  /** Use {@link compilePattern}. */
  constructor(engine: RE2JS, extensions?: Extensions) {
    const groups = Object.entries(engine.namedGroups()).sort(([, a], [, b]) => a - b);
    const lookarounds = [...(extensions?.lookarounds.values() ?? [])];
    this.steps = lookarounds.reduce((sum, { steps }) => sum + steps, engine.programSize());
    this.names = groups.map(([name]) => name);
    this.#groups = groups.map(([, group]) => group);
    this.#bounds = new Int32Array(2 + 2 * groups.length);
    this.#engine = engine;
    this.#extensions = extensions;
  }

  /** Whether {@link matchingBits} has met a text for which its DFA was too large. */
  get hasTooManyStates(): boolean {
    return this.#set?.hasOverflowed ?? false;
  }

  /** Whether there is a match anywhere in the text. */
  test(text: ByteRange, meter = UNMETERED): boolean {
    this.#testing ??= new Dfa(this.#program, { captures: false });
    const outcome = this.#testing.search(text, text.start, true, meter);
    if (outcome !== "unknown") return outcome === "match";
    if (this.#extensions !== undefined) return this.#findSlowly(text, text.start, meter) !== undefined;
    meter.spend((text.end - text.start) * this.steps);
    return this.#engine.test(text.bytes.subarray(text.start, text.end));
  }

  /**
   * Finds the leftmost match from the index `from` on. Returns its start and end in `text.bytes`, followed by the bounds of
   * each named group, or -1 if the group did not participate. The next call overwrites the result.
   */
  find(text: ByteRange, from = text.start, meter = UNMETERED): Int32Array | undefined {
    this.#capturing ??= new Dfa(this.#program, { captures: true });
    const outcome = this.#capturing.search(text, from, false, meter);
    if (outcome === "none") return undefined;
    if (outcome === "unknown") return this.#findSlowly(text, from, meter);
    this.#capturing.capture(this.#bounds);
    return this.#bounds;
  }

  /**
   * For alternatives that each end in an empty named group: the index in `names` of the one that matches, or -1. This
   * is faster than {@link find}.
   */
  matchingAlternative(text: ByteRange, meter = UNMETERED): number {
    this.#testing ??= new Dfa(this.#program, { captures: false });
    const outcome = this.#testing.search(text, text.start, false, meter);
    if (outcome === "match") return this.#testing.lastTransition.slots[0]! >> 1;
    const bounds = outcome === "none" ? undefined : this.#findSlowly(text, text.start, meter);
    return bounds === undefined ? -1 : this.names.findIndex((_, n) => bounds[2 + 2 * n] !== -1);
  }

  /**
   * For alternatives that each end in an empty named group: the union of the `bits` of all that match anywhere in the text.
   * Undefined if the DFA has too many states for this text.
   */
  matchingBits(text: ByteRange, bits: readonly number[], meter: Meter): number | undefined {
    this.#set ??= new Dfa(new Nfa(this.#engine, this.#groups, this.#extensions, { isSet: true }), {
      captures: false,
    });
    return this.#set.searchSet(text, bits, meter);
  }

  /** Explains a failed search: how many characters match the longest prefix of the pattern, and its last group. */
  partialMatch(
    text: string,
    meter = UNMETERED,
  ): { readonly characters: number; readonly group: string | undefined } {
    let state = this.#program.initial(NO_RUNE);
    let furthest = { pc: 0, characters: 0 };
    const range = rangeOf(text);
    for (let index = 0, at = 0; at < range.end; index++, at += widthAfter(range, at)) {
      meter.spend(this.steps * UNCACHED_STEP_COST);
      const peek: Peek = (lookaround) => this.#program.holdsAt(lookaround, range, at);
      state = this.#program.step(state, runeAfter(range, at), peek).next;
      // re2js numbers the instructions in the order of the pattern.
      const pc = Math.max(...state.threads);
      if (pc > furthest.pc || (pc === furthest.pc && index === furthest.characters))
        furthest = { pc, characters: index + 1 };
    }
    return {
      characters: furthest.characters,
      group: this.names[this.#program.groupBefore(furthest.pc) ?? -1],
    };
  }

  /** The start of the first match that more text could complete or extend, if any. */
  unfinishedStart(text: ByteRange, meter = UNMETERED): number | undefined {
    this.#unfinished ??= new UnfinishedMatches(this.#program);
    return this.#unfinished.firstStart(text, meter);
  }

  get #program(): Nfa {
    this.#nfa ??= new Nfa(this.#engine, this.#groups, this.#extensions);
    return this.#nfa;
  }

  #findSlowly(text: ByteRange, from: number, meter: Meter): Int32Array | undefined {
    const { bytes, start, end } = text;
    meter.spend((end - from) * this.steps);
    if (this.#extensions !== undefined)
      return this.#program.search(text, from, this.#bounds) ? this.#bounds : undefined;
    const matcher = this.#engine.matcher(bytes.subarray(start, end));
    if (!matcher.find(from - start)) return undefined;
    const bounds = [0, ...this.#groups].flatMap((group) => [matcher.start(group), matcher.end(group)]);
    this.#bounds.set(bounds.map((index) => (index === -1 ? -1 : start + index)));
    return this.#bounds;
  }
}

/** All of `bytes`, or a string in UTF-8. */
export function rangeOf(text: Uint8Array | string): ByteRange {
  const bytes = typeof text === "string" ? Buffer.from(text) : text;
  return { bytes, start: 0, end: bytes.length };
}

/** The compile error with its 1-based position, or undefined if the pattern is valid. */
export function patternProblem(text: string, limits = DEFAULT_LIMITS): string | undefined {
  try {
    compilePattern(text, limits);
    return undefined;
  } catch (error) {
    if (error instanceof PatternError) return error.problem;
    throw error;
  }
}

/** Throws {@link PatternError}. */
export function compilePattern(text: string, limits = DEFAULT_LIMITS): LinearPattern {
  if (text.length > limits.characters) {
    throw new PatternError(`it has ${text.length} characters, expected ${limits.characters} or less`);
  }
  const marked = limits.allowsExtensions ? markExtensions(text) : undefined;
  const key = `${limits.steps} ${marked !== undefined} ${text}`;
  const pattern = cache.get(key) ?? compile(text, marked, limits);
  if (!cache.has(key)) addToCache(key, pattern);
  if (pattern instanceof PatternError) throw pattern;
  return pattern;
}

function addToCache(key: string, pattern: LinearPattern | PatternError): void {
  for (const oldest of cache.keys()) {
    if (cache.size < CACHE_SIZE_MAX) break;
    cache.delete(oldest);
  }
  cache.set(key, pattern);
}

function compile(
  text: string,
  marked: MarkedPattern | undefined,
  limits: PatternLimits,
): LinearPattern | PatternError {
  let engine: RE2JS;
  try {
    engine = re2().RE2JS.compile(marked?.source ?? text);
  } catch (error) {
    if (!(error instanceof re2().RE2JSException)) throw error;
    const written = marked?.aligned ?? text;
    return new PatternError(describeSyntaxError(written, (marked && failureOf(written)) ?? error), error);
  }
  const extensions = marked && compileExtensions(engine, marked);
  if (typeof extensions === "string") return new PatternError(extensions);
  const pattern = new LinearPattern(engine, extensions);
  const { steps } = pattern;
  return steps > limits.steps
    ? new PatternError(`it compiles to ${steps} steps, expected ${limits.steps} or less`)
    : pattern;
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
