/** The prefix of the keys with which `logctl` drives rollouts, for every fleet in the store. */
export const ROLLOUTS_PREFIX = "/.logagent/rollouts/";

/** A running rollout has a `state` key. Its driver holds the `lock` key next to it, under a lease. */
export function countAbandoned(keys: readonly string[]): number {
  const all = new Set(keys);
  return keys.filter((key) => key.endsWith("/state") && !all.has(key.replace(/state$/, "lock"))).length;
}
