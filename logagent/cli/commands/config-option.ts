import { type Command, Option } from "commander";
import { type LoadedAgentConfig, loadAgentConfig } from "../../../conf/agent/load.ts";
import { DEFAULT_SINK } from "../../../conf/collect/sink-names.ts";
import { allowIssues } from "../../control/config/allow-issues.ts";

export const MISSING_CONFIG = "error: required option '--config <file>' not specified";

/** Adds the required `--config FILE` option, which can also be set with LOGAGENT_CONFIG. */
export function withConfig(command: Command): Command {
  // Not requiredOption(): Commander checks those first, and wouldn't report a misspelled option.
  return command.addOption(configOption("required")).hook("preAction", (called) => {
    if (called.opts().config === undefined) called.error(MISSING_CONFIG);
  });
}

export function configOption(whenRequired: string): Option {
  return new Option("--config <file>", `path to the agent config (YAML); ${whenRequired}`).env(
    "LOGAGENT_CONFIG",
  );
}

/** `--sink NAME`, for commands that inspect one of the agent's sinks. */
export function sinkOption(): Option {
  return new Option("--sink <name>", "the sink to inspect, if the agent config has `sinks`").default(
    DEFAULT_SINK,
  );
}

/** Loads the agent config with this process's environment. Throws CodedError "EBADCONFIG", listing every issue. */
export function loadConfig(path: string): Promise<LoadedAgentConfig> {
  return loadAgentConfig(path, process.env, allowIssues);
}
