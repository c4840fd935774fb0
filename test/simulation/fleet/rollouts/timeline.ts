import type { Commit, History } from "../store/history.ts";
import { keyOf } from "../store/key-versions.ts";
import { countingFor, type Keys, mergedList, type Reader } from "./oracle.ts";

/** One revision of one store. */
export interface Moment {
  readonly history: History;
  readonly revision: number;
  readonly atMs: number;
}

/** The value of a key, as an agent remembers it. */
export interface Kept {
  readonly key: string;
  readonly value: string;
  readonly isStaged: boolean;
}

/** A list, a membership, the staged value of either, or the switch. */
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

/** A list, and the values that it is made of. */
export interface Reading {
  readonly line: string;
  readonly kept: readonly Kept[];
}

/**
 * What a host may run at a moment. Mostly it is one list. But where the store has lost its past, the agent goes on with what it has
 * kept of a key that this store never had. It may also go on where no trace shows that the key was deleted.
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
