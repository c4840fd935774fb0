import type { Meter } from "./dfa.ts";
import { type ByteRange, NO_RUNE, runeAfter, widthAfter } from "./instructions.ts";
import { NEW_THREAD, type Nfa, type NfaState, type NfaStep, UNCACHED_STEP_COST } from "./nfa.ts";

const CACHED_STEPS_MAX = 2048;

/** A state of the NFA, with the steps from it that are known. */
interface Node {
  readonly state: NfaState;
  readonly steps: Map<number, { readonly step: NfaStep; readonly next: Node }>;
}

/** Finds matches that are still in progress at the end of a text. The pattern must have no lookaround. */
export class UnfinishedMatches {
  readonly #nfa: Nfa;
  readonly #nodes = new Map<string, Node>();
  #cachedSteps = 0;

  constructor(nfa: Nfa) {
    this.#nfa = nfa;
  }

  /**
   * The start of the first match that more text could complete or extend, in a search for successive matches. A match
   * that ends with the text counts too, because the next character could change what `\b` or `$` see.
   */
  firstStart(text: ByteRange, meter: Meter): number | undefined {
    let node = this.#nodeOf(this.#nfa.initial(NO_RUNE));
    /** Where each thread started. */
    let starts: readonly number[] = [];
    let matchEnd: number | undefined;
    for (let at = text.start; at < text.end;) {
      meter.spend(UNCACHED_STEP_COST + starts.length);
      const [position, earlier] = [at, starts];
      const { step, next } = this.#step(node, runeAfter(text, at), meter);
      at += widthAfter(text, at);
      // After an empty match, the next search starts one character later.
      if (step.match !== undefined) matchEnd = step.match.thread === NEW_THREAD ? at : position;
      starts = step.transitions.map(({ thread }) => (thread === NEW_THREAD ? position : earlier[thread]!));
      node = next;
      if (starts.length > 0 || node.state.isSearching) continue;
      if (matchEnd === undefined) return undefined;
      [at, matchEnd] = [matchEnd, undefined];
      node = this.#nodeOf(this.#nfa.initial(text.bytes[at - 1]!));
    }
    return starts.length === 0 ? undefined : Math.min(...starts);
  }

  #step(node: Node, rune: number, meter: Meter): { readonly step: NfaStep; readonly next: Node } {
    const known = node.steps.get(rune);
    if (known !== undefined) return known;
    meter.spend(this.#nfa.size * UNCACHED_STEP_COST);
    if (++this.#cachedSteps > CACHED_STEPS_MAX) {
      this.#nodes.clear();
      this.#cachedSteps = 0;
    }
    const step = this.#nfa.step(node.state, rune, () => true);
    const result = { step, next: this.#nodeOf(step.next) };
    node.steps.set(rune, result);
    return result;
  }

  #nodeOf(state: NfaState): Node {
    return this.#nodes.getOrInsertComputed(JSON.stringify(state), () => ({ state, steps: new Map() }));
  }
}
