import { parseArgs } from "node:util";
import { perCpuSecond, readTotal, writeTotal } from "../../support/simulation/running-total.ts";
import { report, runSequence } from "./run-sequence.ts";

/**
 * Runs consecutive seeds and saves the totals in a file, from which the next invocation resumes.
 *
 *   npm run soak -- transactions --sequences 100000     run until the total is 100,000 sequences
 *   npm run soak -- transactions --seed 17              replay one seed and print its scenario
 */
const { values } = parseArgs({
  options: {
    sequences: { type: "string", default: "2000" },
    seed: { type: "string" },
    /** The wall-clock limit. 0 means none. */
    minutes: { type: "string", default: "0" },
    total: { type: "string", default: ".cache/transactions/total.json" },
    /** Stop after this many failed sequences. */
    failures: { type: "string", default: "10" },
  },
});

/** The totals are saved after this many sequences. */
const SAVE_EVERY = 500;

process.exitCode = await (values.seed === undefined ? runMany() : runOne(Number(values.seed)));

async function runOne(seed: number): Promise<number> {
  const outcome = await runSequence(seed, { keepsScenario: true });
  console.log(
    outcome.violation === undefined ? [...outcome.scenario, "no violation"].join("\n") : report(outcome),
  );
  return outcome.violation === undefined ? 0 : 1;
}

async function runMany(): Promise<number> {
  const endMs =
    values.minutes === "0" ? Number.POSITIVE_INFINITY : Date.now() + Number(values.minutes) * 60_000;
  const nothing = {
    nextSeed: 1,
    sequences: 0,
    cpuSeconds: 0,
    failed: [] as number[],
    counts: {} as Record<string, number>,
  };
  const total = readTotal(values.total, nothing);
  const failedBefore = total.failed.length;
  const shouldContinue = () =>
    total.sequences < Number(values.sequences) &&
    Date.now() < endMs &&
    total.failed.length - failedBefore < Number(values.failures);
  console.log(
    `${total.sequences} sequences so far, going on with seed ${total.nextSeed}, to ${values.sequences}`,
  );
  while (shouldContinue()) {
    const before = process.cpuUsage();
    for (let done = 0; done < SAVE_EVERY && shouldContinue(); done += 1) {
      const outcome = await runSequence(total.nextSeed++);
      total.sequences += 1;
      for (const [what, count] of outcome.counts) total.counts[what] = (total.counts[what] ?? 0) + count;
      if (outcome.violation === undefined) continue;
      total.failed.push(outcome.seed);
      console.log(report(outcome));
    }
    const { user, system } = process.cpuUsage(before);
    total.cpuSeconds += (user + system) / 1e6;
    writeTotal(values.total, total);
    const { sequences, cpuSeconds, counts, failed } = total;
    console.log(
      `${sequences} sequences, ${counts.commit} commits, ${counts.abort} aborts, ${counts.line} lines, ${perCpuSecond(sequences, cpuSeconds)} sequences a CPU second, ${failed.length} failed`,
    );
  }
  return total.failed.length === failedBefore ? 0 : 1;
}
