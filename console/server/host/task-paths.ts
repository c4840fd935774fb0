import { isDerivedPath, isFileEntry } from "../../../conf/collect/entry.ts";
import { interpolateSource } from "../../../conf/collect/interpolate.ts";
import { parseEntry } from "../../../conf/collect/parse-entry.ts";
import { interpolate, type Variables, variablesIn } from "../../../conf/collect/variables.ts";
import { pathValues } from "../../../conf/fleet/merge-lists.ts";
import type { ExplainedEntry } from "../../../ctl/fleet/explain/explanation.ts";

/** Stands for a hidden variable. No path can contain NUL. */
const HIDDEN = "\0";

/**
 * The path of each entry's task, with the variables filled in as the agent reports it. A status hides long and secret
 * variables, so an entry that uses one gets the first matching `reported` path that no other entry has.
 */
export function taskPaths(
  entries: readonly ExplainedEntry[],
  { variables, reported }: { readonly variables: Variables; readonly reported: readonly string[] },
): readonly string[] {
  const paths = entries.map((entry) => filledPath(entry, variables));
  const unmatched = new Set(reported).difference(new Set(paths));
  return entries.map(({ path: written }, index) => {
    const path = paths[index] ?? written;
    if (!path.includes(HIDDEN)) return path;
    const parts = path.split(HIDDEN);
    const match = unmatched.values().find((candidate) => hasParts(candidate, parts)) ?? written;
    unmatched.delete(match);
    return match;
  });
}

function filledPath({ path, entry }: ExplainedEntry, variables: Variables): string {
  if (!path.includes("${")) return path;
  const hidden = variablesIn(path).map((name) => [name.toLowerCase(), HIDDEN] as const);
  const values = new Map([...hidden, ...variables]);
  if (!isDerivedPath(path)) return interpolate(path, pathValues(values));
  // The agent derives the path again from the filled-in source, which can change more than the variable.
  const parsed = parseEntry(entry);
  const source =
    parsed.kind === "valid" && !isFileEntry(parsed.value) && interpolateSource(parsed.value, variables);
  return source && "entry" in source ? source.entry.path : interpolate(path, values);
}

/** Whether `text` consists of `parts` with arbitrary text between them. */
function hasParts(text: string, [first = "", ...rest]: readonly string[]): boolean {
  let at = first.length;
  for (const part of rest) {
    const found = text.indexOf(part, at);
    if (found === -1) return false;
    at = found + part.length;
  }
  return text.startsWith(first) && text.endsWith(rest.at(-1) ?? "");
}
