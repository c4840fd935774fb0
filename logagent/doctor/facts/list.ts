/** Determines the agent's identity and list with the same functions that the agent uses. */

import { pino } from "pino";
import { type Abortable, untilAborted } from "../../../base/async/abort.ts";
import { errorMessage } from "../../../base/errors.ts";
import { tryParseJson } from "../../../base/text/json.ts";
import type { AgentConfig } from "../../../conf/agent/config.ts";
import type { Entry } from "../../../conf/collect/entry.ts";
import { CollectConfigError } from "../../../conf/collect/parse-config.ts";
import { agentStatusSchema } from "../../../conf/diagnostics/agent-status.ts";
import { type HostLists, hostLists, type Source } from "../../../conf/fleet/host-lists.ts";
import { ALL, groupListKey, switchKey } from "../../../conf/fleet/keys.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import { isDenied } from "../../../store/client/client-error.ts";
import type { KeyValue, WatchedRange } from "../../../store/client/types.ts";
import { readLists } from "../../control/config/entry-checks.ts";
import type { FollowedHost } from "../../control/config/host-follower.ts";
import { lastGoodFile, lastGoodOf, savedLists } from "../../control/config/last-good.ts";
import { hostOf } from "../../control/control-deps.ts";
import {
  type Candidate,
  chooseIdentity,
  identityConditions,
} from "../../control/identity/choose-identity.ts";
import { linuxMachine } from "../../control/identity/linux-machine.ts";
import { findAddresses } from "../../control/identity/machine.ts";
import { identityFile } from "../../control/identity/stored-identity.ts";
import { PreviousLease } from "../../control/status/previous-lease.ts";
import { readOnlyDisk as disk } from "../../state/checkpoints/null-disk.ts";
import { dataPath } from "../../state/data-files.ts";
import type { Claimant, ListState } from "../checks/list.ts";
import { storeErrorInfo } from "./store.ts";

/** The most agents with the same identity to fetch. */
const CLAIMANTS_MAX = 20;

export interface StoreQuery extends Abortable {
  readonly config: AgentConfig;
  /** Undefined if the store is unavailable. */
  readonly client: StoreClient | undefined;
}

export interface Identity {
  readonly ip: string | undefined;
  /** If `ip` is undefined, these say why. */
  readonly warnings: readonly string[];
}

export async function findIdentity(query: StoreQuery): Promise<Identity> {
  const { config, client } = query;
  if (config.ip !== "auto") return { ip: config.ip, warnings: [] };
  const kept = await identityFile({ disk, dataDir: config.dataDir })
    .read()
    .catch(() => undefined);
  const current = kept?.ip;
  const offerOf = (ip: string) =>
    client === undefined
      ? undefined
      : fetchOffer(hostOf(ip, query), { ...query, client }).catch(() => undefined);
  const own = current === undefined ? undefined : await offerOf(current);
  const keyState = own === undefined ? "unknown" : own.kind === "none" ? "none" : "present";
  const lookup = findAddresses(
    linuxMachine,
    config.store.endpoints,
    keyState === "none" ? undefined : current,
  );
  const found = await untilAborted(lookup, query).catch((error: unknown) => ({
    address: undefined,
    shared: undefined,
    failures: [errorMessage(error)],
  }));
  const candidates = new Map<string, Candidate>();
  for (const ip of [found.address, kept?.hadOwnConfig ? undefined : found.shared]) {
    const offer = ip === undefined || ip === current ? undefined : await offerOf(ip);
    if (ip !== undefined && offer !== undefined) candidates.set(ip, offer);
  }
  const facts = { ...found, current, keyState, candidates } as const;
  const ip = chooseIdentity(facts);
  if (ip === undefined) return { ip, warnings: found.failures };
  const conditions = identityConditions({ ...facts, current: ip }).filter(
    ({ code }) => code !== "address-shared",
  );
  return { ip, warnings: conditions.map(({ message }) => message) };
}

/** Fetches the agent's list from the store. `entries` is set only if the agent would accept it. */
export async function fetchList(
  host: FollowedHost,
  query: StoreQuery & { readonly client: StoreClient },
): Promise<{ state: ListState; entries?: readonly Entry[] }> {
  let lists: HostLists;
  try {
    lists = await readHostLists(host, query);
  } catch (error) {
    return {
      state: { kind: "unread", why: `cannot read the collect config: ${storeErrorInfo(error).message}` },
    };
  }
  if (lists.lists.length === 0 && lists.refusal === undefined)
    return { state: { kind: "missing", key: host.keys.list } };
  try {
    const { entries, warnings } = readLists(lists, query.config, host);
    const groupsWithoutList = lists.groups
      .filter((group) => group !== ALL && !lists.lists.some((list) => list.group === group))
      .map((group) => ({ group, key: groupListKey(host.keys.prefix, group) }));
    const keys = lists.lists.map(({ key }) => key);
    return {
      entries,
      state: {
        kind: "valid",
        entries: entries.length,
        revision: lists.revision,
        keys,
        warnings,
        groupsWithoutList,
      },
    };
  } catch (error) {
    const isOutsideAllow =
      error instanceof CollectConfigError && error.issues.some((one) => one.isOutsideAllow);
    return {
      state: {
        kind: "refused",
        ...refusedKey(lists, host, query),
        reason: errorMessage(error),
        isOutsideAllow,
      },
    };
  }
}

/** The entries of the last good list, or undefined if there is none that this agent would run. */
export async function keptEntries(
  host: FollowedHost,
  config: AgentConfig,
): Promise<readonly Entry[] | undefined> {
  try {
    const lastGood = await lastGoodFile(disk, dataPath(config.dataDir, "lastGood")).read();
    if (lastGood?.key !== host.keys.list) return undefined;
    const lists = savedLists(lastGood, host.keys.prefix);
    return readLists({ lists, refusal: undefined }, config, { ip: host.ip, isLastGood: true }).entries;
  } catch {
    // The data folder check reports the cause.
    return undefined;
  }
}

/** Rejects with the client's errors. */
export async function fetchClaimants(
  statusKey: string,
  { client, config, signal }: StoreQuery & { readonly client: StoreClient },
): Promise<readonly Claimant[]> {
  const leases = new PreviousLease({
    disk,
    path: dataPath(config.dataDir, "lease"),
    log: pino({ level: "silent" }),
  });
  const [holder, rivals] = await Promise.all([
    client.range(statusKey, { signal }),
    client.range(`${statusKey}/`, { prefix: true, limit: CLAIMANTS_MAX, signal }),
    leases.read(statusKey),
  ]);
  return [...holder.kvs, ...rivals.kvs].map(({ value, lease }) => ({
    status: agentStatusSchema.safeParse(tryParseJson(value)).data,
    hasOurLease: leases.wasOurs(lease),
  }));
}

/** The first read finds the groups. Like the agent, falls back to the host's own list if groups may not be read. */
async function readHostLists(
  host: FollowedHost,
  { client, signal }: StoreQuery & { readonly client: StoreClient },
): Promise<HostLists> {
  const { keys, hasFleet } = host;
  const read = async (ranges: readonly WatchedRange[]) => {
    const { responses } = await client.txn(
      { success: ranges.map((range) => ({ kind: "range", ...range })) },
      { signal },
    );
    const kvs = responses.flatMap((response) => (response.kind === "range" ? response.kvs : []));
    return hostLists(host, new Map<string, KeyValue>(kvs.map((kv) => [kv.key.toString("utf8"), kv])));
  };
  const readWith = (groups: readonly string[]) => {
    const prefixes = [keys.list, keys.groups, ...groups.map((group) => groupListKey(keys.prefix, group))];
    return read([...prefixes.map((key) => ({ key, prefix: true })), { key: switchKey(keys.prefix) }]);
  };
  try {
    if (hasFleet) return await readWith((await readWith([])).groups);
  } catch (error) {
    if (!isDenied(error)) throw error;
  }
  return { ...(await read([{ key: keys.list }])), groups: [] };
}

async function fetchOffer(
  host: FollowedHost,
  query: StoreQuery & { readonly client: StoreClient },
): Promise<Candidate> {
  const lists = await readHostLists(host, query);
  if (lists.membership === undefined && lists.lists.every(({ group }) => group !== undefined))
    return { kind: "none" };
  try {
    const { merged } = readLists(lists, query.config, host);
    return {
      kind: "valid",
      config: lastGoodOf({ key: host.keys.list, revision: lists.revision }, lists, merged),
    };
  } catch (error) {
    return { kind: "refused", reason: errorMessage(error) };
  }
}

/** Finds the first list that makes the merged config invalid. */
function refusedKey(
  { lists, refusal, membership }: HostLists,
  host: FollowedHost,
  { config }: StoreQuery,
): Pick<Source, "key" | "isStaged"> {
  const isRefusedUpTo = (_: unknown, at: number) => {
    try {
      readLists({ lists: lists.slice(0, at + 1), refusal }, config, host);
      return false;
    } catch {
      return true;
    }
  };
  const { key = host.keys.list, isStaged = false } =
    (refusal === undefined ? lists.find(isRefusedUpTo) : membership) ?? {};
  return { key, isStaged };
}
