import type { Entry } from "../../conf/collect/entry.ts";

/** The changes that turn the running entries into the desired ones. */
export interface TaskDiff {
  readonly start: readonly Entry[];
  /** Same path, different options. The old task stops first, and the new one resumes at its offset. */
  readonly replace: readonly { readonly from: Entry; readonly to: Entry }[];
  readonly stop: readonly Entry[];
}

/**
 * Matches entries by path, which is unique in each list. An unchanged entry is not in the diff even if it moved within
 * the list, so its task keeps running. The result follows the order of `desired` (`running` for stops).
 */
export function diffEntries(running: readonly Entry[], desired: readonly Entry[]): TaskDiff {
  const runningByPath = new Map(running.map((entry) => [entry.path, entry]));
  const desiredPaths = new Set(desired.map((entry) => entry.path));
  const start: Entry[] = [];
  const replace: { from: Entry; to: Entry }[] = [];
  for (const entry of desired) {
    const current = runningByPath.get(entry.path);
    if (current === undefined) start.push(entry);
    else if (!isSameEntry(current, entry)) replace.push({ from: current, to: entry });
  }
  return { start, replace, stop: running.filter((entry) => !desiredPaths.has(entry.path)) };
}

/** Deep equality. The schema has already filled in the defaults. */
export function isSameEntry(a: Entry, b: Entry): boolean {
  return isSameValue(a, b);
}

/** Compares JSON values. */
function isSameValue(a: unknown, b: unknown): boolean {
  if (Object.is(a, b)) return true;
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return false;
  if (Array.isArray(a) !== Array.isArray(b)) return false;
  const names = new Set([...Object.keys(a), ...Object.keys(b)]);
  const [first, second] = [a, b] as [Record<string, unknown>, Record<string, unknown>];
  return [...names].every((name) => isSameValue(first[name], second[name]));
}
