import { isDeepStrictEqual } from "node:util";
import { escapeGlob } from "../../base/patterns/glob.ts";
import { isSection, pathOf } from "../collect/raw-entry.ts";
import { fillIn, type Variables } from "../collect/variables.ts";

/** A list as JSON has it. Nobody has checked its entries yet. */
export interface WrittenList {
  /** Undefined: the host's own list. */
  readonly group: string | undefined;
  readonly entries: readonly unknown[];
}

/** An entry, and where it stands. */
export interface PlacedEntry {
  readonly group: string | undefined;
  /** In its list, from 1. */
  readonly number: number;
  /** Without `off`, if that is true or false. */
  readonly written: unknown;
  /** As it is written, or derived from what is written. Undefined: it has none. */
  readonly path: string | undefined;
  readonly isOff: boolean;
}

/** Two groups that say different things of a path. */
export interface Conflict {
  readonly path: string;
  /** The first one counts. */
  readonly groups: readonly [string, string];
}

export interface MergedList {
  /** What runs, in the order in which it counts. */
  readonly entries: readonly PlacedEntry[];
  /** Those that are off, and count. */
  readonly off: readonly PlacedEntry[];
  /** Those that do not count, because an earlier list has their path. */
  readonly hidden: readonly { readonly entry: PlacedEntry; readonly by: PlacedEntry }[];
  readonly conflicts: readonly Conflict[];
}

/**
 * One list out of several: for each path, the first list that has it counts. Paths are compared with the values of `variables`.
 * A path that stands twice in one list stays twice, so that the check of the entries names it.
 */
export function mergeLists(lists: readonly WrittenList[], variables: Variables = new Map()): MergedList {
  const values = pathValues(variables);
  const owners = new Map<string, PlacedEntry>();
  const counting: PlacedEntry[] = [];
  const hidden: { entry: PlacedEntry; by: PlacedEntry }[] = [];
  for (const entry of lists.flatMap(placedEntries)) {
    const path = entry.path === undefined ? undefined : fillIn(entry.path, values);
    const by = path === undefined ? undefined : owners.get(path);
    if (by !== undefined && by.group !== entry.group) hidden.push({ entry, by });
    else counting.push(entry);
    if (path !== undefined && by === undefined) owners.set(path, entry);
  }
  return {
    entries: counting.filter(({ isOff }) => !isOff),
    off: counting.filter(({ isOff }) => isOff),
    hidden,
    conflicts: hidden.flatMap(conflictOf),
  };
}

/** In a path, the value of a variable is text and no pattern. */
export function pathValues(variables: Variables): Variables {
  return new Map([...variables].map(([name, value]) => [name, escapeGlob(value)]));
}

/**
 * The host's own entries that are off, and hide nothing. A group's entry may be off for other hosts, and an entry with a topic may rest for
 * a while: these are left out.
 */
export function idleOffEntries({ off, hidden }: MergedList): readonly PlacedEntry[] {
  const effective = new Set(hidden.map(({ by }) => by));
  const hasTopic = (written: unknown) => isSection(written) && "topic" in written;
  return off.filter(
    (entry) => entry.group === undefined && !effective.has(entry) && !hasTopic(entry.written),
  );
}

/** Who turns an entry off, or writes one for a single host, means to differ. */
function conflictOf({ entry, by }: MergedList["hidden"][number]): readonly Conflict[] {
  if (by.group === undefined || entry.group === undefined || by.path === undefined || by.isOff) return [];
  const isSame = !entry.isOff && isDeepStrictEqual(entry.written, by.written);
  return isSame ? [] : [{ path: by.path, groups: [by.group, entry.group] }];
}

function placedEntries({ group, entries }: WrittenList): readonly PlacedEntry[] {
  return entries.map((written, index) => {
    const place = { group, number: index + 1 };
    const path = pathOf(written);
    if (path === undefined || !isSection(written) || typeof written.off !== "boolean")
      return { ...place, written, path, isOff: false };
    const { off, ...rest } = written;
    return { ...place, written: rest, path, isOff: off };
  });
}
