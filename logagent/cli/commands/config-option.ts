import { type Command, Option } from "commander";
import { type LoadedAgentConfig, loadAgentConfig } from "../../../conf/agent/load.ts";
import { allowIssues } from "../../control/config/allow-issues.ts";

/** Adds the required `--config FILE` option, which can also be set with LOGAGENT_CONFIG. */
export function withConfig(command: Command): Command {
  // Not requiredOption(): Commander checks those first, and wouldn't report a misspelled option.
  return command
    .addOption(
      new Option("--config <file>", "path to the agent config (YAML); required").env("LOGAGENT_CONFIG"),
    )
    .hook("preAction", (called) => {
      if (called.opts().config !== undefined) return;
      called.error("error: required option '--config <file>' not specified");
    });
}

/** Loads the agent config with this process's environment. Throws CodedError "EBADCONFIG", listing every issue. */
export function loadConfig(path: string): Promise<LoadedAgentConfig> {
  return loadAgentConfig(path, process.env, allowIssues);
}
