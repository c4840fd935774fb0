/**
 * Returns the shortest failing subsequence of `steps` that it finds in `triesMax` tries. Each try starts two stores, so
 * it removes large chunks first. fast-check's shrinker would try thousands of steps one by one.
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
  // The cause is usually just before the failure, so try suffixes first.
  for (let length = 1; length < shortest.length && tries < triesMax; length *= 4)
    await isBetter(shortest.slice(-length));
  for (let length = shortest.length; length > 1; ) {
    length = Math.ceil(Math.min(length, shortest.length) / 2);
    for (let from = 0; from < shortest.length && length < shortest.length && tries < triesMax; )
      if (!(await isBetter(shortest.toSpliced(from, length)))) from += length;
  }
  return shortest;
}
