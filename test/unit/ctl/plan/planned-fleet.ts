import { LIST_FIELDS } from "../../../../conf/collect/parse-config.ts";
import type { AgentStatus } from "../../../../conf/diagnostics/agent-status.ts";
import { byKey, type FleetKeys } from "../../../../ctl/fleet/fleet-keys.ts";
import { parseFleetFile } from "../../../../ctl/fleet/plan/fleet-file.ts";
import { makePlan, type Plan } from "../../../../ctl/fleet/plan/make-plan.ts";
import { keyValue, statusOf } from "../fleet-keys.ts";

/** Values by their keys, without the prefix. What is no text is written as JSON. */
export type Keys = Readonly<Record<string, unknown>>;

export function fleetOf(keys: Keys): FleetKeys {
  const kvs = Object.entries(keys).map(([key, value]) => keyValue(`/logagent/${key}`, value, 7));
  return { prefix: "/logagent", revision: 9, keys: byKey(kvs) };
}

export function planOf(text: string, keys: Keys = {}, prune = false): Plan {
  return makePlan(parseFleetFile("fleet.yaml", Buffer.from(text)), fleetOf(keys), { prune });
}

/** What a plan writes, by the keys without the prefix. */
export function writesOf({ changes }: Plan): Keys {
  return Object.fromEntries(
    changes.map(({ key, after }) => [key.slice("/logagent/".length), after && JSON.parse(after)]),
  );
}

/** The keys after a plan is applied. */
export function applied(keys: Keys, plan: Plan): Keys {
  const all = Object.entries({ ...keys, ...writesOf(plan) });
  return Object.fromEntries(all.filter(([, value]) => value !== undefined));
}

/** The status key of an agent that follows groups. */
export function alive(ip: string, more: Partial<AgentStatus> = {}): Keys {
  const accepts = { allow: ["/var/log/**"], variables: { hostname: `host-${ip}`, ip } };
  return { [`${ip}/status`]: statusOf({ ip, groups: [], knownFields: [...LIST_FIELDS], accepts, ...more }) };
}

/** That of an agent from before there were groups. */
export function old(ip: string): Keys {
  return { [`${ip}/status`]: statusOf({ ip }) };
}

export function entry(name: string, more: object = {}): object {
  return { path: `/var/log/${name}.log`, topic: name, ...more };
}
