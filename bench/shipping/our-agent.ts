import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { openClient } from "../../test/support/harness.ts";
import { startProcess } from "../../test/support/process.ts";
import type { Shipper } from "./measure.ts";

export const AGENT_ID = "10.0.0.7";

/** Our agent with its defaults, except for these fields of the entry. */
export function ourAgent(
  parts: {
    readonly command: readonly [string, ...string[]];
    readonly endpoint: string;
    /** Further entries. */
    readonly entries?: readonly { readonly path: string }[];
  },
  fields: object,
  /** Further options of the agent config. */
  more: object = {},
): Shipper {
  const {
    command: [node, ...args],
    endpoint,
    entries = [],
  } = parts;
  return async ({ log, broker, topic, folder }) => {
    using client = openClient(endpoint);
    // The previous round's agent was killed, so its status key still exists.
    const options = { signal: AbortSignal.timeout(30_000) };
    await client.delete("/logagent/", { ...options, prefix: true });
    await client.put(
      `/logagent/${AGENT_ID}/collect_config`,
      JSON.stringify([{ path: log.path, topic, ...fields }, ...entries]),
      options,
    );
    const config = {
      ip: AGENT_ID,
      store: { endpoints: [endpoint] },
      // With the previous round's positions, the file would count as shipped.
      sink: { brokers: [broker], transactions: { positionsTopic: `${topic}-positions` } },
      dataDir: join(folder, "data"),
      allow: [log, ...entries].map(({ path }) => `${path}*`),
      http: "127.0.0.1:0",
      ...more,
    };
    writeFileSync(join(folder, "agent.yaml"), JSON.stringify(config));
    return await startProcess(node, [...args, "run", "--config", join(folder, "agent.yaml")]);
  };
}
