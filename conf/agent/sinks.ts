import { join } from "node:path";
import { CodedError } from "../../base/errors.ts";
import { DEFAULT_SINK } from "../collect/sink-names.ts";
import type { AgentConfig } from "./config.ts";

/** The directory in `dataDir` that holds a data directory for each of `sinks`. */
export const SINKS_FOLDER = "sinks";

/** The default sink comes first. */
export function sinkNames(config: Pick<AgentConfig, "sinks">): readonly string[] {
  return [DEFAULT_SINK, ...Object.keys(config.sinks)];
}

/**
 * The config of an agent that has only this sink, with the directory of that sink's checkpoints as its `dataDir`.
 * Throws CodedError "EBADCONFIG" for an unknown name.
 */
export function configOfSink(config: AgentConfig, name: string): AgentConfig {
  if (name === DEFAULT_SINK) return config;
  const sink = Object.hasOwn(config.sinks, name) ? config.sinks[name] : undefined;
  if (sink === undefined)
    throw new CodedError("EBADCONFIG", `Unknown sink ${name}: expected ${sinkNames(config).join(" or ")}`);
  return { ...config, sink, dataDir: join(config.dataDir, SINKS_FOLDER, name) };
}
