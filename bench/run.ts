import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { availableParallelism, cpus } from "node:os";
import { basename, join } from "node:path";
import { builtPackage } from "../test/support/built-package.ts";
import type { BinName } from "../test/support/process.ts";
import { cleanUpOnSignals } from "./runner/clean-up.ts";
import { parseOptions } from "./runner/options.ts";
import type { BenchContext, Benchmark } from "./runner/row.ts";
import { tableOf } from "./runner/table.ts";

const PAGE = join(import.meta.dirname, "../docs/performance.md");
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
    const table = tableOf(await benchmark(context));
    console.log(`\n${table}`);
    if (!context.isQuick) updatePage(name, table);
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

/** Replaces the text between the benchmark's markers in docs/performance.md. */
function updatePage(name: string, table: string): void {
  const machine = `${availableParallelism()} cores of ${cpus()[0]?.model}, Node ${process.versions.node}`;
  const block = `<!-- ${name} -->\n${table}\n\`npm run bench -- ${name} --rounds ${context.rounds}\` on ${machine}.\n<!-- end -->`;
  const page = readFileSync(PAGE, "utf8");
  const place = new RegExp(`<!-- ${name} -->.*?<!-- end -->`, "s");
  writeFileSync(PAGE, place.test(page) ? page.replace(place, () => block) : `${page}\n${block}\n`);
}
