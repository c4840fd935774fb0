/** Which lists does a host run? The agent and `logctl` ask this one function, so they cannot disagree. */
import { errorMessage } from "../../base/errors.ts";
import { parseGroupNames } from "./group-names.ts";
import { ALL, groupListKey, type HostKeys, stagedKey, switchKey } from "./keys.ts";
import { digestOf, isReached, readStaged, readSwitch } from "./staging.ts";

/** What the store has under a key. */
export interface Stored {
  readonly value: Uint8Array;
  readonly modRevision: number;
}

/** Keys as of one revision. A Map is one. */
export interface Snapshot {
  get(key: string): Stored | undefined;
}

export interface Host {
  readonly ip: string;
  readonly keys: HostKeys;
  /** Those in the agent's own file. */
  readonly groups: readonly string[];
}

/** The value of a key that counts for a host. */
export interface Source {
  /** The plain key, also for a staged value. */
  readonly key: string;
  /** Of the plain key, or of the staged one. */
  readonly revision: number;
  readonly value: Uint8Array;
  readonly isStaged: boolean;
}

export interface ListSource extends Source {
  /** Undefined: the host's own list. */
  readonly group: string | undefined;
}

export interface HostLists {
  /** In the order in which they count, `all` last. With a refusal, those of its file. */
  readonly groups: readonly string[];
  /** Its key `groups`. */
  readonly membership: Source | undefined;
  /** Why the membership cannot be used. The host then keeps what it runs. */
  readonly refusal: string | undefined;
  /** Those that are there, in the order in which they count. */
  readonly lists: readonly ListSource[];
  /** The newest of all these keys; 0: there is none. */
  readonly revision: number;
  /** Of what the lists say, and not of where or when. A status has it, so that `logctl` knows who runs what the keys say. */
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

/** The id of the rollout that has reached the host. */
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

/** Hosts that follow one another mostly run the same lists. */
let lastDigest: { readonly text: string; readonly digest: string } | undefined;

/** The value of a key for a host that this rollout has reached; undefined in `rollout`: none has. */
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

/** `logctl` asks for thousands of hosts, and they share the values of their groups. */
function cached<Result>(compute: (value: Uint8Array) => Result): (value: Uint8Array) => Result {
  const results = new WeakMap<Uint8Array, { readonly result: Result }>();
  return (value) => {
    const known = results.get(value) ?? { result: compute(value) };
    results.set(value, known);
    return known.result;
  };
}

const cachedDigest = cached(digestOf);
const cachedSwitch = cached(readSwitch);

const cachedStaged = cached((value) => {
  const staged = readStaged(value);
  return staged && { ...staged, bytes: staged.value === null ? undefined : Buffer.from(staged.value) };
});
