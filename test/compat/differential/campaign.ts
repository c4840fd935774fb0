import { mkdirSync, writeFileSync } from "node:fs";
import path from "node:path";
import type { Fault } from "./connection.ts";
import { generate, ROUND_OPERATIONS } from "./generate.ts";
import type { Operation } from "./operations.ts";
import { type Failure, runRound } from "./round.ts";
import { addTally, emptyTally, type Tally } from "./tally.ts";

/** Holds the progress of long runs and the shrunk failing cases. */
export const FOLDER = path.resolve(import.meta.dirname, "../../../.cache/differential");
const SHOWN_OPERATIONS_MAX = 12;

/** The progress of a run, as plain JSON. */
export interface Progress {
  readonly seed: number;
  readonly operations: number;
  readonly finishedRounds: number[];
  readonly tally: Tally;
}

export interface FailedRound {
  readonly seed: number;
  readonly round: number;
  /** Up to and including the one that failed. */
  readonly operations: readonly Operation[];
  readonly failure: Failure;
}

export function initialProgress(options: Pick<Progress, "seed" | "operations">): Progress {
  return { ...options, finishedRounds: [], tally: emptyTally() };
}

/**
 * Runs the rounds that are missing from `progress`, and records each that passes. Rounds mostly wait, so several run in
 * parallel. No new round starts after a failure.
 */
export async function runRounds(
  progress: Progress,
  options: {
    readonly parallel: number;
    readonly onRound?: () => void;
    readonly onFailure?: (failed: FailedRound) => void;
    readonly run?: typeof runRound;
  },
): Promise<FailedRound[]> {
  const { seed, finishedRounds } = progress;
  const { run = runRound } = options;
  const all = Array.from({ length: Math.ceil(progress.operations / ROUND_OPERATIONS) }, (_, round) => round);
  const waiting = all.filter((round) => !finishedRounds.includes(round));
  const failed: FailedRound[] = [];
  const work = async () => {
    for (let round = waiting.shift(); round !== undefined && failed.length === 0; round = waiting.shift()) {
      const count = Math.min(ROUND_OPERATIONS, progress.operations - round * ROUND_OPERATIONS);
      const operations = await generate({ seed, round, count });
      const { tally, failure } = await run(operations);
      if (failure === undefined) {
        addTally(progress.tally, tally);
        finishedRounds.push(round);
        options.onRound?.();
      } else {
        const one = { seed, round, failure, operations: operations.slice(0, failure.index + 1) };
        failed.push(one);
        options.onFailure?.(one);
      }
    }
  };
  await Promise.all(Array.from({ length: options.parallel }, work));
  return failed;
}

export function failureText({ seed, round, failure, operations }: FailedRound): string {
  return [
    `Seed ${seed}, round ${round}, operation ${failure.index}: ${JSON.stringify(operations.at(-1))}`,
    failure.message,
    `To reproduce: npm run soak -- differential --seed ${seed} --round ${round}`,
  ].join("\n");
}

/** Shrinks a failure and writes the remaining operations to a file in `folder`. */
export async function shrinkToFile(
  { seed, round, failure, operations }: FailedRound,
  options: { readonly triesMax: number; readonly folder: string; readonly fault?: Fault },
): Promise<{ readonly file: string; readonly text: string }> {
  let { message } = failure;
  const fails = async (part: readonly Operation[]) => {
    const again = (await runRound(part, options.fault)).failure;
    if (again?.signature === failure.signature) message = again.message;
    return again?.signature === failure.signature;
  };
  const lines = (await shrink(operations, fails, options.triesMax)).map((one) => JSON.stringify(one));
  const file = path.join(options.folder, `case-${seed}-${round}.json`);
  mkdirSync(options.folder, { recursive: true });
  writeFileSync(file, `[\n${lines.join(",\n")}\n]\n`);
  const text = [
    `${lines.length} of ${operations.length} operations are left after shrinking. They end with:`,
    ...lines.slice(-SHOWN_OPERATIONS_MAX),
    message,
    `To reproduce: npm run soak -- differential --replay ${file}`,
  ].join("\n");
  return { file, text };
}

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
  for (let length = shortest.length; length > 1;) {
    length = Math.ceil(Math.min(length, shortest.length) / 2);
    for (let from = 0; from < shortest.length && length < shortest.length && tries < triesMax;)
      if (!(await isBetter(shortest.toSpliced(from, length)))) from += length;
  }
  return shortest;
}
