import { type Command, InvalidArgumentError, Option } from "commander";
import { addFlagRules } from "../../../base/flag-rules.ts";
import { nearestHint } from "../../../conf/schema/suggestions.ts";
import { addPrefixOption } from "../../cli/flags.ts";
import { type Filters, type Lag, readLag, SORT_COLUMNS, type SortColumn, STATES } from "./selection.ts";
import { releasedState, shownState } from "./state-names.ts";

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

const SHOWN_STATES = STATES.map(shownState);

export function addAgentsOptions(command: Command): Command {
  const check = new Option(
    "--check",
    "list only agents with a critical problem, such as being offline, and exit with 1 if there are any",
  ).conflicts([...FLEET_OPTIONS.filter((name) => name !== "group"), "watch"]);
  const sort = new Option("--sort <column>", "sort by this column, worst or largest first")
    .choices(SORT_COLUMNS)
    .conflicts(["count", "summary"]);
  addFlagRules(command, {
    flags: ["--ignore"],
    text: "requires --problem without a text",
    holds: (running) => running.opts().problem === true,
  });
  return addPrefixOption(command)
    .addOption(check)
    .option("--group <names>", "show only agents in these comma-separated groups", moreNames)
    .option(
      "--state <states>",
      `show only agents in these comma-separated states: ${SHOWN_STATES.join(", ")}`,
      moreStates,
    )
    .option("--problem [text]", "show only agents with a problem, optionally one with this code or text")
    .option("--ignore <codes>", "with --problem: ignore these comma-separated problem codes", moreNames)
    .option(
      "--behind [size|age|config]",
      'show only agents with a backlog or an outdated config; narrow it with a minimum size (10MB), a minimum age (30s) or "config"',
      lagOption,
    )
    .addOption(sort)
    .addOption(new Option("--count", "print only the number of agents").conflicts("summary"))
    .option("--summary", "print the number of agents in each state, by group")
    .option("--watch", "keep updating the output until interrupted");
}

/** Accepts both a repeated option and a comma-separated list. */
function moreNames(text: string, earlier: readonly string[] = []): readonly string[] {
  const names = text.split(",").map((name) => name.trim());
  if (names.includes("")) throw new InvalidArgumentError("A name is empty.");
  return [...earlier, ...names];
}

/** Accepts the names of the text output as well as those of the JSON output. */
function moreStates(text: string, earlier: readonly string[] = []): readonly string[] {
  const names = moreNames(text, earlier).map(releasedState);
  const unknown = names.find((name) => !STATES.some((state) => state === name));
  if (unknown === undefined) return names;
  throw new InvalidArgumentError(`"${unknown}" is not a valid state${nearestHint(unknown, SHOWN_STATES)}`);
}

function lagOption(text: string): Lag {
  const lag = readLag(text);
  if (lag !== undefined) return lag;
  throw new InvalidArgumentError('Expected a size such as 10MB, a duration such as 30s, or "config".');
}
