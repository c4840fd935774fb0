// Starts a long seeded run: `npm run soak -- NAME [OPTIONS]`. Each program documents its options.
import process from "node:process";

const RUNS: Readonly<Record<string, readonly [program: string, example: string]>> = {
  tests: ["./support/runner/new-seeds.ts", "--rounds 20 [FOLDER_OR_FILE...]"],
  raft: ["./simulation/raft/run.ts", "--seeds 100000"],
  "file-input": ["./simulation/file-input/run.ts", "--sequences 100000 [--delivery exactly-once]"],
  races: ["./simulation/file-input/races/run.ts", "--sequences 5000"],
  "take-over": ["./simulation/take-over/run.ts", "--seeds 10000"],
  transactions: ["./simulation/transactions/run.ts", "--sequences 20000"],
  fleet: ["./simulation/fleet/run.ts", "--seeds 5000 [--identities]"],
  differential: ["./compat/differential/run.ts", "--operations 1000000"],
  cluster: ["./compat/cluster/rounds.ts", "--rounds 200 --state FILE"],
  rotation: ["./e2e/rotation/rounds.ts", "--rounds 200 --state FILE"],
  "exactly-once": ["./e2e/rotation/exactly-once/rounds.ts", "--rounds 200 --state FILE"],
  "kafka-faults": ["./e2e/kafka-faults/run.ts", "--seed 17"],
};

const [name = ""] = process.argv.splice(2, 1);
const [program] = Object.hasOwn(RUNS, name) ? (RUNS[name] ?? []) : [];
if (program === undefined) {
  const examples = Object.entries(RUNS).map(([run, [, example]]) => `  npm run soak -- ${run} ${example}`);
  if (name !== "") console.error(`Unknown run "${name}".`);
  console.error(["Usage: npm run soak -- NAME [OPTIONS]", "", ...examples].join("\n"));
  process.exitCode = 2;
} else {
  await import(program);
}
