import { type LoadedAgentConfig, loadAgentConfig } from "../../../conf/agent/load.ts";
import { allowIssues } from "../../control/config/allow-issues.ts";

/** Loads the agent config with this process's environment. Throws CodedError "EBADCONFIG", listing every issue. */
export function loadConfig(path: string): Promise<LoadedAgentConfig> {
  return loadAgentConfig(path, process.env, allowIssues);
}
