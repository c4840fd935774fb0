/** The hosts of a fleet: their statuses, their lists, and whether they have applied them. */

import { z } from "zod";
import type { Variables } from "../../conf/collect/variables.ts";
import { type AgentStatus, agentStatusSchema } from "../../conf/diagnostics/agent-status.ts";
import { type Problem, problem } from "../../conf/diagnostics/problems.ts";
import { type HostLists, hostLists, type Snapshot } from "../../conf/fleet/host-lists.ts";
import { hostKeys, settingOfKey } from "../../conf/fleet/keys.ts";
import { readUntrusted } from "../../conf/fleet/untrusted-json.ts";
import type { KeyValue } from "../../store/client/types.ts";
import type { FleetKeys } from "./fleet-keys.ts";
import { STATUS_KEY } from "./key-names.ts";
import { statusProblem } from "./validate-status.ts";

/** An identity with at least one key in the store. */
export interface FleetHost {
  readonly ip: string;
  /** Undefined if the host is offline or its status is invalid. */
  readonly status: AgentStatus | undefined;
  /** Why its status is invalid. Only {@link fleetHosts} sets this. */
  readonly unreadable?: string;
}

/** What an agent reports about its current config. */
export type ConfigOutcome =
  | "applied"
  /** The agent hasn't processed it yet. */
  | "waiting"
  | "refused"
  /** There is no config for this agent. */
  | "none"
  /** The agent is offline, or its status is invalid. */
  | "unknown";

export function fleetHosts({ prefix, keys }: Omit<FleetKeys, "revision">): readonly FleetHost[] {
  const hosts = new Map<string, FleetHost>();
  for (const [key, kv] of keys) {
    const setting = settingOfKey(prefix, key);
    if (setting !== undefined && "ip" in setting && !hosts.has(setting.ip))
      hosts.set(setting.ip, { ip: setting.ip, status: undefined });
    const [ip = "", name, ...rest] = key.slice(prefix.length + 1).split("/");
    if (name !== STATUS_KEY || rest.length > 0 || ip === "") continue;
    const status = readStatus(kv);
    hosts.set(ip, "unreadable" in status ? { ip, status: undefined, ...status } : { ip, status });
  }
  return [...hosts.values()];
}

/** Looks up one host without scanning the fleet. */
export function fleetHost({ prefix, keys }: Omit<FleetKeys, "revision">, ip: string): FleetHost {
  const kv = keys.get(`${prefix}/${ip}/${STATUS_KEY}`);
  const status = kv && readStatus(kv);
  return { ip, status: status === undefined || "unreadable" in status ? undefined : status };
}

/** The agent's variables, except those whose values the status redacts. */
export function shownVariables(status: AgentStatus | undefined): Variables {
  const all = Object.entries(status?.accepts?.variables ?? {});
  return new Map(all.flatMap(([name, value]) => (value === null ? [] : [[name, value] as const])));
}

/** The agent's `machineName`, or else its hostname. In a container, `instance.host` is the container's name. */
export function machineNameOf(status: AgentStatus | undefined): string | undefined {
  return status?.accepts?.variables.hostname ?? status?.instance?.host;
}

/** False if the agent is too old or may not read groups. An offline agent is assumed to support them. */
export function followsGroups({ status }: Pick<FleetHost, "status">): boolean {
  return status === undefined || status.groups !== undefined;
}

/** The lists that the host's agent should run. An agent that doesn't follow groups reads only its own plain key. */
export function listsOf(
  host: FleetHost,
  fleet: { readonly prefix: string; readonly keys: Snapshot },
): HostLists {
  if (followsGroups(host)) return assignedLists(host, fleet);
  const { prefix } = fleet;
  const { list } = hostKeys(prefix, host.ip);
  const keys = { get: (key: string) => (key === list ? fleet.keys.get(key) : undefined) };
  return { ...assignedLists(host, { prefix, keys }), groups: [] };
}

/** The lists that the keys assign to a host, whether or not its agent follows groups. */
export function assignedLists(
  { ip, status }: FleetHost,
  fleet: { readonly prefix: string; readonly keys: Snapshot },
): HostLists {
  return hostLists({ ip, keys: hostKeys(fleet.prefix, ip), groups: status?.groups ?? [] }, fleet.keys);
}

/** `wanted` is the result of {@link listsOf} for this host. */
export function outcomeOf({ status }: FleetHost, wanted: HostLists): ConfigOutcome {
  if (status === undefined) return "unknown";
  if (wanted.revision === 0) return "none";
  const { applied, digest, failed } = status.config;
  if (failed?.digest === undefined ? failed?.revision === wanted.revision : failed.digest === wanted.digest)
    return "refused";
  // Compare for equality: a higher revision comes from another store history, such as before a restore.
  const runs = digest === undefined ? applied === wanted.revision : digest === wanted.digest;
  return runs ? "applied" : "waiting";
}

/** Cache of parsed statuses. Watchers read the same values repeatedly. */
const statuses = new WeakMap<KeyValue, ReturnType<typeof readStatus>>();

/** Parses a status key. A status is untrusted input, and this is the only place that validates it. */
export function readStatus(kv: KeyValue): AgentStatus | { readonly unreadable: string } {
  const known = statuses.get(kv);
  if (known !== undefined) return known;
  const status = parseStatus(kv.value);
  statuses.set(kv, status);
  return status;
}

/** Warms the cache of {@link readStatus} for the statuses among these keys. */
export function readStatusesAhead(kvs: readonly KeyValue[]): void {
  for (const kv of kvs) if (kv.key.toString("latin1").endsWith(`/${STATUS_KEY}`)) readStatus(kv);
}

/** Compiling the schema pays off for a fleet, but not for a few hosts. */
const COMPILE_AFTER_STATUSES = 100;
let statusSchema = agentStatusSchema;
let statusesParsed = 0;

function parseStatus(value: Buffer): ReturnType<typeof readStatus> {
  statusesParsed += 1;
  if (statusesParsed === COMPILE_AFTER_STATUSES) statusSchema = z.compile(agentStatusSchema);
  const read = readUntrusted(statusSchema, value);
  if ("problem" in read) return { unreadable: read.problem };
  const problem = statusProblem(read.value);
  return problem === undefined ? withSharedFields(read.value) : { unreadable: problem };
}

let lastFields: string[] = [];

/** Interns `knownFields` to save memory. It's the largest part of a status, and equal among agents of one version. */
function withSharedFields(status: AgentStatus): AgentStatus {
  const { knownFields } = status;
  if (knownFields.length === lastFields.length && knownFields.every((name, i) => name === lastFields[i]))
    status.knownFields = lastFields;
  else lastFields = knownFields;
  return status;
}

/** Explains why an agent whose status has no `groups` doesn't run the lists of these groups. */
export function unfollowedGroups(status: AgentStatus, groups: readonly string[]): string {
  return status.flags.includes("groups-not-readable")
    ? `the agent ignores ${groups.length === 1 ? "group" : "groups"} ${groups.join(", ")}: its store user has no permission to read groups`
    : unfollowedProblem(status, groups).message;
}

/** Like {@link unfollowedGroups}, for an agent without the flag `groups-not-readable`. */
export function unfollowedProblem({ knownFields, version }: AgentStatus, names: readonly string[]): Problem {
  const groups = names.join(", ");
  // `off` was introduced together with groups.
  return knownFields.includes("off")
    ? problem("groups-key-layout", { groups })
    : problem("groups-unsupported", { groups, version });
}
