/** The hosts that a watermark covers. Unlike other queries, it includes those of which only the stored watermarks are left. */

import { printable } from "../../../base/text/printable.ts";
import { readEntries } from "../../../conf/collect/parse-config.ts";
import { type AgentStatus, WATERMARK_FEATURE } from "../../../conf/diagnostics/agent-status.ts";
import { entryDigests } from "../../../conf/fleet/entry-digests.ts";
import { type HostLists, hostLists } from "../../../conf/fleet/host-lists.ts";
import { ALL, acknowledgedKey, groupsFolder, hostKeys, watermarkKey } from "../../../conf/fleet/keys.ts";
import { mergeLists } from "../../../conf/fleet/merge-lists.ts";
import {
  earliestOf,
  type Gap,
  readAcknowledged,
  readStoredWatermarks,
  type StoredWatermarks,
  type TopicWatermark,
} from "../../../conf/fleet/watermark.ts";
import { CommandFailed } from "../../errors.ts";
import { byName } from "../../format/text.ts";
import { groupHint } from "../agents/group-findings.ts";
import { readHostKeys, unlessDenied } from "../agents/read-fleet.ts";
import { type AgentReport, identityReports } from "../agents/report.ts";
import { byKey, type FleetStore, type KnownKeys, readFolder } from "../fleet-keys.ts";
import { readStatusesAhead } from "../hosts.ts";
import { statusKeyOf } from "../key-names.ts";
import { orProblem } from "../lists/entries.ts";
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
  /** The topics of the entries that it has never run. It owes all of their lines, however old. */
  readonly newTopics: readonly string[];
}

/** Sorted by name. Without a selection, all hosts. Throws ClientError, or CommandFailed for a group without hosts. */
export async function readKnownHosts(
  store: FleetStore,
  { group: groups = [], host: named = [] }: Pick<TargetFlags, "group" | "host">,
): Promise<readonly KnownHost[]> {
  const hosts: KnownHost[] = [];
  if (groups.length === 0 && named.length > 0)
    for (const agent of new Set(named)) hosts.push(...hostsIn(await readNamedHost(store, agent), [agent]));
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

/** A shutdown hook has only the agent's login, which may not read the host's whole folder. */
async function readNamedHost(store: FleetStore, agent: string): Promise<KnownKeys> {
  const whole = await unlessDenied(readHostKeys(store, agent));
  if (whole !== undefined) return whole;
  const { client, prefix, signal } = store;
  const { list, groups, queries } = hostKeys(prefix, agent);
  const status = statusKeyOf(list);
  const reads = await Promise.all([
    client.range(status, { signal }),
    ...[`${status}/`, list, groups, queries, groupsFolder(prefix)].map((start) => readFolder(store, start)),
  ]);
  return { prefix, keys: byKey(reads.flatMap(({ kvs }) => kvs)) };
}

/** Only a host's status and its stored watermarks have the groups in its agent config. */
function mayBeInAnyGroup(host: KnownHost): boolean {
  return host.state === "offline" && host.stored === undefined && host.revision > 0;
}

export function hostsIn(fleet: KnownKeys, named: readonly string[]): KnownHost[] {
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

/** What the keys say, whether or not the host has a status. */
export function offlineHost(agent: string, fleet: KnownKeys): KnownHost & OfflineHost {
  const keys = hostKeys(fleet.prefix, agent);
  const kv = fleet.keys.get(watermarkKey(keys));
  const stored = kv && readStoredWatermarks(kv.value);
  const wanted = hostLists({ ip: agent, keys, groups: stored?.groups ?? [] }, fleet.keys);
  const hasSettings = fleet.keys.has(keys.list) || fleet.keys.has(keys.groups);
  return {
    agent,
    groups: wanted.groups,
    state: "offline",
    stored,
    revision: kv?.modRevision ?? 0,
    hasSettings,
    newTopics: stored?.state === "active" ? topicsNeverRun(stored, wanted) : [],
  };
}

/** The key of 0.5.0 names no entries, so only a new topic shows there. */
function topicsNeverRun(stored: StoredWatermarks, { lists, digest }: HostLists): string[] {
  if (digest === stored.digest) return [];
  const raw = lists.map(({ group, value }) => {
    const read = orProblem(() => readEntries(value, group));
    return { group, entries: "value" in read ? read.value : [] };
  });
  const neverRun = entryDigests(mergeLists(raw)).filter((entry) =>
    stored.entryDigests === undefined
      ? earliestOf(stored.topics, entry.topic) === undefined
      : !stored.entryDigests.includes(entry.digest),
  );
  return [...new Set(neverRun.map(({ topic }) => topic))];
}

/** The watermarks of a host that can't be asked. */
export function storedTopics({ stored, newTopics }: OfflineHost): readonly TopicWatermark[] {
  const others = (stored?.topics ?? []).filter(({ topic }) => !newTopics.includes(topic));
  return [...newTopics.map((topic) => ({ topic, throughMs: 0 })), ...others];
}
