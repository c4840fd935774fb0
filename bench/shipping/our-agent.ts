import { statSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import type { builtPackage } from "../../test/support/built-package.ts";
import { openClient } from "../../test/support/harness.ts";
import { startProcess } from "../../test/support/process.ts";
import { checkOut } from "../../test/support/release.ts";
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
  more: { readonly sink?: object; readonly flushIntervalMs?: number } = {},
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
      dataDir: join(folder, "data"),
      // 0.3.0 accepts a glob only below an allowed folder.
      allow: [log, ...entries].map(({ path }) =>
        path.includes("*") ? path.replace(/[^/]*\*.*/, "**") : `${path}*`,
      ),
      http: "127.0.0.1:0",
      ...more,
      // With the previous round's positions, the file would count as shipped.
      sink: { brokers: [broker], transactions: { positionsTopic: `${topic}-positions` }, ...more.sink },
    };
    writeFileSync(join(folder, "agent.yaml"), JSON.stringify(config));
    return await startProcess(node, [...args, "run", "--config", join(folder, "agent.yaml")]);
  };
}

/**
 * Returns the command of another version of the agent: an installed `logagent`, a checkout with its node_modules, or a
 * commit of this repository. The last two are packaged by their own scripts.
 */
export async function otherAgentCommand(version: string): Promise<readonly [string]> {
  const stats = statSync(version, { throwIfNoEntry: false });
  if (stats?.isFile()) return [resolve(version)];
  const checkout = stats === undefined ? await checkOut(version) : resolve(version);
  const other: { readonly builtPackage: typeof builtPackage } = await import(
    join(checkout, "test/support/built-package.ts")
  );
  return [join(await other.builtPackage(), "usr/bin/logagent")];
}
