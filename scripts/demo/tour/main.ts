import { join } from "node:path";
import { errorMessage } from "../../../base/errors.ts";
import { answerUsage } from "../answer-usage.ts";
import { stopRequest } from "../stop-request.ts";
import { type Destination, fileDestination } from "./destination.ts";
import { LocalHost, USUAL_CONSOLE_PORT } from "./local-host.ts";
import { heading, say } from "./narrator.ts";
import { takeFolder } from "./own-folder.ts";
import { stayUp, tellScenario } from "./scenario.ts";
import { isStartedAtTerminal } from "./staying.ts";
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
  if (options === "help" || "problem" in options) return answerUsage(options, USAGE);
  const { signal } = stopRequest();
  try {
    await using lock = await takeFolder({ given: options.folder, usual: DEFAULT_FOLDER });
    return await perform(options, { folder: lock.folder, signal });
  } catch (error) {
    if (!signal.aborted) process.stderr.write(`\nThe tour stopped: ${errorMessage(error)}\n`);
    return 1;
  }
}

async function perform(
  options: TourOptions,
  { folder, signal }: { readonly folder: string; readonly signal: AbortSignal },
): Promise<number> {
  await using destination = await openDestination(options, folder);
  await using host = await LocalHost.open({
    ...options,
    folder,
    sink: destination.sink,
    hasUsualPorts: options.folder === undefined,
  });
  const stage = { host, destination, signal, stays: options.keeps || isStartedAtTerminal() };
  try {
    if ((await tellScenario(stage)) > 0) return 1;
    if (stage.stays) await stayUp(stage);
    else {
      heading("All of it ends now");
      say("No console runs now. To see one, run npm start at a terminal, or: npm start -- --keep");
      say(
        `Then the console is at http://127.0.0.1:${USUAL_CONSOLE_PORT} (on another port, if that one is taken).`,
      );
    }
    return 0;
  } catch (error) {
    throw new Error(`${errorMessage(error)}\nThe logs of store and agent are in ${folder}.`, {
      cause: error,
    });
  }
}

async function openDestination({ useKafka }: TourOptions, folder: string): Promise<Destination> {
  if (!useKafka) return fileDestination(join(folder, "out"));
  const { kafkaDestination } = await import("./kafka-destination.ts");
  return kafkaDestination({ topics: ["app_log", "api_log", "try_log"], folder, say });
}
