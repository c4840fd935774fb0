/** The hosts that a watermark covers. Unlike other queries, it includes those of which only the stored watermarks are left. */
import { printable } from "../../../base/text/printable.ts";
import { type AgentStatus, WATERMARK_FEATURE } from "../../../conf/diagnostics/agent-status.ts";
import { hostLists } from "../../../conf/fleet/host-lists.ts";
import { ALL, acknowledgedKey, hostKeys, watermarkKey } from "../../../conf/fleet/keys.ts";
import {
  type Gap,
  readAcknowledged,
  readStoredWatermarks,
  type StoredWatermarks,
} from "../../../conf/fleet/watermark.ts";
import { CommandFailed } from "../../errors.ts";
import { byName } from "../../format/text.ts";
import { groupHint } from "../agents/group-findings.ts";
import { readHostKeys } from "../agents/read-fleet.ts";
import { type AgentReport, identityReports } from "../agents/report.ts";
import { byKey, type FleetStore, type KnownKeys, readFolder } from "../fleet-keys.ts";
import { readStatusesAhead } from "../hosts.ts";
import { type TargetFlags, UNAVAILABLE } from "../queries/targets.ts";

export type KnownHost = {
  readonly agent: string;
  readonly groups: readonly string[];
  /** The value of its `acknowledgedKey()`. */
  readonly acknowledged?: readonly Gap[];
} /** `ifSilent` is what its keys say. A killed agent stays online until its lease expires. */ & (
  | { readonly state: "online"; readonly ifSilent?: () => OfflineHost }
  | { readonly state: "unknown"; readonly reason: string }
  | OfflineHost
);

export interface OfflineHost {
  readonly state: "offline";
  /** Undefined if the key is missing or invalid. */
  readonly stored: StoredWatermarks | undefined;
  /** The key's revision, or 0. */
  readonly revision: number;
  /** Whether it has a collect config or groups of its own. */
  readonly hasSettings: boolean;
  /** Its collect config may have gained topics since the agent wrote the key. */
  readonly hasNewConfig: boolean;
}

/** Sorted by name. Without a selection, all hosts. Throws ClientError, or CommandFailed for a group without hosts. */
export async function readKnownHosts(
  store: FleetStore,
  { group: groups = [], host: named = [] }: Pick<TargetFlags, "group" | "host">,
): Promise<readonly KnownHost[]> {
  const hosts: KnownHost[] = [];
  if (groups.length === 0 && named.length > 0)
    for (const agent of new Set(named)) hosts.push(...hostsIn(await readHostKeys(store, agent), [agent]));
  else {
    const { kvs } = await readFolder(store, `${store.prefix}/`, readStatusesAhead);
    hosts.push(...hostsIn({ prefix: store.prefix, keys: byKey(kvs) }, named));
  }
  const known = [...new Set(hosts.flatMap((host) => host.groups))];
  const unknown = groups.find((group) => group !== ALL && !known.includes(group));
  if (unknown !== undefined)
    throw new CommandFailed(printable(`no agent is in group ${unknown}${groupHint(unknown, known)}`));
  const isSelected = (host: KnownHost) =>
    groups.length === 0 ||
    named.includes(host.agent) ||
    mayBeInAnyGroup(host) ||
    groups.some((group) => group === ALL || host.groups.includes(group));
  return hosts.filter(isSelected).sort((a, b) => byName(a.agent, b.agent));
}

/** Only a host's status and its stored watermarks have the groups in its agent config. */
function mayBeInAnyGroup(host: KnownHost): boolean {
  return host.state === "offline" && host.stored === undefined && host.revision > 0;
}

function hostsIn(fleet: KnownKeys, named: readonly string[]): KnownHost[] {
  const { prefix, keys } = fleet;
  const reports = identityReports(fleet, { nowMs: Date.now() });
  const agents = new Set([...named, ...reports.keys()]);
  for (const key of keys.keys()) {
    const agent = key.slice(prefix.length + 1, key.indexOf("/", prefix.length + 1));
    if (!agents.has(agent) && key === watermarkKey(hostKeys(prefix, agent))) agents.add(agent);
  }
  return [...agents].map((agent) => {
    const [own, ...duplicates]: readonly AgentReport[] = reports.get(agent) ?? [];
    const acknowledged = readAcknowledged(keys.get(acknowledgedKey(hostKeys(prefix, agent)))?.value);
    if (own?.state !== "alive") return { ...offlineHost(agent, fleet), acknowledged };
    const reason = duplicates.length > 0 ? "two agents have this agent ID" : whyNotAsked(own.status);
    if (reason !== undefined) return { agent, groups: own.groups, state: "unknown", reason };
    return {
      agent,
      groups: own.groups,
      acknowledged,
      state: "online",
      ifSilent: () => offlineHost(agent, fleet),
    };
  });
}

function whyNotAsked(status: AgentStatus | undefined): string | undefined {
  if (status === undefined) return "its status is invalid";
  return status.features?.includes(WATERMARK_FEATURE) ? undefined : UNAVAILABLE["too old"];
}

function offlineHost(agent: string, fleet: KnownKeys): KnownHost & OfflineHost {
  const keys = hostKeys(fleet.prefix, agent);
  const kv = fleet.keys.get(watermarkKey(keys));
  const stored = kv && readStoredWatermarks(kv.value);
  const { groups, digest } = hostLists({ ip: agent, keys, groups: stored?.groups ?? [] }, fleet.keys);
  const hasSettings = fleet.keys.has(keys.list) || fleet.keys.has(keys.groups);
  return {
    agent,
    groups,
    state: "offline",
    stored,
    revision: kv?.modRevision ?? 0,
    hasSettings,
    hasNewConfig: digest !== stored?.digest,
  };
}
