import { parseArgs } from "node:util";
import { errorMessage } from "../../../base/errors.ts";

export interface FleetOptions {
  readonly agents: number;
  readonly keep: boolean;
  /** Undefined selects the default folder. */
  readonly folder: string | undefined;
}

/** The scenario needs hosts that the first rollout step does not reach. The maximum is set by the CPU cost of polling. */
const AGENTS = { min: 4, max: 2_000 } as const;

export const USAGE = `Usage: npm run fleet [-- [--agents N] [--keep] [--folder DIR]]
  --agents N     number of agents, ${AGENTS.min} to ${AGENTS.max} (default: 200)
  --keep         keep the fleet and the console running after the demo, until Ctrl-C
  --folder DIR   new or empty directory for all files (default: .fleet, emptied on every start)
`;

export function readFleetOptions(
  argv: readonly string[],
): FleetOptions | "help" | { readonly problem: string } {
  try {
    const { values } = parseArgs({
      args: [...argv],
      options: {
        agents: { type: "string", default: "200" },
        keep: { type: "boolean", default: false },
        folder: { type: "string" },
        help: { type: "boolean", short: "h", default: false },
      },
    });
    if (values.help) return "help";
    const agents = Number(values.agents);
    if (!Number.isInteger(agents) || agents < AGENTS.min || agents > AGENTS.max)
      return { problem: `--agents is "${values.agents}", expected ${AGENTS.min} to ${AGENTS.max}` };
    if (values.folder === "") return { problem: "--folder is empty, expected a path" };
    return { agents, keep: values.keep, folder: values.folder };
  } catch (error) {
    return { problem: errorMessage(error) };
  }
}
