import { LIST_FIELDS } from "../../../../../conf/collect/parse-config.ts";
import type { AgentStatus } from "../../../../../conf/diagnostics/agent-status.ts";
import { byKey, type FleetKeys } from "../../../../../ctl/fleet/fleet-keys.ts";
import { parseFleetFile } from "../../../../../ctl/fleet/plan/fleet-file.ts";
import { makePlan, type Plan } from "../../../../../ctl/fleet/plan/make-plan.ts";
import { keyValue, statusOf } from "../status-fixture.ts";

/** Values by key, without the prefix. A non-string value is encoded as JSON. */
export type Keys = Readonly<Record<string, unknown>>;

export function fleetOf(keys: Keys): FleetKeys {
  const kvs = Object.entries(keys).map(([key, value]) => keyValue(`/logagent/${key}`, value, 7));
  return { prefix: "/logagent", revision: 9, keys: byKey(kvs) };
}

export function planOf(text: string, keys: Keys = {}, prune = false): Plan {
  return makePlan(parseFleetFile("fleet.yaml", Buffer.from(text)), fleetOf(keys), { prune });
}

/** The values that a plan writes, by key without the prefix. */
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

/** The status key of an agent that predates groups. */
export function old(ip: string): Keys {
  return { [`${ip}/status`]: statusOf({ ip }) };
}

export function entry(name: string, more: object = {}): object {
  return { path: `/var/log/${name}.log`, topic: name, ...more };
}
