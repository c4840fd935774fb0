/** Finds the lists that an agent actually runs, by reading them at the revisions in its status. */

import { readEntries } from "../../conf/collect/parse-config.ts";
import type { AgentStatus, StatusSource } from "../../conf/diagnostics/agent-status.ts";
import { digestOfLists, type HostLists, type ListSource } from "../../conf/fleet/host-lists.ts";
import { groupListKey, hostKeys, stagedKey } from "../../conf/fleet/keys.ts";
import { type MergedList, mergeLists } from "../../conf/fleet/merge-lists.ts";
import { readStaged } from "../../conf/fleet/staging.ts";
import type { StoreClient } from "../../store/client/client.ts";
import { ClientError, isDenied } from "../../store/client/client-error.ts";
import type { KnownKeys } from "./fleet-keys.ts";
import { type FleetHost, listsOf, shownVariables } from "./hosts.ts";

/** The key and revision of a list. */
export type ListPlace = Omit<ListSource, "value">;

export type RunningLists =
  | { readonly kind: "known"; readonly lists: readonly ListSource[] }
  /** "gone": compacted, or the store has another history. "hidden": permission denied. */
  | { readonly kind: "gone" | "hidden"; readonly places: readonly ListPlace[] };

interface Store {
  readonly client: Pick<StoreClient, "get">;
  readonly signal: AbortSignal;
}

/** For an online agent. These lists are outdated if it hasn't applied the newest ones yet, or has refused them. */
export async function readRunningLists(
  store: Store,
  { host, fleet }: { readonly host: FleetHost & { readonly status: AgentStatus }; readonly fleet: KnownKeys },
): Promise<RunningLists> {
  const { applied, digest, sources } = host.status.config;
  if (applied === 0 || digest === digestOfLists([])) return { kind: "known", lists: [] };
  const places = (sources ?? [{ revision: applied }]).map((source) => placeOf(source, { ...fleet, ...host }));
  const wanted: HostLists = listsOf(host, fleet);
  const valueAt = (place: ListPlace) =>
    // If the digests match, use the current values. That works even if the reported revisions are compacted.
    digest === wanted.digest
      ? wanted.lists.find(({ key }) => key === place.key)?.value
      : readValue(store, { place, fleet });
  try {
    const values = await Promise.all(places.map(valueAt));
    const lists = places.flatMap((place, index) => (values[index] ? { ...place, value: values[index] } : []));
    // A store with another history, such as after a restore, has other values at these revisions.
    const isSame = digest === undefined || digest === digestOfLists(lists);
    return isSame ? { kind: "known", lists } : { kind: "gone", places };
  } catch (error) {
    if (isDenied(error)) return { kind: "hidden", places };
    const isGone = error instanceof ClientError && ["Compacted", "FutureRev"].includes(error.code);
    if (isGone) return { kind: "gone", places };
    throw error;
  }
}

/** Merges the lists as the agent with this status would. Throws CodedError "EBADCONFIG" if a value isn't a list. */
export function mergedFor(status: AgentStatus | undefined, lists: readonly ListSource[]): MergedList {
  return mergeLists(
    lists.map(({ group, value }) => ({ group, entries: readEntries(value, group) })),
    shownVariables(status),
  );
}

function placeOf(
  { group, revision, staged }: StatusSource,
  { prefix, ip }: { readonly prefix: string; readonly ip: string },
): ListPlace {
  const key = group === undefined ? hostKeys(prefix, ip).list : groupListKey(prefix, group);
  return { group, key, revision, isStaged: staged === true };
}

/** Undefined if the key didn't exist at that revision. */
async function readValue(
  { client, signal }: Store,
  { place, fleet }: { readonly place: ListPlace; readonly fleet: KnownKeys },
): Promise<Uint8Array | undefined> {
  const { revision, isStaged } = place;
  const key = isStaged ? stagedKey(place.key) : place.key;
  const newest = fleet.keys.get(key);
  const kv = newest?.modRevision === revision ? newest : (await client.get(key, { revision, signal })).kv;
  if (!isStaged) return kv?.value;
  const text = readStaged(kv?.value)?.value;
  return typeof text === "string" ? Buffer.from(text) : undefined;
}
