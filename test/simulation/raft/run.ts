import { parseArgs } from "node:util";
import { pino } from "pino";
import { report, runSeed } from "./run-seed.ts";
import { outsideOfMicrotasks } from "./runtime/microtasks.ts";
import { addTo, readTally, summary, writeTally } from "./tally.ts";

/**
 * Runs consecutive seeds and saves the totals in a file, from which the next invocation resumes.
 *
 *   npm run soak -- raft --seeds 100000     run until the total is 100,000 seeds
 *   SIM_SEED=17 npm run soak -- raft        replay one seed; --log debug adds the members' logs
 */
const { values } = parseArgs({
  options: {
    seeds: { type: "string", default: "1000" },
    /** The wall-clock limit. 0 means none. */
    minutes: { type: "string", default: "0" },
    total: { type: "string", default: ".cache/sim/total.json" },
    log: { type: "string" },
  },
});

/** The totals are saved after this many seeds. */
const SAVE_EVERY = 50;

const { SIM_SEED } = process.env;
process.exitCode = await (SIM_SEED === undefined ? runMany() : runOne(Number(SIM_SEED)));

async function runOne(seed: number): Promise<number> {
  const { log: level } = values;
  const outcome = await outsideOfMicrotasks(() =>
    runSeed(seed, {
      ...(level !== undefined && {
        logger: (name, timeline) =>
          pino(
            { level, base: { member: name }, timestamp: () => `,"s":${(timeline.nowMs / 1000).toFixed(4)}` },
            pino.destination({ fd: 1, sync: true }),
          ),
      }),
    }),
  );
  const { violation, log, ...stats } = outcome;
  console.log(violation === undefined ? "no violation" : report(outcome));
  console.log(JSON.stringify(stats));
  return violation === undefined ? 0 : 1;
}

async function runMany(): Promise<number> {
  const wanted = Number(values.seeds);
  const endMs =
    values.minutes === "0" ? Number.POSITIVE_INFINITY : Date.now() + Number(values.minutes) * 60_000;
  let tally = readTally(values.total);
  let failures = 0;
  console.log(`${tally.seeds} seeds so far, going on with seed ${tally.nextSeed}, to ${wanted}`);
  while (tally.seeds < wanted && Date.now() < endMs) {
    for (let i = 0; i < SAVE_EVERY && tally.seeds < wanted; i += 1) {
      const before = process.cpuUsage();
      const outcome = await outsideOfMicrotasks(() => runSeed(tally.nextSeed));
      const { user, system } = process.cpuUsage(before);
      tally = addTo(tally, outcome, (user + system) / 1e6);
      if (outcome.violation === undefined) continue;
      failures += 1;
      console.log(report(outcome));
    }
    writeTally(values.total, tally);
    console.log(summary(tally));
  }
  return failures === 0 ? 0 : 1;
}
