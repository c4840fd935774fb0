import { join } from "node:path";
import { errorMessage } from "../../../base/errors.ts";
import { abortOnStop, printUsage } from "../cli.ts";
import { heading, say } from "../output.ts";
import { lockWorkFolder } from "../work-folder.ts";
import { type Destination, fileDestination } from "./destination.ts";
import { isStartedAtTerminal } from "./keep-running.ts";
import { DEFAULT_CONSOLE_PORT, LocalHost } from "./local-host.ts";
import { runScenario, runUntilStopped } from "./scenario.ts";
import { readTourOptions, type TourOptions, USAGE } from "./tour-options.ts";

/**
 * `npm start`: runs a store, an agent and two log writers in a local folder, narrates a scenario, and counts the
 * delivered lines. On a terminal it then keeps running, with the console. Exits with 0 only if no line was lost, and
 * with 2 for a usage error.
 */
const DEFAULT_FOLDER = join(import.meta.dirname, "../../../.tour");

process.exitCode = await main(process.argv.slice(2));

async function main(argv: readonly string[]): Promise<number> {
  const options = readTourOptions(argv);
  if (options === "help" || "problem" in options) return printUsage(options, USAGE);
  const { signal } = abortOnStop();
  try {
    await using lock = await lockWorkFolder({ given: options.folder, defaultFolder: DEFAULT_FOLDER });
    return await run(options, { folder: lock.folder, signal });
  } catch (error) {
    if (!signal.aborted) process.stderr.write(`\nThe demo failed: ${errorMessage(error)}\n`);
    return 1;
  }
}

async function run(
  options: TourOptions,
  { folder, signal }: { readonly folder: string; readonly signal: AbortSignal },
): Promise<number> {
  await using destination = await openDestination(options, folder);
  await using host = await LocalHost.open({
    ...options,
    folder,
    sink: destination.sink,
    useDefaultPorts: options.folder === undefined,
  });
  const demo = { host, destination, signal, keepRunning: options.keep || isStartedAtTerminal() };
  try {
    if ((await runScenario(demo)) > 0) return 1;
    if (demo.keepRunning) await runUntilStopped(demo);
    else {
      heading("Demo finished");
      say("To explore the web console, run npm start in a terminal, or: npm start -- --keep");
      say(
        `The console will be at http://127.0.0.1:${DEFAULT_CONSOLE_PORT} (or on another port, if that one is in use).`,
      );
    }
    return 0;
  } catch (error) {
    throw new Error(`${errorMessage(error)}\nThe store and agent logs are in ${folder}.`, {
      cause: error,
    });
  }
}

async function openDestination({ useKafka }: TourOptions, folder: string): Promise<Destination> {
  if (!useKafka) return fileDestination(join(folder, "out"));
  const { kafkaDestination } = await import("./kafka-destination.ts");
  return kafkaDestination({ topics: ["app_log", "api_log", "try_log"], folder, say });
}
