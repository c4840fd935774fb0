import { parseArgs } from "node:util";
import { readTotal, writeTotal } from "../../../support/simulation/running-total.ts";
import { startFixture } from "./fixture.ts";
import { type Plan, planOf } from "./plan.ts";
import { type RoundResult, runRound } from "./round.ts";

/** Runs seeded rounds until the state file has `--rounds` of them. Exits with 1 if any failed. See README.md. */
interface State {
  rounds: number;
  nextSeed: number;
  seconds: number;
  byMode: Record<string, number>;
  totals: Record<string, number>;
  failed: { seed: number; mode: string; violations: readonly string[] }[];
}

/** Rounds per broker. Limited, because a killed broker recovers all its partitions on startup. */
const ROUNDS_OF_A_BROKER = 100;

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "200" },
    state: { type: "string" },
    seed: { type: "string" },
    delivery: { type: "string", default: "exactly-once" },
    together: { type: "string", default: "12" },
    megabytes: { type: "string", default: "0.2" },
    minutes: { type: "string", default: "1e9" },
    "transaction-version": { type: "string" },
  },
});
const { delivery, state: stateFile, "transaction-version": version } = values;
if (delivery !== "exactly-once" && delivery !== "at-least-once")
  throw new Error(`--delivery is "${delivery}", expected exactly-once or at-least-once`);
if (version !== undefined && version !== "1" && version !== "2")
  throw new Error(`--transaction-version is "${version}", expected 1 or 2`);
const together = Number(values.together);
const options = { delivery, bytesPerSecond: Number(values.megabytes) * 1e6, keepIn: stateFile } as const;
const nothing: State = { rounds: 0, nextSeed: 1, seconds: 0, byMode: {}, totals: {}, failed: [] };
const state = stateFile === undefined ? nothing : readTotal(stateFile, nothing);
if (values.seed !== undefined) state.nextSeed = Number(values.seed);
const secondsBefore = state.seconds;
let begun = state.rounds;
const isMore = () => begun < Number(values.rounds) && process.uptime() < Number(values.minutes) * 60;

for (let brokers = 0; isMore(); brokers += 1)
  await runOnOneBroker(version === "1" || (version === undefined && brokers % 2 === 1) ? 1 : 2);
console.log(`${state.rounds} rounds in ${state.seconds} s. ${state.failed.length} failed.`);
console.table(state.totals);
for (const { seed, mode, violations } of state.failed) console.log(`seed ${seed}, ${mode}: ${violations[0]}`);
if (state.failed.length > 0) process.exitCode = 1;

/** Runs one sequence of rounds per proxy. */
async function runOnOneBroker(transactionVersion: 1 | 2): Promise<void> {
  await using fixture = await startFixture({ proxies: together, transactionVersion });
  const last = begun + ROUNDS_OF_A_BROKER;
  let killsCounted = 0;
  await Promise.all(
    fixture.proxies.map(async (proxy) => {
      while (isMore() && begun < last) {
        const plan = planOf(state.nextSeed);
        state.nextSeed += 1;
        begun += 1;
        const result = await runRound({ ...options, fixture, proxy, plan });
        const brokerKills = fixture.broker.kills - killsCounted;
        killsCounted += brokerKills;
        add(plan, result, { brokerKills, [`roundsWithTransactionVersion${transactionVersion}`]: 1 });
      }
    }),
  );
}

function add(
  { seed, mode }: Plan,
  { stats, violations }: RoundResult,
  ofBroker: Record<string, number>,
): void {
  console.log(`seed ${seed}, ${mode}: ${JSON.stringify(stats)}`);
  for (const text of violations) console.log(`  VIOLATION ${text}`);
  count(state.totals, { ...stats, ...ofBroker });
  count(state.byMode, { [mode]: 1 });
  if (violations.length > 0) state.failed.push({ seed, mode, violations });
  state.rounds += 1;
  state.seconds = secondsBefore + Math.round(process.uptime());
  if (stateFile !== undefined) writeTotal(stateFile, state);
}

function count(totals: Record<string, number>, stats: Readonly<Record<string, number>>): void {
  for (const [name, value] of Object.entries(stats)) totals[name] = (totals[name] ?? 0) + value;
}
