/** Runs the contestants interleaved (A B A B), and returns the median of each metric. */
export async function inTurns<Name extends string, Figure extends string>(
  contestants: Readonly<Record<Name, () => Promise<Readonly<Record<Figure, number>>>>>,
  { rounds }: { readonly rounds: number },
): Promise<Record<Name, Record<Figure, number>>> {
  const runs = new Map(
    (Object.keys(contestants) as Name[]).map((name) => [name, [] as Readonly<Record<Figure, number>>[]]),
  );
  for (let round = 1; round <= rounds; round += 1) {
    for (const [name, figures] of runs) {
      figures.push(await contestants[name]());
      console.error(
        `  round ${round}, ${name}: ${JSON.stringify(figures.at(-1), (_, one) => (typeof one === "number" ? Number(one.toPrecision(4)) : one))}`,
      );
    }
  }
  const medians = (all: readonly Readonly<Record<Figure, number>>[]) =>
    Object.fromEntries(
      Object.keys(all[0] ?? {}).map((figure) => [figure, median(all.map((one) => one[figure as Figure]))]),
    );
  return Object.fromEntries(runs.entries().map(([name, all]) => [name, medians(all)])) as Record<
    Name,
    Record<Figure, number>
  >;
}

export function median(figures: readonly number[]): number {
  const sorted = figures.toSorted((a, b) => a - b);
  const [low = Number.NaN, high = low] = sorted.slice((sorted.length - 1) >> 1, (sorted.length >> 1) + 1);
  return (low + high) / 2;
}
