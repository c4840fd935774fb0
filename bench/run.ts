import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { availableParallelism, cpus } from "node:os";
import { basename, join } from "node:path";
import { builtPackage } from "../test/support/built-package.ts";
import type { BinName } from "../test/support/process.ts";
import { cleanUpOnSignals } from "./runner/clean-up.ts";
import { readOptions } from "./runner/options.ts";
import type { Benchmark, Setting } from "./runner/row.ts";
import { tableOf } from "./runner/table.ts";

const PAGE = join(import.meta.dirname, "../docs/performance.md");
const ENDING = ".bench.ts";

let built: Promise<string> | undefined;

const { names, ...options } = readOptions(
  readdirSync(import.meta.dirname).flatMap((file) => (file.endsWith(ENDING) ? basename(file, ENDING) : [])),
);
const setting: Setting = { ...options, command: builtCommand };
cleanUpOnSignals();

for (const name of names) {
  console.error(name);
  try {
    const { benchmark } = (await import(`./${name}${ENDING}`)) as { readonly benchmark: Benchmark };
    const table = tableOf(await benchmark(setting));
    console.log(`\n${table}`);
    if (!setting.isQuick) writeDown(name, table);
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
function writeDown(name: string, table: string): void {
  const machine = `${availableParallelism()} cores of ${cpus()[0]?.model}, Node ${process.versions.node}`;
  const block = `<!-- ${name} -->\n${table}\n\`npm run bench -- ${name} --rounds ${setting.rounds}\` on ${machine}.\n<!-- end -->`;
  const page = readFileSync(PAGE, "utf8");
  const place = new RegExp(`<!-- ${name} -->.*?<!-- end -->`, "s");
  writeFileSync(PAGE, place.test(page) ? page.replace(place, () => block) : `${page}\n${block}\n`);
}
