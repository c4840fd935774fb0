import { once } from "node:events";
import { join } from "node:path";
import { errorMessage } from "../../../base/errors.ts";
import { abortOnStop, printUsage } from "../cli.ts";
import { lockWorkFolder } from "../work-folder.ts";
import { type FleetOptions, readFleetOptions, USAGE } from "./fleet-options.ts";
import { hostsOf } from "./hosts.ts";
import { LocalFleet } from "./local-fleet.ts";
import { LogWriter } from "./log-writer.ts";
import { printEnd, printNextSteps, runScenario } from "./scenario.ts";

/**
 * `npm run fleet`: runs a store and hundreds of local agents, and rolls out three changes. Leaves no process behind.
 * Exits with 0 only if the scenario succeeded and no line was lost, and with 2 for a usage error.
 */
const DEFAULT_FOLDER = join(import.meta.dirname, "../../../.fleet");

process.exitCode = await main(process.argv.slice(2));

async function main(argv: readonly string[]): Promise<number> {
  const options = readFleetOptions(argv);
  if (options === "help" || "problem" in options) return printUsage(options, USAGE);
  const stop = abortOnStop().signal;
  try {
    await using lock = await lockWorkFolder({ given: options.folder, defaultFolder: DEFAULT_FOLDER });
    await run(options, { folder: lock.folder, stop });
    return 0;
  } catch (error) {
    if (!stop.aborted) process.stderr.write(`\nThe demo failed: ${errorMessage(error)}\n`);
    return 1;
  }
}

async function run(
  options: FleetOptions,
  { folder, stop }: { readonly folder: string; readonly stop: AbortSignal },
) {
  await using fleet = await LocalFleet.open(folder);
  const hosts = hostsOf(folder, options.agents);
  using writer = new LogWriter(hosts);
  const signal = AbortSignal.any([stop, fleet.failed]);
  const demo = { fleet, hosts, writer, signal };
  try {
    await runScenario(demo);
  } catch (error) {
    signal.throwIfAborted();
    throw new Error(`${errorMessage(error)}\nThe store and agent logs are in ${folder}.`, {
      cause: error,
    });
  }
  if (!options.keep) return printEnd();
  writer.start();
  printNextSteps(demo);
  if (!signal.aborted) await once(signal, "abort");
  if (!stop.aborted) signal.throwIfAborted();
}
