import { parseArgs } from "node:util";
import { errorMessage } from "../../../base/errors.ts";
import { onPath } from "../../build/dependency-cache.js";
import { SOURCES } from "../../package/programs.ts";

export interface TourOptions {
  readonly useKafka: boolean;
  readonly isInstalled: boolean;
  readonly keep: boolean;
  /** Undefined selects the default folder. */
  readonly folder: string | undefined;
}

export const USAGE = `Usage: npm start [-- [--kafka] [--installed] [--keep] [--folder DIR]]
  --kafka        lines go to a real broker (KAFKA_BROKERS, or one that it fetches and starts), and not to files
  --installed    with the logagent, logstore and logctl of the PATH: those of the packages
  --keep         leaves all of it running after the scenario, with the console; at a terminal it does so anyway
  --folder DIR   a new or empty folder for all files, and any free ports; without it: .tour, emptied at each start
`;

export function readTourOptions(
  argv: readonly string[],
): TourOptions | "help" | { readonly problem: string } {
  try {
    const { values } = parseArgs({
      args: [...argv],
      options: {
        kafka: { type: "boolean", default: false },
        installed: { type: "boolean", default: false },
        keep: { type: "boolean", default: false },
        folder: { type: "string" },
        help: { type: "boolean", short: "h", default: false },
      },
    });
    if (values.help) return "help";
    if (values.folder === "") return { problem: "--folder is empty, expected a path" };
    const missing = Object.keys(SOURCES).find((name) => values.installed && !onPath(name));
    if (missing !== undefined)
      return {
        problem: `${missing} is not on the PATH. Install the packages: see docs/getting-started/install.md.`,
      };
    return {
      useKafka: values.kafka,
      isInstalled: values.installed,
      keep: values.keep,
      folder: values.folder,
    };
  } catch (error) {
    return { problem: errorMessage(error) };
  }
}
