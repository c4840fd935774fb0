import type { Commit, History } from "../store/history.ts";
import { keyOf } from "../store/key-versions.ts";
import { countingFor, type Keys, mergedList, type Reader } from "./oracle.ts";

/** A revision of a store, and its time. */
export interface Moment {
  readonly history: History;
  readonly revision: number;
  readonly atMs: number;
}

/** The value of a key as cached by an agent. */
export interface Kept {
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
export interface Reading {
  readonly line: string;
  readonly kept: readonly Kept[];
}

/**
 * Returns the lists that a host may run at `moment`, usually just one. After the store has lost its data, the agent
 * must keep its cached value of a key that this store never had, and may keep it if nothing proves a deletion.
 */
export function readingsAt(moment: Moment, host: Reader, kept: readonly Kept[]): readonly Reading[] {
  const counting = countingFor(host, keysAt(moment));
  let choices: (readonly Kept[])[] = [[]];
  for (const one of kept.filter(({ key }) => counting(key) === undefined)) {
    const proof = proofOf(one, moment);
    const keeping = proof === "deleted" ? [] : choices.map((choice) => [...choice, one]);
    choices = proof === "never there" ? keeping : [...choices, ...keeping];
  }
  return choices.map((choice) => {
    const used: Kept[] = [];
    const line = mergedList(host, (key) => {
      const { value = null, isStaged = false } = counting(key) ?? choice.find((one) => one.key === key) ?? {};
      if (value !== null && !used.some((one) => one.key === key)) used.push({ key, value, isStaged });
      return value ?? undefined;
    });
    return { line, kept: used };
  });
}

function proofOf({ key, isStaged }: Kept, moment: Moment): "deleted" | "never there" | "unclear" {
  const { history, revision } = moment;
  const wasThere = (name: string) => history.lastChange(name, history.header.revision) !== undefined;
  if (!wasThere(key) && !(isStaged && wasThere(`${key}.next`))) return "never there";
  const marker = keysAt({ history, revision })(`/.logagent/seen${key}`);
  return marker === "" || (isStaged && marker !== undefined) ? "deleted" : "unclear";
}
