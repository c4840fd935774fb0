// Runs the tests that depend on TEST_SEED, with a new seed in each round. It stops at the first round that fails.
//
//   npm run soak -- tests --rounds 20                those that need only npm
//   npm run soak -- tests --seed 17 test/e2e         those in these folders or files, from this seed on
import { spawnSync } from "node:child_process";
import { randomInt } from "node:crypto";
import { globSync, readFileSync } from "node:fs";
import path from "node:path";
import process from "node:process";
import { parseArgs } from "node:util";
import { root } from "../../../scripts/build/dependency-cache.js";

const DEFAULT_PATHS = ["test/unit", "test/simulation", "test/integration"];
/** An import of fast-check, of seed.ts, or of the fuzzers' helpers. */
const SEEDED_IMPORT = /from "(?:fast-check|[^"]*\/(?:seed|seeds|fuzz)\.ts)"/;
/** Some tests count up from the seed, so rounds are this far apart. */
const SEEDS_PER_ROUND = 1_000_003;
const SEED_MAX = 2 ** 31;

process.exitCode = main();

function main(): number {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      rounds: { type: "string", default: "1" },
      seed: { type: "string", default: String(randomInt(SEED_MAX)) },
    },
  });
  const paths = positionals.length > 0 ? positionals.map((name) => path.relative(root, name)) : DEFAULT_PATHS;
  const files = seededFiles(paths);
  if (files.length === 0) {
    console.error(`No seeded tests found in ${paths.join(", ")}`);
    return 2;
  }
  if (!/^\d+$/.test(values.rounds) || !/^\d+$/.test(values.seed)) {
    console.error(`--rounds and --seed must be whole numbers, but are ${values.rounds} and ${values.seed}`);
    return 2;
  }
  for (let round = 0; round < Number(values.rounds); round++) {
    const seed = (Number(values.seed) + round * SEEDS_PER_ROUND) % SEED_MAX;
    console.log(`Round ${round + 1}: ${files.length} files with TEST_SEED=${seed}`);
    const env = { ...process.env, TEST_SEED: String(seed) };
    const { status } = spawnSync(process.execPath, ["test/run.ts", ...files], {
      cwd: root,
      env,
      stdio: "inherit",
    });
    if (status === 0) continue;
    console.error(`To replay: TEST_SEED=${seed} npx node test/run.ts FILE`);
    return 1;
  }
  return 0;
}

function seededFiles(paths: readonly string[]): string[] {
  return globSync("test/**/*.test.ts", { cwd: root })
    .filter((file) => paths.some((name) => `${file}/`.startsWith(`${name}/`)))
    .filter((file) => SEEDED_IMPORT.test(readFileSync(path.join(root, file), "utf8")));
}
