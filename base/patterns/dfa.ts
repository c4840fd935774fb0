import { invariant } from "../invariant.ts";
import { codePointAt, REPLACEMENT_CHARACTER, utf8Length } from "../text/utf8.ts";
import { type ByteRange, LF, NO_RUNE, runeBefore } from "./instructions.ts";
import type { Lookaround } from "./lookaround.ts";
import { NEW_THREAD, type Nfa, type NfaState, type NfaStep, type Transition } from "./nfa.ts";

/** Is told of work before it is done, and may throw to abandon it. A step is one instruction applied to one byte. */
export interface Meter {
  spend(steps: number): void;
}

/** `unknown`: the DFA has too many states for this input, so another engine must decide. */
export type Outcome = "match" | "none" | "unknown";

interface DfaState extends NfaState {
  /** The results of the assertions that were tested on the text at this position, in the order that the NFA asks. */
  readonly peeked?: readonly boolean[];
}

/** An assertion to test on the text, and the rows from which to repeat the step. */
interface Fork {
  readonly lookaround: Lookaround;
  readonly rowIfTrue: number;
  readonly rowIfFalse: number;
}

/** The approximate memory limit of one DFA. */
const CACHE_BYTES_MAX = 2 * 1024 * 1024;
const OBJECT_BYTES = 48;
/** The DFA is not worth its cost if it builds a transition more often than once in this many bytes. */
const BYTES_PER_BUILD_MIN = 64;
/** Building a transition allocates, so each instruction costs several steps. */
const STEPS_PER_INSTRUCTION = 4;
const CACHED_RUNES_MAX = 8192;
/** Columns that are reserved for non-ASCII classes. The table is rebuilt if the input needs more. */
const SPARE_CLASSES = 4;
const TRAIL_LENGTH = 1024;

// A cell of the table holds the next state's row offset, above these flags.
const FLAG_BITS = 5;
const ENDS_MATCH = 1;
/** No thread is left, and none starts in this line. */
const IS_DEAD = 2;
/** Threads start, change their order or set captures, so the step must be recorded in the trail. */
const IS_RECORDED = 4;
/** All threads are new, so the earlier trail is obsolete. */
const RESTARTS = 8;
/** The step depends on an assertion that looks past the adjacent runes. */
const FORKS = 16;
const FLAGS = (1 << FLAG_BITS) - 1;
const UNBUILT = -1;

/** The column of all bytes from 0x80 on. The column stays unbuilt, which sends these bytes to the slow path. */
const NON_ASCII = 0;
const END_OF_TEXT = 1;

/** Pairs of a step index and a position. Shared, because searches are synchronous. */
const sharedTrail = new Int32Array(TRAIL_LENGTH);

/**
 * A lazy DFA, as in RE2: a transition is built from the NFA on first use, and then costs one table lookup per byte.
 *
 * RE2's DFA can't capture. This DFA can, because each transition remembers how its threads continue the earlier ones.
 * A search records the transitions in a trail, and {@link capture} follows the matching thread backwards through it.
 */
export class Dfa {
  readonly #nfa: Nfa;
  readonly #captures: boolean;
  /** Runes that the pattern can't tell apart share a class, which is a column of the table. */
  readonly #classOfByte = new Uint8Array(256);
  readonly #classOfRune = new Map<number, number>();
  readonly #classOfSignature = new Map<string, number>();
  /** One rune of each class. */
  readonly #runes = [NO_RUNE, NO_RUNE];
  #columns = 0;
  #table = new Int32Array(0);
  /** For each cell with a match or a recorded step, its index in `#steps`. For a cell that forks, in `#forks`. */
  #stepOfCell = new Int32Array(0);
  #steps: Pick<NfaStep, "transitions" | "match">[] = [];
  #forks: Fork[] = [];
  #states: DfaState[] = [];
  #rows = new Map<string, number>();
  /** The first row of a search, by the previous rune plus one, for ASCII. */
  readonly #initialRows = new Int32Array(0x81);
  #cacheBytes = 0;
  /** Negative while the DFA builds too many transitions for the bytes that it scans. */
  #creditBytes = 0;
  #isPaused = false;
  #hasOverflowed = false;
  #trail = sharedTrail;
  #match = { step: 0, end: 0, trailLength: 0 };
  /** Only for {@link searchSet}. */
  #bitsOfAlternative: readonly number[] | undefined;
  #foundBits = 0;

  /** Without `captures`, it can only report {@link lastTransition}, but it is faster and smaller. */
  constructor(nfa: Nfa, { captures }: { readonly captures: boolean }) {
    this.#nfa = nfa;
    this.#captures = captures;
    for (let byte = 0; byte < 0x80; byte++) this.#classOfByte[byte] = this.#classOf(byte);
    this.#classOfRune.clear();
    this.#clear();
  }

  /** Whether the cache has ever been full. */
  get hasOverflowed(): boolean {
    return this.#hasOverflowed;
  }

  /** The last transition of the match that the last search found. */
  get lastTransition(): Transition {
    const { match } = this.#steps[this.#match.step]!;
    invariant(match !== undefined, "the last search found a match");
    return match;
  }

  /** For the NFA of a set: the union of the `bits` of the alternatives that match. Undefined if the outcome is unknown. */
  searchSet(text: ByteRange, bits: readonly number[], meter: Meter): number | undefined {
    this.#bitsOfAlternative = bits;
    this.#foundBits = 0;
    return this.search(text, text.start, false, meter) === "unknown" ? undefined : this.#foundBits;
  }

  /** Searches `text` from the index `from`. With `isAnyMatch`, it stops early instead of finding the preferred match. */
  search(text: ByteRange, from: number, isAnyMatch: boolean, meter: Meter): Outcome {
    const { bytes, start, end } = text;
    meter.spend(end - from);
    this.#creditBytes += end - from;
    if (this.#isPaused && this.#creditBytes < 0) return "unknown";
    this.#isPaused = false;
    let row = this.#initialRow(from > start ? runeBefore(text, from) : NO_RUNE);
    const classOfByte = this.#classOfByte;
    let table = this.#table;
    let trailLength = 0;
    let outcome: Outcome = "none";
    for (let at = from; ;) {
      let cell = 0;
      for (; at < end; at++) {
        cell = row + classOfByte[bytes[at]!]!;
        const entry = table[cell]!;
        // While the state stays the same, the CPU need not wait for one lookup before it starts the next.
        if (entry === row << FLAG_BITS) continue;
        if (entry & FLAGS) break;
        row = entry >> FLAG_BITS;
      }
      let width = 1;
      if (at === end) cell = row + END_OF_TEXT;
      else if (cell === row + NON_ASCII) {
        // As in RE2, each invalid byte is one rune.
        width = Math.max(1, utf8Length(bytes, at, end));
        const rune = width === 1 ? REPLACEMENT_CHARACTER : codePointAt(bytes, at, width);
        const column = this.#classOfRune.get(rune) ?? this.#classOf(rune, meter);
        if (column >= this.#columns) return this.#overflow();
        cell = row + column;
      }
      if (table[cell] === UNBUILT) {
        if (this.#cacheBytes > CACHE_BYTES_MAX) return this.#overflow();
        this.#build(row, cell - row, meter);
        table = this.#table;
      }
      const entry = table[cell]!;
      if (entry & FORKS) {
        const { lookaround, rowIfTrue, rowIfFalse } = this.#forks[this.#stepOfCell[cell]!]!;
        meter.spend(lookaround.steps);
        row = this.#nfa.holdsAt(lookaround, text, at) ? rowIfTrue : rowIfFalse;
        continue;
      }
      if (entry & ENDS_MATCH && this.#bitsOfAlternative !== undefined) {
        for (const slot of this.#steps[this.#stepOfCell[cell]!]!.match?.slots ?? [])
          this.#foundBits |= this.#bitsOfAlternative[slot >> 1]!;
      } else if (entry & ENDS_MATCH) {
        if (isAnyMatch) return "match";
        outcome = "match";
        this.#match.step = this.#stepOfCell[cell]!;
        this.#match.end = at;
        this.#match.trailLength = trailLength;
      }
      if (entry & IS_DEAD) {
        at = outcome === "none" && this.#nfa.isLineAnchored ? nextLineStart(text, at) : -1;
        if (at === -1) return outcome;
        row = this.#initialRow(LF);
        table = this.#table;
        continue;
      }
      if (entry & IS_RECORDED) {
        if (entry & RESTARTS) trailLength = 0;
        if (trailLength === this.#trail.length) this.#trail = grown(this.#trail, 2 * trailLength, 0);
        this.#trail[trailLength++] = this.#stepOfCell[cell]!;
        this.#trail[trailLength++] = at;
      }
      row = entry >> FLAG_BITS;
      at += width;
    }
  }

  /** Writes the start and end of the last search's match to `bounds`, followed by the capture slots or -1. */
  capture(bounds: Int32Array): void {
    const trail = this.#trail;
    for (let slot = 2; slot < bounds.length; slot++) bounds[slot] = -1;
    let { end: position, trailLength: left } = this.#match;
    bounds[1] = position;
    for (let transition = this.lastTransition; ;) {
      const { slots, thread } = transition;
      // A repeated group keeps its last capture, which is the first one seen here.
      for (let i = 0; i < slots.length; i++)
        if (bounds[2 + slots[i]!] === -1) bounds[2 + slots[i]!] = position;
      if (thread === NEW_THREAD) break;
      position = trail[--left]!;
      transition = this.#steps[trail[--left]!]!.transitions[thread]!;
    }
    bounds[0] = position;
    this.#trail = sharedTrail;
  }

  #initialRow(before: number): number {
    if (before >= 0x80) return this.#rowOf(this.#nfa.initial(before));
    if (this.#initialRows[before + 1] === UNBUILT)
      this.#initialRows[before + 1] = this.#rowOf(this.#nfa.initial(before));
    return this.#initialRows[before + 1]!;
  }

  #classOf(rune: number, meter?: Meter): number {
    meter?.spend(this.#nfa.size);
    const signature = this.#nfa.signature(rune);
    const column = this.#classOfSignature.get(signature) ?? this.#runes.push(rune) - 1;
    this.#classOfSignature.set(signature, column);
    if (this.#classOfRune.size === CACHED_RUNES_MAX) this.#classOfRune.clear();
    this.#classOfRune.set(rune, column);
    return column;
  }

  #build(row: number, column: number, meter: Meter): void {
    meter.spend(this.#nfa.size * STEPS_PER_INSTRUCTION);
    this.#creditBytes -= BYTES_PER_BUILD_MIN;
    const state = this.#states[row / this.#columns]!;
    const { peeked = [] } = state;
    const asked: Lookaround[] = [];
    const step = this.#nfa.step(state, this.#runes[column]!, (one) => peeked[asked.push(one) - 1] ?? false);
    const lookaround = asked[peeked.length];
    if (lookaround !== undefined) {
      const rowIfTrue = this.#rowOf({ ...state, peeked: [...peeked, true] });
      const rowIfFalse = this.#rowOf({ ...state, peeked: [...peeked, false] });
      this.#table[row + column] = FORKS;
      this.#stepOfCell[row + column] = this.#forks.push({ lookaround, rowIfTrue, rowIfFalse }) - 1;
      this.#cacheBytes += OBJECT_BYTES;
      return;
    }
    const flags = flagsOf(step, this.#nfa, this.#captures);
    const nextRow = flags & IS_DEAD ? 0 : this.#rowOf(step.next);
    this.#table[row + column] = (nextRow << FLAG_BITS) | flags;
    if ((flags & (ENDS_MATCH | IS_RECORDED)) === 0) return;
    const transitions = flags & IS_RECORDED ? step.transitions : [];
    this.#stepOfCell[row + column] = this.#steps.push({ transitions, match: step.match }) - 1;
    this.#cacheBytes += OBJECT_BYTES * (2 + transitions.length);
  }

  #rowOf(state: DfaState): number {
    const key = `${state.before} ${state.isSearching} ${state.threads} ${state.peeked ?? ""}`;
    let row = this.#rows.get(key);
    if (row !== undefined) return row;
    row = (this.#states.push(state) - 1) * this.#columns;
    this.#rows.set(key, row);
    this.#cacheBytes += 4 * OBJECT_BYTES + 3 * key.length + 2 * Int32Array.BYTES_PER_ELEMENT * this.#columns;
    if (row === this.#table.length) {
      this.#table = grown(this.#table, 2 * row + this.#columns, UNBUILT);
      this.#stepOfCell = grown(this.#stepOfCell, this.#table.length, 0);
    }
    return row;
  }

  /** The cache is full. If it filled too fast, the DFA also pauses until enough bytes have passed to pay for it. */
  #overflow(): Outcome {
    this.#isPaused = this.#cacheBytes > CACHE_BYTES_MAX;
    this.#hasOverflowed ||= this.#isPaused;
    this.#creditBytes = Math.min(0, this.#creditBytes);
    this.#clear();
    return "unknown";
  }

  #clear(): void {
    if (this.#columns < this.#runes.length)
      this.#columns = this.#runes.length + Math.max(SPARE_CLASSES, this.#columns >> 1);
    this.#table = new Int32Array(0);
    this.#stepOfCell = new Int32Array(0);
    this.#steps = [];
    this.#forks = [];
    this.#states = [];
    this.#rows = new Map();
    this.#initialRows.fill(UNBUILT);
    this.#cacheBytes = 0;
    this.#trail = sharedTrail;
  }
}

function flagsOf({ next, transitions, match }: NfaStep, { isLineAnchored }: Nfa, captures: boolean): number {
  const ending = match === undefined ? 0 : ENDS_MATCH;
  if (next.threads.length === 0) return next.isSearching && !isLineAnchored ? ending : ending | IS_DEAD;
  if (!captures || transitions.every(({ thread, slots }, index) => thread === index && slots.length === 0))
    return ending;
  const restarts = match === undefined && transitions.every(({ thread }) => thread === NEW_THREAD);
  return ending | IS_RECORDED | (restarts ? RESTARTS : 0);
}

/** The index after the first line feed from `at` on, or -1. */
function nextLineStart({ bytes, end }: ByteRange, at: number): number {
  // indexOf() takes no end, but in most buffers a line feed follows the text.
  const lineFeed = (bytes[end] === LF ? bytes : bytes.subarray(0, end)).indexOf(LF, at);
  return lineFeed === -1 || lineFeed === end ? -1 : lineFeed + 1;
}

function grown(array: Int32Array, length: number, filler: number): Int32Array<ArrayBuffer> {
  const larger = new Int32Array(length).fill(filler, array.length);
  larger.set(array);
  return larger;
}
