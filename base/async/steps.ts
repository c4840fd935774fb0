import type { Clock, Later } from "./clock.ts";

/** How long a long-running job may block the event loop, and so delay heartbeats and small requests. */
export const SLICE_MS = 10;

/** Runs a generator that yields between bounded steps to completion, without starving the event loop. */
export type RunSteps = <Result>(steps: Generator<undefined, Result>) => Promise<Result>;

/** Runs one {@link runSlice} per turn of the event loop. */
export function runInSlices({ clock, later }: { readonly clock: Clock; readonly later: Later }): RunSteps {
  return (steps) =>
    new Promise((resolve, reject) => {
      const slice = () => {
        try {
          const last = runSlice(steps, clock);
          if (last.done === true) resolve(last.value);
          else later(slice);
        } catch (error) {
          reject(error);
        }
      };
      slice();
    });
}

/** Runs steps until `sliceMs` has passed or the generator is done, and returns the last step's result. */
export function runSlice<Result>(
  steps: Generator<undefined, Result>,
  clock: Pick<Clock, "monotonicMs">,
  sliceMs = SLICE_MS,
): IteratorResult<undefined, Result> {
  const endMs = clock.monotonicMs() + sliceMs;
  for (;;) {
    const step = steps.next();
    if (step.done === true || clock.monotonicMs() >= endMs) return step;
  }
}

export function runAtOnce<Result>(steps: Generator<undefined, Result>): Result {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

/** Elements sorted or merged between two yields, which takes a few milliseconds. */
const ELEMENTS_PER_STEP = 4096;

/** Like `Array.prototype.toSorted`, but yields periodically. A stable bottom-up merge sort. */
export function* sortInSteps<T>(
  elements: readonly T[],
  compare: (a: T, b: T) => number,
): Generator<undefined, T[]> {
  let runs: T[][] = [];
  for (let from = 0; from < elements.length; from += ELEMENTS_PER_STEP) {
    if (from > 0) yield;
    runs.push(elements.slice(from, from + ELEMENTS_PER_STEP).sort(compare));
  }
  while (runs.length > 1) {
    const merged: T[][] = [];
    for (let i = 0; i < runs.length; i += 2) {
      const [left, right] = runs.slice(i, i + 2) as [T[], T[] | undefined];
      merged.push(right === undefined ? left : yield* merge(left, right, compare));
    }
    runs = merged;
  }
  return runs[0] ?? [];
}

function* merge<T>(
  left: readonly T[],
  right: readonly T[],
  compare: (a: T, b: T) => number,
): Generator<undefined, T[]> {
  const merged: T[] = [];
  let l = 0;
  let r = 0;
  while (l < left.length && r < right.length) {
    const takesLeft = compare(left[l] as T, right[r] as T) <= 0;
    merged.push((takesLeft ? left[l++] : right[r++]) as T);
    if (merged.length % ELEMENTS_PER_STEP === 0) yield;
  }
  return merged.concat(left.slice(l), right.slice(r));
}
