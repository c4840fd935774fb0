const SECTIONS = {
  operations: "Operations",
  answered: "Calls that both stores carried out",
  errors: "Errors that both stores gave",
  seen: "Other things that were the same",
  explained: "Explained differences (test/compat/differential/explained.ts)",
} as const;

type Section = keyof typeof SECTIONS;

/** Counters by section and name, as plain JSON. */
export type Tally = Record<Section, Record<string, number>>;

export function emptyTally(): Tally {
  return { operations: {}, answered: {}, errors: {}, seen: {}, explained: {} };
}

export function count(counts: Record<string, number>, name: string, times = 1): void {
  counts[name] = (counts[name] ?? 0) + times;
}

export function addTally(sum: Tally, more: Tally): void {
  for (const section of Object.keys(SECTIONS) as Section[])
    for (const [name, times] of Object.entries(more[section])) count(sum[section], name, times);
}

export function operationsIn(tally: Tally): number {
  return Object.values(tally.operations).reduce((sum, times) => sum + times, 0);
}

export function tallyText(tally: Tally): string {
  const lines = Object.entries(SECTIONS).flatMap(([section, title]) => [
    title,
    ...Object.entries(tally[section as Section])
      .sort(([, a], [, b]) => b - a)
      .map(([name, times]) => `${String(times).padStart(9)}  ${name}`),
  ]);
  return lines.join("\n");
}
