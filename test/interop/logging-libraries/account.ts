import { type Format, numberIn } from "./lines.ts";

/** A record as it came out of the agent, in the order of the topic. */
export interface Arrival {
  /** Where the agent found the file. */
  readonly path: string;
  readonly offset: number;
  readonly text: string;
  /** Which run of the agent delivered it, from 0 on. */
  readonly run: number;
}

/** What became of the lines of one writer by way of one entry. */
export interface Account {
  readonly written: number;
  /** Numbers of lines that never came. */
  readonly missing: readonly number[];
  /** Repeats, without those that a kill allows. */
  readonly twice: readonly Arrival[];
  /** Lines whose first arrival was behind that of a later line. */
  readonly late: readonly Arrival[];
  /** Records that nobody wrote: parts of lines, zeros, compressed bytes. */
  readonly strange: readonly Arrival[];
  /** Repeats that a kill allows. */
  readonly again: number;
}

/** Tells whether the agent had to send a line again that a run before had delivered. */
export type MayRepeat = (repeat: Arrival, number: number, first: Arrival) => boolean;

/** Holds what arrived against lines 1 to `written`. */
export function accountOf(
  written: number,
  arrivals: readonly Arrival[],
  { format, mayRepeat }: { readonly format: Format; readonly mayRepeat: MayRepeat },
): Account {
  /** Where each line came from, the last time that it was right to come. */
  const known = new Map<number, Arrival>();
  const twice: Arrival[] = [];
  const late: Arrival[] = [];
  const strange: Arrival[] = [];
  let again = 0;
  let highest = 0;
  for (const arrival of arrivals) {
    const number = numberIn(arrival.text, format);
    if (number === undefined || number > written) {
      strange.push(arrival);
      continue;
    }
    const before = known.get(number);
    if (before !== undefined && !mayRepeat(arrival, number, before)) {
      twice.push(arrival);
      continue;
    }
    known.set(number, arrival);
    if (before !== undefined) again += 1;
    else if (number < highest) late.push(arrival);
    highest = Math.max(highest, number);
  }
  const all = Array.from({ length: written }, (_, index) => index + 1);
  return { written, missing: all.filter((number) => !known.has(number)), twice, late, strange, again };
}
