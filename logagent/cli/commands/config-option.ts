import { type Command, Option } from "commander";

/** Adds the required `--config FILE` option, which can also be set with LOGAGENT_CONFIG. */
export function withConfig(command: Command): Command {
  // Not requiredOption(): Commander checks those first, and wouldn't report a misspelled option.
  return command
    .addOption(new Option("--config <file>", "the agent's YAML file").env("LOGAGENT_CONFIG"))
    .hook("preAction", (called) => {
      if (called.opts().config !== undefined) return;
      called.error("error: required option '--config <file>' not specified");
    });
}
