const PADDING = "the quick brown fox jumps over the lazy dog, and writes a line about it into the log";

/** What a consumer found in the topic. The field names are stored in result.json. */
export interface Counts {
  readonly written: number;
  readonly missing: number;
  /** Duplicate records. */
  readonly twice: number;
  /** Lines that first arrived after a later line of the same path. */
  readonly outOfOrder: number;
  /** Records that match no written line. */
  readonly torn: number;
  /** Whether the last line arrived, which is written after the fault. */
  readonly goesOn: boolean;
}

/** A trial's lines are numbered from 0, across all its files. */
export function lineOf(number: number, file: string): string {
  return `${String(number).padStart(7, "0")} ${file} ${PADDING}`;
}

/** Returns NaN if the record does not start with a number. */
export function numberOf(record: string): number {
  return Number.parseInt(record, 10);
}

/** `files[n]` is the name of the file to which line n was written. */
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

/** Returns the most severe verdict that applies. */
export function verdictOf({ goesOn, missing, torn, twice, outOfOrder }: Counts): string {
  if (!goesOn) return "**stalls**";
  if (missing > 0) return "**loses**";
  if (torn > 0) return "tears";
  if (twice > 0) return "duplicates";
  return outOfOrder > 0 ? "reorders" : "ok";
}
