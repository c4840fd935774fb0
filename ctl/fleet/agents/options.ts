import { type Command, InvalidArgumentError, Option } from "commander";
import { nearestHint } from "../../../conf/schema/suggestions.ts";
import { addPrefixOption } from "../../cli/flags.ts";
import { type Filters, type Lag, readLag, SORT_COLUMNS, type SortColumn, STATES } from "./selection.ts";

export interface AgentsOptions extends Filters {
  readonly prefix: string;
  readonly sort?: SortColumn;
  readonly check?: true;
  readonly count?: true;
  readonly summary?: true;
  readonly watch?: true;
}

/** Options that filter, sort or aggregate, and so don't apply to a single agent. */
export const FLEET_OPTIONS = ["group", "state", "problem", "behind", "sort", "count", "summary"] as const;

export function addAgentsOptions(command: Command): Command {
  const check = new Option(
    "--check",
    "print only agents that are dead or refused their config, and exit with 1 if there are any",
  ).conflicts([...FLEET_OPTIONS.filter((name) => name !== "group"), "watch"]);
  const sort = new Option("--sort <column>", "the worst or the largest first").choices(SORT_COLUMNS);
  return addPrefixOption(command)
    .addOption(check)
    .option("--group <names>", "only agents in one of these groups", moreNames)
    .option("--state <states>", `only agents in one of these states: ${STATES.join(", ")}`, moreStates)
    .option("--problem [text]", "only agents with a problem, or with one that has this text")
    .option(
      "--behind [how]",
      'only agents that are behind in bytes or with their config; or say how: a size (10MB), a time (30s), or "config"',
      lagOption,
    )
    .addOption(sort)
    .addOption(new Option("--count", "print only how many agents there are").conflicts("summary"))
    .option("--summary", "print for each group how many agents are in each state")
    .option("--watch", "keep it current until Ctrl-C");
}

/** Accepts both a repeated option and a comma-separated list. */
function moreNames(text: string, earlier: readonly string[] = []): readonly string[] {
  const names = text.split(",").map((name) => name.trim());
  if (names.includes("")) throw new InvalidArgumentError("A name is empty.");
  return [...earlier, ...names];
}

function moreStates(text: string, earlier: readonly string[] = []): readonly string[] {
  const names = moreNames(text, earlier);
  const unknown = names.find((name) => !STATES.some((state) => state === name));
  if (unknown === undefined) return names;
  throw new InvalidArgumentError(`"${unknown}" is no state${nearestHint(unknown, STATES)}`);
}

function lagOption(text: string): Lag {
  const lag = readLag(text);
  if (lag !== undefined) return lag;
  throw new InvalidArgumentError('Expected a size such as 10MB, a time such as 30s, or "config".');
}
