import type { RE2JS } from "re2js";
import { invariant } from "../invariant.ts";

/** An instruction of a compiled pattern, as in Go's `regexp/syntax`. */
interface Instruction {
  readonly op: number;
  readonly out: number;
  readonly arg: number;
  readonly runes: ArrayLike<number>;
  matchRune(rune: number): boolean;
}

const ALT = 1;
const ALT_MATCH = 2;
const CAPTURE = 3;
const EMPTY_WIDTH = 4;
const FAIL = 5;
const MATCH = 6;
const NOP = 7;
const RUNE = 8;
const RUNE1 = 9;
const RUNE_ANY = 10;
const RUNE_ANY_NOT_NL = 11;

// The conditions of an EMPTY_WIDTH instruction.
const BEGIN_LINE = 1;
const END_LINE = 2;
const BEGIN_TEXT = 4;
const END_TEXT = 8;
const WORD_BOUNDARY = 16;
const NO_WORD_BOUNDARY = 32;
const ALL_CONDITIONS = 63;

const LF = 0x0a;
const SPACE = 0x20;
const LETTER = 0x61;
/** The rune before the start of the text, and after its end. */
export const NO_RUNE = -1;
/** The `thread` of a transition that starts a new match. */
export const NEW_THREAD = -1;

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
  /** One for each thread of `next`. */
  readonly transitions: readonly Transition[];
  /** Set if a match ends before the rune. */
  readonly match: Transition | undefined;
}

/**
 * Steps through a program that re2js has compiled, with the leftmost-first semantics of the Pike VM. See Russ Cox,
 * "Regular Expression Matching: the Virtual Machine Approach".
 */
export class Nfa {
  /** The number of instructions. A step visits each at most once. */
  readonly size: number;
  readonly #instructions: readonly Instruction[];
  readonly #start: number;
  /** Maps the argument of a CAPTURE instruction to its slot. */
  readonly #slots: ReadonlyMap<number, number>;
  /** One instruction for each distinct set of runes. */
  readonly #runeSets: readonly Instruction[];
  readonly #usedConditions: number;
  readonly #isAnchored: boolean;

  /** `groups` are the numbers of the capture groups to track. */
  constructor(engine: RE2JS, groups: readonly number[]) {
    const { inst, start }: { inst: readonly Instruction[]; start: number } = engine.re2().prog;
    this.size = inst.length;
    this.#instructions = inst;
    this.#start = start;
    this.#slots = new Map(groups.flatMap((group, n) => [0, 1].map((end) => [2 * group + end, 2 * n + end])));
    const consuming = inst.filter(({ op }) => op >= RUNE);
    const byRunes = new Map(consuming.map((one) => [`${one.op} ${one.arg} ${Array.from(one.runes)}`, one]));
    this.#runeSets = [...byRunes.values()];
    this.#usedConditions = inst.reduce((all, { op, arg }) => (op === EMPTY_WIDTH ? all | arg : all), 0);
    this.#isAnchored = this.#closure([], true, ALL_CONDITIONS & ~BEGIN_TEXT).length === 0;
  }

  /** The state at the start of a search. */
  initial(before: number): NfaState {
    return { threads: [], before: this.context(before), isSearching: true };
  }

  /** Reduces a rune to what `^` and `\b` can see of it, so that equivalent states are equal. */
  context(rune: number): number {
    const used = this.#usedConditions;
    if (rune === NO_RUNE) return used & (BEGIN_TEXT | BEGIN_LINE) ? NO_RUNE : SPACE;
    if (rune === LF) return used & (BEGIN_LINE | END_LINE) ? LF : SPACE;
    return used & (WORD_BOUNDARY | NO_WORD_BOUNDARY) && isWord(rune) ? LETTER : SPACE;
  }

  /** Runes with the same signature lead to the same step from every state. */
  signature(rune: number): string {
    return `${this.context(rune)} ${this.#runeSets.map((one) => (consumes(one, rune) ? 1 : 0)).join("")}`;
  }

  step({ threads, before, isSearching }: NfaState, rune: number): NfaStep {
    const next = new Map<number, Transition>();
    let match: Transition | undefined;
    for (const [instruction, transition] of this.#closure(threads, isSearching, conditionsAt(before, rune))) {
      if (instruction.op === MATCH) {
        // The remaining threads have a lower priority than this match.
        match = transition;
        break;
      }
      if (consumes(instruction, rune) && !next.has(instruction.out)) next.set(instruction.out, transition);
    }
    return {
      next: {
        threads: [...next.keys()],
        before: this.context(rune),
        isSearching: isSearching && match === undefined && rune !== NO_RUNE && !this.#isAnchored,
      },
      transitions: [...next.values()],
      match,
    };
  }

  /** The last tracked group that opens before the instruction `pc`, as an index into `groups`. */
  groupBefore(pc: number): number | undefined {
    const slots = this.#instructions
      .slice(0, pc)
      .flatMap(({ op, arg }) => (op === CAPTURE ? (this.#slots.get(arg) ?? []) : []));
    const slot = slots.findLast((one) => one % 2 === 0);
    return slot === undefined ? undefined : slot / 2;
  }

  /** The rune and match instructions that the threads reach without consuming input, in priority order. */
  #closure(
    threads: readonly number[],
    isSearching: boolean,
    conditions: number,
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
      if (op === ALT || op === ALT_MATCH) stack.push([arg, transition], [out, transition]);
      else if (op === CAPTURE) stack.push([out, withSlot(transition, this.#slots.get(arg))]);
      else if (op === NOP || (op === EMPTY_WIDTH && (arg & ~conditions) === 0)) stack.push([out, transition]);
      else if (op !== FAIL && op !== EMPTY_WIDTH) reached.push([instruction, transition]);
    }
    return reached;
  }
}

const NO_SLOTS: readonly number[] = [];

function withSlot(transition: Transition, slot: number | undefined): Transition {
  return slot === undefined ? transition : { thread: transition.thread, slots: [...transition.slots, slot] };
}

function consumes(instruction: Instruction, rune: number): boolean {
  if (rune === NO_RUNE) return false;
  const { op } = instruction;
  if (op === RUNE) return instruction.matchRune(rune);
  if (op === RUNE1) return rune === instruction.runes[0];
  invariant(op === RUNE_ANY || op === RUNE_ANY_NOT_NL, "re2js compiles only known instructions");
  return op === RUNE_ANY || rune !== LF;
}

function conditionsAt(before: number, after: number): number {
  const begin = before === NO_RUNE ? BEGIN_TEXT | BEGIN_LINE : before === LF ? BEGIN_LINE : 0;
  const end = after === NO_RUNE ? END_TEXT | END_LINE : after === LF ? END_LINE : 0;
  return begin | end | (isWord(before) === isWord(after) ? NO_WORD_BOUNDARY : WORD_BOUNDARY);
}

/** RE2's `\b` knows only ASCII words. */
function isWord(rune: number): boolean {
  return rune > 0 && rune < 0x80 && /\w/.test(String.fromCharCode(rune));
}
