import { writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { ensureClassArchive } from "../../support/kafka/broker.ts";
import { seededRandom } from "../../support/simulation/seeded-random.ts";
import { Audit } from "./audit.ts";
import { type FaultFixture, openFaultFixture } from "./fault-fixture.ts";
import { FAULTS, type Fault, shuffled } from "./faults.ts";
import { FILES } from "./numbered-logs.ts";

const ARRIVAL_LIMIT_MS = 60_000;
/** The last check rereads all topics from the beginning. */
const RECOUNT_LIMIT_MS = 300_000;
/** The run is aborted if one step takes this long. */
const STEP_LIMIT_MS = 600_000;
const METRICS_TIMEOUT_MS = 5_000;
const LOG_LINES_SHOWN = 20;
const EXIT = { passed: 0, violation: 1, broken: 2 };

interface Plan {
  readonly seed: number;
  readonly faults: number;
  readonly kinds: readonly (readonly [string, Fault])[];
  readonly agentLog: string | undefined;
}

const watchdog = setTimeout(() => {
  console.error(`The run is stuck: one step took more than ${STEP_LIMIT_MS} ms`);
  process.exit(EXIT.broken);
}, STEP_LIMIT_MS);

try {
  process.exitCode = (await run(readPlan())) ? EXIT.passed : EXIT.violation;
} catch (error) {
  console.error(error);
  process.exitCode = EXIT.broken;
}
// kafkajs may leave a timer running after a consumer has failed.
process.exit();

function readPlan(): Plan {
  const text = { type: "string" } as const;
  const { values } = parseArgs({ options: { seed: text, faults: text, kinds: text, "agent-log": text } });
  const kinds = (values.kinds?.split(",") ?? Object.keys(FAULTS)).map((kind) => {
    const found = Object.entries(FAULTS).find(([name]) => name === kind);
    if (found !== undefined) return found;
    throw new Error(`The kind "${kind}" is unknown: the kinds are ${Object.keys(FAULTS).join(", ")}`);
  });
  const { seed = "1", faults = String(kinds.length) } = values;
  if (!/^\d+$/.test(seed)) throw new Error(`--seed is "${seed}", expected a whole number`);
  if (!/^[1-9]\d*$/.test(faults)) throw new Error(`--faults is "${faults}", expected a whole number above 0`);
  return { seed: Number(seed), faults: Number(faults), kinds, agentLog: values["agent-log"] };
}

async function run(plan: Plan): Promise<boolean> {
  console.log(`Seed ${plan.seed} injects ${plan.faults} faults.`);
  await ensureClassArchive();
  await using fixture = await openFaultFixture();
  try {
    const hasPassed = await runFaults(fixture, plan);
    console.log(
      `Seed ${plan.seed} has ${hasPassed ? "passed" : "FAILED"}. ${fixture.logs.written * FILES.length} lines were written.`,
    );
    return hasPassed;
  } finally {
    if (plan.agentLog !== undefined) writeFileSync(plan.agentLog, fixture.agent.running().output());
  }
}

/** Stops at the first violation, because every later check would report it again. */
async function runFaults(fixture: FaultFixture, plan: Plan): Promise<boolean> {
  const { cluster } = fixture;
  const random = seededRandom(plan.seed);
  const audit = new Audit(cluster.direct);
  if (!(await check(fixture, audit, { title: "start", detail: "no fault" }))) return false;
  for (let injected = 0; injected < plan.faults;) {
    for (const [kind, fault] of shuffled(plan.kinds, random).slice(0, plan.faults - injected)) {
      injected += 1;
      // Two overlapping broker faults could lose lines through no fault of the agent.
      await cluster.settled();
      const [broker = cluster.brokers[0]] = shuffled(cluster.brokers, random);
      const { detail, restore } = await fault({ fixture, random, broker });
      if (!(await check(fixture, audit, { title: `${injected} ${kind}`, detail }))) return false;
      await restore?.();
    }
  }
  await cluster.settled();
  if (!(await check(fixture, audit, { title: "end", detail: "all is restored" }))) return false;
  return check(fixture, new Audit(cluster.direct), {
    title: "recount",
    detail: "from the beginning",
    limitMs: RECOUNT_LIMIT_MS,
  });
}

/** Waits for all lines written so far, and prints the result. */
async function check(
  fixture: FaultFixture,
  audit: Audit,
  step: { readonly title: string; readonly detail: string; readonly limitMs?: number },
): Promise<boolean> {
  const { title, detail, limitMs = ARRIVAL_LIMIT_MS } = step;
  watchdog.refresh();
  fixture.logs.write(1);
  const verdict = await audit.check({ written: fixture.logs.written, limitMs });
  const { missing, twice, outOfOrder, foreign, waitedMs } = verdict;
  const counts = `missing ${missing}  twice ${twice}  out of order ${outOfOrder}  foreign ${foreign}`;
  console.log(`${title.padEnd(20)}${(waitedMs / 1_000).toFixed(1).padStart(5)} s  ${counts}  (${detail})`);
  if (missing + twice + outOfOrder + foreign === 0 && waitedMs <= limitMs) return true;
  console.log(verdict.flawedFiles.join("\n"));
  if (audit.readerError !== undefined) console.log(`The reader had a failure: ${audit.readerError}`);
  const logTail = fixture.agent.running().output().trimEnd().split("\n").slice(-LOG_LINES_SHOWN);
  console.log(`The end of the agent's log:\n${logTail.join("\n")}`);
  console.log(`The agent counts:\n${await unacknowledged(fixture)}`);
  return false;
}

/** These metrics distinguish lines that the agent still holds from lines that it considers delivered. */
async function unacknowledged({ agent }: FaultFixture): Promise<string> {
  try {
    const response = await fetch(`http://${agent.http}/metrics`, {
      signal: AbortSignal.timeout(METRICS_TIMEOUT_MS),
    });
    return (
      (await response.text())
        .match(/^logagent_(?:bytes_behind|in_flight|dead_letters).* [1-9]\d*$/gm)
        ?.join("\n") ?? "Nothing waits."
    );
  } catch (error) {
    return `It does not answer: ${error}`;
  }
}
