import { agentConfigSchema } from "../../../../conf/agent/config.ts";
import type { SinkOptions } from "../../../../logagent/outputs/options.ts";

/** The default sink options, without compression, with overrides. */
export function sinkOptions(more: Partial<SinkOptions> = {}): SinkOptions {
  return { ...agentConfigSchema.parse({}).sink, compression: "none", path: "/nowhere", ...more };
}
