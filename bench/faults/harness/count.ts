const PADDING = "the quick brown fox jumps over the lazy dog, and writes a line about it into the log";

/** What a consumer has found in a topic. */
export interface Counts {
  readonly written: number;
  readonly missing: number;
  /** Records that repeat an earlier one. */
  readonly twice: number;
  /** Lines that first came after a later line of their path. */
  readonly outOfOrder: number;
  /** Records that are no line as it was written. */
  readonly torn: number;
  /** Whether the last line came. It is written when the fault is over. */
  readonly goesOn: boolean;
}

/** The lines of a trial are numbered from 0, over all its files. */
export function lineOf(number: number, file: string): string {
  return `${String(number).padStart(7, "0")} ${file} ${PADDING}`;
}

/** NaN for a record that begins with no number. */
export function numberOf(record: string): number {
  return Number.parseInt(record, 10);
}

/** `files` has the name of the file for each line that was written. */
export function count(files: readonly string[], records: Iterable<string>): Counts {
  const seen = new Set<number>();
  const highest = new Map<string, number>();
  const found = { twice: 0, outOfOrder: 0, torn: 0 };
  for (const record of records) {
    const number = numberOf(record);
    const file = files[number];
    if (file === undefined || record !== lineOf(number, file)) found.torn += 1;
    else if (seen.has(number)) found.twice += 1;
    else {
      seen.add(number);
      if (number < (highest.get(file) ?? 0)) found.outOfOrder += 1;
      else highest.set(file, number);
    }
  }
  const written = files.length;
  return { written, missing: written - seen.size, ...found, goesOn: seen.has(written - 1) };
}

/** The worst that has happened. */
export function verdictOf({ goesOn, missing, torn, twice, outOfOrder }: Counts): string {
  if (!goesOn) return "**stalls**";
  if (missing > 0) return "**loses**";
  if (torn > 0) return "tears";
  if (twice > 0) return "repeats";
  return outOfOrder > 0 ? "reorders" : "once";
}
