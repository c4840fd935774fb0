import type { Commit, History } from "../store/history.ts";
import { keyOf } from "../store/key-versions.ts";
import { GROUPS } from "./lists.ts";
import {
  type EffectiveValue,
  effectiveFor,
  groupKey,
  type HostSpec,
  type Keys,
  memberKey,
  mergedList,
  ownKey,
  REFUSED,
} from "./oracle.ts";

/** A revision of a store, and its time. */
export interface Moment {
  readonly history: History;
  readonly revision: number;
  readonly atMs: number;
}

/** The value of a key as cached by an agent. */
export interface CachedValue {
  readonly key: string;
  readonly value: string;
  readonly isStaged: boolean;
}

/** Whether the key is a list, a group membership, the staged value of either, or the rollout switch. */
export function isSetting(key: string): boolean {
  return /^\/logagent\/.*\/(collect_config|groups|rollout)(\.next)?$/.test(key);
}

export function settingsIn({ events }: Commit): readonly string[] {
  return events.map(({ kv }) => keyOf(kv)).filter(isSetting);
}

export function keysAt({ history, revision }: Omit<Moment, "atMs">): Keys {
  return (key) => {
    const change = history.lastChange(key, revision);
    return change?.type === "put" ? change.kv.value.toString() : undefined;
  };
}

/** A list that a host may run, and the values that it was merged from. */
export interface Candidate {
  readonly line: string;
  readonly cached: readonly CachedValue[];
}

/**
 * Returns the lists that a host may run at `moment`, usually just one. After the store has lost its data, the agent
 * must keep its cached value of a key that this store never had, and may keep it if nothing proves a deletion.
 */
export function candidatesAt(
  moment: Moment,
  host: HostSpec,
  cached: readonly CachedValue[],
): readonly Candidate[] {
  const effective = effectiveFor(host, keysAt(moment));
  let choices: (readonly CachedValue[])[] = [[]];
  for (const one of cached.filter(({ key }) => effective(key) === undefined)) {
    const proof = proofOf(one, moment);
    const keeping = proof === "deleted" ? [] : choices.map((choice) => [...choice, one]);
    choices = proof === "never there" ? keeping : [...choices, ...keeping];
  }
  return choices.flatMap((choice) => {
    const newest: ValueAt = (key) => effective(key) ?? choice.find((one) => one.key === key);
    const whole = candidateOf(host, newest);
    return whole.line === REFUSED && !host.isLegacy ? [whole, ...mixtures(host, newest, cached)] : whole;
  });
}

type ValueAt = (key: string) => EffectiveValue | undefined;

/** A host that rejects its keys runs a valid config in which each key has either its newest or its last good value. */
function mixtures(host: HostSpec, newest: ValueAt, cached: readonly CachedValue[]): readonly Candidate[] {
  const lastGood: ValueAt = (key) => cached.find((one) => one.key === key);
  const keys = [memberKey(host.ip), ownKey(host.ip), ...[...GROUPS, "all"].map(groupKey)];
  const values = new Map(keys.map((key) => [key, newest(key)]));
  const membership = [...host.groups, "all", values.get(keys[0]!)?.value, lastGood(keys[0]!)?.value].join();
  const mayApply = (key: string) =>
    GROUPS.every((name) => key !== groupKey(name) || membership.includes(name));
  let keptSets: (readonly string[])[] = [[]];
  for (const key of keys.filter((one) => mayApply(one) && values.get(one)?.value !== lastGood(one)?.value))
    keptSets = keptSets.flatMap((kept) => [kept, [...kept, key]]);
  return keptSets
    .map((kept) => candidateOf(host, (key) => (kept.includes(key) ? lastGood(key) : values.get(key))))
    .filter(({ line }) => line !== REFUSED);
}

function candidateOf(host: HostSpec, valueAt: ValueAt): Candidate {
  const used: CachedValue[] = [];
  const line = mergedList(host, (key) => {
    const { value = null, isStaged = false } = valueAt(key) ?? {};
    if (value !== null && !used.some((one) => one.key === key)) used.push({ key, value, isStaged });
    return value ?? undefined;
  });
  return { line, cached: used };
}

function proofOf({ key, isStaged }: CachedValue, moment: Moment): "deleted" | "never there" | "unclear" {
  const { history, revision } = moment;
  const wasThere = (name: string) => history.lastChange(name, history.header.revision) !== undefined;
  if (!wasThere(key) && !(isStaged && wasThere(`${key}.next`))) return "never there";
  const marker = keysAt({ history, revision })(`/.logagent/seen${key}`);
  return marker === "" || (isStaged && marker !== undefined) ? "deleted" : "unclear";
}
