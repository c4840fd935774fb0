import { parseArgs } from "node:util";
import { runFleet } from "./identities/run-fleet.ts";
import { runWorld } from "./rollouts/run-world.ts";

/**
 * Runs the rollout simulation: `npm run soak -- fleet --seeds 5000`, or `--from 17 --seeds 1` to replay one seed.
 * `--agents 2000` sets the fleet size. `--identities` runs the simulation of addresses and clones instead.
 */
const { values } = parseArgs({
  options: {
    from: { type: "string", default: "1" },
    seeds: { type: "string", default: "500" },
    agents: { type: "string" },
    identities: { type: "boolean", default: false },
  },
});
const FAILURES_MAX = 10;

const from = wholeNumber("from");
const seeds = wholeNumber("seeds");
const size = values.agents === undefined ? {} : { agents: wholeNumber("agents") };
const totals = new Map<string, number>();
let done = 0;
let failures = 0;
for (; done < seeds && failures < FAILURES_MAX; done += 1) {
  const seed = from + done;
  const outcome = await (values.identities ? runFleet(seed) : runWorld(seed, size));
  const { scenario, failure } = outcome;
  if ("counts" in outcome)
    for (const [what, n] of outcome.counts) totals.set(what, (totals.get(what) ?? 0) + n);
  if (failure !== undefined) failures += 1;
  if (failure !== undefined || seeds === 1)
    console.log([`seed ${seed}: ${failure ?? "all invariants hold"}`, ...scenario].join("\n  "));
}
for (const what of [...totals.keys()].sort()) console.log(`${String(totals.get(what)).padStart(7)} ${what}`);
console.log(`${done} seeds from ${from}, ${failures} failed`);
process.exitCode = failures === 0 ? 0 : 1;

function wholeNumber(option: "from" | "seeds" | "agents"): number {
  const text = values[option] ?? "";
  if (/^[1-9]\d*$/.test(text)) return Number(text);
  console.error(`Cannot use --${option} ${text}: expected a whole number from 1 on`);
  process.exit(2);
}
