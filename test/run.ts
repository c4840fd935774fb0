import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import os from "node:os";
import path from "node:path";
import process from "node:process";
import { run } from "node:test";
import { spec } from "node:test/reporters";
import { pathToFileURL } from "node:url";
import { parseArgs } from "node:util";
import { PROGRAMS_VARIABLE } from "./support/process.ts";
import { brokerUsers, longestFirst, programStarters, quickTests } from "./support/runner/kinds-of-tests.ts";

/**
 * Runs test files: the long ones first, each in a process of its own, then the quick ones, many in one process.
 *
 *   npm test                                       all of them
 *   npm run test:quick                             only the quick ones
 *   node test/run.ts test/unit/base test/tidy.test.ts   those that are named, by file or folder
 *   TEST_PROGRAMS=$PWD node test/run.ts …          with commands that start from the source, and not from the packages' bundles
 */
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { quick: { type: "boolean", default: false } },
});

const root = path.resolve(import.meta.dirname, "..");
const cache = path.join(root, ".cache");
const CORES = Math.max(2, os.availableParallelism());
/** Quick tests of rotation wait for the kernel's clock half of their time. So more of them run than there are cores. */
const QUICK_PROCESSES = values.quick ? 2 * CORES : CORES;
/** For one test. */
const TIMEOUT_MS = 300_000;
const read = (file: string) => readFileSync(path.join(root, file), "utf8");

// Half of the time of a small test is the compiling of what it imports: Node keeps that.
process.env.NODE_COMPILE_CACHE ??= path.join(cache, "compiled");

const named = namedFiles();
const quick = quickTests(named, read);
const long = values.quick ? [] : longestFirst(named, read).filter((file) => !quick.includes(file));
if (long.length + quick.length === 0) {
  console.error(`No test file is named ${positionals.join(" ")}`);
  process.exitCode = 2;
} else {
  if (long.some(programStarters(read)))
    process.env[PROGRAMS_VARIABLE] ??= await (await import("./support/built-package.ts")).builtPackage();
  const results = run({
    files: [...long.map((file) => path.join(root, file)), ...bundles(quick)],
    cwd: root,
    // The long ones wait much: for a broker to start, for a leader to be elected.
    concurrency: values.quick ? QUICK_PROCESSES : CORES + 2,
    timeout: TIMEOUT_MS,
    execArgv: [
      "--disable-warning=TimeoutNegativeWarning",
      `--import=${path.join(root, "test/support/runner/exit-watchdog.ts")}`,
    ],
    // Starts the broker that they share.
    ...(long.some(brokerUsers(read)) && {
      globalSetupPath: path.join(root, "test/support/runner/shared-kafka.ts"),
    }),
  });
  results.on("test:fail", () => {
    process.exitCode = 1;
  });
  results.compose(spec).pipe(process.stdout);
}

function namedFiles(): string[] {
  const wanted = positionals.map((name) => path.relative(root, path.resolve(name)));
  return readdirSync(path.join(root, "test"), { recursive: true, encoding: "utf8" })
    .map((name) => `test/${name}`)
    .filter((file) => file.endsWith(".test.ts"))
    .filter((file) => wanted.length === 0 || wanted.some((name) => `${file}/`.startsWith(`${name}/`)));
}

/** A file for each process, that imports its share of the tests: to start a process takes longer than most of them. */
function bundles(tests: readonly string[]): string[] {
  mkdirSync(cache, { recursive: true });
  const shares = Array.from({ length: QUICK_PROCESSES }, (_, share) =>
    tests.filter((_file, index) => index % QUICK_PROCESSES === share),
  );
  return shares
    .filter((share) => share.length > 0)
    .map((share, index) => {
      const bundle = path.join(cache, `quick-tests-${index + 1}.js`);
      const imports = share.map(
        (file) => `import ${JSON.stringify(pathToFileURL(path.join(root, file)))};\n`,
      );
      writeFileSync(bundle, imports.join(""));
      return bundle;
    });
}
