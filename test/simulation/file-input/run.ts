import { parseArgs } from "node:util";
import { perCpuSecond, readTotal, writeTotal } from "../../support/simulation/running-total.ts";
import { invariantOf } from "../../support/simulation/violation.ts";
import {
  catchAllScenarioOf,
  excludedScenarioOf,
  extensionScenarioOf,
  idleScenarioOf,
  jobScenarioOf,
  linkedScenarioOf,
  ordinaryScenarioOf,
  overwrittenScenarioOf,
  scenarioOf,
  scriptedScenarioOf,
  supportedScenarioOf,
  unreadableScenarioOf,
  watchedScenarioOf,
} from "./plan.ts";
import { report, shrink } from "./shrink.ts";
import { simulate } from "./simulation.ts";

/**
 * Runs seeds in order, and keeps the running total in a file, from which the next run continues.
 *
 *   npm run soak -- file-input --sequences 100000     until the total is 100,000 seeds
 *   MODEL_SEED=17 npm run soak -- file-input          one seed, shrunk if it fails; --whole prints it as it is
 *   npm run soak -- file-input --count-from 50000     counts the failures of --sequences seeds by invariant, and keeps no total
 *
 * `--delivery exactly-once` has a total of its own.
 */
const { values } = parseArgs({
  options: {
    sequences: { type: "string", default: "2000" },
    /** Stop after this much wall time. 0: no limit. */
    minutes: { type: "string", default: "0" },
    delivery: { type: "string", default: "at-least-once" },
    total: { type: "string" },
    "count-from": { type: "string" },
    /** Only what logrotate, the kubelet and logging libraries do. */
    ordinary: { type: "boolean", default: false },
    /** Supported histories in which logs are idle for an hour. */
    idle: { type: "boolean", default: false },
    /** Ordinary histories in which the agent's state is unreadable for a while. */
    unreadable: { type: "boolean", default: false },
    /** Only the conditions of supported.ts, in which every seed must pass. */
    supported: { type: "boolean", default: false },
    /** Supported histories in which the agent has inotify. */
    watched: { type: "boolean", default: false },
    /** Supported histories in which a script writes each copy of a log over the last one. */
    scripted: { type: "boolean", default: false },
    /** The same for its archives. */
    overwritten: { type: "boolean", default: false },
    /** Ordinary histories in which a catch-all entry matches the rotated files of another entry's log. */
    "catch-all": { type: "boolean", default: false },
    /** The same for the targets of another entry's symlink. */
    linked: { type: "boolean", default: false },
    /** Ordinary histories in which the entry excludes its files for a while. */
    excluded: { type: "boolean", default: false },
    /** Ordinary histories in which a job overwrites its log during an outage. */
    jobs: { type: "boolean", default: false },
    /** Ordinary histories with names such as `a.0.log`, as logrotate's `extension` makes. */
    extension: { type: "boolean", default: false },
    whole: { type: "boolean", default: false },
    /** Stop after this many failures. */
    failures: { type: "string", default: "10" },
  },
});

/** The first one whose flag is given applies. */
const VARIANTS = {
  watched: watchedScenarioOf,
  "catch-all": catchAllScenarioOf,
  linked: linkedScenarioOf,
  excluded: excludedScenarioOf,
  jobs: jobScenarioOf,
  extension: extensionScenarioOf,
  scripted: scriptedScenarioOf,
  overwritten: overwrittenScenarioOf,
  idle: idleScenarioOf,
  unreadable: unreadableScenarioOf,
  ordinary: ordinaryScenarioOf,
  supported: supportedScenarioOf,
};
const SEEDS_PER_SAVE = 100;
const NO_TOTAL = {
  nextSeed: 1,
  sequences: 0,
  cpuSeconds: 0,
  contents: 0,
  deliveries: 0,
  losses: 0,
  failed: [] as readonly number[],
};

const delivery = parseDelivery(values.delivery);
const variant = (Object.keys(VARIANTS) as (keyof typeof VARIANTS)[]).find((name) => values[name]);
const totalPath =
  values.total ??
  `.cache/model/total${delivery === "exactly-once" ? "-exactly-once" : ""}${variant ? `-${variant}` : ""}.json`;

const generate = variant ? VARIANTS[variant] : scenarioOf;
const { MODEL_SEED } = process.env;
const countFrom = values["count-from"];
if (MODEL_SEED !== undefined) process.exitCode = await runOne(Number(MODEL_SEED));
else process.exitCode = await (countFrom === undefined ? runMany() : countFailures(Number(countFrom)));

async function runOne(seed: number): Promise<number> {
  const outcome = await simulate(generate(seed, delivery));
  if (outcome.violation === undefined) {
    console.log(values.whole ? outcome.transcript.join("\n") : "no violation");
    return 0;
  }
  console.log(report(values.whole ? outcome : await shrink(outcome)));
  return 1;
}

async function countFailures(firstSeed: number): Promise<number> {
  const lastSeed = firstSeed + Number(values.sequences) - 1;
  const invariants: string[] = [];
  for (let seed = firstSeed; seed <= lastSeed; seed += 1) {
    const { violation } = await simulate(generate(seed, delivery));
    if (violation === undefined) continue;
    invariants.push(invariantOf(violation));
    console.log(`seed ${seed}: ${invariants.at(-1)}`);
  }
  console.log(`${invariants.length} of the seeds ${firstSeed} to ${lastSeed} failed, ${delivery}`);
  for (const [invariant, { length }] of Map.groupBy(invariants, String))
    console.log(`${length}\t${invariant}`);
  return invariants.length === 0 ? 0 : 1;
}

async function runMany(): Promise<number> {
  const wanted = Number(values.sequences);
  const endMs =
    values.minutes === "0" ? Number.POSITIVE_INFINITY : Date.now() + Number(values.minutes) * 60_000;
  const total = { ...readTotal(totalPath, NO_TOTAL) };
  const flag = variant ? ` --${variant}` : "";
  let failures = 0;
  const isDone = () =>
    total.sequences >= wanted || Date.now() >= endMs || failures >= Number(values.failures);
  console.log(`${total.sequences} seeds so far, continuing with seed ${total.nextSeed}, up to ${wanted}`);
  while (!isDone()) {
    const seed = total.nextSeed++;
    const before = process.cpuUsage();
    const outcome = await simulate(generate(seed, delivery));
    const { user, system } = process.cpuUsage(before);
    total.cpuSeconds += (user + system) / 1e6;
    total.sequences += 1;
    for (const key of ["contents", "deliveries", "losses"] as const) total[key] += outcome[key];
    if (outcome.violation !== undefined) {
      failures += 1;
      total.failed = [...total.failed, seed];
      console.log(report(await shrink(outcome)));
      console.log(`to replay: MODEL_SEED=${seed} npm run soak -- file-input --delivery ${delivery}${flag}`);
    }
    if (total.sequences % SEEDS_PER_SAVE === 0 || isDone()) save(total);
  }
  return failures === 0 ? 0 : 1;
}

function save(total: typeof NO_TOTAL): void {
  const { sequences, cpuSeconds, deliveries, losses, failed } = total;
  const sequencesPerCpuSecond = perCpuSecond(sequences, cpuSeconds);
  writeTotal(totalPath, { ...total, sequencesPerCpuSecond });
  console.log(
    `${sequences} seeds, ${deliveries} deliveries, ${losses} loss records, ${sequencesPerCpuSecond} seeds per CPU second, ${failed.length} failed`,
  );
}

function parseDelivery(text: string): "at-least-once" | "exactly-once" {
  if (text === "at-least-once" || text === "exactly-once") return text;
  console.error(`Cannot use --delivery ${text}: expected at-least-once or exactly-once`);
  process.exit(2);
}
