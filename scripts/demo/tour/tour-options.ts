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
  --kafka        ship to Kafka instead of files; uses KAFKA_BROKERS, or downloads and starts a broker
  --installed    use the installed logagent, logstore and logctl from the PATH
  --keep         keep everything running after the demo, with the console (default in a terminal)
  --folder DIR   new or empty directory for all files; also selects random free ports
                 (default: .tour, emptied on every start)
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
        problem: `${missing} is not on the PATH. Install the packages: see docs/guides/install.md.`,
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
