import { epochsKey, hostKeys, watermarkKey } from "../../../conf/fleet/keys.ts";
import type { StoredWatermarks } from "../../../conf/fleet/watermark.ts";
import { ignoreRefusal, isDenied } from "../../../store/client/client-error.ts";
import { CommandFailed } from "../../errors.ts";
import { setKey, unchanged } from "../batches.ts";
import { statusKeyOf } from "../key-names.ts";
import type { AskContext } from "../queries/ask-hosts.ts";
import type { KnownHost } from "./known-hosts.ts";

/** A dismissed host may still be restored from a snapshot. */
const EPOCHS_TTL_SECONDS = 30 * 86_400;

/**
 * Stops waiting for the offline hosts among these, and forgets their gaps. Returns their names. An agent that returns writes its key
 * again. Throws CommandFailed if a `named` host is online or unknown.
 */
export async function dismissHosts(
  context: AskContext,
  hosts: readonly KnownHost[],
  named: readonly string[],
): Promise<readonly string[]> {
  for (const host of hosts.filter(({ agent }) => named.includes(agent))) {
    if (host.state !== "offline")
      throw new CommandFailed(
        `cannot dismiss ${host.agent}: its agent is online, or its lease has not expired yet`,
      );
    if (host.revision === 0 && !host.hasSettings)
      throw new CommandFailed(`cannot dismiss ${host.agent}: the store has no such host`);
  }
  const { client, prefix, signal } = context;
  const dismissed: string[] = [];
  for (const host of hosts) {
    if (host.state !== "offline") continue;
    const { agent, stored, revision, hasSettings } = host;
    if ((stored?.state ?? "active") !== "active" && !named.includes(agent)) continue;
    const keys = hostKeys(prefix, agent);
    const key = watermarkKey(keys);
    // Without the key, a host with settings would be unknown.
    const marker: StoredWatermarks = {
      state: "dismissed",
      instance: "",
      groups: stored?.groups ?? [],
      topics: [],
      gaps: [],
    };
    const compare = [unchanged(key, revision), unchanged(statusKeyOf(keys.list), 0)];
    const success = [setKey(key, hasSettings ? JSON.stringify(marker) : null)];
    const { succeeded } = await client.txn({ compare, success }, { signal }).catch((error: unknown) => {
      throw isDenied(error)
        ? new CommandFailed(
            `permission denied: dismissing ${agent} requires write permission on ${keys.queries}`,
          )
        : error;
    });
    if (succeeded) dismissed.push(agent);
  }
  if (dismissed.length > 0) await expireEpochs(context, dismissed);
  return dismissed;
}

/** A host has no such key until it has shipped a line. */
async function expireEpochs(
  { client, prefix, signal }: AskContext,
  agents: readonly string[],
): Promise<void> {
  const { id: lease } = await client.leaseGrant(EPOCHS_TTL_SECONDS, { signal });
  for (const agent of agents) {
    const key = epochsKey(hostKeys(prefix, agent));
    const exists = { key, target: "mod", result: ">", operand: 0 } as const;
    await client
      .txn(
        { compare: [exists], success: [{ kind: "put", key, value: "", ignoreValue: true, lease }] },
        { signal },
      )
      .catch(ignoreRefusal);
  }
}
