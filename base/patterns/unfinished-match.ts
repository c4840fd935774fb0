import type { Meter } from "./dfa.ts";
import { type ByteRange, NO_RUNE, runeAfter, widthAfter } from "./instructions.ts";
import { NEW_THREAD, type Nfa, type NfaState, type NfaStep } from "./nfa.ts";

/** Limit on the steps that one scan caches. */
const CACHED_STEPS_MAX = 4096;
/** Stepping the NFA allocates, so it costs this many steps for each instruction. */
const UNCACHED_STEP_COST = 4;

/** A state of the NFA, with the steps from it that are known. */
interface Node {
  readonly state: NfaState;
  readonly steps: Map<number, { readonly step: NfaStep; readonly next: Node }>;
}

/**
 * The start of the first match that more text could complete or extend, in a search for successive matches. A match
 * that ends with the text counts too, because the next character could change what `\b` or `$` see. The pattern must
 * have no lookaround.
 */
export function unfinishedStart(nfa: Nfa, text: ByteRange, meter: Meter): number | undefined {
  const { bytes, end } = text;
  const nodes = new Map<string, Node>();
  let cachedSteps = 0;
  const nodeOf = (state: NfaState): Node => {
    const key = JSON.stringify(state);
    const node = nodes.get(key) ?? { state, steps: new Map() };
    if (cachedSteps < CACHED_STEPS_MAX) nodes.set(key, node);
    return node;
  };
  let node = nodeOf(nfa.initial(NO_RUNE));
  /** Where each thread started. */
  let starts: readonly number[] = [];
  let matchEnd: number | undefined;
  for (let at = text.start; at < end; ) {
    const [rune, width] = [runeAfter(text, at), widthAfter(text, at)];
    let known = node.steps.get(rune);
    meter.spend(known === undefined ? nfa.size * UNCACHED_STEP_COST : UNCACHED_STEP_COST + starts.length);
    if (known === undefined) {
      const step = nfa.step(node.state, rune, () => true);
      known = { step, next: nodeOf(step.next) };
      if (cachedSteps++ < CACHED_STEPS_MAX) node.steps.set(rune, known);
    }
    const { transitions, match } = known.step;
    // After an empty match, the next search starts one character later.
    if (match !== undefined) matchEnd = match.thread === NEW_THREAD ? at + width : at;
    const [earlier, position] = [starts, at];
    starts = transitions.map(({ thread }) => (thread === NEW_THREAD ? position : earlier[thread]!));
    node = known.next;
    at += width;
    if (starts.length > 0 || node.state.isSearching) continue;
    if (matchEnd === undefined) return undefined;
    [at, matchEnd] = [matchEnd, undefined];
    node = nodeOf(nfa.initial(bytes[at - 1]!));
  }
  return starts.length === 0 ? undefined : Math.min(...starts);
}
