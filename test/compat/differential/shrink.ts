/**
 * Gives a part of `steps` that still fails, as short as `triesMax` tries can make it. A try costs the start of two stores, so it
 * takes out long stretches first. fast-check's own shrinking would go through thousands of steps one by one.
 */
export async function shrink<Step>(
  steps: readonly Step[],
  fails: (steps: readonly Step[]) => Promise<boolean>,
  triesMax: number,
): Promise<readonly Step[]> {
  let shortest = steps;
  let tries = 0;
  const isBetter = async (candidate: readonly Step[]) => {
    tries += 1;
    const isFailing = await fails(candidate);
    if (isFailing) shortest = candidate;
    return isFailing;
  };
  // The cause is most often shortly before the failure.
  for (let length = 1; length < shortest.length && tries < triesMax; length *= 4)
    await isBetter(shortest.slice(-length));
  for (let length = shortest.length; length > 1; ) {
    length = Math.ceil(Math.min(length, shortest.length) / 2);
    for (let from = 0; from < shortest.length && length < shortest.length && tries < triesMax; )
      if (!(await isBetter(shortest.toSpliced(from, length)))) from += length;
  }
  return shortest;
}
