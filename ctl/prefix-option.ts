import type { Command } from "commander";

export const DEFAULT_PREFIX = "/logagent";

/** `--prefix` of the verbs that are about a fleet. Its value has no slash at its end. */
export function addPrefixOption(command: Command): Command {
  const withoutSlash = (key: string) => key.replace(/\/+$/, "");
  return command.option("--prefix <key>", "where the agents' keys are", withoutSlash, DEFAULT_PREFIX);
}
