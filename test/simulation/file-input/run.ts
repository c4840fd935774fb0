import { parseArgs } from "node:util";
import { exactlyOncePlanOf, planOf } from "./plan.ts";
import { report } from "./report.ts";
import { runPlan } from "./run-plan.ts";
import { shrink } from "./shrink.ts";
import { addTo, readTally, sequencesPerSecond, writeTally } from "./tally.ts";

/**
 * Lives through random sequences, one after another, and keeps the running total in a file, where the next run goes on.
 *
 *   npm run soak -- file-input --sequences 100000     until the total is 100,000 sequences
 *   MODEL_SEED=17 npm run soak -- file-input             the one sequence, shrunk to what breaks the invariant; --whole: as it is
 *
 * With `--delivery exactly-once` the entry ships in transactions. That mode has a total of its own.
 */
const { values } = parseArgs({
  options: {
    sequences: { type: "string", default: "2000" },
    /** Of wall time, after which it stops; 0: no limit. */
    minutes: { type: "string", default: "0" },
    delivery: { type: "string", default: "at-least-once" },
    total: { type: "string" },
    whole: { type: "boolean", default: false },
    /** Stop at so many that found something. */
    failures: { type: "string", default: "10" },
  },
});

/** Sequences between two notes of the total. */
const NOTE_EVERY = 100;

const MODES = new Map([
  ["at-least-once", { planOf, total: ".cache/model/total.json" }],
  ["exactly-once", { planOf: exactlyOncePlanOf, total: ".cache/model/total-exactly-once.json" }],
]);
const mode = MODES.get(values.delivery) ?? refuseDelivery();
const totalPath = values.total ?? mode.total;

const { MODEL_SEED } = process.env;
process.exitCode = await (MODEL_SEED === undefined ? runMany() : runOne(Number(MODEL_SEED)));

async function runOne(seed: number): Promise<number> {
  const outcome = await runPlan(mode.planOf(seed));
  if (outcome.violation === undefined) {
    console.log(values.whole ? outcome.history.join("\n") : "no violation");
    return 0;
  }
  console.log(report(values.whole ? outcome : await shrink(outcome)));
  return 1;
}

async function runMany(): Promise<number> {
  const wanted = Number(values.sequences);
  const endMs =
    values.minutes === "0" ? Number.POSITIVE_INFINITY : Date.now() + Number(values.minutes) * 60_000;
  let tally = readTally(totalPath);
  let failures = 0;
  console.log(`${tally.sequences} sequences so far, going on with seed ${tally.nextSeed}, to ${wanted}`);
  while (tally.sequences < wanted && Date.now() < endMs && failures < Number(values.failures)) {
    for (let i = 0; i < NOTE_EVERY && tally.sequences < wanted; i += 1) {
      const before = process.cpuUsage();
      const outcome = await runPlan(mode.planOf(tally.nextSeed));
      const { user, system } = process.cpuUsage(before);
      tally = addTo(tally, outcome, (user + system) / 1e6);
      if (outcome.violation === undefined) continue;
      failures += 1;
      console.log(report(await shrink(outcome)));
      if (failures >= Number(values.failures)) break;
    }
    writeTally(totalPath, tally);
    const { sequences, deliveries, losses, failed } = tally;
    console.log(
      `${sequences} sequences, ${deliveries} deliveries, ${losses} losses said, ${sequencesPerSecond(tally)} sequences a CPU second, ${failed.length} failed`,
    );
  }
  return failures === 0 ? 0 : 1;
}

function refuseDelivery(): never {
  console.error(`Cannot use --delivery ${values.delivery}: expected ${[...MODES.keys()].join(" or ")}`);
  process.exit(2);
}
