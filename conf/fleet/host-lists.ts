/** Determines which lists a host runs. The agent and `logctl` share this code, so they cannot disagree. */

import { errorMessage } from "../../base/errors.ts";
import { parseGroupNames } from "./group-names.ts";
import { ALL, groupListKey, type HostKeys, stagedKey, switchKey } from "./keys.ts";
import { digestOf, isReached, readStaged, readSwitch } from "./staging.ts";

export interface Stored {
  readonly value: Uint8Array;
  readonly modRevision: number;
}

/** The keys at one revision. A Map satisfies this interface. */
export interface Snapshot {
  get(key: string): Stored | undefined;
}

export interface Host {
  readonly ip: string;
  readonly keys: HostKeys;
  /** The groups in the agent's config file. */
  readonly groups: readonly string[];
}

/** The effective value of a key for one host. */
export interface Source {
  /** The plain key, even for a staged value. */
  readonly key: string;
  /** The mod_revision of the key that the value came from, plain or staged. */
  readonly revision: number;
  readonly value: Uint8Array;
  readonly isStaged: boolean;
}

export interface ListSource extends Source {
  /** Undefined for the host's own list. */
  readonly group: string | undefined;
}

export interface HostLists {
  /** In order of precedence, `all` last. If there is a refusal, the groups from the store are missing. */
  readonly groups: readonly string[];
  /** The host's `groups` key. */
  readonly membership: Source | undefined;
  /** Why the membership is invalid. The host then keeps its current config. */
  readonly refusal: string | undefined;
  /** The lists that exist, in order of precedence. */
  readonly lists: readonly ListSource[];
  /** The highest revision of these keys, or 0 if there are none. */
  readonly revision: number;
  /** Depends on the lists' content, not their revisions. Statuses include it, so `logctl` can tell who is up to date. */
  readonly digest: string;
}

export function hostLists(host: Host, snapshot: Snapshot): HostLists {
  const { prefix } = host.keys;
  const rollout = rolloutAt(host, snapshot);
  const sourceAt = (key: string) => sourceOf(key, { snapshot, rollout });
  const membership = sourceAt(host.keys.groups);
  const { names, refusal } = namesIn(membership);
  const groups = [...new Set(host.groups.concat(names))].filter((name) => name !== ALL).concat(ALL);
  const lists: ListSource[] = [];
  for (const group of [undefined, ...groups]) {
    const source = sourceAt(group === undefined ? host.keys.list : groupListKey(prefix, group));
    if (source === undefined) continue;
    const { key, revision, value, isStaged } = source;
    lists.push({ key, revision, value, isStaged, group });
  }
  const revision = lists.reduce((newest, list) => Math.max(newest, list.revision), membership?.revision ?? 0);
  const refused = refusal === undefined ? undefined : membership;
  return { groups, membership, refusal, lists, revision, digest: digestOfLists(lists, refused) };
}

/** The id of the rollout that has reached the host, if any. */
export function rolloutAt(host: Host, snapshot: Snapshot): string | undefined {
  const stored = snapshot.get(switchKey(host.keys.prefix));
  const rollout = stored && cachedSwitch(stored.value);
  return rollout !== undefined && isReached(host, rollout) ? rollout.id : undefined;
}

/** See {@link HostLists.digest}. */
export function digestOfLists(
  lists: readonly Pick<ListSource, "group" | "value">[],
  refusedMembership?: Source,
): string {
  const parts = lists.map(({ group = "", value }) => `${group} ${cachedDigest(value)}`);
  if (refusedMembership !== undefined) parts.push(cachedDigest(refusedMembership.value));
  const text = parts.join("\n");
  if (lastDigest?.text !== text) lastDigest = { text, digest: digestOf(text) };
  return lastDigest.digest;
}

/** Consecutive hosts usually run the same lists. */
let lastDigest: { readonly text: string; readonly digest: string } | undefined;

/** The effective value of a key for a host. `rollout` is the rollout that has reached the host, if any. */
export function sourceOf(
  key: string,
  { snapshot, rollout }: { readonly snapshot: Snapshot; readonly rollout: string | undefined },
): Source | undefined {
  const plain = snapshot.get(key);
  const beside = rollout === undefined ? undefined : snapshot.get(stagedKey(key));
  const staged = beside && cachedStaged(beside.value);
  const replaces = () => (plain === undefined ? null : cachedDigest(plain.value));
  if (
    beside === undefined ||
    staged === undefined ||
    staged.rollout !== rollout ||
    staged.replaces !== replaces()
  )
    return plain && { key, revision: plain.modRevision, value: plain.value, isStaged: false };
  return staged.bytes && { key, revision: beside.modRevision, value: staged.bytes, isStaged: true };
}

function namesIn(membership: Source | undefined): { names: readonly string[]; refusal?: string } {
  try {
    return { names: membership === undefined ? [] : parseGroupNames(membership.value) };
  } catch (error) {
    return { names: [], refusal: errorMessage(error) };
  }
}

/** Memoizes by buffer identity: `logctl` evaluates thousands of hosts that share their groups' values. */
function cached<Result>(compute: (value: Uint8Array) => Result): (value: Uint8Array) => Result {
  const results = new WeakMap<Uint8Array, Result>();
  return (value) => results.getOrInsertComputed(value, compute);
}

const cachedDigest = cached(digestOf);
const cachedSwitch = cached(readSwitch);

const cachedStaged = cached((value) => {
  const staged = readStaged(value);
  return staged && { ...staged, bytes: staged.value === null ? undefined : Buffer.from(staged.value) };
});
