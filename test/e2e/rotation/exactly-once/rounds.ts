import { parseArgs } from "node:util";
import { readTotal, writeTotal } from "../../../support/running-total.ts";
import { startBed } from "./bed.ts";
import { planOf } from "./plan.ts";
import { playWave, type WaveResult } from "./wave.ts";

/** Plays rounds until the state file has as many as are asked for. README.md tells the options. Ends with 1 when a round broke a promise. */
interface State {
  rounds: number;
  nextSeed: number;
  seconds: number;
  byMode: Record<string, number>;
  totals: Record<string, number>;
  failed: { seed: number; mode: string; violations: readonly string[] }[];
}

/** So many waves share a broker. A broker that was killed reads all its partitions when it starts. */
const WAVES_OF_A_BROKER = 5;

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "200" },
    state: { type: "string" },
    seed: { type: "string" },
    delivery: { type: "string", default: "exactly-once" },
    together: { type: "string", default: "10" },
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
const roundsLeft = () => Number(values.rounds) - state.rounds;
const isMore = () => roundsLeft() > 0 && process.uptime() < Number(values.minutes) * 60;

for (let brokers = 0; isMore(); brokers += 1) {
  const transactionVersion = version === "1" || (version === undefined && brokers % 2 === 1) ? 1 : 2;
  await using bed = await startBed({ wires: together, transactionVersion });
  for (let wave = 0; wave < WAVES_OF_A_BROKER && isMore(); wave += 1) {
    const length = Math.min(together, roundsLeft());
    const plans = Array.from({ length }, (_, index) => planOf(state.nextSeed + index));
    add(await playWave(plans, { ...options, bed }), transactionVersion);
    if (stateFile !== undefined) writeTotal(stateFile, state);
  }
}
console.log(`${state.rounds} rounds in ${state.seconds} s. ${state.failed.length} broke a promise.`);
console.table(state.totals);
for (const { seed, mode, violations } of state.failed) console.log(`seed ${seed}, ${mode}: ${violations[0]}`);
if (state.failed.length > 0) process.exitCode = 1;

function add({ rounds, isBrokerKilled }: WaveResult, transactionVersion: number): void {
  for (const { plan, figures, violations } of rounds) {
    const { seed, mode } = plan;
    console.log(`seed ${seed}, ${mode}: ${JSON.stringify(figures)}`);
    for (const text of violations) console.log(`  VIOLATION ${text}`);
    count(state.totals, figures);
    count(state.byMode, { [mode]: 1 });
    if (violations.length > 0) state.failed.push({ seed, mode, violations });
  }
  count(state.totals, {
    brokerKills: Number(isBrokerKilled),
    roundsWithBrokerKill: isBrokerKilled ? rounds.length : 0,
    [`roundsWithTransactionVersion${transactionVersion}`]: rounds.length,
  });
  state.rounds += rounds.length;
  state.nextSeed += rounds.length;
  state.seconds = secondsBefore + Math.round(process.uptime());
}

function count(totals: Record<string, number>, figures: Readonly<Record<string, number>>): void {
  for (const [name, value] of Object.entries(figures)) totals[name] = (totals[name] ?? 0) + value;
}
