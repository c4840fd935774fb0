import { LIST_FIELDS, parseLists } from "../../../../conf/collect/parse-config.ts";
import type { AgentStatus } from "../../../../conf/diagnostics/agent-status.ts";
import { hostLists } from "../../../../conf/fleet/host-lists.ts";
import { hostKeys } from "../../../../conf/fleet/keys.ts";
import { readFleetKeys } from "../../../../ctl/fleet/fleet-keys.ts";
import { appliedConfig } from "../../../../logagent/control/config/remote-config.ts";
import type { StoreClient } from "../../../../store/client/client.ts";
import { statusOf } from "./status-fixture.ts";

let fleets = 0;

/** A fleet under its own prefix. The test writes the agents' statuses. */
export function fakeFleet(client: StoreClient, signal: AbortSignal) {
  const prefix = `/fleet-${++fleets}`;
  const put = async (key: string, value: unknown) => {
    const text = typeof value === "string" ? value : JSON.stringify(value);
    return (await client.put(`${prefix}/${key}`, text, { signal })).header.revision;
  };
  const remove = async (key: string) => (await client.delete(`${prefix}/${key}`, { signal })).header.revision;
  const putStatus = (ip: string, more: Partial<AgentStatus>) =>
    put(`${ip}/status`, statusOf({ ip, asOf: new Date().toISOString(), ...more }));
  const listsNow = async (ip: string, groups: readonly string[]) =>
    hostLists(
      { ip, keys: hostKeys(prefix, ip), groups },
      (await readFleetKeys({ client, prefix, signal })).keys,
    );
  const statuses = new Map<string, Partial<AgentStatus>>();

  /** Writes the status of an agent that has applied the current lists. */
  const apply = async (ip: string, more: Partial<AgentStatus> = {}) => {
    const { groups = [] } = more;
    const lists = await listsNow(ip, groups);
    const { revision, digest, sources, conflicts } = appliedConfig(parseLists(lists.lists), {
      lists,
      revision: lists.revision,
      origin: "store",
    });
    const config = JSON.parse(JSON.stringify({ applied: revision, digest, sources, conflicts }));
    const status = { groups, knownFields: [...LIST_FIELDS], config, ...more };
    statuses.set(ip, status);
    return await putStatus(ip, status);
  };

  /** Writes a status in which the same agent rejects the current lists. */
  const refuse = async (ip: string, reason: string) => {
    const { config = { applied: 0 }, groups = [], ...rest } = statuses.get(ip) ?? {};
    const { revision, digest } = await listsNow(ip, groups);
    return await putStatus(ip, {
      ...rest,
      groups,
      config: { ...config, failed: { revision, reason, digest } },
    });
  };

  return { prefix, put, remove, putStatus, apply, refuse };
}

/** A list with one entry for each name. */
export function listOf(...names: readonly string[]): object[] {
  return names.map((name) => ({ path: `/var/log/${name}.log`, topic: name }));
}
