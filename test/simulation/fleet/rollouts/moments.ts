import type { Commit, History } from "../store/history.ts";
import { keyOf } from "../store/key-versions.ts";
import { effectiveFor, type HostSpec, type Keys, mergedList } from "./oracle.ts";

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
  return choices.map((choice) => {
    const used: CachedValue[] = [];
    const line = mergedList(host, (key) => {
      const { value = null, isStaged = false } =
        effective(key) ?? choice.find((one) => one.key === key) ?? {};
      if (value !== null && !used.some((one) => one.key === key)) used.push({ key, value, isStaged });
      return value ?? undefined;
    });
    return { line, cached: used };
  });
}

function proofOf({ key, isStaged }: CachedValue, moment: Moment): "deleted" | "never there" | "unclear" {
  const { history, revision } = moment;
  const wasThere = (name: string) => history.lastChange(name, history.header.revision) !== undefined;
  if (!wasThere(key) && !(isStaged && wasThere(`${key}.next`))) return "never there";
  const marker = keysAt({ history, revision })(`/.logagent/seen${key}`);
  return marker === "" || (isStaged && marker !== undefined) ? "deleted" : "unclear";
}
