// What a host runs while one of its lists is invalid. That list keeps its last good value, and the others follow the store.

import { errorCode } from "../../../base/errors.ts";
import type { MergedConfig } from "../../../conf/collect/parse-config.ts";
import {
  digestOfLists,
  type Host,
  type HostLists,
  hostLists,
  type Source,
} from "../../../conf/fleet/host-lists.ts";
import { claimsOf, entriesOf, missingFrom, withoutClaimedFiles, withoutSuccessor } from "./claimed-paths.ts";
import type { SavedSource } from "./last-good.ts";

export interface UsableLists {
  readonly lists: HostLists;
  readonly config: MergedConfig;
  /** Lower than the revision of every value that is not in use, because scripts wait for the revision of their put. */
  readonly revision: number;
}

interface Inputs {
  readonly host: Host;
  /** The store's lists, which the agent has rejected. */
  readonly wanted: HostLists;
  readonly saved: readonly SavedSource[];
  /** Throws CodedError "EBADCONFIG". */
  readonly parse: (lists: HostLists, isLastGood: boolean) => MergedConfig;
}

/** By key. */
type Values = ReadonlyMap<string, Source | undefined>;

/** Undefined if the last good config has to stay as it is. */
export function usableLists({ host, wanted, saved, parse }: Inputs): UsableLists | undefined {
  // Without valid group names, the host's lists are unknown.
  if (wanted.refusal !== undefined) return undefined;
  const isValid = (lists: HostLists) => unlessInvalid(() => parse(lists, false)) !== undefined;
  const savedValues: Values = new Map(
    saved.map((one) => [one.key, { ...one, value: Buffer.from(one.value) }]),
  );
  const before = listsWith(host, savedValues);
  // A narrower `allow` can invalidate a saved list too.
  const isSavedValid = unlessInvalid(() => parse(before, true)) !== undefined;
  const from = isSavedValid
    ? before
    : advance(host, { from: listsWith(host, new Map()), to: before }, isValid);
  const running = entriesOf(before.lists);

  const valid = advance(host, { from, to: wanted }, isValid);
  // An entry stays as it is while its successor is in a rejected list, or has to wait for one.
  const guard = {
    claims: claimsOf(unusedLists(wanted, valid)),
    running: entriesOf(from.lists),
    order: wanted.groups,
  };
  const claimed = new Set(guard.claims.map(({ path }) => path));
  const moving = guard.running.filter(({ path = "" }) => claimed.has(path));
  const replaced = withoutSuccessor(valid.lists, guard);
  const stopsNothing = ({ lists }: HostLists) =>
    missingFrom(claimsOf(lists), moving).length === 0 && missingFrom(entriesOf(lists), replaced).length === 0;
  const chosen = stopsNothing(valid)
    ? valid
    : advance(host, { from, to: wanted }, (lists) => stopsNothing(lists) && isValid(lists));

  const unused = unusedLists(wanted, chosen);
  const guarded = withoutClaimedFiles(chosen.lists, {
    claims: claimsOf(unused),
    running,
    order: wanted.groups,
  });
  const lists = { ...chosen, lists: guarded, digest: digestOfLists(guarded) };
  if (lists.digest === before.digest || guarded.length === 0) return undefined;
  const config = unlessInvalid(() => parse(lists, false));
  const revision = Math.min(lists.revision, ...unused.map((list) => list.revision - 1));
  return config && { lists, config, revision };
}

/** Takes each changed key with which the lists are acceptable. It repeats, because one change may depend on another. */
function advance(
  host: Host,
  { from, to }: Readonly<Record<"from" | "to", HostLists>>,
  accepts: (lists: HostLists) => boolean,
): HostLists {
  const target = valuesOf(to);
  let current = from;
  for (const key of new Set([host.keys.groups, ...target.keys(), ...valuesOf(from).keys()])) {
    const values = valuesOf(current);
    // A group's list leaves with the membership.
    const isOfFormerGroup = current.lists.some(
      (list) => list.key === key && list.group && !to.groups.includes(list.group),
    );
    if (isOfFormerGroup || values.get(key)?.value === target.get(key)?.value) continue;
    const next = listsWith(host, new Map(values).set(key, target.get(key)));
    const takesEffect = valuesOf(next).has(key) === target.has(key);
    if (takesEffect && (next.digest === current.digest || accepts(next))) current = next;
  }
  return current === from ? from : advance(host, { from: current, to }, accepts);
}

function valuesOf({ membership, lists }: HostLists): Values {
  return new Map([membership ?? [], lists].flat().map((source) => [source.key, source]));
}

function listsWith(host: Host, values: Values): HostLists {
  const get = (key: string) => {
    const source = values.get(key);
    return source && { value: source.value, modRevision: source.revision };
  };
  const found = hostLists(host, { get });
  const lists = found.lists.map((list) => ({ ...list, isStaged: values.get(list.key)?.isStaged === true }));
  return { ...found, lists, membership: values.get(host.keys.groups) };
}

function unusedLists(wanted: HostLists, chosen: HostLists): HostLists["lists"] {
  return wanted.lists.filter(({ value }) => !chosen.lists.some((list) => list.value === value));
}

function unlessInvalid(parse: () => MergedConfig): MergedConfig | undefined {
  try {
    return parse();
  } catch (error) {
    if (errorCode(error) !== "EBADCONFIG") throw error;
    return undefined;
  }
}
