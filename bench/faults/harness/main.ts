import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { Command, Option } from "commander";
import { DependencyError, root } from "../../../scripts/build/dependency-cache.js";
import { builtPackage } from "../../../test/support/built-package.ts";
import { ensureKafka, ensureLogrotate } from "../../../test/support/deps/programs.js";
import { startLogstore } from "../../../test/support/harness.ts";
import { temporaryFolder } from "../../../test/support/process.ts";
import { cleanUpOnSignals } from "../../runner/clean-up.ts";
import { fromDebian } from "../../shipping/peers.ts";
import { FAULTS } from "./faults.ts";
import { runTrials } from "./run-trials.ts";
import { agents, fromScript, PEERS } from "./shippers.ts";
import {
  countTable,
  differences,
  type Outcome,
  publishedTables,
  verdictTable,
  withCells,
  withTable,
} from "./table.ts";

const RESULT = join(import.meta.dirname, "../result.json");

const command = new Command("node bench/faults/run.ts")
  .description("Runs the same faults against each shipper, and counts what arrives in Kafka.")
  .addOption(new Option("--fault <name...>", "only these faults").choices(FAULTS.map(({ name }) => name)))
  .option("--shipper <name...>", "only these shippers, by column name")
  .option(
    "--also <program...>",
    "more shippers, as scripts that take a glob, a broker, a topic and a directory",
  )
  .option("--keep <folder>", "keep logs, configs and each shipper's output in this directory")
  .addOption(
    new Option("--record", "write the measured cells to result.json and the docs").conflicts("also"),
  );
const options = command
  .parse()
  .opts<{ fault?: string[]; shipper?: string[]; also?: string[]; keep?: string; record?: true }>();

cleanUpOnSignals();
try {
  report(await measure());
} catch (error) {
  console.error(error instanceof DependencyError ? `${error.message}\n${error.output}` : error);
  // Exit explicitly, to stop the trials that are still running.
  process.exit(1);
}

async function measure(): Promise<Outcome[]> {
  const others = (options.also ?? []).map(fromScript);
  for (const ensure of [ensureKafka, ensureLogrotate, fromDebian]) await ensure();
  const program = join(await builtPackage(), "logagent/bin.js");
  await using store = await startLogstore();
  const all = [...agents({ program, store: store.endpoint }), ...PEERS, ...others];
  const names = all.map(({ name }) => name);
  const unknown = options.shipper?.find((name) => !names.includes(name));
  if (unknown !== undefined)
    command.error(`Unknown shipper "${unknown}". Expected one of: ${names.join("; ")}`);
  if (new Set(names).size < names.length)
    command.error(`Two shippers have the same name: ${names.join("; ")}`);
  if (options.keep !== undefined) mkdirSync(options.keep, { recursive: true });
  return await runTrials(
    FAULTS.filter(({ name }) => options.fault?.includes(name) ?? true),
    all.filter(({ name }) => options.shipper?.includes(name) ?? true),
    options.keep === undefined ? temporaryFolder("faults") : mkdtempSync(resolve(options.keep, "run-")),
  );
}

function report(outcomes: readonly Outcome[]): void {
  console.error(`\n${countTable(outcomes)}`);
  process.stdout.write(verdictTable(outcomes));
  if (options.record) {
    const all = withCells(
      JSON.parse(readFileSync(RESULT, "utf8")),
      outcomes,
      FAULTS.map(({ title }) => title),
    );
    writeFileSync(RESULT, `${JSON.stringify(all, undefined, 2)}\n`);
    for (const [page, table] of publishedTables(all)) {
      const file = join(root, page);
      writeFileSync(file, withTable(readFileSync(file, "utf8"), table));
    }
  }
  for (const difference of differences(outcomes, JSON.parse(readFileSync(RESULT, "utf8")))) {
    console.error(difference);
    process.exitCode = 1;
  }
}
