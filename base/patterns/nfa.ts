import type { RE2JS } from "re2js";
import {
  ALL_CONDITIONS,
  ALT,
  ALT_MATCH,
  BEGIN_LINE,
  BEGIN_TEXT,
  type ByteRange,
  CAPTURE,
  conditionsAt,
  consumes,
  EMPTY_WIDTH,
  END_LINE,
  FAIL,
  type Instruction,
  isAsciiWord,
  LF,
  MATCH,
  NO_RUNE,
  NO_WORD_BOUNDARY,
  NOP,
  RUNE,
  runeAfter,
  runeBefore,
  WORD_BOUNDARY,
  type WordTest,
  widthAfter,
} from "./instructions.ts";
import { type Extensions, holdsAt, holdsBeside, type Lookaround } from "./lookaround.ts";
import { programOf } from "./re2.ts";

const SPACE = 0x20;
const LETTER = 0x61;
/** The `thread` of a transition that starts a new match. */
export const NEW_THREAD = -1;
/** Stepping the NFA allocates, so it costs this many steps for each instruction. */
export const UNCACHED_STEP_COST = 4;

/** How a thread continues an earlier one. */
export interface Transition {
  /** An index into the earlier threads, or NEW_THREAD. */
  readonly thread: number;
  /** The capture slots that get the current position. Tracked group `n` has the slots `2n` and `2n + 1`. */
  readonly slots: readonly number[];
}

/** The state of a search between two runes. */
export interface NfaState {
  /** Program counters, from the highest priority to the lowest. */
  readonly threads: readonly number[];
  /** The previous rune, as returned by {@link Nfa.context}. */
  readonly before: number;
  /** Whether a match may still start here. */
  readonly isSearching: boolean;
}

export interface NfaStep {
  readonly next: NfaState;
  /** One item for each thread of `next`. */
  readonly transitions: readonly Transition[];
  /** Set if a match ends before the rune. */
  readonly match: Transition | undefined;
}

/** Tells whether an assertion holds at the current position, if the two adjacent runes don't decide that. */
export type Peek = (lookaround: Lookaround) => boolean;

/**
 * Steps through a program that re2js has compiled, with the leftmost-first semantics of the Pike VM. See Russ Cox,
 * "Regular Expression Matching: the Virtual Machine Approach".
 */
export class Nfa {
  /** The number of instructions. A step visits each at most once. */
  readonly size: number;
  /** A match can start only at the start of a line, but not only at the start of the text. */
  readonly isLineAnchored: boolean;
  readonly #instructions: readonly Instruction[];
  readonly #start: number;
  /** Maps the argument of a CAPTURE instruction to its slot. */
  readonly #slots: ReadonlyMap<number, number>;
  /** One instruction for each distinct set of runes. */
  readonly #runeSets: readonly Instruction[];
  readonly #usedConditions: number;
  readonly #isAnchored: boolean;
  readonly #isSet: boolean;
  readonly #isWord: WordTest;
  readonly #lookarounds: ReadonlyMap<number, Lookaround>;
  readonly #lookbehinds: readonly Lookaround[];
  /** One rune for each set of runes that the assertions can't tell apart. */
  readonly #contexts = new Map<string, number>();

  /**
   * `groups` are the numbers of the capture groups to track. With `isSet`, each of them marks the end of an alternative,
   * as in RE2::Set: a step's match has the slots of all alternatives that end there, and the search goes on.
   */
  constructor(engine: RE2JS, groups: readonly number[], extensions?: Extensions, { isSet = false } = {}) {
    this.#isSet = isSet;
    const { inst, start } = programOf(engine);
    this.size = inst.length;
    this.#instructions = inst;
    this.#start = start;
    this.#slots = new Map(groups.flatMap((group, n) => [0, 1].map((end) => [2 * group + end, 2 * n + end])));
    const consuming = inst.filter(({ op }) => op >= RUNE);
    const byRunes = new Map(consuming.map((one) => [`${one.op} ${one.arg} ${Array.from(one.runes)}`, one]));
    this.#runeSets = [...byRunes.values()];
    this.#usedConditions = inst.reduce((all, { op, arg }) => (op === EMPTY_WIDTH ? all | arg : all), 0);
    this.#isWord = extensions?.isWord ?? isAsciiWord;
    this.#lookarounds = extensions?.lookarounds ?? new Map();
    this.#lookbehinds = [...this.#lookarounds.values()].filter(({ isBehind }) => isBehind);
    const needs = (conditions: number) =>
      this.#closure([], true, ALL_CONDITIONS & ~conditions, () => true).length === 0;
    this.#isAnchored = needs(BEGIN_TEXT);
    this.isLineAnchored = !this.#isAnchored && needs(BEGIN_TEXT | BEGIN_LINE);
  }

  /** The state at the start of a search. */
  initial(before: number): NfaState {
    return { threads: [], before: this.context(before), isSearching: true };
  }

  /** Reduces a rune to what `^`, `\b` and lookbehind can see of it, so that equivalent states are equal. */
  context(rune: number): number {
    const plain = this.#plainContext(rune);
    if (this.#lookbehinds.length === 0) return plain;
    const key = `${plain} ${this.#lookbehinds.map((one) => holdsBeside(one, rune))}`;
    const context = this.#contexts.get(key) ?? rune;
    this.#contexts.set(key, context);
    return context;
  }

  holdsAt(lookaround: Lookaround, text: ByteRange, at: number): boolean {
    return holdsAt(lookaround, text, at, this.#isWord);
  }

  /** Runes with the same signature lead to the same step from every state. */
  signature(rune: number): string {
    return `${this.context(rune)} ${this.#runeSets.map((one) => (consumes(one, rune) ? 1 : 0)).join("")}`;
  }

  step({ threads, before, isSearching }: NfaState, rune: number, peek: Peek): NfaStep {
    const next = new Map<number, Transition>();
    let match: Transition | undefined;
    const conditions = conditionsAt(before, rune, this.#isWord);
    const holds: Peek = (one) => holdsBeside(one, one.isBehind ? before : rune) ?? peek(one);
    for (const [instruction, transition] of this.#closure(threads, isSearching, conditions, holds)) {
      if (instruction.op === MATCH) {
        // The remaining threads have a lower priority than this match.
        match = transition;
        break;
      }
      if (instruction.op === CAPTURE) match = withSlot(match ?? transition, this.#slots.get(instruction.arg));
      else if (consumes(instruction, rune) && !next.has(instruction.out))
        next.set(instruction.out, transition);
    }
    return {
      next: {
        threads: [...next.keys()],
        before: this.context(rune),
        isSearching:
          isSearching && (match === undefined || this.#isSet) && rune !== NO_RUNE && !this.#isAnchored,
      },
      transitions: [...next.values()],
      match,
    };
  }

  /**
   * Runs a whole search without a DFA, and writes the match to `bounds` as the DFA would. The search has the same threads as
   * {@link step}, but is several times faster, because it builds no states and allocates only to capture.
   */
  search(text: ByteRange, from: number, bounds: Int32Array): boolean {
    const instructions = this.#instructions;
    /** For each instruction, the position after the one at which a thread last reached it. */
    const visited = new Int32Array(this.size);
    const unset = Array.from(bounds, () => -1);
    // The threads are a stack, with the highest priority on top.
    let pcs: number[] = [];
    let captures: (readonly number[])[] = [];
    let isFound = false;
    for (let at = from, before = runeBefore(text, from); ; at += widthAfter(text, at)) {
      const rune = runeAfter(text, at);
      const conditions = conditionsAt(before, rune, this.#isWord);
      const nextPcs: number[] = [];
      const nextCaptures: (readonly number[])[] = [];
      if (!isFound) {
        pcs.unshift(this.#start);
        captures.unshift(withBound(unset, 0, at));
      }
      for (let own = captures.pop(); own !== undefined; own = captures.pop()) {
        for (let pc = pcs.pop() ?? 0; visited[pc] !== at + 1;) {
          visited[pc] = at + 1;
          const instruction = instructions[pc]!;
          const { op, out, arg } = instruction;
          const lookaround = op === CAPTURE ? this.#lookarounds.get(pc) : undefined;
          if (lookaround !== undefined) {
            if (holdsAt(lookaround, text, at, this.#isWord)) pc = lookaround.out;
          } else if (op === ALT || op === ALT_MATCH) {
            pcs.push(arg);
            captures.push(own);
            pc = out;
          } else if (op === CAPTURE) {
            const slot = this.#slots.get(arg);
            if (slot !== undefined) own = withBound(own, 2 + slot, at);
            pc = out;
          } else if (op === NOP || (op === EMPTY_WIDTH && (arg & ~conditions) === 0)) pc = out;
          else if (op === MATCH) {
            bounds.set(withBound(own, 1, at));
            isFound = true;
            captures = [];
          } else if (op >= RUNE && consumes(instruction, rune)) {
            nextPcs.push(out);
            nextCaptures.push(own);
          }
        }
      }
      if (rune === NO_RUNE || (nextPcs.length === 0 && (isFound || this.#isAnchored))) return isFound;
      pcs = nextPcs.reverse();
      captures = nextCaptures.reverse();
      before = rune;
    }
  }

  /** The last tracked group that opens before the instruction `pc`, as an index into `groups`. */
  groupBefore(pc: number): number | undefined {
    const slots = this.#instructions
      .slice(0, pc)
      .flatMap(({ op, arg }) => (op === CAPTURE ? (this.#slots.get(arg) ?? []) : []));
    const slot = slots.findLast((one) => one % 2 === 0);
    return slot === undefined ? undefined : slot / 2;
  }

  #plainContext(rune: number): number {
    const used = this.#usedConditions;
    if (rune === NO_RUNE) return used & (BEGIN_TEXT | BEGIN_LINE) ? NO_RUNE : SPACE;
    if (rune === LF) return used & (BEGIN_LINE | END_LINE) ? LF : SPACE;
    return used & (WORD_BOUNDARY | NO_WORD_BOUNDARY) && this.#isWord(rune) ? LETTER : SPACE;
  }

  /** The rune and match instructions that the threads reach without consuming input, in priority order. */
  #closure(
    threads: readonly number[],
    isSearching: boolean,
    conditions: number,
    holds: Peek,
  ): readonly (readonly [Instruction, Transition])[] {
    const reached: [Instruction, Transition][] = [];
    const visited = new Set<number>();
    const stack = threads.map((pc, thread): [number, Transition] => [pc, { thread, slots: NO_SLOTS }]);
    if (isSearching) stack.push([this.#start, { thread: NEW_THREAD, slots: NO_SLOTS }]);
    stack.reverse();
    for (let top = stack.pop(); top !== undefined; top = stack.pop()) {
      const [pc, transition] = top;
      if (visited.has(pc)) continue;
      visited.add(pc);
      const instruction = this.#instructions[pc]!;
      const { op, out, arg } = instruction;
      const lookaround = op === CAPTURE ? this.#lookarounds.get(pc) : undefined;
      if (lookaround !== undefined) {
        if (holds(lookaround)) stack.push([lookaround.out, transition]);
      } else if (op === ALT || op === ALT_MATCH) stack.push([arg, transition], [out, transition]);
      else if (op === CAPTURE && this.#isSet && this.#slots.has(arg)) reached.push([instruction, transition]);
      else if (op === CAPTURE) stack.push([out, withSlot(transition, this.#slots.get(arg))]);
      else if (op === NOP || (op === EMPTY_WIDTH && (arg & ~conditions) === 0)) stack.push([out, transition]);
      else if (op !== FAIL && op !== EMPTY_WIDTH) reached.push([instruction, transition]);
    }
    return reached;
  }
}

const NO_SLOTS: readonly number[] = [];

function withBound(bounds: readonly number[], index: number, position: number): readonly number[] {
  const copy = bounds.slice();
  copy[index] = position;
  return copy;
}

function withSlot(transition: Transition, slot: number | undefined): Transition {
  return slot === undefined ? transition : { thread: transition.thread, slots: [...transition.slots, slot] };
}
