/** The part of `logagent explain` that says which list an entry comes from. */
import { compileGlob, GlobError, matchesAny } from "../../../base/patterns/glob.ts";
import type { Entry } from "../../../conf/collect/entry.ts";
import { interpolate } from "../../../conf/collect/variables.ts";
import { type PlacedEntry, pathValues } from "../../../conf/fleet/merge-lists.ts";
import type { AgentOnDisk } from "./dry-run.ts";

/** One line for an entry from a group, and none for an entry from the agent's own list. */
export function originNotes(entry: Entry, { entries, merged }: AgentOnDisk): readonly string[] {
  const placed = merged.entries[entries.indexOf(entry)];
  if (placed?.group === undefined) return [];
  return [
    `Entry ${entry.path} comes from group ${placed.group} (entry ${placed.number} of its collect config).`,
  ];
}

/** Returns undefined unless a disabled entry matches the file. */
export function whyOff(file: string, { merged, variables }: AgentOnDisk): string | undefined {
  const values = pathValues(variables);
  const off = merged.off.find(({ path = "" }) => matches({ pattern: interpolate(path, values), file }));
  return off && offText(file, off);
}

/** `subject` is a file or a derived path. */
export function offText(subject: string, off: PlacedEntry): string {
  const list = off.group === undefined ? "the host's collect config" : `group ${off.group}`;
  return `${subject} is not shipped: entry ${off.number} of ${list} disables ${off.path}.`;
}

function matches({ pattern, file }: { readonly pattern: string; readonly file: string }): boolean {
  try {
    return matchesAny(compileGlob(pattern), file);
  } catch (error) {
    // The path of a disabled entry was never validated.
    if (error instanceof GlobError) return false;
    throw error;
  }
}
