// Runs test suites, folders or files. Without arguments it runs all suites.
//
//   node test/run.ts test/unit test/integration
//   node test/run.ts test/unit/store/wal/wal.test.ts
//   node test/run.ts --quick                    only the tests of `npm test`
//   node test/run.ts --rest test/unit           only the tests that `npm test` leaves out
//   node test/run.ts --verbose test/unit/base   prints each test with its duration, and all output
//   node test/run.ts --download test/e2e        only checks the tools and fills the download cache
//   TEST_PROGRAMS=$PWD node test/run.ts …       starts the commands from source instead of from bundles
import { spawnSync } from "node:child_process";
import { globSync, writeFileSync } from "node:fs";
import os from "node:os";
import path from "node:path";
import process from "node:process";
import { pathToFileURL } from "node:url";
import { parseArgs } from "node:util";
import { DependencyError, root } from "../scripts/build/dependency-cache.js";
import { SUITES, type Suite } from "./suites.ts";
import { PROGRAMS_VARIABLE, temporaryFolder } from "./support/process.ts";
import { type Group, planPasses, type Scope } from "./support/runner/plan.ts";
import { runPasses } from "./support/runner/run-passes.ts";
import { minimalEnvironment, missingTools, requireExecutableTmp } from "./support/runner/tools.ts";

interface Selection extends Suite {
  readonly name: string;
  readonly files: readonly string[];
  readonly programs: readonly string[];
}

/** Tests spend much of their time waiting for a broker, an election or a file timestamp, so cores are oversubscribed. */
const CONCURRENCY = Math.max(2, os.availableParallelism()) + 2;
const TEST_TIMEOUT_MS = 300_000;
const STALL_MS_MAX = 1_800_000;
/** kafkajs sets negative timeouts. */
const NODE_FLAGS = ["--disable-warning=TimeoutNegativeWarning"];
const TEST_FILE_FLAGS = [
  ...NODE_FLAGS,
  // No core is free for the collector's helper threads, which then only wait for each other.
  "--single-threaded-gc",
  `--import=${import.meta.resolve("./support/runner/untracked-promises.ts")}`,
  `--import=${import.meta.resolve("./support/runner/seed-fast-check.ts")}`,
  `--import=${import.meta.resolve("./support/runner/exit-watchdog.ts")}`,
];

process.env.NODE_COMPILE_CACHE ??= path.join(root, ".cache", "compiled");
try {
  process.exitCode = await main();
} catch (error) {
  if (!(error instanceof DependencyError)) throw error;
  console.error(`\n${error.message}\n${error.output}`);
  process.exitCode = 1;
}

async function main(): Promise<number> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      download: { type: "boolean" },
      quick: { type: "boolean" },
      rest: { type: "boolean" },
      verbose: { type: "boolean", default: false },
    },
  });
  const scope = scopeOf(values);
  const paths = positionals.map((name) => path.relative(root, path.resolve(name)));
  const unknown = paths.filter((name) => select([name], scope).length === 0);
  if (unknown.length > 0) {
    console.error(`No tests found in ${unknown.join(", ")}`);
    return 2;
  }
  const suites = select(paths.length > 0 ? paths : ["test"], scope);
  requireTools(suites);
  requireExecutableTmp();
  await download(suites);
  if (values.download) return 0;

  // Copied now, because runTestFiles() adds its broker and its bundles to the environment.
  const env = { ...process.env };
  let hasPassed = await runTestFiles(
    suites.filter(({ files }) => files.length > 0),
    { scope, isVerbose: values.verbose },
  );
  for (const program of suites.flatMap(({ programs }) => programs)) {
    const { status } = spawnSync(process.execPath, [...NODE_FLAGS, program], {
      cwd: root,
      env,
      stdio: "inherit",
    });
    if (status !== 0) console.error(`${program} failed`);
    hasPassed &&= status === 0;
  }
  return hasPassed ? 0 : 1;
}

function scopeOf({ quick, rest }: { readonly quick?: boolean; readonly rest?: boolean }): Scope {
  if (quick === rest) return "all";
  return quick ? "quick" : "rest";
}

/** The suites that have tests under `paths`, each with only those tests. */
function select(paths: readonly string[], scope: Scope): Selection[] {
  const isSelected = (file: string) => paths.some((name) => `${file}/`.startsWith(`${name}/`));
  return Object.entries<Suite>(SUITES)
    .map(([name, suite]) => ({
      ...suite,
      name,
      files: globSync(`test/${name}/**/*.test.ts`, { cwd: root }).filter(isSelected).sort(),
      programs: scope === "quick" ? [] : (suite.programs ?? []).filter(isSelected),
    }))
    .filter((suite) => planPasses([suite], scope).length + suite.programs.length > 0);
}

function requireTools(suites: readonly Selection[]): void {
  const problems = suites.flatMap(({ name, tools }) => {
    const missing = missingTools(tools);
    return missing.length === 0 ? [] : [[`The ${name} suite needs:`, ...missing].join("\n  ")];
  });
  if (problems.length > 0) throw new DependencyError(problems.join("\n"));
}

async function download(suites: readonly Selection[]): Promise<void> {
  const downloads = new Set(suites.flatMap(({ downloads }) => downloads));
  // A terminal shows the progress of one command at a time.
  if (process.stderr.isTTY) for (const ensure of downloads) await ensure();
  // After a failure the others finish, so that no child process is left behind.
  for (const outcome of await Promise.allSettled([...downloads].map((ensure) => ensure())))
    if (outcome.status === "rejected") throw outcome.reason;
}

async function runTestFiles(
  suites: readonly Selection[],
  { scope, isVerbose }: { readonly scope: Scope; readonly isVerbose: boolean },
): Promise<boolean> {
  if (suites.length === 0) return true;
  if (suites.some(({ name }) => name !== "unit"))
    process.env[PROGRAMS_VARIABLE] ??= await (await import("./support/built-package.ts")).builtPackage();
  if (suites.every(({ tools }) => tools.length === 0)) Object.assign(process.env, minimalEnvironment());

  const passes = planPasses(suites, scope).map((pass) => ({ ...pass, groups: pass.groups.map(withShards) }));
  process.chdir(root);
  return runPasses(passes, {
    isVerbose,
    stallMsMax: STALL_MS_MAX,
    concurrency: CONCURRENCY,
    timeout: TEST_TIMEOUT_MS,
    execArgv: TEST_FILE_FLAGS,
    ...(suites.some(({ hasSharedKafka }) => hasSharedKafka) && {
      globalSetupPath: path.join(import.meta.dirname, "support/runner/shared-kafka.ts"),
    }),
  });
}

function withShards({ title, files }: Group): Group {
  return { title, files: files.every((file) => file.startsWith("test/unit/")) ? shards(files) : files };
}

/** Unit test files share a few processes, because each process spends seconds on loading the same modules. */
function shards(files: readonly string[]): string[] {
  const folder = temporaryFolder("unit");
  const groups = Map.groupBy(files, (_file, index) => index % CONCURRENCY);
  return [...groups].map(([index, group]) => {
    const shard = path.join(folder, `unit-${index + 1}.mjs`);
    const urls = group.map((file) => pathToFileURL(path.join(root, file)));
    writeFileSync(shard, urls.map((url) => `import ${JSON.stringify(url)};\n`).join(""));
    return shard;
  });
}
