import { type Format, numberIn } from "./lines.ts";

/** A record that the agent delivered. */
export interface Arrival {
  /** The path of the source file. */
  readonly path: string;
  readonly offset: number;
  readonly text: string;
  /** The zero-based run of the agent that delivered it. */
  readonly run: number;
}

/** The delivery result for one writer and one entry. */
export interface Account {
  readonly written: number;
  /** The numbers of the lines that never arrived. */
  readonly missing: readonly number[];
  /** Duplicates that a kill does not explain. */
  readonly twice: readonly Arrival[];
  /** Lines that first arrived after a later line. */
  readonly late: readonly Arrival[];
  /** Records that were never written: partial lines, NUL bytes or compressed data. */
  readonly strange: readonly Arrival[];
  /** The number of duplicates that a kill explains. */
  readonly again: number;
}

/** Whether the agent had to resend a line that an earlier run had delivered. */
export type MayRepeat = (repeat: Arrival, number: number, first: Arrival) => boolean;

/** Compares the arrivals with lines 1 to `written`. */
export function accountOf(
  written: number,
  arrivals: readonly Arrival[],
  { format, mayRepeat }: { readonly format: Format; readonly mayRepeat: MayRepeat },
): Account {
  /** The last legitimate arrival of each line. */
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
