import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { availableParallelism, cpus } from "node:os";
import { basename, join } from "node:path";
import { Command, InvalidArgumentError } from "commander";
import { packageVersion } from "../base/version.ts";
import { builtPackage } from "../test/support/built-package.ts";
import type { BinName } from "../test/support/process.ts";
import type { BenchContext, Benchmark } from "./runner/benchmark.ts";
import { cleanUpOnSignals } from "./runner/clean-up.ts";
import { publishedTable, tableOf } from "./runner/table.ts";

const EXIT_USAGE = 2;
const PAGE = join(import.meta.dirname, "RESULTS.md");
const ENDING = ".bench.ts";

let built: Promise<string> | undefined;

const { names, ...options } = parseOptions(
  readdirSync(import.meta.dirname).flatMap((file) => (file.endsWith(ENDING) ? basename(file, ENDING) : [])),
);
const context: BenchContext = { ...options, command: builtCommand };
cleanUpOnSignals();

for (const name of names) {
  console.error(name);
  try {
    const { benchmark } = (await import(`./${name}${ENDING}`)) as { readonly benchmark: Benchmark };
    const rows = await benchmark(context);
    console.log(`\n${tableOf(rows)}`);
    if (!context.isQuick) updatePage(name, publishedTable(rows));
  } catch (error) {
    console.error(`${name} has failed:`, error);
    process.exitCode = 1;
  }
}

/** Uses the packaged commands, because a clone strips types at every start, a cost that users do not pay. */
async function builtCommand(program: BinName): Promise<readonly [string, ...string[]]> {
  built ??= builtPackage();
  return [join(await built, "usr", "bin", program)];
}

/** Replaces the text between the benchmark's markers in RESULTS.md. */
function updatePage(name: string, table: string): void {
  const machine = `${availableParallelism()} cores of ${cpus()[0]?.model}, Node ${process.versions.node}`;
  const block = `<!-- ${name} -->\n${table}\n\`npm run bench -- ${name} --rounds ${context.rounds}\` on ${machine}, logagent ${packageVersion()}.\n<!-- end -->`;
  const page = readFileSync(PAGE, "utf8");
  const place = new RegExp(`<!-- ${name} -->.*?<!-- end -->`, "s");
  writeFileSync(PAGE, place.test(page) ? page.replace(place, () => block) : `${page}\n${block}\n`);
}

/** Parses the command line of `npm run bench`. Exits after printing the help or a usage error. */
function parseOptions(
  all: readonly string[],
): Pick<BenchContext, "rounds" | "isQuick"> & { readonly names: readonly string[] } {
  const command = new Command("npm run bench --")
    .description("Run benchmarks against peers, and write the results to bench/RESULTS.md")
    .argument("[names...]", `benchmark names or prefixes (default: all): ${all.join(", ")}`)
    .option("--rounds <n>", "runs per contestant", wholeNumber, 3)
    .option("--quick", "run one short round, and don't record it", false)
    .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : EXIT_USAGE))
    .parse();
  const prefixes = command.args.length === 0 ? all : command.args;
  const unknown = prefixes.find((begin) => !all.some((name) => name.startsWith(begin)));
  if (unknown !== undefined)
    command.error(`error: no benchmark "${unknown}", expected one of: ${all.join(", ")}`);
  const { rounds, quick } = command.opts<{ readonly rounds: number; readonly quick: boolean }>();
  return {
    names: all.filter((name) => prefixes.some((begin) => name.startsWith(begin))),
    rounds: quick ? 1 : rounds,
    isQuick: quick,
  };
}

function wholeNumber(text: string): number {
  if (!/^[1-9]\d*$/.test(text)) throw new InvalidArgumentError("Expected a whole number of 1 or more.");
  return Number(text);
}
